//! Audit exports that a release wrote.

use super::fixture;
use crate::harness::Cluster;
use crate::support::json::assert_same_values;
use crate::workload::Client;

#[test]
fn a_released_export_verifies_with_the_same_totals() {
    // Verification reads only the file, so no node is started.
    let mut client = Client::new(Cluster::new(1));
    for fixture in fixture::all() {
        let export = fixture.folder.path().join("audit.jsonl");
        let released = &fixture.answers.audit;
        let line = format!(
            "audit verify {} --known-head {}",
            export.display(),
            released["audit_head"].as_str().unwrap()
        );
        assert_same_values(&line, released, &client.run(&line));
    }
}
