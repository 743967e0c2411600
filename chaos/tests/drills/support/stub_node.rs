//! Stub nodes: a script that never responds and ignores SIGTERM.

use std::path::{Path, PathBuf};

use stampede_chaos_cluster::{Binaries, Cluster};
use stampede_chaos_history::{HistoryWriter, RunClock, RunFolder};
use stampede_chaos_scenario::Scenario;

use super::{TOOL, write_script};

/// Writes the script to `folder`.
pub fn program(folder: &Path) -> PathBuf {
    let script = "#!/bin/sh\n[ $1 = node ] || exit\ntrap '' TERM\necho deaf\nexec sleep 600\n";
    write_script(folder, "deaf", script)
}

/// Prepares a cluster of stubs without starting it. The run's folder is `folder/run`.
pub async fn cluster(scenario: &Scenario, folder: &Path) -> (Cluster, HistoryWriter) {
    let program = program(folder);
    let run = RunFolder::create(&folder.join("run")).unwrap();
    let (writer, recorder) = HistoryWriter::create(&run.history(), RunClock::start()).unwrap();
    let binaries = Binaries::sound(program, TOOL.into());
    (Cluster::prepare(scenario, 1, &binaries, &run, &recorder).await.unwrap(), writer)
}
