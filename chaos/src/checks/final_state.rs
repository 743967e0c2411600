//! Checks of the state in which a run left the cluster:
//!
//! - V1: every record can be read back.
//! - V13: the product's own check passes.
//! - V14: service came back.
//! - V19: no undamaged node rebuilt an index or its books. A rebuild hides a defect from V1 and
//!   V13, so the rebuild itself is a violation.

use std::fs::File;
use std::io::{self, BufRead, BufReader};

use stampede_chaos_history::RunFolder;
use stampede_chaos_history::final_state::{Outage, ReadBack, SelfCheck};

use crate::evidence::releases::PAYOUTS_AND_INDEX_CHECKS;
use crate::{Evidence, Finding, Findings, Invariant, Rule, Violation};

/// The log event of a node that builds derived data again.
const DISCARDED: &str = "derived_data_discarded";

/// These violations are shown first, because they quote what the nodes reported.
pub(crate) fn check_final_state(folder: &RunFolder, evidence: &Evidence, findings: &mut Findings) {
    let [records, self_checks] = records_can_be_read_back(folder, evidence);
    findings.add_first(records);
    findings.add_first(self_checks);
    findings.add_first(service_came_back(folder));
    findings.add_first(faults_explain_rebuilds(folder, evidence));
}

fn records_can_be_read_back(folder: &RunFolder, evidence: &Evidence) -> [Finding; 2] {
    let mut records = Finding::of(Invariant::Durability);
    let mut self_checks = Finding::of(Invariant::ReplicasAgree);
    // The scan of a drill ledger has no index check. Nor has a scan with a wrong digest, which V13
    // reports.
    let checks_indexes =
        evidence.facts.live.is_none() && !evidence.may_predate(PAYOUTS_AND_INDEX_CHECKS);
    for (node, scan) in &evidence.scans {
        let is_intact = scan.header.digest == scan.header.scanned_digest;
        if checks_indexes && is_intact && scan.header.index_check.is_none() {
            records.mark_inconclusive(format!("node {node} did not check its indexes in its scan"));
        }
        for fault in scan.header.index_check.iter().flat_map(|check| &check.faults) {
            records.violated(&[], None, || format!("node {node} reports that {}", one_line(fault)));
        }
    }
    for &node in &evidence.facts.nodes {
        let report = match ReadBack::read(folder, node) {
            Ok(report) => report.unwrap_or_default(),
            Err(cause) => {
                records.mark_inconclusive(format!("the read-back of node {node}: {cause}"));
                continue;
            }
        };
        records.checked += report.compared;
        for difference in &report.differences {
            records.violated(&[], None, || format!("on node {node}, {}", one_line(difference)));
        }
        self_checks.checked += u64::from(report.self_check.is_some());
        if let Some(SelfCheck::Failed(message)) = &report.self_check {
            self_checks.violated(&[], None, || {
                format!("`stampede check invariants` fails on node {node}: {}", one_line(message))
            });
        }
    }
    [records, self_checks]
}

/// Reports an outage that never ended.
fn service_came_back(folder: &RunFolder) -> Finding {
    let mut finding = Finding::of(Invariant::Recovery);
    match Outage::read(folder) {
        Ok(None) => {}
        Ok(Some(outage)) => {
            finding.checked += 1;
            let reasons = one_line(&outage.reasons.join("; "));
            let text = format!("the cluster did not come back: {reasons}");
            finding.record(Violation::of(Rule::COMES_BACK, text).seen_at(outage.since_ns));
        }
        Err(cause) => finding.cannot_judge(Rule::COMES_BACK, format!("outage.json: {cause}")),
    }
    finding
}

/// Checks that a node rebuilt derived data only if a fault corrupted its files. Every other fault
/// leaves a ledger that is consistent at some log index, and so needs no rebuild.
fn faults_explain_rebuilds(folder: &RunFolder, evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::DiskFaults);
    for &node in evidence.facts.nodes.iter().filter(|node| !was_damaged(evidence, **node)) {
        match logged_rebuilds(folder, node) {
            Ok(causes) => {
                for cause in causes {
                    finding.checked += 1;
                    finding.violated(&[], None, || {
                        format!("node {node} rebuilt data that no fault had damaged: {cause}")
                    });
                }
            }
            // The log of an external node is not in the folder.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => finding.mark_inconclusive(format!("the log of node {node}: {error}")),
        }
    }
    finding
}

fn was_damaged(evidence: &Evidence, node: u16) -> bool {
    evidence.spans_of(|kind| kind.action.flips_bits()).iter().any(|span| span.node == node)
}

