//! The built-in scenario with sealers, shortened and with light traffic.
//!
//! Safety holds only if V31 was conclusive: each use case occurred, and a kill broke a request.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use stampede_chaos_scenario::Scenario;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::coverage::assert_covers;
use crate::support::{TOOL, machine, verdict};

fn recheck(run: &Path) -> (Option<i32>, String) {
    let output =
        Command::new(TOOL).args(["recheck", "--fail-on", "safety"]).arg(run).output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn documents_are_stamped_once_through_kills_on_a_secure_cluster() {
    machine::reserve();
    let mut built_in: toml::Table =
        toml::from_str(&Scenario::load("stamp-documents").unwrap().1).unwrap();
    built_in.retain(|key, _| key == "documents");
    let changes = "cluster.tls = true\ntraffic.orders = '8/s'\ndocuments.buyers = '3/s'";
    let scenario = base().with(&built_in.to_string()).with(changes).phases("2s", "9s", "1s");
    // A response may just beat a kill, and a busy cluster may be without a leader. So each kind is
    // tried several times, and must take effect once.
    let scenario = ["0s", "1s", "2s", "3s"]
        .into_iter()
        .fold(scenario, |it, at| it.required_fault("kill-sealer", at, "100ms"));
    let scenario = ["4s", "7s"]
        .into_iter()
        .fold(scenario, |it, at| it.required_fault("kill-leader", at, "300ms"));
    let (_folder, run) = run_scenario(&scenario);
    assert_covers("stamp-documents", &run);
    let documents = verdict::read::<Value>(&run)["documents"].clone();
    let count = |name: &str| documents["counts"][name].as_u64().unwrap();
    assert!(
        count("seals") > count("stamps") && count("stamps") > 20 && count("retried") > 0,
        "{documents}"
    );
    assert!(
        std::fs::read_to_string(run.join("report.html")).unwrap().contains("stamps on documents")
    );

    let (exit, summary) = recheck(&run);
    assert_eq!(exit, Some(0), "{summary}");
    let shown = Command::new(TOOL).arg("show").arg(&run).output().unwrap();
    let sealed = format!("{} stamps on {} files", count("stamps"), count("seals"));
    assert!(String::from_utf8_lossy(&shown.stdout).contains(&sealed), "{shown:?}");
    assert_eq!(verdict::read::<Value>(&run)["documents"], documents);

    std::fs::remove_file(run.join("uploads.bin")).unwrap();
    let (exit, summary) = recheck(&run);
    assert!(exit == Some(2) && summary.contains("uploads.bin"), "{summary}");
}

#[test]
fn program_without_sealers_is_refused_before_the_run() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["run", "stamp-documents", "--node-binary", "/bin/false"];
    let Output { status, stdout, stderr } =
        Command::new(TOOL).args(arguments).current_dir(&folder).output().unwrap();
    let said = String::from_utf8([stdout, stderr].concat()).unwrap();
    assert!(!status.success() && said.contains("has no command `sealer`"), "{said}");
    assert!(!folder.path().join("target/drills").exists(), "{said}");
}
