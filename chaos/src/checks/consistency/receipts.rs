//! The parts of V9 and V11 for `RedeemReceipt`, which the log shows as up to three other commands.

use stampede_chaos_history::{Digest, OrderId, Outcome, Place, Request, SeriesCode, WriteAnswer};
use stampede_chaos_model::{Answer, describe};

use crate::case::CommitProgress;
use crate::evidence::{Command, Op};
use crate::{Case, Finding};

type Subject<'a> = (OrderId, Option<&'a (Digest, SeriesCode, u64)>);

fn subject(request: &Request) -> Option<Subject<'_>> {
    if let Request::RedeemReceipt { order, stamping, .. } = request {
        Some((*order, stamping.as_deref()))
    } else {
        None
    }
}

fn calls<'a>(case: &Case<'a>) -> impl Iterator<Item = (&'a Op, Subject<'a>)> + use<'a> {
    case.lot.ops.iter().filter_map(|op| Some((op, subject(&op.invoke.request)?)))
}

/// Whether redeeming the receipt for this subject proposes `command`. The receipt of a stamping
/// also contains the order's sale, so it proposes a command for each.
fn sends((order, stamping): Subject<'_>, command: &Command) -> bool {
    subject(&command.request)
        .is_some_and(|logged| logged == (order, stamping) || logged == (order, None))
}

/// Every sale and stamping that was put back comes from a receipt that a portal sent.
pub(super) fn restored_writes_have_a_receipt(case: &Case, finding: &mut Finding) {
    for command in &case.lot.receipts {
        finding.checked += 1;
        if calls(case).any(|(op, subject)| {
            sends(subject, command) && was_sent_before_commit(op, command.place, case.reach)
        }) {
            continue;
        }
        if case.evidence.lacks_calls || case.evidence.history_is_cut {
            finding.doubt(
                1,
                "receipts in the log may come from calls that are missing from the history",
            );
        } else {
            finding.violated(&[], Some(command.place.log_index), || {
                format!("no portal sent the receipt at position {}", command.place)
            });
        }
    }
}

/// Checks that each response to `RedeemReceipt` is the model's reply to one of the commands that
/// the receipt put in the log.
pub(super) fn responses_match_the_log(case: &Case, finding: &mut Finding) {
    for (op, asked) in calls(case) {
        for answer in &op.answers {
            if case.evidence.loss.as_ref().is_some_and(|loss| loss.is_old_replay(answer)) {
                continue;
            }
            let outcome = &answer.outcome;
            let place = match outcome {
                Outcome::Written(written) => written.receipt.place,
                Outcome::Refused { place: Some(place), .. } => *place,
                Outcome::Read(_)
                | Outcome::Refused { .. }
                | Outcome::NotDone { .. }
                | Outcome::Unknown { .. } => continue,
            };
            finding.checked += 1;
            let is_source = |command: &Command| {
                sends(asked, command) && explains(case, command, asked, outcome)
            };
            if case.lot.receipts.iter().any(is_source) {
                continue;
            }
            if case.log_is_short {
                finding.doubt(1, "responses to receipts may be outside the exported log");
            } else {
                finding.violated(&[op.id()], Some(place.log_index), || {
                    let asked = describe::request(&op.invoke.request);
                    let response = describe::outcome(outcome);
                    format!(
                        "no command in the log explains the response to \"{asked}\": {response}"
                    )
                });
            }
        }
    }
}

fn explains(
    case: &Case,
    Command { request, reply, .. }: &Command,
    asked @ (order, stamping): Subject<'_>,
    outcome: &Outcome,
) -> bool {
    match (outcome, &reply.answer) {
        (Outcome::Refused { reason, place, .. }, Answer::Refused { reason: expected, .. }) => {
            (reason, *place) == (expected, Some(reply.place))
        }
        (Outcome::Written(written), Answer::Recovered { .. }) => {
            let code = stamping
                .map(|(_, series, number)| case.codes.code(*series, *number))
                .unwrap_or_default()
                .into();
            subject(request) == Some(asked)
                && (written.receipt.place, written.receipt.replayed)
                    == (reply.place, reply.replayed)
                && written.answer == WriteAnswer::Redeemed { order, code }
        }
        _ => false,
    }
}

/// A call cannot have caused an entry that was known to be committed before the call was sent.
pub(super) fn was_sent_before_commit(op: &Op, place: Place, reach: &CommitProgress) -> bool {
    place.log_index > reach.before(op.invoke.at_ns)
}

#[cfg(test)]
mod tests {
    use stampede_chaos_model::Reply;

    use super::*;
    use crate::Evidence;
    use crate::fixtures::{ORDER, at, call, refused, run_check, shard_with, written};

    fn receipt() -> Request {
        Request::RedeemReceipt {
            order: ORDER,
            stamping: None,
            account: "".into(),
            receipt: "".into(),
        }
    }

    /// Counts the violations that both checks find in a log that puts the sale back at index 7.
    fn violations(response: Option<Outcome>) -> u64 {
        let mut shard = shard_with(
            response.map(|outcome| call(1, [1, 2], receipt(), outcome)).into_iter().collect(),
        );
        let reply = Reply {
            place: at(7),
            replayed: false,
            answer: Answer::Recovered { steps: Vec::new(), is_surplus: false },
        };
        shard.receipts.push(Command { place: at(7), request: receipt(), reply });
        let both = |case: &Case| {
            let mut finding = Finding::default();
            restored_writes_have_a_receipt(case, &mut finding);
            responses_match_the_log(case, &mut finding);
            finding
        };
        run_check(&Evidence::default(), &shard, both).violations
    }

    #[test]
    fn receipt_needs_a_call_and_the_response_that_the_log_gives() {
        let redeemed = |log_index| {
            Some(written(log_index, WriteAnswer::Redeemed { order: ORDER, code: "".into() }))
        };
        assert_eq!(
            [redeemed(7), redeemed(8), Some(refused("RECEIPT_CONFLICT")), None].map(violations),
            [0, 1, 1, 1]
        );
    }
}
