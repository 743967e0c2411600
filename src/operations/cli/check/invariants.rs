//! `check invariants`: verifies a live cluster's history and one node's records.
//!
//! The command replays the audit records locally from the first entry, and checks every invariant
//! on the resulting ledger. The node recomputes the digest of its records on disk as of one log
//! index. If the replayed ledger has the same digest at that index, its records equal the node's
//! byte for byte, so the results apply to the node too.

use serde_json::json;

use super::super::Global;
use super::super::audit::stream_records;
use super::super::connection::Call;
use super::super::exit::{Code, Failure};
use super::super::output;
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::scan_ledger_response::Item;
use crate::proto::admin::{ScanHeader, ScanLedgerRequest};
use crate::storage::audit::Replay;

const ISOLATE_NODE: &str = "stop sending traffic to the node, preserve its data, and report this";

pub(super) async fn run(global: &Global) -> Result<(), Failure> {
    let scan = header(global).await?;
    let mut replay = Replay::default();
    let mut digest_there = None;
    stream_records(global, 0, |record| {
        let fed = replay.feed(record).map_err(|error| failed(error.to_string()))?;
        if fed.position.index == scan.applied_index {
            digest_there = Some(replay.meta().digest.to_string());
        }
        Ok(())
    })
    .await?;
    let violations = replay.violations();
    output::print_record(
        global.output,
        vec![
            ("node", json!(scan.node_id)),
            ("records_as_of", json!(scan.applied_index)),
            ("history_through", json!(replay.meta().applied.map(|applied| applied.index))),
            ("digest_kept", json!(scan.digest)),
            ("digest_scanned", json!(scan.scanned_digest)),
            ("digest_replayed", json!(digest_there)),
            ("audit_head", json!(replay.meta().audit_head.to_string())),
            ("violations", violations.iter().map(|violation| json!(violation.to_string())).collect()),
        ],
    );
    check_result(&scan, digest_there.as_deref(), violations.first().map(ToString::to_string))
}

fn failed(message: String) -> Failure {
    Failure::new(Code::VerificationFailed, message, ISOLATE_NODE)
}

fn check_result(scan: &ScanHeader, replayed: Option<&str>, violation: Option<String>) -> Result<(), Failure> {
    let (node, index) = (scan.node_id, scan.applied_index);
    if scan.scanned_digest != scan.digest {
        return Err(failed(format!("node {node}'s stored records differ from what it applied, at log index {index}")));
    }
    if replayed != Some(scan.digest.as_str()) {
        return Err(failed(format!("node {node}'s stored records differ from the replayed history, at log index {index}")));
    }
    violation.map_or(Ok(()), |violation| Err(failed(violation)))
}

/// Reads only the header of a scan. The node digests all records before it sends the first one, so
/// the rest of the stream is not needed.
async fn header(global: &Global) -> Result<ScanHeader, Failure> {
    let call = Call::read("scanning the ledger");
    let mut items = global
        .admins()
        .call(&call, async |to| Client::new(to.channel()).scan_ledger(to.request(ScanLedgerRequest {})).await)
        .await?;
    match items.message().await.map(|item| item.and_then(|item| item.item)) {
        Ok(Some(Item::Header(header))) => Ok(header),
        Ok(_) => Err(failed("the ledger scan has no header".to_owned())),
        Err(status) => {
            let message = format!("scanning the ledger: {}", status.message());
            Err(Failure::new(Code::TimedOut, message, "check the node's log, then retry"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_and_invariants_must_all_agree() {
        let scan = |kept: &str, scanned: &str| ScanHeader {
            node_id: 2,
            applied_index: 7,
            digest: kept.to_owned(),
            scanned_digest: scanned.to_owned(),
            totals: None,
        };
        assert!(check_result(&scan("a", "a"), Some("a"), None).is_ok());
        for (scan, replayed, violation) in [
            (scan("a", "b"), Some("a"), None),
            (scan("a", "a"), Some("b"), None),
            (scan("a", "a"), None, None),
            (scan("a", "a"), Some("a"), Some("money".to_owned())),
        ] {
            assert_eq!(check_result(&scan, replayed, violation).unwrap_err().code, Code::VerificationFailed);
        }
    }
}
