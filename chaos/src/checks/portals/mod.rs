//! V32 and V33: portals are told what happens, stay within their quotas, and starve no other.
//!
//! In a run with `[portals]`, the replay of the log gives each portal's events and the quotas at
//! each list's index. `portals.bin` is compared with these. In any run whose log sets a quota,
//! [`orders_obey_quotas`] checks the response to each order.

mod events;
mod fairness;
mod quotas;
mod restore;
mod results;
mod signature;
#[cfg(test)]
mod tests;

use std::io;
use std::ops::Range;

use stampede_chaos_history::wire::portals::{
    DELIVERY_MS, Entry, FLOOD_MULTIPLE, KEPT_PPM, PORTALS, SURGE_DELIVERY_MS, Seen,
};
use stampede_chaos_history::{DelimitedReader, RunFolder};
use stampede_chaos_model::{is_newer_type, is_quota_refusal};
use stampede_chaos_scenario::{ActionKind, FaultKind, Mechanism};
use stampede_chaos_util::stats::MS;

use self::restore::Histories;
use super::case::CommitProgress;
use super::evidence::releases::NUMBERED_EVENTS;
use super::evidence::{CallSummary, Known};
use super::ledger::restore::{OldCluster, safety_violations};
use super::liveness::{surge, timeline};
use super::replay::PortalModel;
use super::{Evidence, Finding, Findings, Invariant};

pub(crate) use self::quotas::orders_obey_quotas;
pub use self::results::PortalResults;

/// What the model derives from the log, and what the run allows for.
#[derive(Default)]
struct Expected {
    model: PortalModel,
    /// In a stored upgrade, release 0.3.0 may have served the events up to this log index.
    mixed_through: u64,
    /// In a stored upgrade, the feature level may have hidden the newer types before this index.
    all_types_from: u64,
    /// The Unix times at which a webhook may come from a node with a wrong clock.
    wrong_clocks_ms: Vec<Range<u64>>,
    /// The Unix time at which the set-up, with its prefill and capacity probe, was over.
    arrivals_start_ms: u64,
    /// The Unix times from the start of the surge until its queue had drained.
    surge_ms: Range<u64>,
}

impl Expected {
    fn new(model: PortalModel, evidence: &Evidence) -> Self {
        let surge = surge::overloaded_ns(evidence);
        let mut expected = Self {
            model,
            wrong_clocks_ms: wrong_clocks_ms(evidence),
            arrivals_start_ms: unix_ms(evidence, timeline::arrivals_start(evidence)),
            surge_ms: surge
                .map_or(0..0, |it| unix_ms(evidence, it.start)..unix_ms(evidence, it.end)),
            ..Self::default()
        };
        expected.allow_for_release(evidence);
        expected
    }

