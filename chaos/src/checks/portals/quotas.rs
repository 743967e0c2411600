//! The safety part of V33: quotas refuse exactly the orders that exceed them, and `SetQuota` and
//! `ListQuotas` agree with the model.

use stampede_chaos_history::wire::portals::{QuotaSet, Seen};
use stampede_chaos_history::{Outcome, Request, wire};
use stampede_chaos_model::{Answer, Reply, is_quota_refusal};
use stampede_chaos_proto::admin::ListQuotasResponse;
use stampede_chaos_util::plain::plain;

use crate::replay::PortalModel;
use crate::{Case, Finding, Invariant};

/// Returns `None` unless the log sets a quota. V11 finds the same mismatches, but does not say that
/// a quota is the cause.
pub(crate) fn orders_obey_quotas(case: &Case) -> Option<Finding> {
    let mut finding =
        case.evidence.log.sets_quotas.then(|| Finding::of(Invariant::PortalShares))?;
    for op in &case.lot.ops {
        let Request::PlaceOrder { account, quantity, .. } = &op.invoke.request else { continue };
        let (place, seen) = match op.known().map(|answer| &answer.outcome) {
            Some(Outcome::Written(written)) => (written.receipt.place, None),
            Some(Outcome::Refused { reason, place: Some(place), .. }) => {
                (*place, Some(reason.as_str()))
            }
            Some(
                Outcome::Read(_)
                | Outcome::Refused { place: None, .. }
                | Outcome::NotDone { .. }
                | Outcome::Unknown { .. },
            )
            | None => continue,
        };
        let Some(command) =
            case.lot.at(place).filter(|command| command.request == op.invoke.request)
        else {
            continue;
        };
        let due = if let Answer::Refused { reason, .. } = &command.reply.answer {
            Some(reason.as_str())
        } else {
            None
        };
        finding.checked += 1;
        if seen != due && seen.into_iter().chain(due).any(is_quota_refusal) {
            finding.violated(&[op.id()], Some(place.log_index), || {
                let [seen, due] = [seen, due]
                    .map(|it| it.map_or("accepted".to_owned(), |it| format!("refused with {it}")));
                format!("an order of {quantity} stamps for {account} was {seen}, but must be {due}")
            });
        }
    }
    Some(finding)
}

/// Compares the operator's `SetQuota` and `ListQuotas` calls with the model. The calls are
/// sequential, so each must take effect after the previous one.
pub(super) fn check_calls(seen: &[Seen], model: &PortalModel, finding: &mut Finding) {
    let mut after = 0;
    let mut next = 0;
    for seen in seen {
        match seen {
            Seen::QuotaSet(set) => {
                finding.checked += 1;
                let mut later = model.quota_sets.iter().enumerate().skip(next);
                match later.find(|(_, (_, request, reply))| {
                    *request == set.request && is_response(reply, set)
                }) {
                    Some((at, (log_index, ..))) => (after, next) = (*log_index, at + 1),
                    None => finding.violated(&[], Some(set.position.log_index), || {
                        format!("the log does not explain {}", plain(&set))
                    }),
                }
            }
            Seen::QuotaList(list) => check_list(list, after, model, finding),
            _ => {}
        }
    }
    for (log_index, request, _) in &model.quota_sets {
        if !seen.iter().any(|seen| matches!(seen, Seen::QuotaSet(set) if set.request == *request)) {
            finding.mark_inconclusive(format!(
                "the `SetQuota` at log index {log_index} has no recorded call"
            ));
        }
    }
}

fn is_response(reply: &Reply, set: &QuotaSet) -> bool {
    let refusal =
        if let Answer::Refused { reason, .. } = &reply.answer { reason.as_str() } else { "" };
    (reply.place, reply.replayed, refusal)
        == (wire::place(set.position), set.replayed, set.refusal.as_str())
}

fn check_list(list: &ListQuotasResponse, after: u64, model: &PortalModel, finding: &mut Finding) {
    let index = list.mark.unwrap_or_default().read_index;
    if index > model.last_index {
        return finding.doubt(1, "lists of quotas have an index beyond the exported log");
    }
    finding.checked += 1;
    let fault = match model.states.get(&index).filter(|_| index >= after) {
        None => format!(
            "a list of quotas is older than the `SetQuota` at log index {after}, which came \
             before it"
        ),
        Some((_, due)) if *due == (ListQuotasResponse { mark: None, ..list.clone() }) => return,
        Some((_, due)) => match list.portals.iter().find(|listed| !due.portals.contains(listed)) {
            Some(listed) => {
                let unpaid = due
                    .portals
                    .iter()
                    .find(|it| it.portal == listed.portal)
                    .map_or(0, |it| it.unpaid_stamps);
                let portal = &listed.portal;
                let shown = listed.unpaid_stamps;
                format!(
                    "the listed quota of {portal} is wrong: it shows {shown} unpaid stamps, and \
                     the log gives {unpaid}"
                )
            }
            None => "a list of quotas lacks a portal, is out of order or has the wrong default"
                .to_owned(),
        },
    };
    finding.violated(&[], Some(index), || fault);
}
