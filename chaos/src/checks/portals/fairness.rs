//! The objective of V33: while one portal floods the cluster, the others keep their rate.
//!
//! The other portals' buyers arrive on a fixed schedule, so a portal keeps its rate if its orders
//! are accepted. Only an order's first attempt counts, and only if the response came in time. The
//! capacity is the rate at which the ledger accepted or refused all portals' orders in the flood.

use stampede_chaos_history::wire::portals::{
    FLOOD_MULTIPLE, KEPT_PPM, PORTALS, portal_index, portal_name,
};
use stampede_chaos_history::{Phase, Purpose};
use stampede_chaos_scenario::Share;
use stampede_chaos_util::stats::{float, percent, tenths};

use super::results::{FloodResult, Kept};
use crate::evidence::{CallSummary, Known, OutcomeKind, RequestKind};
use crate::liveness::harness_lag::{lag_excuse, share_on_time};
use crate::measurement::Objective;
use crate::{Evidence, Finding, Rule, Violation};

/// The share of the scenario's flood rate that the tool must reach for the result to count.
const OFFERED_SHARE_MIN: f64 = 0.8;

/// Returns `None` if the run has no flood, or lacks one of its phases.
pub(super) fn check(evidence: &Evidence, finding: &mut Finding) -> Option<FloodResult> {
    let term = |name| evidence.facts.required_portals.get(name).copied();
    let portals = u32::try_from(term(PORTALS)?).ok()?.max(1);
    let wanted_multiple = term(FLOOD_MULTIPLE)?;
    let wanted_share = float(term(KEPT_PPM)?) / f64::from(Share::WHOLE);
    let Some((from_ns, until_ns)) =
        evidence.phase_start(Phase::Faults).zip(evidence.phase_start(Phase::Heal))
    else {
        let why = "the history does not record all phases of the run";
        finding.cannot_judge(Rule::OTHERS_KEEP, why);
        return None;
    };
    let time = from_ns..until_ns;
    let per_s =
        |count: u64| tenths(float(count) * 1e9 / float(until_ns.saturating_sub(from_ns).max(1)));
    let mut flooded = 0;
    let mut decided = 0;
    let mut shed = 0;
    let mut others = vec![(0, 0); portals as usize];
    let is_order = |call: &&CallSummary| {
        call.asked == RequestKind::NewOrder && time.contains(&call.intended_ns)
    };
    for call in evidence.moments.iter().filter(is_order) {
        decided += u64::from(call.is_written() || call.known == Known::RefusedThere);
        shed += u64::from(call.known == Known::Shed);
        // In a run with a flood, only the flooding portal sends batches.
        if call.in_batch {
            flooded += 1;
        } else if call.purpose == Purpose::Traffic {
            let (offered, served) = &mut others[portal_index(call.session, portals) as usize];
            *offered += 1;
            *served += u64::from(call.ended == OutcomeKind::Written);
        }
    }
    let multiple = tenths(float(flooded) / float(decided.max(1)));
    let mut kept = Vec::new();
    for (index, (offered, served)) in (0..).zip(others) {
        let portal = portal_name(index);
        let Some(kept_percent) = percent(served, offered) else {
            let why = format!("{portal} placed no order during the flood");
            finding.cannot_judge(Rule::OTHERS_KEEP, why);
            continue;
        };
        finding.checked += 1;
        let share = float(served) / float(offered);
        finding.measurements.share(
            Objective::OthersKeep,
            wanted_share,
            float(served),
            float(offered),
        );
        if share < wanted_share {
            let excuse = lag_excuse(evidence, time.clone())
                .filter(|_| share >= wanted_share * share_on_time(evidence, &time));
            let why = format!(
                "{portal} kept {kept_percent} % of its rate; the objective is {} %",
                tenths(100.0 * wanted_share)
            );
            finding.record_unless(excuse, Violation::of(Rule::OTHERS_KEEP, why));
        }
        kept.push(Kept {
            portal,
            offered_per_s: per_s(offered),
            served_per_s: per_s(served),
            kept_percent,
        });
    }
    if shed == 0 || multiple < OFFERED_SHARE_MIN * float(wanted_multiple) {
        let why = format!(
            "the flood offered {multiple} times the capacity, not {wanted_multiple}; {shed} \
             orders were shed"
        );
        finding.cannot_judge(Rule::OTHERS_KEEP, why);
    }
    Some(FloodResult {
        offered_per_s: per_s(flooded),
        capacity_per_s: per_s(decided),
        multiple,
        others: kept,
    })
}
