//! The proto files: gRPC services, and the messages on the wire and on disk.

use std::fs;
use std::path::{Path, PathBuf};

use protox::prost_reflect::{DescriptorPool, FieldDescriptor, Kind, MethodDescriptor};

use crate::support::contract::{self, Facts};

/// Compiles every proto file under `root` and lists what their descriptors declare.
fn declarations(root: &Path) -> Facts {
    let pool = DescriptorPool::from_file_descriptor_set(
        protox::compile(proto_files(root), [root]).unwrap(),
    )
    .unwrap();
    let mut facts = Facts::new();
    for file in pool.files() {
        facts.insert(format!("{} package in {}", file.package_name(), file.name()));
    }
    for service in pool.services() {
        facts.insert(format!("{} service", service.full_name()));
        facts.extend(service.methods().map(|method| describe_method(&method)));
    }
    for message in pool.all_messages() {
        facts.insert(format!("{} message", message.full_name()));
        facts.extend(message.fields().map(|field| describe_field(&field)));
    }
    for enumeration in pool.all_enums() {
        let name = enumeration.full_name();
        facts.insert(format!("{name} enum"));
        facts.extend(
            enumeration
                .values()
                .map(|value| format!("{name}.{} = {}", value.name(), value.number())),
        );
    }
    facts
}

fn proto_files(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = paths.flat_map(|path| if path.is_dir() { proto_files(&path) } else { vec![path] });
    files.filter(|path| path.extension().is_some_and(|extension| extension == "proto")).collect()
}

fn describe_method(method: &MethodDescriptor) -> String {
    let stream = |is_stream| if is_stream { "stream " } else { "" };
    format!(
        "{} rpc ({}{}) returns ({}{})",
        method.full_name(),
        stream(method.is_client_streaming()),
        method.input().full_name(),
        stream(method.is_server_streaming()),
        method.output().full_name()
    )
}

fn describe_field(field: &FieldDescriptor) -> String {
    let label = match field.containing_oneof().filter(|oneof| !oneof.is_synthetic()) {
        Some(oneof) => format!("oneof {}", oneof.name()),
        None if field.is_list() || field.is_map() => "repeated".to_owned(),
        None if field.supports_presence() => "optional".to_owned(),
        None => "implicit".to_owned(),
    };
    let kind = match field.kind() {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(enumeration) => enumeration.full_name().to_owned(),
        scalar => format!("{scalar:?}"),
    };
    format!("{} = {} {label} {kind}", field.full_name(), field.number())
}

#[test]
fn released_declarations_are_unchanged() {
    contract::check(
        "api/proto.txt",
        &declarations(&Path::new(env!("CARGO_MANIFEST_DIR")).join("proto")),
    );
}

#[test]
fn a_change_is_a_break_and_an_addition_is_not() {
    const RELEASED: &str = "syntax = 'proto3'; package shop;
        service Shop { rpc Get(Order) returns (Order); }
        message Order { uint32 count = 1; oneof payer { string bank = 2; } }
        message Other {}
        enum State { NONE = 0; PAID = 1; }";
    let compile = |source: &str| {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("shop.proto"), source).unwrap();
        declarations(folder.path())
    };
    let released = compile(RELEASED);
    let is_compatible = |from, to| released.is_subset(&compile(&RELEASED.replace(from, to)));

    for (from, to) in [
        ("count = 1", "count = 3"),
        ("count", "quantity"),
        ("uint32", "uint64"),
        ("uint32", "repeated uint32"),
        ("uint32", "optional uint32"),
        ("uint32 count = 1;", ""),
        ("oneof payer { string bank = 2; }", "optional string bank = 2;"),
        ("PAID = 1", "PAID = 2"),
        ("PAID", "SETTLED"),
        ("PAID = 1;", ""),
        ("Get", "Read"),
        ("Get(Order)", "Get(Other)"),
        ("Get(Order)", "Get(stream Order)"),
        ("returns (Order)", "returns (stream Order)"),
        ("rpc Get(Order) returns (Order);", ""),
        ("message Other {}", ""),
        ("package shop", "package store"),
    ] {
        assert!(!is_compatible(from, to), "replacing `{from}` with `{to}` went unnoticed");
    }
    for (from, to) in [
        ("count = 1;", "count = 1; bool is_gift = 3;"),
        ("bank = 2;", "bank = 2; string card = 3;"),
        ("PAID = 1;", "PAID = 1; VOID = 2;"),
        ("service Shop {", "service Shop { rpc Put(Order) returns (Other);"),
        ("message Other {}", "message Other {} /* A comment. */ message New {}"),
    ] {
        assert!(is_compatible(from, to), "`{to}` only adds");
    }
}
