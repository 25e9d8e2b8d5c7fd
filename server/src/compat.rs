//! Released names that no other code uses. `net::Receiver::vouched` is one too, but a method has to stay in its trait.

use crate::api::App;
use crate::backend::Backend;

impl<B: Backend> App<B> {
    /// The old name of [`monitoring_only`](Self::monitoring_only).
    #[deprecated = "use `monitoring_only`"]
    pub fn only_watched(&self) -> App<B> {
        self.monitoring_only()
    }
}
