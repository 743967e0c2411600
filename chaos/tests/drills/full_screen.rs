//! The full-screen view, on a pseudo-terminal that `script` (util-linux) provides.

use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::requires::has_program;
use crate::support::{Killed, TOOL, until, write_script};

/// Stub nodes. The first never responds, and exits when its standard input closes. The second exits
/// once the key was typed.
const SILENT: &str = "#!/bin/sh\nexec cat\n";
const ENDS: &str = "#!/bin/sh\nuntil [ -e \"${0%/*}/typed\" ]; do sleep 0.01; done\nexit 1\n";
/// The xterm sequences that enter and leave the alternate screen.
const ENTER: &str = "\x1b[?1049h";
const LEAVE: &str = "\x1b[?1049l";

/// Records the terminal's modes before and after the tool. The shell survives the signal to the
/// process group. The script contains no quotes.
const IN_TERMINAL: &str = "trap : INT; stty rows 24 cols 80; stty -a > before; $TOOL run clean \
                           --seed 1 --out run --node-binary ./node $FLAGS; echo code $?; stty -a \
                           > after";

struct Seen {
    screen: String,
    modes: [String; 2],
}

fn terminal(folder: &Path, program: &str, flags: &str) -> Killed {
    write_script(folder, "node", program);
    // Reset SIGHUP, which the tool would rightly ignore under nohup.
    let mut command = Command::new("env");
    command
        .args([
            "--default-signal=HUP",
            "script",
            "--quiet",
            "--flush",
            "--command",
            IN_TERMINAL,
            "/dev/null",
        ])
        .current_dir(folder);
    command
        .env("TOOL", TOOL)
        .env("FLAGS", flags)
        .env("TERM", "xterm-256color")
        .env("SHELL", "/bin/sh")
        .env_remove("NO_COLOR");
    Killed::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()))
}

/// Reads the screen until `shown` appears, and returns what was read.
fn read_until(screen: &mut impl Read, shown: &str) -> Vec<u8> {
    let mut seen = Vec::new();
    while !String::from_utf8_lossy(&seen).contains(shown) {
        let mut chunk = [0; 4_096];
        let length = screen.read(&mut chunk).unwrap();
        assert!(length > 0, "it never showed {shown}: {}", String::from_utf8_lossy(&seen));
        seen.extend_from_slice(&chunk[..length]);
    }
    seen
}

/// Runs the tool in a terminal, types `key` once `shown` appears, and waits for the tool to exit.
fn in_a_terminal(folder: &Path, program: &str, flags: &str, (shown, key): (&str, &[u8])) -> Seen {
    let mut script = terminal(folder, program, flags);
    let mut keys = script.stdin.take().unwrap();
    let mut screen = script.stdout.take().unwrap();
    let mut seen = read_until(&mut screen, shown);
    keys.write_all(key).unwrap();
    File::create(folder.join("typed")).unwrap();

    screen.read_to_end(&mut seen).unwrap();
    script.wait().unwrap();
    let screen = String::from_utf8_lossy(&seen).into_owned();
    let modes = ["before", "after"].map(|name| std::fs::read_to_string(folder.join(name)).unwrap());
    Seen { screen, modes }
}

#[test]
fn q_and_ctrl_c_end_the_run_and_restore_the_terminal() {
    if !has_program("script") {
        return;
    }
    for key in [&b"q"[..], b"\x03"] {
        let folder = tempfile::tempdir().unwrap();
        // The footer is drawn last, so the picture is complete.
        let Seen { screen, modes } =
            in_a_terminal(folder.path(), SILENT, "", ("ends the run", key));
        let (before, rest) = screen.split_once(ENTER).expect("the view begins");
        let (view, after) = rest.split_once(LEAVE).expect("the view ends");
        assert!(before.contains("run run:"), "{before}");
        assert!(view.contains("[start]") && view.contains("V16"), "{view}");
        assert!(
            after.contains("code 130") && after.contains("again"),
            "what is said at the end stays: {after}"
        );
        assert!(!after.contains(ENTER) && after.contains("\x1b[?25h"), "{after}");
        assert_eq!(modes[0], modes[1], "the terminal's modes");
    }
}

#[test]
fn closed_terminal_interrupts_the_run() {
    if !has_program("script") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut script = terminal(folder.path(), SILENT, "");
    read_until(script.stdout.as_mut().unwrap(), "ends the run");
    let facts = folder.path().join("run/run.json");
    let says = |text: &str| std::fs::read_to_string(&facts).unwrap_or_default().contains(text);
    // A run that is stopped before it has begun notes nothing.
    until("the run has begun", || says("\"seed\""));
    script.kill().unwrap();
    until("the last that a run does is done", || says("\"exit\": 130"));
}

#[test]
fn error_is_printed_on_the_normal_screen() {
    if !has_program("script") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    // The view ignores this key.
    let Seen { screen, modes } = in_a_terminal(folder.path(), ENDS, "", ("ends the run", b"x"));
    let (_, after) = screen.split_once(LEAVE).expect("the view ends");
    assert!(after.contains("forming the cluster") && after.contains("code 3"), "{screen}");
    assert_eq!(modes[0], modes[1]);
}

#[test]
fn plain_flag_disables_the_view() {
    if !has_program("script") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let Seen { screen, modes } =
        in_a_terminal(folder.path(), SILENT, "--plain", ("run run:", b"\x03"));
    assert!(!screen.contains(ENTER) && screen.contains("code 130"), "{screen}");
    assert_eq!(modes[0], modes[1]);
}
