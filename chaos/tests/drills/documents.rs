//! The built-in scenario with sealers, shortened and with light traffic.
//!
//! Safety holds only if V31 was conclusive: each use case occurred, and a kill broke a request.

use std::process::Command;

use serde_json::Value;

use crate::scenarios_hold::{base, run_scenario};
use crate::support::coverage::assert_covers;
use crate::support::output::text;
use crate::support::run_folder::{assert_rechecked, html_report, show};
use crate::support::{TOOL, machine, verdict};

#[test]
fn documents_are_stamped_once_through_kills_on_a_secure_cluster() {
    machine::reserve();
    let changes = "cluster.tls = true\ntraffic.orders = '8/s'\ndocuments.buyers = '3/s'";
    let scenario = base().with_tables_of("stamp-documents", &["documents"]).with(changes);
    // A response may just beat a kill, and a busy cluster may be without a leader. So each kind is
    // tried several times, and must take effect once.
    let scenario = scenario
        .phases("2s", "9s", "1s")
        .repeated_fault("kill-sealer", &["0s", "1s", "2s", "3s"], "100ms")
        .repeated_fault("kill-leader", &["4s", "7s"], "300ms");
    let (_folder, run) = run_scenario(&scenario);
    assert_covers("stamp-documents", &run);
    let documents = verdict::read::<Value>(&run)["documents"].clone();
    let count = |name: &str| documents["counts"][name].as_u64().unwrap();
    assert!(
        count("seals") > count("stamps") && count("stamps") > 20 && count("retried") > 0,
        "{documents}"
    );
    assert!(html_report(&run).contains("stamps on documents"));

    assert_rechecked(&run, 0, "safety      held");
    let shown = show(&run);
    let sealed = format!("{} stamps on {} files", count("stamps"), count("seals"));
    assert!(shown.contains(&sealed), "{shown}");
    assert_eq!(verdict::read::<Value>(&run)["documents"], documents);

    std::fs::remove_file(run.join("uploads.bin")).unwrap();
    assert_rechecked(&run, 2, "uploads.bin");
}

#[test]
fn program_without_sealers_is_refused_before_the_run() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["run", "stamp-documents", "--node-binary", "/bin/false"];
    let output = Command::new(TOOL).args(arguments).current_dir(&folder).output().unwrap();
    let said = text(&output);
    assert!(!output.status.success() && said.contains("has no command `sealer`"), "{said}");
    assert!(!folder.path().join("target/drills").exists(), "{said}");
}
