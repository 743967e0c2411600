//! Rare paths: states of the product that few runs reach, counted from a run's evidence.
//!
//! A path counts because the history, a node's log or the verdict shows it, and never because the
//! scenario asked for it. Status samples can miss a state, so the counts are lower bounds.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};

use serde::Deserialize;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::{
    HistoryError, HistoryReader, NodeRole, Outcome, Record, RunFolder, WriteAnswer,
};

pub(super) type Counts = BTreeMap<&'static str, u64>;

const SNAPSHOT_INSTALL: &str = "snapshot-install";
const REPEAT_AFTER_FLUSH: &str = "repeat-after-flush";
const LATE_ACKNOWLEDGEMENT: &str = "late-acknowledgement";
const RECEIPT_REDEEMED: &str = "receipt-redeemed";
const UPLOAD_INTERRUPTED: &str = "upload-interrupted";
const LOST_REFUND_FOUND: &str = "lost-refund-found";

/// The paths that a node or a sealer logs, each with its event.
const LOGGED: [(&str, &str); 18] = [
    ("snapshot-taken", "snapshot"),
    ("torn-log-dropped", "log_tail_dropped"),
    ("node-repaired", "repair_finished"),
    ("node-waited-for-files", "repair_waiting"),
    ("derived-data-rebuilt", "derived_data_discarded"),
    ("member-admitted", "admitted"),
    ("member-given-up", "member_given_up"),
    ("early-election", "leader_down"),
    ("stalled-leader-stepped-down", "disk_stalled"),
    ("unfit-leader-handed-over", "unfit_hand_over"),
    ("requests-slowed", "requests_slowed"),
    ("orders-refused-for-space", "new_orders_refused"),
    ("backup-taken", "backup_created"),
    ("lease-not-renewed", "lease_failed"),
    ("cluster-halted", "cluster_halted"),
    ("payout-link-lost", "payout_link_unknown"),
    ("webhook-failure-listed", "portal_webhook_event_listed"),
    ("seal-not-recorded", "seal_not_recorded"),
];

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    let observed = [
        SNAPSHOT_INSTALL,
        REPEAT_AFTER_FLUSH,
        LATE_ACKNOWLEDGEMENT,
        RECEIPT_REDEEMED,
        UPLOAD_INTERRUPTED,
        LOST_REFUND_FOUND,
    ];
    observed.into_iter().chain(LOGGED.map(|(name, _)| name))
}

/// Counts how often a run reached each path.
pub(super) fn count(folder: &RunFolder, verdict: &Verdict) -> anyhow::Result<Counts> {
    let mut counts = count_in_history(HistoryReader::open(&folder.history())?)?;
    for entry in fs::read_dir(folder.nodes())? {
        let log = entry?.path().join("stderr.log");
        if log.is_file() {
            count_in_log(BufReader::new(File::open(log)?), &mut counts)?;
        }
    }
    if let Some(documents) = &verdict.documents {
        counts.insert(UPLOAD_INTERRUPTED, documents.count("interrupted"));
    }
    if let Some(refunds) = &verdict.refunds {
        let found = refunds.counts.get("lost_and_looked_up");
        counts.insert(LOST_REFUND_FOUND, found.copied().unwrap_or(0));
    }
    Ok(counts)
}

fn count_in_history(
    records: impl Iterator<Item = Result<Record, HistoryError>>,
) -> Result<Counts, HistoryError> {
    let mut counts = Counts::new();
    let mut add = |name: &'static str, is_reached: bool| {
        *counts.entry(name).or_default() += u64::from(is_reached);
    };
    let mut installs = BTreeSet::new();
    // The log index up to which the leader's ledger is known to be on disk. It is the index of the
    // leader's last snapshot, because a snapshot flushes the ledger.
    let mut flushed_index = 0;
    let mut flushed_at_call = BTreeMap::new();
    for record in records {
        match record? {
            Record::Status(status) => {
                let installed = status.installed_index.0;
                add(SNAPSHOT_INSTALL, installed > 0 && installs.insert((status.node, installed)));
                if status.role == NodeRole::Leader {
                    flushed_index = status.snapshot_index;
                }
            }
            // Reset the index, because the leader may change now, and the next leader may have
            // flushed less.
            Record::Process(_) | Record::Fault(_) => flushed_index = 0,
            Record::Invoke(call) => {
                flushed_at_call.insert(call.op.0, flushed_index);
            }
            Record::Return(response) => {
                let flushed = flushed_at_call.remove(&response.op.0).unwrap_or(0);
                let Outcome::Written(written) = response.outcome else { continue };
                let is_repeat = written.receipt.replayed;
                let was_flushed = (1..=flushed).contains(&written.receipt.place.log_index);
                add(REPEAT_AFTER_FLUSH, is_repeat && was_flushed);
                let is_receipt = matches!(written.answer, WriteAnswer::Redeemed { .. });
                add(RECEIPT_REDEEMED, is_receipt && !is_repeat);
            }
            Record::LateReturn(response) => {
                add(LATE_ACKNOWLEDGEMENT, matches!(response.outcome, Outcome::Written(_)));
            }
            _ => {}
        }
    }
    Ok(counts)
}

