//! The commands of the examples in `clusters/`, run with only stub programs on their path.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use crate::support::{machine, write_script};

const EXAMPLES: [&str; 3] = [
    include_str!("../../clusters/ssh.toml"),
    include_str!("../../clusters/docker.toml"),
    include_str!("../../clusters/kubectl.toml"),
];

/// The fault is active while the file `on` exists. `FAILS` selects what fails: `all`, or only the
/// `undo`.
const STAND_IN: &str = r#"#!/bin/sh
case "${0##*/} $*" in
    ssh*) exec sh -c "$4" ;;
    sudo*) exec "$@" ;;
    kubectl* | "docker run"*) shift 5; exec "$@" ;;
    *.State.Running*) echo true; exit ;;
esac
[ "$FAILS" != all ] || exit 3
case "${0##*/} $*" in
    *.State.Paused*) [ -e on ] && echo true || echo false ;;
    *MainPID*) [ -e on ] && echo 7 || echo 0 ;;
    *"-S INPUT") [ ! -e on ] || echo "-A INPUT -m comment --comment drill-1 -j DROP" ;;
    pgrep*) [ -e on ] ;;
    *) [ "$FAILS" != undo ] && rm on ;;
esac
"#;

fn install_stand_ins(folder: &Path) {
    for name in ["ssh", "sudo", "kubectl", "docker", "systemctl", "iptables", "pgrep", "pkill"] {
        write_script(folder, name, STAND_IN);
    }
    let path = std::env::var_os("PATH").unwrap();
    for name in ["sh", "grep", "sed", "rm"] {
        let real = std::env::split_paths(&path)
            .map(|at| at.join(name))
            .find(|program| program.is_file())
            .unwrap();
        symlink(real, folder.join(name)).unwrap();
    }
}

#[test]
fn undo_commands_are_idempotent_and_report_failure() {
    // A new script cannot be executed while a child of another thread has it open for writing.
    machine::reserve();
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    install_stand_ins(root);
    for example in EXAMPLES {
        let file: toml::Table = toml::from_str(example).unwrap();
        for name in ["resume", "heal"] {
            let words = file["commands"][name].as_array().unwrap();
            let line: Vec<String> =
                words.iter().map(|word| word.as_str().unwrap().replace("{from}", "1")).collect();
            let succeeds = |fails: &str| {
                let mut command = Command::new(root.join(&line[0]));
                command
                    .args(&line[1..])
                    .current_dir(root)
                    .env("PATH", root)
                    .env("FAILS", fails)
                    .status()
                    .unwrap()
                    .success()
            };
            std::fs::write(root.join("on"), "").unwrap();
            assert_eq!(
                ["all", "undo", "nothing", "nothing"].map(succeeds),
                [false, false, true, true],
                "{line:?}"
            );
            assert!(!root.join("on").exists(), "{line:?}");
        }
    }
}

/// Older systemd rejects `--kill-whom`, and newer systemd accepts both spellings.
#[test]
fn signals_use_the_option_that_older_systemd_knows() {
    let signals = EXAMPLES[0].lines().filter(|line| line.contains("systemctl kill"));
    let is_portable: Vec<bool> = signals.map(|line| line.contains("--kill-who=main")).collect();
    assert_eq!(is_portable, [true; 3]);
}
