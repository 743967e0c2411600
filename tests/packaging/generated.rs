//! Tests that the tools which consume the output of `stampede generate` accept it. A check is
//! skipped if its tool is not installed.

use std::path::Path;
use std::process::Command;

use crate::support::{output_of, printed, stampede};

fn generated(args: &[&str]) -> String {
    let output = stampede(&[&["generate"], args].concat());
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn completions_cover_the_commands_in_each_shell() {
    for (shell, mark) in
        [("bash", "complete -F"), ("zsh", "#compdef stampede"), ("fish", "complete -c stampede")]
    {
        let script = generated(&["completion", shell]);
        assert!(
            script.contains(mark) && script.contains("log-level") && script.contains("bundle"),
            "{shell}"
        );
    }
    let folder = tempfile::tempdir().unwrap();
    let script = folder.path().join("completion");
    std::fs::write(&script, generated(&["completion", "bash"])).unwrap();
    let ask = "source \"$0\"; COMP_WORDS=(stampede hea) COMP_CWORD=1; _stampede stampede hea \
               stampede; echo \"${COMPREPLY[@]}\"";
    let completed = Command::new("bash").args(["-c", ask]).arg(&script).output().unwrap();
    assert_eq!(
        String::from_utf8_lossy(&completed.stdout).trim(),
        "health",
        "{}",
        printed(&completed)
    );
}

#[test]
fn manual_has_command_pages_and_exit_codes() {
    let page = generated(&["man"]);
    assert!(
        page.contains(".TH stampede 1") && page.contains("11  degraded: the cluster works"),
        "{page}"
    );
    let folder = tempfile::tempdir().unwrap();
    generated(&["man", "--dir", folder.path().to_str().unwrap()]);
    for name in
        ["stampede.1", "stampede-health.1", "stampede-member-replace.1", "stampede-debug-bundle.1"]
    {
        let page = std::fs::read_to_string(folder.path().join(name)).unwrap();
        assert!(page.contains(".SH SYNOPSIS"), "{name}: {page}");
        let path = folder.path().join(name);
        let Some(checked) = output_of("man", &["--warnings", "-l", path.to_str().unwrap()]) else {
            continue;
        };
        assert!(
            checked.status.success() && checked.stderr.is_empty(),
            "{name}: {}",
            String::from_utf8_lossy(&checked.stderr)
        );
    }
}

#[test]
fn promtool_accepts_the_rules() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("stampede.yml");
    std::fs::write(
        &path,
        generated(&["prometheus-rules", "--runbooks", "https://wiki.example/stampede"]),
    )
    .unwrap();
    let Some(checked) = output_of("promtool", &["check", "rules", path.to_str().unwrap()]) else {
        return;
    };
    assert!(checked.status.success(), "{}", printed(&checked));
}

#[test]
fn amtool_accepts_the_alertmanager_configuration() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, generated(&["alertmanager"])).unwrap();
    let Some(checked) = output_of("amtool", &["check-config", file.path().to_str().unwrap()])
    else {
        return;
    };
    assert!(checked.status.success(), "{}", printed(&checked));
}

#[test]
fn dashboards_are_listed_printed_and_written() {
    let names = generated(&["dashboards"]);
    assert_eq!(names.lines().count(), 7, "{names}");
    for name in names.lines() {
        let board: serde_json::Value =
            serde_json::from_str(&generated(&["dashboards", name])).unwrap();
        assert!(board["panels"].as_array().is_some_and(|panels| !panels.is_empty()), "{name}");
    }
    let unknown = stampede(&["generate", "dashboards", "raff"]);
    assert!(
        unknown.status.code() == Some(2) && printed(&unknown).contains("overview, raft"),
        "{}",
        printed(&unknown)
    );
    let folder = tempfile::tempdir().unwrap();
    generated(&["dashboards", "--dir", folder.path().to_str().unwrap()]);
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 7);
    let nowhere = stampede(&["generate", "dashboards", "--dir", "/no/such/folder"]);
    assert!(
        nowhere.status.code() == Some(1)
            && printed(&nowhere).contains("an existing, writable folder"),
        "{}",
        printed(&nowhere)
    );
}

