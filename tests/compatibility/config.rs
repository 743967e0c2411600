//! Configuration keys. Each released setting must be accepted in a file, in `--set` and in the
//! environment.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use crate::PROGRAM;
use crate::support::contract::{self, Facts};

/// The smallest valid configuration. A key that becomes mandatory makes it invalid.
const MINIMAL: &str = r#"
node = { id = 1, data_dir = "data" }
serials = { key_file = "serial.key" }
cluster = { members = [{ id = 1, client = "127.0.0.1:7700", peer = "127.0.0.1:7701" }] }
"#;

/// Settings that the defaults do not show.
const OTHER_SETTINGS: [&str; 10] = [
    r#"cluster.members = [{ id = 1, client = "a:1", peer = "a:2", admin = "a:3", dial = "a:4" }]"#,
    r#"log.format = "text""#,
    r#"log.level = "debug""#,
    r#"log.level = "error""#,
    r#"log.level = "trace""#,
    r#"log.level = "warn""#,
    r#"raft.profile = "region""#,
    r#"raft.profile = "zone""#,
    r#"security.roles = "enforce""#,
    r#"security.roles = "open""#,
];

fn config(folder: &Path, arguments: &[&str], variable: Option<(&str, &str)>) -> Output {
    let mut command = Command::new(PROGRAM);
    command
        .current_dir(folder)
        .args(["config", arguments[0], "--config", "minimal.toml"])
        .args(&arguments[1..]);
    command.envs(variable).output().unwrap()
}

fn effective_settings(folder: &Path) -> Facts {
    let output = config(folder, &["print", "--effective"], None);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "the minimal configuration is refused: {error}\n{}",
        contract::ADVICE
    );
    let sections: toml::Table = toml::from_slice(&output.stdout).unwrap();
    let mut settings = Facts::new();
    for (section, keys) in &sections {
        settings.extend(
            keys.as_table()
                .unwrap()
                .iter()
                .map(|(key, value)| format!("{section}.{key} = {value}")),
        );
    }
    settings
}

fn is_accepted(folder: &Path, setting: &str) -> bool {
    let (key, value) = setting.split_once(" = ").unwrap();
    let value = value.trim_matches('"');
    let variable = format!("STAMPEDE_{}", key.replace('.', "__").to_uppercase());
    fs::write(folder.join("setting.toml"), setting).unwrap();
    [
        config(folder, &["validate", "--config", "setting.toml"], None),
        config(folder, &["validate", "--set", &format!("{key}={value}")], None),
        config(folder, &["validate"], Some((&variable, value))),
    ]
    .iter()
    .all(|output| output.status.success())
}

#[test]
fn released_settings_are_accepted() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("minimal.toml"), MINIMAL).unwrap();
    fs::write(folder.path().join("serial.key"), "07".repeat(32)).unwrap();
    let mut today = effective_settings(folder.path());
    today.extend(OTHER_SETTINGS.map(str::to_owned));
    contract::check_with("config.txt", &today, |setting| is_accepted(folder.path(), setting));
}
