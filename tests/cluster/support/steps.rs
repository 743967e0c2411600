//! Steps that many tests take with a cluster, on top of the shared harness.

use std::process::Output;

use serde_json::Value;

use super::output::stderr_of;
use crate::harness::{Cluster, WAIT_TIMEOUT, until_some};

/// Settings with which a node purges its log after as few entries as the configuration allows.
pub(crate) const SHORT_LOG: [&str; 2] =
    ["raft.snapshot_after_entries=100", "raft.entries_kept_after_snapshot=0"];

/// Starts a cluster of one node, with the series `CPN`.
pub(crate) fn one_node() -> Cluster {
    one_node_with(&[])
}

pub(crate) fn one_node_with(settings: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_settings(1, settings);
    cluster.start_and_wait(1);
    cluster.form();
    cluster
}

/// Writes a file of Midtrans' server keys, and returns the setting that names it.
pub(crate) fn midtrans_keys(cluster: &Cluster, keys: &str) -> String {
    let file = cluster.path("midtrans.keys");
    std::fs::write(&file, keys).unwrap();
    format!("gateways.midtrans_keys_file={}", file.display())
}

/// Gives a call more time than the default deadline, which is too short on a busy machine.
pub(crate) fn unhurried<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(WAIT_TIMEOUT);
    request
}

/// Waits until the standard error of `command` has all `parts`, and returns that output.
pub(crate) fn until_reported(cluster: &Cluster, command: &str, parts: &[&str]) -> Output {
    until_some(&format!("`{command}` reports {parts:?}"), || {
        let output = cluster.stampede(&[command]);
        let text = stderr_of(&output);
        parts.iter().all(|part| text.contains(part)).then_some(output)
    })
}

pub(crate) trait Steps {
    /// Runs a command line whose arguments have no spaces.
    fn run(&self, line: &str) -> Output;
    /// Like [`Self::run`], for a command that must succeed. Returns its output as JSON.
    fn ok(&self, line: &str) -> Value;
    fn start_and_wait(&mut self, node: u64);
    /// Starts every node before it waits for any.
    fn start_all(&mut self);
    /// Stops a node with SIGTERM, and asserts that it exits cleanly.
    fn stop(&mut self, node: u64);
    fn others(&self, node: u64) -> Vec<u64>;
    fn is_ready(&self, node: u64) -> bool;
    fn assert_logged(&self, node: u64, text: &str);
}

impl Steps for Cluster {
    fn run(&self, line: &str) -> Output {
        self.stampede(&line.split_whitespace().collect::<Vec<_>>())
    }

    fn ok(&self, line: &str) -> Value {
        self.json(None, &line.split_whitespace().collect::<Vec<_>>())
    }

    fn start_and_wait(&mut self, node: u64) {
        self.start(node);
        self.until_started(node);
    }

    fn start_all(&mut self) {
        self.nodes().into_iter().for_each(|node| self.start(node));
        self.nodes().into_iter().for_each(|node| self.until_started(node));
    }

    #[track_caller]
    fn stop(&mut self, node: u64) {
        self.send_sigterm(node);
        assert!(self.wait(node).success(), "{}", self.log(node));
    }

    fn others(&self, node: u64) -> Vec<u64> {
        self.nodes().into_iter().filter(|other| *other != node).collect()
    }

    fn is_ready(&self, node: u64) -> bool {
        self.http(node, "/readyz").is_some_and(|(code, _)| code == 200)
    }

    #[track_caller]
    fn assert_logged(&self, node: u64, text: &str) {
        let log = self.log(node);
        assert!(log.contains(text), "no {text:?} in the log of node {node}:\n{log}");
    }
}
