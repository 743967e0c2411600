//! `audit verify`: verifies an exported file, and prints what it holds.

use std::fs::File;
use std::io;
use std::path::Path;

use serde_json::json;
use stampede_audit::verify::{Verified, caveat, conclusion, verify};
use stampede_base::exit::{Code, Failure};
use stampede_client::{Global, note};
use stampede_input as input;
use stampede_storage::audit::AuditHash;
use stampede_storage::offline::Replayed;

use super::replay_args::{ReplayArgs, conclude};
use crate::output::progress::Progress;
use crate::output::{self, Record};

/// Parses an audit head: 64 hexadecimal digits.
pub(super) fn parse_head(text: &str) -> Result<AuditHash, String> {
    let bytes = hex::decode(input::unquote(text)).ok().and_then(|bytes| bytes.try_into().ok());
    bytes.map(AuditHash).ok_or_else(|| "must have 64 hexadecimal digits".to_owned())
}

pub(super) fn run(
    global: &Global,
    file: &Path,
    known_head: Option<AuditHash>,
    chain_only: bool,
    replay: &ReplayArgs,
) -> Result<(), Failure> {
    let unreadable = |error: io::Error| {
        Failure::new(
            Code::Failed,
            format!("cannot read {}: {error}", file.display()),
            "specify a readable file",
        )
    };
    let opened = File::open(file).map_err(unreadable)?;
    let mut verifier = replay.open()?;
    let progress = Progress::for_bytes("verifying", opened.metadata().map_err(unreadable)?.len());
    let verified = verify(opened, known_head, &mut verifier, |bytes| progress.advance(bytes));
    progress.finish();
    let result = verified.and_then(|verified| {
        output::print_record(global.output, summary(&verified));
        if known_head.is_none()
            || verified.known_index.is_some_and(|known| known < verified.last_index)
        {
            note!("{}", caveat(&verified));
        }
        conclusion(&verified, known_head.is_some(), chain_only)
    });
    conclude(verifier, result)
}

fn summary(verified: &Verified) -> Record {
    let mut summary = vec![
        ("entries", json!(verified.entries)),
        ("first_index", json!(verified.first_index)),
        ("last_index", json!(verified.last_index)),
        ("commands", json!(verified.commands)),
        ("audit_head", json!(verified.head.to_string())),
    ];
    match &verified.replayed {
        None => summary
            .push(("verified", json!("the chain alone: the file does not begin with entry 0"))),
        Some(Replayed { meta, totals, .. }) => {
            summary.extend([
                ("resumed_after", json!(verified.resumed_after)),
                ("state_digest", json!(meta.digest.to_string())),
                ("serials_issued", json!(totals.serials_issued)),
                ("serials_voided", json!(totals.serials_voided)),
                ("received_idr", json!(totals.received.as_idr())),
                ("issued_value_idr", json!(totals.issued_value().as_idr())),
                ("held_idr", json!(totals.held.as_idr())),
                ("refund_due_idr", json!(totals.refund_due().as_idr())),
                ("refunded_idr", json!(totals.refunded.as_idr())),
                ("fees_idr", json!(totals.fees.as_idr())),
                ("reversed_idr", json!(totals.reversed.as_idr())),
                ("lost_idr", json!(totals.lost.as_idr())),
                ("verified", json!("chain, outcomes, money, serials")),
            ]);
        }
    }
    summary
}
