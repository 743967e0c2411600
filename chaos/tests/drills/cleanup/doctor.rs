//! Clean-up of the `doctor` command's probes, whether it finishes or is killed.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use stampede_chaos_host::undo::{pending, scan};

use crate::support::requires::has_disks;
use crate::support::{Killed, TOOL, machine, until_some};

#[test]
fn watchdog_cleans_up_after_a_killed_doctor() {
    if !has_disks() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let drills = folder.path().canonicalize().unwrap().join("target/drills");
    let mut doctor = Killed::spawn(
        Command::new(TOOL).arg("doctor").current_dir(folder.path()).stdout(Stdio::null()),
    );
    let probed = || std::fs::read_dir(&drills).ok()?.flatten().map(|entry| entry.path()).next();
    let has_begun = |run: &PathBuf| pending(run).is_ok_and(|left| !left.is_empty());
    let run = until_some("it has begun to make a disk", || probed().filter(has_begun));
    doctor.kill_and_await_watchdog(&run);
    assert_eq!(scan(&run).unwrap(), Vec::<String>::new());
}

#[test]
fn doctor_cleans_up_its_probes() {
    machine::share();
    let folder = tempfile::tempdir().unwrap();
    let doctor = Command::new(TOOL).arg("doctor").current_dir(folder.path()).output().unwrap();
    assert!(doctor.status.code().is_some_and(|code| code == 0 || code == 2), "{doctor:?}");
    let drills = std::fs::read_dir(folder.path().join("target/drills")).into_iter().flatten();
    assert_eq!(drills.count(), 0);
}
