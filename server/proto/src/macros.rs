//! Code that is the same for all messages and for all services. The generated files call these macros.

/// Implements [`prost::Name`] for the messages of a package.
macro_rules! names {
    (package $package:literal; $($message:ident = $name:literal,)*) => {$(
        impl prost::Name for $message {
            const NAME: &'static str = $name;
            const PACKAGE: &'static str = $package;

            // The JSON mapping calls this for each request, and the default would format at run time.
            fn full_name() -> String {
                concat!($package, ".", $name).into()
            }
        }
    )*};
}

/// Defines a gRPC server that routes each path to a method of the trait `$service`. It has the interface of the servers
/// that tonic generates. `$kind` is the method of [`tonic::server::Grpc`] that frames the call.
macro_rules! server {
    ($server:ident serves $service:ident as $name:literal; $($path:literal => $kind:ident($method:ident),)*) => {
        use std::{
            convert::Infallible,
            sync::Arc,
            task::{Context, Poll},
        };
        use tonic::{
            codec::{CompressionEncoding, EnabledCompressionEncodings},
            codegen::{Body, BoxFuture, StdError, http},
            server::{Grpc, NamedService},
            service::{Interceptor, interceptor::InterceptedService},
        };

        pub const SERVICE_NAME: &str = $name;

        #[derive(Debug)]
        pub struct $server<T> {
            inner: Arc<T>,
            request_encodings: EnabledCompressionEncodings,
            response_encodings: EnabledCompressionEncodings,
            request_bytes_max: Option<usize>,
            response_bytes_max: Option<usize>,
        }

        impl<T> $server<T> {
            pub fn new(inner: T) -> Self {
                Self::from_arc(Arc::new(inner))
            }

            pub fn from_arc(inner: Arc<T>) -> Self {
                Self {
                    inner,
                    request_encodings: Default::default(),
                    response_encodings: Default::default(),
                    request_bytes_max: None,
                    response_bytes_max: None,
                }
            }

            pub fn with_interceptor<F: Interceptor>(inner: T, interceptor: F) -> InterceptedService<Self, F> {
                InterceptedService::new(Self::new(inner), interceptor)
            }

            /// Decompresses requests that have this encoding.
            #[must_use]
            pub fn accept_compressed(mut self, encoding: CompressionEncoding) -> Self {
                self.request_encodings.enable(encoding);
                self
            }

            /// Compresses responses if the client supports this encoding.
            #[must_use]
            pub fn send_compressed(mut self, encoding: CompressionEncoding) -> Self {
                self.response_encodings.enable(encoding);
                self
            }

            /// Limits a request, in bytes. The default is 4 MiB.
            #[must_use]
            pub fn max_decoding_message_size(self, limit: usize) -> Self {
                Self { request_bytes_max: Some(limit), ..self }
            }

            /// Limits a response, in bytes. By default there is no limit.
            #[must_use]
            pub fn max_encoding_message_size(self, limit: usize) -> Self {
                Self { response_bytes_max: Some(limit), ..self }
            }
        }

        // A derived implementation would need `T: Clone`.
        impl<T> Clone for $server<T> {
            fn clone(&self) -> Self {
                Self { inner: Arc::clone(&self.inner), ..*self }
            }
        }

        impl<T> NamedService for $server<T> {
            const NAME: &'static str = SERVICE_NAME;
        }

        impl<T: $service, B> tower::Service<http::Request<B>> for $server<T>
        where
            B: Body + Send + 'static,
            B::Error: Into<StdError> + Send + 'static,
        {
            type Response = http::Response<tonic::body::Body>;
            type Error = Infallible;
            type Future = BoxFuture<Self::Response, Infallible>;

            fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
                Poll::Ready(Ok(()))
            }

            fn call(&mut self, request: http::Request<B>) -> Self::Future {
                let inner = Arc::clone(&self.inner);
                match request.uri().path() {
                    $($path => {
                        let method = tower::service_fn(move |request| {
                            let inner = Arc::clone(&inner);
                            async move { T::$method(&inner, request).await }
                        });
                        let mut grpc = Grpc::new(tonic_prost::ProstCodec::default())
                            .apply_compression_config(self.request_encodings, self.response_encodings)
                            .apply_max_message_size_config(self.request_bytes_max, self.response_bytes_max);
                        Box::pin(async move { Ok(grpc.$kind(method, request).await) })
                    })*
                    _ => Box::pin(async { Ok(tonic::Status::unimplemented("").into_http()) }),
                }
            }
        }
    };
}

pub(crate) use names;
pub(crate) use server;
