//! The token that the requests of an operator carry if the cluster has users.

use parking_lot::RwLock;
use std::sync::Arc;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// A token for one member, which all clones share. Requests carry none before the first one is set.
#[derive(Clone, Debug, Default)]
pub(crate) struct Credentials(Arc<RwLock<Option<MetadataValue<Ascii>>>>);

impl Credentials {
    pub(crate) fn set(&self, token: MetadataValue<Ascii>) {
        *self.0.write() = Some(token);
    }
}

impl Interceptor for Credentials {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &*self.0.read() {
            request.metadata_mut().insert("token", token.clone());
        }
        Ok(request)
    }
}
