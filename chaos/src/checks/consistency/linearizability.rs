//! V11: linearizability, with the log as the witness.
//!
//! Each response carries its log position, and each read the index that it reflects, so the order
//! is known and only has to be confirmed:
//!
//! - each position belongs to one call;
//! - a call is ordered after every call that completed before it was sent;
//! - the model, run in that order, gives the same responses.
//!
//! If all three hold, the log's order *is* a linearization. A call without a response is either in
//! the log or never happened, and the log says which, so no search is needed. A mistake in this
//! reasoning would show in [`super::linearizability_search`], which does not use log positions.

use stampede_chaos_history::{Outcome, Place, ReadAnswer, Request, Written};
use stampede_chaos_model::describe;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::words::how_often;

use super::{linearizability_search, receipts};
use crate::case::NaturalId;
use crate::evidence::{Command, Op};
use crate::replay::differences::answer_difference;
use crate::{Case, Evidence, Finding, Invariant, Replay};

pub(crate) fn finding() -> Finding {
    Finding::of(Invariant::Linearizability)
}

/// Compares each response in the shard with the command at its log position.
/// [`super::real_time_order`] checks the order in real time.
#[must_use]
pub(crate) fn linearizable(case: &Case) -> Finding {
    let mut finding = finding();
    check_positions(case, &mut finding);
    reads_report_their_index(case, &mut finding);
    replays_are_in_the_log(case, &mut finding);
    receipts::responses_match_the_log(case, &mut finding);
    linearizability_search::search_across_restore(case, &mut finding);
    finding
}

/// Reports the replay's comparison of each read with the model at the read's index.
#[must_use]
pub(crate) fn reads_match_model(evidence: &Evidence, replay: &Replay) -> Finding {
    let mut finding = finding();
    if let Some(hole) = &evidence.log.hole {
        finding.mark_inconclusive(hole.clone());
    }
    finding.checked += replay.reads_checked;
    if replay.reads_checked == 0 && evidence.moments.iter().any(|summary| !summary.is_write()) {
        finding.mark_inconclusive("reads were sent, but none of them could be checked");
    }
    for (op, index, fault) in &replay.read_faults {
        finding.violated(&[*op], Some(*index), || fault.clone());
    }
    finding.adopt(replay.present_states.clone());
    finding.doubt(replay.reads_beyond, "reads have an index beyond the exported log");
    finding.inconclusive_if_empty("no call got a response")
}

/// The log position in a response, and whether the response claims to be the first execution.
fn place_of(outcome: &Outcome) -> Option<(Place, bool)> {
    match outcome {
        Outcome::Written(written) => Some((written.receipt.place, !written.receipt.replayed)),
        Outcome::Refused { place: Some(place), .. } => Some((*place, true)),
        Outcome::Read(_)
        | Outcome::Refused { .. }
        | Outcome::NotDone { .. }
        | Outcome::Unknown { .. } => None,
    }
}

/// A `RedeemReceipt` appears in the log as different commands, so [`receipts`] checks it instead.
const fn is_logged_as_sent(op: &&Op) -> bool {
    !matches!(op.invoke.request, Request::RedeemReceipt { .. })
}

/// Each position belongs to one call, and holds that call's request and result.
fn check_positions(case: &Case, finding: &mut Finding) {
    let log = &case.evidence.log;
    let mut firsts: Vec<(Place, u64)> = Vec::new();
    let mut beyond = 0;
    for op in case.lot.ops.iter().filter(is_logged_as_sent) {
        for answer in &op.answers {
            let Some((place, first)) = place_of(&answer.outcome) else { continue };
            finding.checked += 1;
            if first {
                firsts.push((place, op.id()));
            }
            let may_lack_repeat = matches!(op.invoke.request, Request::Document(_))
                && case.evidence.loss.as_ref().is_some_and(|loss| loss.is_old_replay(answer));
            let awaits_repeat = !first && repeat_may_be_unexported(case, &op.invoke.request, place);
            match case.lot.named_by(place, &op.invoke.request, !first) {
                None if may_lack_repeat => {}
                None if awaits_repeat => beyond += 1,
                None if log.holds(place) => {
                    finding.violated(&[op.id()], Some(place.log_index), || {
                        format!(
                            "the response to \"{}\" names position {place}, which holds another \
                             command",
                            describe::request(&op.invoke.request)
                        )
                    })
                }
                None if case.log_is_short && log.entry(place.log_index).is_none() => beyond += 1,
                None => finding.violated(&[op.id()], Some(place.log_index), || {
                    format!("the response names position {place}, but the log has no command there")
                }),
                Some(Command { request, .. }) if *request != op.invoke.request => {
                    finding.violated(&[op.id()], Some(place.log_index), || {
                        let asked = describe::request(&op.invoke.request);
                        let there = describe::request(request);
                        format!(
                            "the response to \"{asked}\" names position {place}, which holds \
                             \"{there}\""
                        )
                    });
                }
                Some(Command { reply, .. }) if awaits_repeat && !reply.replayed => beyond += 1,
                Some(Command { reply, .. }) => {
                    // A repeated command in the log is a replay. Its response must name the
                    // position of the first execution. It may name the repeat's own position only
                    // if the ledger does not store the first position.
                    let fault = if reply.replayed && (first || reply.place != place) {
                        Some(format!(
                            "the response names {place} as the first execution, but that is a \
                             replay of {}",
                            reply.place
                        ))
                    } else {
                        answer_difference(&reply.answer, &answer.outcome)
                            .filter(|_| first || !is_revised_reversal(case, place, &answer.outcome))
                    };
                    if let Some(fault) = fault {
                        finding.violated(&[op.id()], Some(place.log_index), || fault);
                    }
                }
            }
        }
    }
    finding.doubt(beyond, "responses name a position outside the exported log");
    firsts.sort_unstable();
    firsts.dedup();
    for pair in firsts.windows(2).filter(|pair| pair[0].0 == pair[1].0) {
        let place = pair[0].0;
        finding.violated(&[pair[0].1, pair[1].1], Some(place.log_index), || {
            format!("the responses to two calls both name position {place}")
        });
    }
}

