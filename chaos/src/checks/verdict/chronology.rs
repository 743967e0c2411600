//! The order in which checks failed, which separates the likely cause from its consequences.
//!
//! A violation's time comes from its check, or else from the calls, the log entry or the fault that
//! it cites. One defect usually fails several checks at once, and the most specific check is then
//! listed first. A violation that names the defect itself is listed first regardless of its time.

use stampede_chaos_util::hash::{Map, Set};
use stampede_chaos_util::stats::ms;

use crate::case::CommitProgress;
use crate::limits::SAME_INCIDENT_MS;
use crate::liveness::fault_times::FaultTimes;
use crate::{Evidence, Finding, Invariant, Violation};

/// The checks that point to a specific defect, with the most specific first.
const SPECIFIC: [Invariant; 6] = [
    Invariant::DiskFaults,
    Invariant::Restore,
    Invariant::UniqueSerials,
    Invariant::Durability,
    Invariant::RaftSafety,
    Invariant::ReplicasAgree,
];
/// Comparisons with the model, which nearly any defect fails.
const GENERAL: [Invariant; 3] =
    [Invariant::Linearizability, Invariant::MoneyBalances, Invariant::WatchStream];
/// Checks that cite a write which the final scans lack. The write's time does not date the defect,
/// because the write may have been lost much later.
const RETROSPECTIVE: [Invariant; 2] = [Invariant::Durability, Invariant::Reconciliation];

/// The earliest violation of one check.
pub(super) struct Onset<'a> {
    pub(super) finding: &'a Finding,
    pub(super) violation: &'a Violation,
    pub(super) at_ms: Option<f64>,
}

impl Onset<'_> {
    fn place_in(&self, invariants: &[Invariant]) -> Option<usize> {
        invariants.iter().position(|invariant| invariant.id() == self.finding.id)
    }

    fn generality(&self) -> (Option<usize>, usize) {
        (self.place_in(&GENERAL), self.place_in(&SPECIFIC).unwrap_or(SPECIFIC.len()))
    }

    /// The time by which to sort. A violation without a time sorts last.
    fn order_ms(&self) -> f64 {
        self.at_ms.unwrap_or(f64::MAX)
    }
}

/// The likely cause, and then the other violated checks in order of time.
pub(super) fn onsets<'a>(
    evidence: &Evidence,
    faults: &[FaultTimes],
    findings: &[&'a Finding],
) -> Vec<Onset<'a>> {
    let clock = Clock::new(evidence, faults, findings);
    let by_time = |one: &Onset, other: &Onset| one.order_ms().total_cmp(&other.order_ms());
    let mut onsets = Vec::new();
    for &finding in findings {
        if let Some((at_ns, violation)) = finding.cause() {
            onsets.push(Onset { finding, violation, at_ms: Some(ms(at_ns)) });
            continue;
        }
        let dated = finding.gravest().map(|violation| Onset {
            finding,
            violation,
            at_ms: clock.date_ms(violation),
        });
        onsets.extend(dated.min_by(by_time));
    }
    onsets.sort_by(by_time);
    if let Some(cause) = likely_cause(&onsets) {
        onsets[..=cause].rotate_right(1);
    }
    onsets
}

fn likely_cause(by_time: &[Onset]) -> Option<usize> {
    if let Some(named) = by_time.iter().position(|onset| onset.finding.cause().is_some()) {
        return Some(named);
    }
    let is_witness =
        |onset: &&Onset| onset.at_ms.is_some() && onset.place_in(&RETROSPECTIVE).is_none();
    let first_ms = by_time.iter().find(is_witness).or(by_time.first())?.order_ms();
    (0..by_time.len())
        .filter(|nth| (by_time[*nth].order_ms() - first_ms).abs() <= SAME_INCIDENT_MS)
        .min_by_key(|nth| by_time[*nth].generality())
}

/// Dates V13's violations by the first report of a second digest. The entry's commit may be much
/// earlier, because a node applies entries again after a restart.
pub(super) fn date_divergences(evidence: &Evidence, findings: &mut [Finding]) {
    let id = Invariant::ReplicasAgree.id();
    let violated = findings.iter_mut().find(|finding| finding.id == id && finding.violations > 0);
    let Some(finding) = violated else { return };

    let reported =
        evidence.digests.iter().map(|(at_ns, _, index, digest)| (*at_ns, *index, digest));
    let sampled = evidence.statuses.iter().map(|it| (it.at_ns, it.applied_index, &it.digest));
    let mut reports: Vec<_> =
        reported.chain(sampled).filter(|(.., digest)| !digest.is_empty()).collect();
    reports.sort_by_key(|(at_ns, ..)| *at_ns);

    let mut first_digests = Map::default();
    for (at_ns, index, digest) in reports {
        if *first_digests.entry(index).or_insert(digest) != digest {
            finding.date_entry(index, at_ns);
        }
    }
}