/// On systemd's scale, where 10 is a service without any protection.
const EXPOSURE_MAX: f64 = 2.0;

fn exposure(unit: &Path) -> Option<f64> {
    let output = printed(&output_of(
        "systemd-analyze",
        &["security", "--offline=true", unit.to_str().unwrap()],
    )?);
    let (_, overall) = output.split_once("Overall exposure level for stampede.service: ")?;
    overall.split_whitespace().next()?.parse().ok()
}

#[test]
fn systemd_unit_is_valid_and_hardened() {
    let folder = tempfile::tempdir().unwrap();
    generated(&["systemd", "--dir", folder.path().to_str().unwrap()]);
    let unit = folder.path().join("stampede.service");
    assert_eq!(std::fs::read_to_string(&unit).unwrap(), generated(&["systemd"]));
    let Some(checked) = output_of("systemd-analyze", &["verify", unit.to_str().unwrap()]) else {
        return;
    };
    // Neither the binary nor its manual is installed here.
    let of_elsewhere = ["is not executable", "Command 'man "];
    let output = printed(&checked);
    let others: Vec<&str> = output
        .lines()
        .filter(|line| !of_elsewhere.iter().any(|known| line.contains(known)))
        .collect();
    assert_eq!(others, Vec::<&str>::new());
    let exposure = exposure(&unit).unwrap();
    assert!(exposure < EXPOSURE_MAX, "{exposure}");
    let users = folder.path().join("stampede.sysusers.conf");
    let Some(made) = output_of("systemd-sysusers", &["--dry-run", users.to_str().unwrap()]) else {
        return;
    };
    assert!(made.status.success() && !printed(&made).contains("ignoring"), "{}", printed(&made));
}

#[test]
fn systemd_units_restart_after_every_failure_but_wrong_usage_and_removal() {
    let folder = tempfile::tempdir().unwrap();
    generated(&["systemd", "--dir", folder.path().to_str().unwrap()]);

    for (name, final_codes) in [("stampede.service", "2 24"), ("stampede-sealer.service", "2")] {
        let unit = std::fs::read_to_string(folder.path().join(name)).unwrap();
        let prevented = format!("RestartPreventExitStatus={final_codes}");
        for setting in ["Restart=on-failure", "StartLimitIntervalSec=0", &prevented] {
            assert!(unit.lines().any(|line| line == setting), "{name} lacks {setting}");
        }
    }
}

/// Returns the relative paths of all files under a folder.
fn files_in(folder: &Path) -> Vec<String> {
    let listed =
        Command::new("find").args([".", "-type", "f"]).current_dir(folder).output().unwrap();
    let mut files: Vec<String> = String::from_utf8(listed.stdout)
        .unwrap()
        .lines()
        .map(|line| line[2..].to_owned())
        .collect();
    files.sort();
    files
}

#[test]
fn compose_files_are_complete_and_match_the_repository() {
    let folder = tempfile::tempdir().unwrap();
    generated(&["compose", "--dir", folder.path().to_str().unwrap()]);
    let ours = Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster-config");
    let files = files_in(folder.path());
    for file in &files {
        assert_eq!(
            std::fs::read(folder.path().join(file)).unwrap(),
            std::fs::read(ours.join(file)).unwrap(),
            "{file}"
        );
    }
    // These files only build the images from source.
    let of_the_image = ["Dockerfile", "drill.Dockerfile", "image.sh"];
    let read = files_in(&ours.join("containers"))
        .into_iter()
        .filter(|file| !of_the_image.contains(&file.as_str()));
    let missing: Vec<String> = read
        .map(|file| format!("containers/{file}"))
        .filter(|file| !files.contains(file))
        .collect();
    assert_eq!(missing, Vec::<String>::new());
    assert!(
        files.contains(&"monitoring/alerts.yml".to_owned())
            && files.contains(&"compose.yml".to_owned()),
        "{files:?}"
    );
}