/// Returns the cause of each rebuild of indexes or books, in any process of the node.
fn logged_rebuilds(folder: &RunFolder, node: u16) -> io::Result<Vec<String>> {
    let log = File::open(folder.nodes().join(format!("node-{node}/stderr.log")))?;
    let mut causes = Vec::new();
    for line in BufReader::new(log).split(b'\n') {
        causes.extend(rebuild_cause(&String::from_utf8_lossy(&line?)));
    }
    Ok(causes)
}

fn rebuild_cause(line: &str) -> Option<String> {
    if !line.contains(DISCARDED) {
        return None;
    }
    let Ok(fields) = serde_json::from_str::<serde_json::Value>(line) else {
        // The scenario has chosen the text format.
        let is_rebuild = ["data=\"indexes\"", "data=\"books\""].iter().any(|it| line.contains(it));
        return is_rebuild.then(|| one_line(line));
    };
    let is_rebuild = fields["event"] == DISCARDED && fields["data"] != "snapshot";
    is_rebuild.then(|| one_line(fields["cause"].as_str().unwrap_or_default()))
}

fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::FaultStage;
    use stampede_chaos_proto::admin::IndexCheck;
    use tempfile::TempDir;

    use super::*;
    use crate::fixtures::{scan, stage};

    fn empty_run() -> (TempDir, RunFolder, Evidence) {
        let root = tempfile::tempdir().unwrap();
        let folder = RunFolder::create(&root.path().join("run")).unwrap();
        let mut evidence = Evidence::default();
        evidence.facts.nodes = vec![1, 2];
        (root, folder, evidence)
    }

    fn violations(folder: &RunFolder, evidence: &Evidence) -> Vec<String> {
        let mut findings = Findings::default();
        check_final_state(folder, evidence, &mut findings);
        let mut texts = Vec::new();
        for finding in Vec::from(findings) {
            assert!(finding.inconclusive.is_empty(), "{finding:?}");
            texts.extend(finding.shown.iter().map(|it| format!("{} {}", finding.id, it.text)));
        }
        texts
    }

    #[test]
    fn faulty_index_missing_record_and_failed_self_check_are_violations() {
        let (_root, folder, mut evidence) = empty_run();
        let mut report = ReadBack { self_check: Some(SelfCheck::Passed), ..ReadBack::default() };
        report.write(&folder, 1).unwrap();
        assert!(violations(&folder, &evidence).is_empty());

        report.differences.push("ListOrders lacks order 7".into());
        report.self_check = Some(SelfCheck::Failed("money is missing".into()));
        report.write(&folder, 2).unwrap();
        let index_check = Some(IndexCheck { faults: vec!["an index lacks entries".into()] });
        let mut scan = scan(1, 0);
        scan.header.index_check = index_check;
        evidence.scans.insert(1, scan);
        assert_eq!(
            violations(&folder, &evidence),
            [
                "V1 node 1 reports that an index lacks entries",
                "V1 on node 2, ListOrders lacks order 7",
                "V13 `stampede check invariants` fails on node 2: money is missing",
            ]
        );
    }

    #[test]
    fn rebuild_is_a_violation_unless_that_node_had_flipped_bits() {
        let (_root, folder, mut evidence) = empty_run();
        let lines = ["snapshot", "indexes", "books"]
            .map(|data| format!(r#"{{"event":"{DISCARDED}","data":"{data}","cause":"why"}}"#));
        std::fs::create_dir(folder.nodes().join("node-2")).unwrap();
        std::fs::write(folder.nodes().join("node-2/stderr.log"), lines.join("\n")).unwrap();
        for (kind, node, count) in [
            ("kill-follower", 2, 2),
            ("flip-ledger-follower", 1, 2),
            ("flip-ledger-follower", 2, 0),
        ] {
            evidence.faults = vec![stage(1, kind, node, FaultStage::Injected, 1)];
            let expected = "V19 node 2 rebuilt data that no fault had damaged: why";
            assert_eq!(violations(&folder, &evidence), vec![expected; count]);
        }
    }

    #[test]
    fn outage_is_a_violation_unless_it_ended() {
        let (_root, folder, evidence) = empty_run();
        let reasons = vec!["node 1 logged: no\nspace".into(), "node 2 has no leader".into()];
        Outage { since_ns: 5, reasons }.write(&folder).unwrap();
        assert_eq!(
            violations(&folder, &evidence),
            ["V14 the cluster did not come back: node 1 logged: no space; node 2 has no leader"]
        );
        Outage::remove(&folder).unwrap();
        assert!(violations(&folder, &evidence).is_empty());
    }
}
