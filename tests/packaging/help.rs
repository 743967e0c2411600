//! The help as a terminal of 80 columns shows it.

use std::process::{Command, Stdio};

use crate::support::{printed, stampede};

fn help(command: &str, flag: &str) -> String {
    let mut process = Command::new(env!("CARGO_BIN_EXE_stampede"));
    process.args(command.split_whitespace()).arg(flag).env_clear().env("COLUMNS", "80");
    let output = process.stdin(Stdio::null()).output().unwrap();
    assert!(output.status.success(), "{command}: {}", printed(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// Returns every command, from the names of the manual's pages.
fn commands() -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    assert!(
        stampede(&["generate", "man", "--dir", folder.path().to_str().unwrap()]).status.success()
    );
    let command = |page: String| {
        let synopsis = page.split_once(".SH SYNOPSIS\n\\fBstampede").unwrap().1;
        synopsis.split_once("\\fR").unwrap().0.replace('\\', "").trim().to_owned()
    };
    folder
        .path()
        .read_dir()
        .unwrap()
        .map(|page| command(std::fs::read_to_string(page.unwrap().path()).unwrap()))
        .collect()
}

#[test]
fn no_line_is_wider_than_the_terminal() {
    let commands = commands();
    assert!(
        ["", "log-level set"].iter().all(|known| commands.iter().any(|command| command == known)),
        "{commands:?}"
    );
    let pages = commands
        .iter()
        .flat_map(|command| ["-h", "--help"].map(|flag| help(command, flag)))
        .collect::<String>();
    assert_eq!(
        pages.lines().filter(|line| line.chars().count() > 80).collect::<Vec<_>>(),
        Vec::<&str>::new()
    );
}

#[test]
fn first_page_has_groups_and_points_to_the_demo() {
    let without_command =
        Command::new(env!("CARGO_BIN_EXE_stampede")).env_clear().output().unwrap();
    assert_eq!(without_command.status.code(), Some(2));
    for page in [help("", "-h"), help("", "--help"), help("", "help"), printed(&without_command)] {
        for part in
            ["\nGetting started:\n  demo ", "\nFinance:\n  payment ", "`stampede demo`", "--server"]
        {
            assert!(page.contains(part), "{part}: {page}");
        }
    }
}

#[test]
fn global_option_is_shown_only_where_it_has_an_effect_and_is_accepted_everywhere() {
    for (command, expected) in [
        ("node", &[][..]),
        ("cert create-ca", &["--output"]),
        ("backup list", &["--timeout", "--output"]),
        ("backup verify", &["--output"]),
        ("backup create", &["--admin", "--timeout", "--output"]),
        ("order place", &["--server", "--timeout", "--output"]),
        ("order void", &["--server", "--admin", "--timeout", "--output"]),
    ] {
        let page = help(command, "-h");
        let is_shown = |flag: &&str| page.contains(&format!("{flag} <"));
        assert_eq!(
            ["--server", "--admin", "--timeout", "--output"]
                .into_iter()
                .filter(is_shown)
                .collect::<Vec<_>>(),
            expected
        );
    }
    let hidden =
        ["--server", "127.0.0.1:1", "--admin", "127.0.0.1:1", "--timeout", "1s", "-o", "json"];
    assert!(stampede(&[&["config", "print"], &hidden[..]].concat()).status.success());
}