    /// Allows for the events of an old release, if the run recorded one.
    fn allow_for_release(&mut self, evidence: &Evidence) {
        if evidence.predates(NUMBERED_EVENTS) {
            for events in self.model.events.values_mut() {
                events.retain(|event| !is_newer_type(&event.r#type));
                events.iter_mut().for_each(|event| event.sequence = 0);
            }
        } else if evidence.may_have_begun_at_any_level() {
            let faults = timeline::windows(evidence);
            let finalized = faults.iter().find(|it| ActionKind::FinalizeUpgrade.is_named(&it.kind));
            let raised_before =
                finalized.and_then(|it| first_index_after(&evidence.moments, it.undone_ns));
            let progress = CommitProgress::of(&evidence.shown);

            self.all_types_from = raised_before.unwrap_or(u64::MAX);
            self.mixed_through = finalized.map_or(u64::MAX, |it| progress.before(it.injected_ns));
        }
    }
}

/// Adds V32 to the `findings`, and completes V33. Does nothing unless the scenario has portals.
pub(crate) fn check_portals(
    folder: &RunFolder,
    evidence: &Evidence,
    model: Option<PortalModel>,
    old: Option<OldCluster>,
    findings: &mut Findings,
) -> Option<PortalResults> {
    let expected = Expected::new(model?, evidence);
    let required = &evidence.facts.required_portals;
    let mut events_finding = Finding::of(Invariant::PortalEvents);
    let mut shares_finding = Finding::of(Invariant::PortalShares);
    let has_webhooks = required.contains_key("events");
    let mut results = PortalResults {
        flood: fairness::check(evidence, &mut shares_finding),
        ..PortalResults::default()
    };
    let surviving = read(folder, evidence).and_then(|seen| {
        check_restore(evidence, old, seen, &mut events_finding, &mut shares_finding)
    });
    match surviving {
        Ok(seen) => {
            quotas::check_calls(&seen, &expected.model, &mut shares_finding);
            results.counts.clone_from(&expected.model.refusals);
            if has_webhooks {
                let kills = timeline::windows(evidence)
                    .iter()
                    .filter(|fault| fault.is_leader_kill())
                    .count();
                results.counts.insert("leader_kills".to_owned(), kills as u64);
                events::check(&seen, &expected, &mut results, &mut events_finding);
                events::check_delays(&results, required, &mut events_finding);
            }
            let counts = required.iter().filter(|(name, _)| {
                ![PORTALS, FLOOD_MULTIPLE, KEPT_PPM, DELIVERY_MS, SURGE_DELIVERY_MS]
                    .contains(&name.as_str())
            });
            for (name, least) in counts.filter(|(name, least)| results.count(name) < **least) {
                let why = format!(
                    "the count of `{name}` is {}, but the scenario needs at least {least}",
                    results.count(name)
                );
                let finding =
                    if is_quota_refusal(name) { &mut shares_finding } else { &mut events_finding };
                finding.mark_inconclusive(why);
            }
        }
        Err(cause) => {
            for finding in [&mut events_finding, &mut shares_finding] {
                finding.mark_inconclusive(format!("the evidence is incomplete: {cause}"));
            }
        }
    }
    findings.extend(has_webhooks.then(|| events_finding.conclude()));
    findings.add(shares_finding.conclude());
    Some(results)
}

fn read(folder: &RunFolder, evidence: &Evidence) -> io::Result<Vec<Seen>> {
    if let Some(hole) = &evidence.log.hole {
        return Err(io::Error::other(hole.clone()));
    }
    let known = |entry: io::Result<Entry>| {
        entry?.seen.ok_or_else(|| io::Error::other("a record is of an unknown kind"))
    };
    let seen = DelimitedReader::open(&folder.portals())
        .and_then(|entries| entries.map(known).collect::<io::Result<Vec<_>>>());
    seen.map_err(|cause| io::Error::other(format!("portals.bin: {cause}")))
}

/// The lowest log index that was certainly written after `at_ns`.
fn first_index_after(calls: &[CallSummary], at_ns: u64) -> Option<u64> {
    calls
        .iter()
        .filter(|call| call.invoked_ns > at_ns && call.known == Known::Executed)
        .map(|call| call.index)
        .min()
}

fn unix_ms(evidence: &Evidence, at_ns: u64) -> u64 {
    evidence.facts.started_at_ms + at_ns / MS
}

fn wrong_clocks_ms(evidence: &Evidence) -> Vec<Range<u64>> {
    /// Widens each period at both ends. A fault is recorded only after it begins, and a paused node
    /// can send a webhook long after signing it.
    const SLACK_MS: u64 = 10_000;
    let mut periods = Vec::new();
    for fault in timeline::windows(evidence) {
        let mechanism = FaultKind::named(&fault.kind).map(|kind| kind.action.mechanism());
        if mechanism == Some(Mechanism::Clocks) {
            let from_ms = unix_ms(evidence, fault.injected_ns).saturating_sub(SLACK_MS);
            periods.push(from_ms..unix_ms(evidence, fault.undone_ns) + SLACK_MS);
        }
    }
    periods
}

/// Checks the restore and the old cluster, if the run has them. Returns the records of the
/// surviving history.
fn check_restore(
    evidence: &Evidence,
    old: Option<OldCluster>,
    seen: Vec<Seen>,
    events_finding: &mut Finding,
    shares_finding: &mut Finding,
) -> io::Result<Vec<Seen>> {
    let (Some(loss), Some(old)) = (&evidence.loss, old) else { return Ok(seen) };
    let kept_through = loss.kept_through();
    let histories = Histories::split(&seen, kept_through)
        .ok_or_else(|| io::Error::other("portals.bin does not mark the disaster"))?;
    histories.check(events_finding);

    let expected = Expected::new(old.portals.unwrap_or_default(), evidence);
    if let Some(hole) = old.hole.filter(|_| expected.model.last_index == 0) {
        for finding in [&mut *events_finding, &mut *shares_finding] {
            finding.mark_inconclusive(format!("the old cluster's log is unusable: {hole}"));
        }
    }

    let mut old_events = Finding::of(Invariant::PortalEvents);
    let mut old_shares = Finding::of(Invariant::PortalShares);
    events::check(histories.old, &expected, &mut PortalResults::default(), &mut old_events);
    quotas::check_calls(histories.old, &expected.model, &mut old_shares);
    // The old cluster's records end abruptly at the disaster, so only its violations count.
    events_finding.merge(safety_violations(&old_events, "in the old cluster", kept_through));
    shares_finding.merge(safety_violations(&old_shares, "in the old cluster", kept_through));
    Ok(histories.surviving())
}