#[derive(Deserialize)]
struct LogLine {
    event: String,
}

fn count_in_log(log: impl BufRead, counts: &mut Counts) -> io::Result<()> {
    for line in log.split(b'\n') {
        // Some lines do not parse: a line that a library logged has no event, and a kill can cut a
        // line short.
        let Ok(line) = serde_json::from_slice::<LogLine>(&line?) else { continue };
        if let Some((name, _)) = LOGGED.into_iter().find(|(_, event)| line.event == *event) {
            *counts.entry(name).or_default() += 1;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{
        Appended, Invoke, OpId, Place, Purpose, Receipt, Request, Return, StatusSample, Written,
    };

    use super::*;

    fn snapshot(role: NodeRole, snapshot_index: u64) -> Record {
        Record::Status(Box::new(StatusSample { role, snapshot_index, ..StatusSample::default() }))
    }

    fn call() -> Record {
        let request = Request::SetPolicy { version: 1, void_refund_percent: 50, void_window_ms: 1 };
        Record::Invoke(Invoke::unary(OpId(1), 0, Purpose::Duplicate, request))
    }

    fn replayed(log_index: u64) -> Record {
        let receipt = Receipt { place: Place { log_index, offset: 0 }, replayed: true, term: 1 };
        let outcome = Outcome::Written(Written { receipt, answer: WriteAnswer::PolicySet });
        Record::Return(Return { op: OpId(1), at_ns: 0, outcome })
    }

    #[test]
    fn repeat_counts_only_if_the_leader_flushed_the_first_call_before_it() {
        for (records, expected) in [
            ([snapshot(NodeRole::Leader, 9), call(), replayed(9)], 1),
            ([snapshot(NodeRole::Leader, 9), call(), replayed(10)], 0),
            ([snapshot(NodeRole::Follower, 9), call(), replayed(9)], 0),
            ([call(), snapshot(NodeRole::Leader, 9), replayed(9)], 0),
        ] {
            let counts = count_in_history(records.iter().cloned().map(Ok)).unwrap();
            assert_eq!(counts[REPEAT_AFTER_FLUSH], expected, "{records:?}");
        }
    }

    #[test]
    fn install_counts_once_however_often_it_is_sampled() {
        let samples = [0, 400, 400, 900].into_iter().map(|index| {
            let status =
                StatusSample { installed_index: Appended(index), ..StatusSample::default() };
            Record::Status(Box::new(status))
        });
        assert_eq!(count_in_history(samples.map(Ok)).unwrap()[SNAPSHOT_INSTALL], 2);
    }

    #[test]
    fn only_whole_lines_with_the_exact_event_count() {
        let log = r#"{"event":"snapshot","index":980}
            {"event":"snapshot_sending"}
            {"message":"snapshot"}
            {"event":"snapshot","ind"#;
        let mut counts = Counts::new();
        count_in_log(log.as_bytes(), &mut counts).unwrap();
        assert_eq!(counts, Counts::from([("snapshot-taken", 1)]));
    }

    #[test]
    fn every_path_is_documented_and_every_event_exists() {
        let page = include_str!("../../../../docs/contributing/validation.md");
        for name in names() {
            assert!(page.contains(&format!("`{name}`")), "{name}");
        }
        let events = include_str!("../../../../cluster-config/monitoring/log.md");
        for (_, event) in LOGGED {
            assert!(events.contains(&format!("\n| `{event}` |")), "{event}");
        }
    }
}
