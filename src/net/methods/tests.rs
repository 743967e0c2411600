//! Tests of the table against the proto files, and of the files that are derived from it.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use protox::prost_reflect::DescriptorPool;
use stampede_domain::Role;
use strum::IntoEnumIterator;

use super::{Allowed, CallKind, Method, Port, Streams, all};

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

fn files_below(path: PathBuf) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(&path) else { return vec![path] };
    entries.flat_map(|entry| files_below(entry.unwrap().path())).collect()
}

fn of_package(package: &str) -> impl Iterator<Item = &'static Method> {
    all().filter(move |(service, _)| service.starts_with(package)).map(|(_, method)| method)
}

#[test]
fn table_has_exactly_the_methods_of_the_proto_files() {
    let files = files_below(repository("proto/stampede"));
    let pool = DescriptorPool::from_file_descriptor_set(
        protox::compile(files, [repository("proto")]).unwrap(),
    )
    .unwrap();
    let mut declared = Vec::new();
    for service in pool.services() {
        for method in service.methods() {
            let streams = match (method.is_client_streaming(), method.is_server_streaming()) {
                (false, false) => Streams::Neither,
                (false, true) => Streams::Server,
                (true, false) => panic!("`Streams` needs a variant for {}", method.full_name()),
                (true, true) => Streams::Both,
            };
            declared.push(format!("{} {streams:?}", method.full_name()));
        }
    }
    let ours = all().filter(|(service, _)| service.starts_with("stampede."));
    let rows: Vec<_> = ours
        .map(|(service, method)| format!("{service}.{} {:?}", method.name, method.streams))
        .collect();
    let missing: Vec<_> = declared.iter().filter(|method| !rows.contains(method)).collect();
    assert!(missing.is_empty(), "src/net/methods/table.rs has no row for {missing:?}");
    assert_eq!(rows.len(), declared.len(), "a row is repeated, or names no method");
}

#[test]
fn each_row_fits_its_port() {
    for method in of_package("stampede.v1.") {
        let name = method.name;
        let is_unary = method.streams == Streams::Neither;
        assert!(method.kind.is_some(), "{name} needs a priority: declare it with `client`");
        assert_eq!(method.route.is_some(), is_unary, "{name}: a unary call has a route");
    }
    for method in of_package("stampede.admin.") {
        let name = method.name;
        let is_read = method.route.is_none_or(|route| route.method == "GET");
        assert!(matches!(method.allowed, Allowed::Roles(_)) && method.kind.is_none(), "{name}");
        assert!(is_read, "{name}: the console only reads");
    }
    assert!(of_package("stampede.raft.").all(|method| method.allowed == Allowed::Nodes));
}

/// The methods of the write-latency SLI.
fn writes() -> impl Iterator<Item = &'static Method> {
    of_package("stampede.v1.").filter(|method| {
        method.streams == Streams::Neither && method.kind.and_then(CallKind::class).is_some()
    })
}

#[test]
fn the_writes_are_the_methods_with_a_body() {
    let posts =
        all().filter(|(_, method)| method.route.is_some_and(|route| route.method == "POST"));
    let posts = posts.filter(|(_, method)| method.kind != Some(CallKind::PayoutLink));
    assert_eq!(
        posts.map(|(_, method)| method.name).collect::<BTreeSet<_>>(),
        writes().map(|method| method.name).collect()
    );
}

/// Checks that `derive` changes no line of a file. `make generate` saves the changes.
/// `derive` returns `None` for the lines that are written by hand.
fn assert_current(file: &str, derive: impl Fn(&str) -> Option<String>) {
    let text = fs::read_to_string(repository(file)).unwrap();
    assert!(text.lines().any(|line| derive(line).is_some()), "{file} has no derived line");
    let derived: String =
        text.lines().map(|line| derive(line).unwrap_or_else(|| line.to_owned()) + "\n").collect();
    stampede_testkit::manual::assert_file_is_current(&repository(file), &derived);
}

#[test]
fn generated_recording_rules_count_every_write() {
    let names = writes().map(|method| method.name).collect::<Vec<_>>().join("|");
    let has_write = |(_, method): &(&str, &Method)| writes().any(|write| write.name == method.name);
    let services: BTreeSet<_> = all().filter(has_write).map(|(service, _)| service).collect();
    let services = services.into_iter().collect::<Vec<_>>().join("|");
    let with_values = |line: &str, label: &str, values: &str| {
        let (before, rest) = line.split_once(&format!("{label}=~\""))?;
        Some(format!("{before}{label}=~\"{values}\"{}", rest.split_once('"')?.1))
    };
    assert_current("cluster-config/monitoring/rules.yml", |line| {
        let line = with_values(line, "grpc_service", &services)?;
        with_values(&line, "grpc_method", &names).or(Some(line))
    });
}

#[test]
fn generated_table_lists_the_methods_of_each_role() {
    assert_current("docs/operate/security.md", |line| {
        let role = Role::iter().find(|role| line.starts_with(&format!("| `{}` |", role.name())))?;
        let needs_role = |method: &&Method| matches!(method.allowed, Allowed::Roles(roles) if roles.contains(&role));
        let [client, admin] = [Port::Client, Port::Admin].map(|port| {
            let methods = all()
                .filter(|(service, _)| Port::for_service(service) == Some(port))
                .map(|(_, method)| method);
            let names: Vec<_> =
                methods.filter(needs_role).map(|it| format!("`{}`", it.name)).collect();
            if names.is_empty() { "Nothing".to_owned() } else { names.join(", ") }
        });
        let limits = line.splitn(5, '|').nth(4)?;
        (role != Role::Admin).then(|| format!("| `{}` | {client} | {admin} |{limits}", role.name()))
    });
}
