//! Tests of the Helm chart in `cluster-config/helm/stampede`, at three depths: its rendered text,
//! its objects in a real API server, and its pods under a real kubelet.
//!
//! `make test-tools` installs the tools. A test whose tools are missing is skipped.

mod api_server;
mod one_node;

mod backups;
mod objects;
mod platform;
mod pods;
mod rendering;

use std::path::PathBuf;
use std::process::Command;

use serde::Deserialize as _;
use serde_json::Value;
use stampede_test_support::process::{printed, run};

const REPOSITORY: &str = env!("CARGO_MANIFEST_DIR");
const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/cluster-config/helm/stampede");
/// Values that turn on every part of the chart.
const EVERYTHING: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/kubernetes/everything.yml");
/// Values on top of those, for a managed cluster.
const PLATFORM: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/kubernetes/platform.yml");
/// Values on top of [`EVERYTHING`], which move the public certificate to the load balancer.
const BALANCER: &str =
    "balancer.enabled=true,balancer.tlsSecret=public,gateways.tlsSecret=,sealer.httpsSecret=";
const STAMPEDE: &str = env!("CARGO_BIN_EXE_stampede");

fn find_program(name: &str) -> Option<PathBuf> {
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap());
    std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file())
}

/// Whether all of `programs` are installed. If not, it reports that the test is skipped.
fn has(programs: &[&str]) -> bool {
    stampede_test_support::machine::share();

    let missing = programs.iter().find(|program| find_program(program).is_none());
    missing.inspect(|program| crate::support::skip(program)).is_none()
}

/// Runs a command that must fail and print `message`.
fn assert_fails(command: &mut Command, message: &str) {
    let output = command.output().unwrap();
    assert!(
        !output.status.success() && printed(&output).contains(message),
        "{command:?}: {}",
        printed(&output)
    );
}

/// Returns the objects in a stream of YAML documents.
fn objects_in(yaml: &str) -> Vec<Value> {
    let documents = yaml_serde::Deserializer::from_str(yaml)
        .map(|document| Value::deserialize(document).unwrap());
    documents.filter(|object| !object.is_null()).collect()
}
