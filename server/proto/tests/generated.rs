//! Generates the code under `src/generated` and checks that the committed files equal it. `UPDATE=1` rewrites them.

use heck::{ToSnakeCase as _, ToUpperCamelCase as _};
use prost_build::Config;
use protox::prost_reflect::{
    DescriptorPool, FieldDescriptor, FileDescriptor, Kind, MethodDescriptor, ServiceDescriptor,
};
use std::fmt::{self, Write as _};
use std::path::Path;
use std::{env, fs};

/// Paths relative to the crate's folder, in which cargo runs tests.
const DEFINITIONS: [&str; 6] = [
    "etcd/rpc.proto",
    "etcd/auth.proto",
    "etcd/v3lock.proto",
    "etcd/v3election.proto",
    "internal.proto",
    "health.proto",
];

#[test]
fn committed_code_equals_the_definitions() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let out = tempfile::tempdir().expect("a temporary folder");
    let descriptors = protox::compile(DEFINITIONS, ["etcd", "."]).expect("definitions");
    let pool = DescriptorPool::from_file_descriptor_set(descriptors.clone()).expect("complete definitions");
    fs::write(out.path().join("messages.in"), messages(&pool).expect("text")).expect("a written file");
    fs::write(out.path().join("methods.in"), methods(&pool).expect("text")).expect("a written file");
    let clients = tonic_prost_build::configure().build_server(false).service_generator();
    let mut config = Config::new();
    config.bytes(["."]).out_dir(out.path()).service_generator(clients);
    config.compile_fds(descriptors).expect("generated code");
    // prost and tonic can generate names and servers too, but repeat the code of `src/macros.rs` for each item.
    for file in pool.files() {
        let path = out.path().join(format!("{}.rs", file.package_name()));
        let mut code = fs::read_to_string(&path).expect("the code of the package");
        write_names(&mut code, &file).expect("text");
        file.services().try_for_each(|service| write_server(&mut code, &service)).expect("text");
        fs::write(path, code).expect("a written file");
    }

    let committed = root.join("src/generated");
    let mut changed = Vec::new();
    for entry in fs::read_dir(out.path()).expect("the generated files") {
        let entry = entry.expect("a generated file");
        let new = fs::read(entry.path()).expect("a file");
        let old = fs::read(committed.join(entry.file_name()));
        if old.is_ok_and(|old| old == new) {
            continue;
        }
        if env::var_os("UPDATE").is_some() {
            fs::write(committed.join(entry.file_name()), new).expect("a written file");
        } else {
            changed.push(entry.file_name());
        }
    }
    assert!(changed.is_empty(), "{changed:?} differ: run `UPDATE=1 cargo test -p assay-proto`");
}

fn write_names(code: &mut String, file: &FileDescriptor) -> fmt::Result {
    writeln!(code, "crate::macros::names! {{\n    package {:?};", file.package_name())?;
    for message in file.messages() {
        assert_eq!(message.child_messages().len(), 0, "{}: nested messages get no name", message.name());
        writeln!(code, "    {} = {:?},", message.name().to_upper_camel_case(), message.name())?;
    }
    writeln!(code, "}}")
}

fn write_server(code: &mut String, service: &ServiceDescriptor) -> fmt::Result {
    let name = service.name().to_upper_camel_case();
    writeln!(code, "pub mod {}_server {{", name.to_snake_case())?;
    writeln!(code, "    #[tonic::async_trait]\n    pub trait {name}: Send + Sync + 'static {{")?;
    service.methods().try_for_each(|method| write_trait_method(code, &method))?;
    writeln!(code, "    }}\n    crate::macros::server! {{")?;
    writeln!(code, "        {name}Server serves {name} as {:?};", service.full_name())?;
    for method in service.methods() {
        let kind = match (method.is_client_streaming(), method.is_server_streaming()) {
            (false, false) => "unary",
            (false, true) => "server_streaming",
            (true, false) => "client_streaming",
            (true, true) => "streaming",
        };
        writeln!(code, "        {:?} => {kind}({}),", path(&method), method.name().to_snake_case())?;
    }
    writeln!(code, "    }}\n}}")
}

