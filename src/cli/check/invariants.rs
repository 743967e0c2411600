//! `check invariants`: verifies a live cluster's history and one node's records.
//!
//! The command replays the audit records locally from the first entry, and checks every invariant
//! on the resulting ledger. The node recomputes the digest of its records on disk as of one log
//! index. If the replayed ledger has the same digest at that index, its records equal the node's
//! byte for byte, so the results apply to the node too. The digest does not cover the node's
//! indexes, so the node compares those with its records.
//!
//! With a state folder, the records that an earlier run replayed are not fetched. The node's digest
//! still covers them, because the node follows its whole audit chain to compute it.

use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_proto::admin::ScanHeader;
use stampede_storage::offline::{Replayed, Verifier, VerifyError};

use super::scan::{ISOLATE_NODE, Scan};
use crate::audit::replay_args::{ReplayArgs, conclude};
use crate::audit::stream_records;
use crate::output;
use crate::output::progress::Progress;

const REPAIR_INDEXES: &str = "the node rebuilds its indexes, so check it again; if the fault remains, stop the node, and \
     run `stampede repair indexes --data-dir DIR` on its data directory";

pub(super) async fn run(global: &Global, replay: &ReplayArgs) -> Result<(), Failure> {
    let mut verifier = replay.open()?;
    let scan = match check(global, &mut verifier).await {
        Ok(scan) => scan,
        Err(failure) => return conclude(verifier, Err(failure)),
    };
    // A faulty index does not mean that the history is wrong. So the replay is saved in the state
    // folder before the indexes are checked.
    conclude(verifier, Ok(()))?;
    check_indexes(&scan)
}

async fn check(global: &Global, verifier: &mut Verifier) -> Result<ScanHeader, Failure> {
    let scan = Scan::start(global.admins()).await?;
    let mut replayed_digest = None;
    let streamed = stream_records(global, verifier.first_needed(), |record| {
        if verifier.feed(record).map_err(replay_failed)?.index == scan.applied_index {
            replayed_digest = Some(verifier.flush().map_err(replay_failed)?.digest.to_string());
        }
        Ok(())
    })
    .await;
    // Verify the records received so far before reporting a broken stream, because a wrong record
    // matters more.
    verifier.flush().map_err(replay_failed)?;
    // Report an error of the scan before an error of the stream. A node stops when its scan finds
    // damage, so the broken stream may be only a consequence.
    let progress = Progress::for_step("waiting for the node's scan");
    let scan = scan.header().await?;
    progress.finish();
    streamed?;

    let progress = Progress::for_step("checking the invariants");
    let Replayed { meta, violations, .. } = verifier.check().map_err(replay_failed)?;
    progress.finish();

    check_not_behind(&scan, verifier.resumed_after())?;
    let index_faults = scan.index_check.iter().flat_map(|check| check.faults.clone());
    output::print_record(
        global.output,
        vec![
            ("node", json!(scan.node_id)),
            ("records_as_of", json!(scan.applied_index)),
            ("history_through", json!(meta.applied.map(|applied| applied.index))),
            ("resumed_after", json!(verifier.resumed_after())),
            ("digest_kept", json!(scan.digest)),
            ("digest_scanned", json!(scan.scanned_digest)),
            ("digest_replayed", json!(replayed_digest)),
            ("audit_head", json!(meta.audit_head.to_string())),
            ("indexes_checked", json!(scan.index_check.is_some())),
            (
                "violations",
                violations.iter().map(ToString::to_string).chain(index_faults).collect(),
            ),
        ],
    );
    check_result(&scan, replayed_digest.as_deref(), violations.first().map(ToString::to_string))?;
    Ok(scan)
}

fn failed(message: String) -> Failure {
    Failure::new(Code::VerificationFailed, message, ISOLATE_NODE)
}

fn replay_failed(error: VerifyError) -> Failure {
    if matches!(error, VerifyError::Record { .. }) {
        failed(error.to_string())
    } else {
        error.into()
    }
}

/// Fails if the node is behind the replay in the state folder. The two digests could not be
/// compared, because a replay cannot go back to an earlier log index.
fn check_not_behind(scan: &ScanHeader, resumed_after: Option<u64>) -> Result<(), Failure> {
    let Some(resumed) = resumed_after.filter(|resumed| scan.applied_index < *resumed) else {
        return Ok(());
    };
    let message = format!(
        "node {} is at log index {}, behind the state folder at {resumed}",
        scan.node_id, scan.applied_index
    );
    Err(Failure::new(
        Code::Failed,
        message,
        "retry when the node has caught up, or leave out --state-dir",
    ))
}

fn check_result(
    scan: &ScanHeader,
    replayed: Option<&str>,
    violation: Option<String>,
) -> Result<(), Failure> {
    let node = scan.node_id;
    let index = scan.applied_index;
    if scan.scanned_digest != scan.digest {
        return Err(failed(format!(
            "node {node}'s stored records differ from what it applied, at log index {index}"
        )));
    }
    if replayed != Some(scan.digest.as_str()) {
        return Err(failed(format!(
            "node {node}'s stored records differ from the replayed history, at log index {index}"
        )));
    }
    violation.map_or(Ok(()), |violation| Err(failed(violation)))
}

fn check_indexes(scan: &ScanHeader) -> Result<(), Failure> {
    let node = scan.node_id;
    let Some(check) = &scan.index_check else {
        return Err(failed(format!("node {node} did not check its indexes")));
    };
    if check.faults.is_empty() {
        return Ok(());
    }

    let message =
        format!("on node {node}, at log index {}, {}", scan.applied_index, check.faults.join("; "));
    Err(Failure::new(Code::VerificationFailed, message, REPAIR_INDEXES))
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::IndexCheck;

    use super::*;

    #[test]
    fn indexes_pass_only_if_they_were_checked_and_have_no_fault() {
        let passes = |faults: Option<Vec<String>>| {
            let index_check = faults.map(|faults| IndexCheck { faults });
            check_indexes(&ScanHeader { index_check, ..ScanHeader::default() }).is_ok()
        };
        assert!(passes(Some(Vec::new())));
        assert!(!passes(Some(vec!["a row is missing".to_owned()])));
        assert!(!passes(None));
    }

    #[test]
    fn node_behind_the_state_folder_neither_passes_nor_counts_as_corrupt() {
        let scan = ScanHeader { applied_index: 7, ..ScanHeader::default() };
        let codes = [None, Some(7), Some(8)]
            .map(|resumed| check_not_behind(&scan, resumed).err().map(|failure| failure.code));
        assert_eq!(codes, [None, None, Some(Code::Failed)]);
    }

    #[test]
    fn digests_and_invariants_must_all_agree() {
        let scan = |kept: &str, scanned: &str| ScanHeader {
            node_id: 2,
            applied_index: 7,
            digest: kept.to_owned(),
            scanned_digest: scanned.to_owned(),
            ..ScanHeader::default()
        };
        assert!(check_result(&scan("a", "a"), Some("a"), None).is_ok());
        for (scan, replayed, violation) in [
            (scan("a", "b"), Some("a"), None),
            (scan("a", "a"), Some("b"), None),
            (scan("a", "a"), None, None),
            (scan("a", "a"), Some("a"), Some("money".to_owned())),
        ] {
            let failure = check_result(&scan, replayed, violation).unwrap_err();
            assert_eq!(failure.code, Code::VerificationFailed);
        }
    }
}
