//! Support for the tests of `backup restore` and `recover`: a new cluster, at new addresses.

use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::Value;
use stampede_test_support::files;

use super::{Folder, assert_refused, json_of, text};
use crate::harness::{Cluster, until};
use crate::support::output::{assert_ok, stderr_of};
use crate::support::steps::Steps as _;

pub(super) struct NewCluster {
    pub(super) cluster: Cluster,
    /// The node whose data directory is restored.
    node: u64,
}

impl NewCluster {
    pub(super) fn of(nodes: usize) -> Self {
        Self::with(Cluster::new(nodes))
    }

    pub(super) const fn with(cluster: Cluster) -> Self {
        Self { cluster, node: 1 }
    }

    pub(super) fn restoring_node(self, node: u64) -> Self {
        Self { node, ..self }
    }

    pub(super) fn data_dir(&self) -> PathBuf {
        self.cluster.data_dir(self.node)
    }

    /// Like [`Self::plain_command`], but gives a restore the answers that `args` leaves open.
    pub(super) fn command(&self, args: &[&str]) -> Command {
        let has = |flag: &str| args.contains(&flag);
        let is_restore = args.starts_with(&["backup", "restore"]);
        let makes_cluster = is_restore || args.starts_with(&["recover", "apply"]);

        let mut command = self.plain_command(args);
        if is_restore && !has("--yes") {
            command.arg("--yes");
        }
        if makes_cluster && !["--hold", "--no-hold", "--rehearsal"].into_iter().any(has) {
            command.arg("--no-hold");
        }
        command
    }

    /// Returns the command with the configuration of the restored node.
    pub(super) fn plain_command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
        command.args(args).args(self.cluster.command(self.node).get_args().skip(1));
        command
    }

    pub(super) fn run(&self, args: &[&str]) -> Output {
        self.command(args).output().unwrap()
    }

    #[track_caller]
    pub(super) fn json(&self, args: &[&str]) -> Value {
        let output = self.run(&[args, &["-o", "json"]].concat());
        assert!(output.status.success(), "{args:?}: {}", stderr_of(&output));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    #[track_caller]
    pub(super) fn refuses(&self, args: &[&str], code: i32, words: &[&str]) {
        assert_refused(&self.run(args), code, words);
    }

    pub(super) fn start(&mut self) {
        self.cluster.start_all();
    }

    pub(super) fn init(self) -> Cluster {
        assert_ok(&self.cluster.stampede_at(self.node, &["init"]));
        self.cluster.until_leader();
        until("every node has the restored ledger", || self.cluster.same_digest());
        self.cluster
    }
}

/// Returns the arguments that restore `folder`.
pub(super) fn restore<'a>(folder: &'a Folder, flags: &[&'a str]) -> Vec<&'a str> {
    [&["backup", "restore", folder.arg()], flags].concat()
}

pub(super) fn started(mut new: NewCluster) -> Cluster {
    new.start();
    new.init()
}

/// Restores `folder` as a cluster of one node, and starts it.
pub(super) fn restored_from(folder: &Folder, flags: &[&str]) -> Cluster {
    let new = NewCluster::of(1);
    new.json(&restore(folder, flags));
    started(new)
}

impl Folder {
    /// Returns a copy, so that a test can restore one history several times without a mark between.
    pub(super) fn copy(&self) -> Self {
        let copy = Self::new();
        files::copy(format!("{}/.", self.arg()), copy.arg());
        copy
    }
}

/// Sells two stamps, and returns their order.
pub(super) fn sold(cluster: &Cluster, series: &str) -> Value {
    let placed = cluster.ok(&format!("order place --series {series} --quantity 2"));
    let id = text(&placed, "order_id");
    cluster.pay(id);
    cluster.json(None, &["order", "get", id])
}

pub(super) fn code_of(order: &Value) -> &str {
    order["codes"][0].as_str().unwrap_or_else(|| panic!("no code in {order}"))
}

/// Returns the status of the order's first stamp.
pub(super) fn serial_status(cluster: &Cluster, order: &Value) -> String {
    let output = cluster.stampede(&["stamp", "verify", code_of(order), "-o", "json"]);
    text(&json_of(&output), "status").to_owned()
}