/// The methods of the trait `Kv` have defaults, so that implementations without `RangeStream` compile. In other traits,
/// defaults would remove the associated types of streams.
fn write_trait_method(code: &mut String, method: &MethodDescriptor) -> fmt::Result {
    let has_default = method.parent_service().name() == "KV";
    let mut request = format!("super::{}", method.input().name().to_upper_camel_case());
    let mut response = format!("super::{}", method.output().name().to_upper_camel_case());
    if method.is_client_streaming() {
        request = format!("tonic::Streaming<{request}>");
    }
    if method.is_server_streaming() && has_default {
        response = format!("tonic::codegen::BoxStream<{response}>");
    } else if method.is_server_streaming() {
        let stream = format!("tonic::codegen::tokio_stream::Stream<Item = tonic::Result<{response}>>");
        writeln!(code, "        type {}Stream: {stream}\n            + Send + 'static;", method.name())?;
        response = format!("Self::{}Stream", method.name());
    }
    let (parameter, body) = if has_default {
        ("_", " {\n            Err(tonic::Status::unimplemented(\"Not yet implemented\"))\n        }")
    } else {
        ("request", ";")
    };
    let name = method.name().to_snake_case();
    writeln!(code, "        async fn {name}(&self, {parameter}: tonic::Request<{request}>)")?;
    writeln!(code, "            -> tonic::Result<tonic::Response<{response}>>{body}")
}

fn path(method: &MethodDescriptor) -> String {
    format!("/{}/{}", method.parent_service().full_name(), method.name())
}

/// All messages of the API by name, for `table::MESSAGES`.
fn messages(pool: &DescriptorPool) -> Result<String, fmt::Error> {
    let mut all: Vec<_> =
        pool.all_messages().filter(|message| message.package_name() != "internal").collect();
    all.sort_by_key(|message| message.full_name().to_string());
    let mut table = "&[\n".to_string();
    for message in all {
        // JSON output follows the order of the definitions, the binary encoding that of the field numbers; both must
        // agree.
        assert!(message.descriptor_proto().field.is_sorted_by_key(|field| field.number()), "{message:?}");
        writeln!(table, "    ({:?}, &[", message.full_name())?;
        for field in message.fields() {
            assert!(!field.is_map(), "{}: the JSON mapping knows no maps", field.full_name());
            let number = field.number();
            let name = field.name();
            let json = field.json_name();
            let (is_list, kind) = (field.is_list(), kind(&field));
            let one_of = field.containing_oneof().map(|one_of| one_of.full_name().to_string());
            writeln!(
                table,
                "        Field {{ number: {number}, name: {name:?}, json: {json:?}, kind: {kind}, \
                 is_list: {is_list}, one_of: {one_of:?} }},"
            )?;
        }
        writeln!(table, "    ]),")?;
    }
    Ok(table + "]\n")
}

/// The paths of all methods, for `table::METHODS`.
fn methods(pool: &DescriptorPool) -> Result<String, fmt::Error> {
    let mut table = "&[\n".to_string();
    for service in pool.services() {
        for method in service.methods() {
            writeln!(table, "    {:?},", path(&method))?;
        }
    }
    Ok(table + "]\n")
}

fn kind(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::Bool => "Kind::Bool".to_string(),
        Kind::Int64 => "Kind::Int64".to_string(),
        Kind::Uint32 => "Kind::Uint32".to_string(),
        Kind::Uint64 => "Kind::Uint64".to_string(),
        Kind::String => "Kind::String".to_string(),
        Kind::Bytes => "Kind::Bytes".to_string(),
        Kind::Message(message) => format!("Kind::Message({:?})", message.full_name()),
        Kind::Enum(values) => {
            let values: Vec<_> =
                values.values().map(|value| (value.name().to_string(), value.number())).collect();
            format!("Kind::Enum(&{values:?})")
        }
        kind => panic!("{}: the JSON mapping knows no {kind:?}", field.full_name()),
    }
}