/// Whether a replay of the command at `place` can be compared only with its repeat in the log, and
/// the run may have ended before that repeat was exported.
fn repeat_may_be_unexported(case: &Case, request: &Request, place: Place) -> bool {
    if !case.evidence.exports_are_cut() {
        return false;
    }

    let Request::ReversePayment { payment, .. } = request else {
        return matches!(request, Request::Document(_));
    };
    case.transfers.has_come_back(payment) || case.groups.contains_key(&NaturalId::Correction(place))
}

/// Whether the model gives this response to a repeat of the reversal at `place`. A repeat shows the
/// reversal as it is now, and a correction or a failed transfer may have changed it.
fn is_revised_reversal(case: &Case, place: Place, outcome: &Outcome) -> bool {
    case.lot.commands.iter().any(|Command { request, reply, .. }| {
        matches!(request, Request::ReversePayment { .. })
            && reply.replayed
            && reply.place == place
            && answer_difference(&reply.answer, outcome).is_none()
    })
}

/// Checks that every read reports its log index, if its response type has that field. A forged code
/// is exempt, because a node recognises it without reading the ledger.
fn reads_report_their_index(case: &Case, finding: &mut Finding) {
    for op in case
        .lot
        .ops
        .iter()
        .filter(|op| !matches!(&op.invoke.request, Request::Query(it) if !it.has_read_index()))
    {
        for answer in &op.answers {
            if let Outcome::Read(read) = &answer.outcome
                && read.read_index.is_none()
                && read.answer != ReadAnswer::SerialForged
            {
                finding.violated(&[op.id()], None, || {
                    "the response to a read has no log index".into()
                });
            }
        }
    }
}

/// Checks that the log has a repeat of the command for each call that was reported as a replay.
fn replays_are_in_the_log(case: &Case, finding: &mut Finding) {
    if case.log_is_short {
        return;
    }
    // A restore may keep a command and lose its repeat, so the old cluster's replays are checked
    // against its own log.
    let loss = case.evidence.loss.as_ref();
    let is_new_call = |op: &&Op| {
        loss.is_none_or(|loss| op.known().is_some_and(|answer| !loss.is_old(answer.at_ns)))
    };
    let is_new_command =
        |command: &&Command| loss.is_none_or(|loss| command.place.log_index > loss.kept_through());
    let mut replays: Map<Place, Vec<u64>> = Map::default();
    for op in case.lot.ops.iter().filter(is_logged_as_sent).filter(is_new_call) {
        if let Some(Outcome::Written(Written { receipt, .. })) =
            op.known().map(|answer| &answer.outcome)
            && receipt.replayed
        {
            replays.entry(receipt.place).or_default().push(op.id());
        }
    }
    let mut executed_again: Map<Place, usize> = Map::default();
    for command in
        case.lot.commands.iter().filter(is_new_command).filter(|command| command.reply.replayed)
    {
        *executed_again.entry(command.reply.place).or_default() += 1;
    }
    for (place, ops) in replays {
        finding.checked += 1;
        let again = executed_again.get(&place).copied().unwrap_or(0);
        if ops.len() > again {
            finding.violated(&ops, Some(place.log_index), || {
                format!(
                    "{} calls were reported as replays of {place}, but the log repeats that \
                     command {}",
                    ops.len(),
                    how_often(again)
                )
            });
        }
    }
}
