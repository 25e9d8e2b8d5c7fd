//! Calls with arbitrary bytes instead of a valid message.

use prost::Message as _;
use server::proto::bytes_codec::BytesCodec;
use tonic::Request;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;

/// The result of calling the method at `path` with these bytes, given in hexadecimal.
pub(crate) async fn call(channel: &Channel, path: &str, hex: &str) -> String {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal");
    let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await.expect("the connection stands");
    let path: PathAndQuery = path.parse().expect("a path");
    match grpc.unary(Request::new(bytes), path, BytesCodec::default()).await {
        Ok(response) => {
            <()>::decode(response.into_inner()).expect("a well-formed message");
            "an answer".into()
        }
        Err(status) => format!("{:?}: {}", status.code(), status.message()),
    }
}
