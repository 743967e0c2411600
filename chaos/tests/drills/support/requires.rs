//! Probes for the machine features that tests need. A test returns early if its probe fails.

use std::path::Path;
use std::process::Command;

use stampede_chaos_cluster::{DRILL_CONTROLS, find_balancer};
use stampede_chaos_host::{disk, resources};
use stampede_chaos_network as network;
use stampede_chaos_scenario::{BackEnd, BalancerProgram};

use super::skip::skip;
use super::{TOOL, machine, node_program};

fn has(what: &str, probe: impl FnOnce(&Path) -> anyhow::Result<()>) -> bool {
    machine::share();

    let folder = tempfile::tempdir().unwrap();
    probe(folder.path()).inspect_err(|error| skip(&format!("{what}: {error:#}"))).is_ok()
}

/// Needs root and loop devices.
pub fn has_disks() -> bool {
    has("disks", |folder| disk::probe(folder, Path::new(TOOL)))
}

/// Needs root and the CPU and memory controllers.
pub fn has_groups() -> bool {
    has("control groups", |folder| resources::probe::groups(folder, Path::new(TOOL)))
}

/// Needs root, and TUN or nftables.
pub fn has_network(back_end: BackEnd) -> bool {
    has(back_end.name(), |folder| network::probe::probe(back_end, folder))
}

pub fn has_balancer(program: BalancerProgram) -> bool {
    has(program.name(), |_| find_balancer(program).map(drop))
}

pub fn has_program(name: &str) -> bool {
    has(name, |_| Ok(Command::new(name).arg("--version").output().map(drop)?))
}

/// Needs a node with crash points and a cap on its feature level.
pub fn has_drill_controls() -> bool {
    has("drill controls in the node", |_| {
        let version = Command::new(node_program()).arg("version").output()?;
        let has_controls = String::from_utf8_lossy(&version.stdout).contains(DRILL_CONTROLS);
        anyhow::ensure!(has_controls, "pass `--features drill-controls`, as `make test` does");
        Ok(())
    })
}

/// Returns the Compose command, which is Docker's plugin or the older program, if an engine runs.
pub fn compose_command() -> Option<Vec<&'static str>> {
    let works = |words: &[&str], last| {
        Command::new(words[0])
            .args(&words[1..])
            .arg(last)
            .output()
            .is_ok_and(|it| it.status.success())
    };
    let commands = [vec!["docker", "compose"], vec!["docker-compose"]];
    let found =
        commands.into_iter().find(|words| works(&["docker"], "info") && works(words, "version"));
    if found.is_none() {
        skip("a running Docker engine with Compose");
    }
    found
}
