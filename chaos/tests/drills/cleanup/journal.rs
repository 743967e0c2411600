//! Clean-up by the watchdog and by `heal`, from journals that the tests write in place of the tool.

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use stampede_chaos_host::undo::{
    ConfirmedCommands, Journal, ProcessIdentity, Undo, heal, pending, scan,
};

use crate::support::requires::has_disks;
use crate::support::{HealedAtTheEnd, Killed, TOOL, machine, until};

/// Starts a watchdog and waits until it is armed.
fn watchdog(run: &Path) -> Killed {
    let mut watchdog = Killed::spawn(
        Command::new(TOOL).arg("watchdog").arg(run).stdin(Stdio::piped()).stdout(Stdio::piped()),
    );
    read_ack(&mut watchdog);
    watchdog
}

/// Reads the watchdog's acknowledgement.
fn read_ack(watchdog: &mut Killed) {
    let mut answer = [0];
    watchdog.stdout.as_mut().unwrap().read_exact(&mut answer).unwrap();
    assert_eq!(answer, *b"+");
}

fn command(program: &str, arguments: &[&Path]) {
    assert!(Command::new(program).args(arguments).status().unwrap().success(), "{program}");
}

/// Mounts a disk as the tool does, and returns the mount point.
fn mount_a_disk(run: &Path, journal: &Journal) -> PathBuf {
    let image = run.join("disk.img");
    let at = run.join("disk");
    std::fs::File::create(&image).unwrap().set_len(16 << 20).unwrap();
    std::fs::create_dir(&at).unwrap();
    command("mkfs.ext4", &[Path::new("-q"), &image]);
    journal.will(&Undo::Unmount { at: at.clone() }).unwrap();
    command("mount", &[Path::new("-o"), Path::new("loop"), &image, &at]);
    at
}

#[test]
fn watchdog_kills_orphans_when_its_pipe_closes() {
    let run = tempfile::tempdir().unwrap();
    let journal = Journal::create(run.path()).unwrap();
    let sleep = || Killed::spawn(Command::new("sleep").arg("600").current_dir(run.path()));
    let mut orphan = sleep();
    let mut seen_to_end = sleep();
    let undo = |child: &Killed| Undo::Kill(ProcessIdentity::of(child.id()).unwrap());
    journal.will(&undo(&orphan)).unwrap();
    journal.will(&undo(&seen_to_end)).unwrap();
    journal.done(&undo(&seen_to_end)).unwrap();
    let mut watchdog = watchdog(run.path());
    // A cancelled job or a closed terminal may kill the tool, but must not kill the watchdog.
    for signal in [Signal::SIGTERM, Signal::SIGHUP, Signal::SIGINT] {
        watchdog.signal(signal);
    }
    drop(watchdog.stdin.take());
    assert!(watchdog.wait().unwrap().success());
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&orphan.wait().unwrap()), Some(9));
    assert!(seen_to_end.try_wait().unwrap().is_none(), "only what was not seen to end is killed");
}

#[test]
fn watchdog_thaws_a_disk_after_its_deadline() {
    machine::reserve();
    if !has_disks() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = folder.path().canonicalize().unwrap();
    let _healed = HealedAtTheEnd(run.clone());
    let journal = Journal::create(&run).unwrap();
    let at = mount_a_disk(&run, &journal);
    let mut watchdog = watchdog(&run);
    let mut pipe = watchdog.stdin.take().unwrap();
    let word = serde_json::json!({"will-freeze": {"at": at, "at_most_ms": 300}});
    writeln!(pipe, "{word}").unwrap();
    read_ack(&mut watchdog);
    command("fsfreeze", &[Path::new("-f"), &at]);
    let written = std::thread::spawn({
        let file = at.join("file");
        move || std::fs::write(file, "thawed")
    });
    until("a write to the frozen disk goes on", || written.is_finished());
    written.join().unwrap().unwrap();
    // The watchdog also unmounts the disk when the tool exits.
    drop(pipe);
    assert!(watchdog.wait().unwrap().success());
    assert_eq!(
        (scan(&run).unwrap(), pending(&run).unwrap().len()),
        (Vec::new(), 1),
        "what the watchdog took back is not written down"
    );
}

#[test]
fn heal_undoes_the_readable_part_of_a_corrupt_journal() {
    if !has_disks() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = folder.path().canonicalize().unwrap();
    let _healed = HealedAtTheEnd(run.clone());
    let journal = Journal::create(&run).unwrap();
    mount_a_disk(&run, &journal);
    let mut orphan = Killed::spawn(Command::new("sleep").arg("600").current_dir(&run));
    let path = run.join("undo.jsonl");
    let before = std::fs::read_to_string(&path).unwrap();
    journal.will(&Undo::Kill(ProcessIdentity::of(orphan.id()).unwrap())).unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(
        &path,
        format!("{before}{{\"will\":{{\"thaw\":{{\"at\n{}", &text[before.len()..]),
    )
    .unwrap();
    let healed = heal(&run, Duration::ZERO, &ConfirmedCommands::default()).unwrap();
    assert_eq!(scan(&run).unwrap(), Vec::<String>::new());
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&orphan.wait().unwrap()), Some(9));
    assert_eq!(healed.left.len(), 1, "and the line is told: {healed:?}");
}