pub(super) fn cited_fault<'a>(
    violation: &Violation,
    faults: &'a [FaultTimes],
) -> Option<&'a FaultTimes> {
    faults.iter().find(|fault| Some(fault.fault) == violation.fault)
}

struct Clock<'a> {
    evidence: &'a Evidence,
    faults: &'a [FaultTimes],
    commits: CommitProgress,
    /// The time of each cited call's definite response, or else of its start.
    calls_ns: Map<u64, u64>,
}

impl<'a> Clock<'a> {
    fn new(evidence: &'a Evidence, faults: &'a [FaultTimes], findings: &[&Finding]) -> Self {
        let shown = findings.iter().flat_map(|finding| &finding.shown);
        let cited: Set<u64> = shown.flat_map(|violation| &violation.ops).copied().collect();
        let calls_ns = evidence
            .moments
            .iter()
            .map(|call| (u64::from(call.op), call.known_ns.max(call.invoked_ns)))
            .filter(|(op, _)| cited.contains(op))
            .collect();
        Self { evidence, faults, commits: CommitProgress::of(&evidence.shown), calls_ns }
    }

    fn date_ms(&self, violation: &Violation) -> Option<f64> {
        // Date the violation by the last response among its calls, because the contradiction
        // appears only then.
        let last_call_ns = violation.ops.iter().filter_map(|op| self.calls_ns.get(op)).max();
        let cited_ns = last_call_ns.copied().or_else(|| self.entry_ns(violation.log_index?));
        let cited_ms = violation.seen_ns.or(cited_ns).map(ms);
        let injected_ms = cited_fault(violation, self.faults).and_then(|fault| fault.injected_ms);
        cited_ms.into_iter().chain(injected_ms).reduce(f64::max)
    }

    fn entry_ns(&self, index: u64) -> Option<u64> {
        let applied = self.evidence.statuses.iter().find(|sample| sample.applied_index >= index);
        self.commits.committed_by(index).or(applied.map(|sample| sample.at_ns))
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_util::stats::MS;

    use super::*;

    /// Orders checks that each cite one entry. An entry's index is its time in milliseconds.
    fn order(violations: &[(&str, Option<u64>)]) -> String {
        let mut evidence = Evidence::default();
        let mut findings = Vec::new();
        for (id, index) in violations {
            evidence.shown.extend(index.map(|index| (index, index * MS)));
            let mut finding = Finding::new(id, "");
            finding.violated(&[], *index, String::new);
            findings.push(finding);
        }
        let findings: Vec<&Finding> = findings.iter().collect();
        let onsets = onsets(&evidence, &[], &findings);
        let ids: Vec<&str> = onsets.iter().map(|onset| onset.finding.id.as_str()).collect();
        ids.join(" ")
    }

    #[test]
    fn earliest_incident_leads_with_its_most_specific_check() {
        assert_eq!(order(&[("V2", None), ("V19", Some(9_000)), ("V11", Some(50))]), "V11 V19 V2");
        assert_eq!(order(&[("V11", Some(50)), ("V8", Some(60)), ("V1", Some(70))]), "V1 V11 V8");
        assert_eq!(order(&[("V6", None), ("V30", None)]), "V30 V6");
        assert_eq!(order(&[]), "");
    }

    #[test]
    fn lost_write_does_not_date_its_loss_if_another_check_saw_it() {
        assert_eq!(order(&[("V1", Some(50)), ("V13", Some(9_000))]), "V13 V1");
        assert_eq!(order(&[("V1", Some(50)), ("V13", None)]), "V1 V13");
    }

    #[test]
    fn named_defect_leads_the_loss_that_it_caused() {
        let mut receipt = Finding::of(Invariant::DocumentsStampedOnce);
        receipt.violated_as_cause(9_000 * MS, &[], String::new());
        for lost_ms in [50, 9_000, 20_000] {
            let mut loss = Finding::of(Invariant::Restore);
            loss.violated_at(lost_ms * MS, None, String::new());
            let onsets = onsets(&Evidence::default(), &[], &[&loss, &receipt]);
            assert_eq!(onsets[0].finding.id, "V31");
            assert_eq!(onsets[0].at_ms, Some(9_000.0));
        }
    }
}
