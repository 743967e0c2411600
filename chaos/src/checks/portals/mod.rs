//! V32 and V33: portals are told what happens, stay within their quotas, and starve no other.
//!
//! In a run with `[portals]`, the log is replayed once more, which gives each portal's events and
//! the quotas at each list's index. `portals.bin` is compared with these. In any run whose log sets
//! a quota, [`orders_obey_quotas`] checks the response to each order.

mod events;
mod fairness;
mod quotas;
mod restore;
mod results;
mod signature;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use stampede_chaos_history::wire::portals::{
    DELIVERY_MS, Entry, FLOOD_MULTIPLE, KEPT_PPM, PORTALS, SURGE_DELIVERY_MS, Seen,
};
use stampede_chaos_history::{DelimitedReader, Place, RunFolder};
use stampede_chaos_model::{
    self as model, Answer, Ledger, Log, LoggedCommand, Reply, is_newer_type, is_quota_refusal,
};
use stampede_chaos_proto::admin::{ListQuotasResponse, SetQuotaRequest};
use stampede_chaos_proto::v1::Event;
use stampede_chaos_scenario::{ActionKind, FaultKind, Mechanism};
use stampede_chaos_util::stats::MS;

use self::restore::Histories;
use super::case::CommitProgress;
use super::evidence::releases::NUMBERED_EVENTS;
use super::evidence::{CallSummary, Known};
use super::ledger::restore::safety_violations;
use super::liveness::{surge, timeline};
use super::{Evidence, Finding, Invariant};

pub(crate) use self::quotas::orders_obey_quotas;
pub use self::results::PortalResults;

/// What the model derives from the log.
#[derive(Default)]
struct Expected {
    last_index: u64,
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
    /// By portal, in log order.
    events: BTreeMap<String, Vec<Event>>,
    /// Each `SetQuota`, with its log index and result.
    quota_sets: Vec<(u64, SetQuotaRequest, Reply)>,
    /// The ledger's time and its quotas at the log index of each quota list and each new secret.
    states: BTreeMap<u64, (i64, ListQuotasResponse)>,
    /// The orders that quotas refused, by reason.
    refusals: BTreeMap<String, u64>,
}

impl Expected {
    fn new(
        entries: impl Iterator<Item = io::Result<(u64, model::Entry)>>,
        levels: impl Fn(u64) -> (bool, bool),
        seen: &[Seen],
    ) -> io::Result<Self> {
        let mut expected = Self::default();
        let mut ledger = Ledger::default();
        let named = seen.iter().filter_map(|seen| match seen {
            Seen::QuotaList(list) => Some(list.mark?.read_index),
            Seen::Secret(secret) => Some(secret.log_index),
            _ => None,
        });
        let named: std::collections::BTreeSet<u64> = named.collect();
        for entry in entries {
            let (log_index, entry) = entry?;
            ledger.take_time(entry.proposed_at_ms);
            (ledger.has_level_five, ledger.has_level_six) = levels(log_index);
            for (offset, command) in (0..).zip(entry.commands) {
                let place = Place { log_index, offset };
                let reply = ledger.apply(place, entry.proposed_at_ms, &command);
                for event in ledger.portal_events(place, &command, &reply) {
                    expected
                        .events
                        .entry(model::portal_of(&event.account_id).to_owned())
                        .or_default()
                        .push(event);
                }
                match (command, &reply.answer) {
                    (LoggedCommand::SetQuota(request), _) => {
                        expected.quota_sets.push((log_index, *request, reply))
                    }
                    (_, Answer::Refused { reason, .. }) if is_quota_refusal(reason) => {
                        *expected.refusals.entry(reason.to_string()).or_default() += 1;
                    }
                    _ => {}
                }
            }
            if named.contains(&log_index) {
                expected.states.insert(log_index, (ledger.now_ms, ledger.listed_quotas()));
            }
            expected.last_index = log_index;
        }
        for events in expected.events.values_mut() {
            // A feed lists the newer types last in their entry.
            events.sort_by_key(|event| (events::log_index(event), is_newer_type(&event.r#type)));
        }
        Ok(expected)
    }

    /// Allows for the events of an old release, if the run recorded one.
    fn allow_for_release(&mut self, evidence: &Evidence) {
        if evidence.predates(NUMBERED_EVENTS) {
            for events in self.events.values_mut() {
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
    findings: &mut Vec<Finding>,
) -> Option<PortalResults> {
    let required = &evidence.facts.required_portals;
    if required.is_empty() {
        return None;
    }
    let mut events_finding = Finding::of(Invariant::PortalEvents);
    let mut shares_finding = Finding::of(Invariant::PortalShares);
    findings
        .extract_if(.., |finding| finding.id == Invariant::PortalShares.id())
        .for_each(|orders_finding| shares_finding.merge(orders_finding));
    let has_webhooks = required.contains_key("events");
    let mut results = PortalResults {
        flood: fairness::check(evidence, &mut shares_finding),
        ..PortalResults::default()
    };
    let surviving = read(folder, evidence).and_then(|seen| {
        let seen = check_restore(folder, evidence, seen, &mut events_finding, &mut shares_finding)?;
        let expected = replay(&evidence.log, evidence, &seen)?;
        Ok((seen, expected))
    });
    match surviving {
        Ok((seen, expected)) => {
            quotas::check_calls(&seen, &expected, &mut shares_finding);
            results.counts.clone_from(&expected.refusals);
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
    findings.extend(
        has_webhooks
            .then_some(events_finding)
            .into_iter()
            .chain([shares_finding])
            .map(Finding::conclude),
    );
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

fn replay(log: &Log, evidence: &Evidence, seen: &[Seen]) -> io::Result<Expected> {
    let levels = |index| (log.has_level_five(index), log.has_level_six(index));
    let mut expected = Expected::new(log.read_entries()?, levels, seen)?;
    expected.wrong_clocks_ms = wrong_clocks_ms(evidence);
    expected.arrivals_start_ms = unix_ms(evidence, timeline::arrivals_start(evidence));
    if let Some(surge) = surge::overloaded_ns(evidence) {
        expected.surge_ms = unix_ms(evidence, surge.start)..unix_ms(evidence, surge.end);
    }
    expected.allow_for_release(evidence);
    Ok(expected)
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
    folder: &RunFolder,
    evidence: &Evidence,
    seen: Vec<Seen>,
    events_finding: &mut Finding,
    shares_finding: &mut Finding,
) -> io::Result<Vec<Seen>> {
    let Some(loss) = &evidence.loss else { return Ok(seen) };
    let kept_through = loss.kept_through();
    let histories = Histories::split(&seen, kept_through)
        .ok_or_else(|| io::Error::other("portals.bin does not mark the disaster"))?;
    histories.check(events_finding);

    let log = Log::read(None, &folder.old_log(), folder.scratch().join("old-log"))?;
    let expected = replay(&log, evidence, histories.old)?;
    let mut old_events = Finding::of(Invariant::PortalEvents);
    let mut old_shares = Finding::of(Invariant::PortalShares);
    events::check(histories.old, &expected, &mut PortalResults::default(), &mut old_events);
    quotas::check_calls(histories.old, &expected, &mut old_shares);
    // The old cluster's records end abruptly at the disaster, so only its violations count.
    events_finding.merge(safety_violations(&old_events, "in the old cluster", kept_through));
    shares_finding.merge(safety_violations(&old_shares, "in the old cluster", kept_through));
    Ok(histories.surviving())
}
