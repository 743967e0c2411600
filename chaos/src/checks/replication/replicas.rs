//! V13: replicas have the same digest at the same index, and each replica's records match its
//! digest. A live drill cannot check the second rule, because it scans only its own ledger, and the
//! digest covers more than that.

use stampede_chaos_util::hash::{Map, Set};
use stampede_chaos_util::plain::plain;

use crate::{Evidence, Finding, Invariant};

#[must_use]
pub(crate) fn replicas_agree(evidence: &Evidence) -> Finding {
    let mut finding = Finding::of(Invariant::ReplicasAgree);
    let reported =
        evidence.digests.iter().map(|(_, node, index, digest)| (*node, *index, &**digest));
    let sampled =
        evidence.statuses.iter().map(|sample| (sample.node, sample.applied_index, &*sample.digest));
    let scanned = evidence
        .scans
        .iter()
        .map(|(node, scan)| (*node, scan.header.applied_index, scan.header.digest.as_str()));
    let mut first: Map<u64, (u16, &str)> = Map::default();
    let mut compared: Set<u16> = Set::default();
    for (node, index, digest) in reported.chain(sampled).chain(scanned) {
        if !is_comparable(index, digest) {
            continue;
        }
        finding.checked += 1;
        let (other, expected) = *first.entry(index).or_insert((node, digest));
        if other != node {
            compared.extend([other, node]);
        }
        if expected != digest {
            finding.violated(&[], Some(index), || {
                if other == node {
                    format!("node {node} reported two different ledgers after log entry {index}")
                } else {
                    format!(
                        "nodes {other} and {node} have different ledgers after log entry {index}"
                    )
                }
            });
        }
    }
    let is_live = evidence.facts.live.is_some();
    let final_index = evidence.final_index();
    for node in &evidence.facts.nodes {
        let Some(scan) = evidence.scans.get(node) else {
            finding.mark_inconclusive(format!("node {node} was not scanned"));
            continue;
        };
        finding.checked += 1;
        let header = &scan.header;
        if !is_live && header.digest != header.scanned_digest {
            finding.violated(&[], Some(header.applied_index), || {
                format!("the records of node {node} do not match the digest that it stores")
            });
        }
        let other = evidence.scans.iter().find(|(_, other)| {
            other.header.applied_index.min(final_index) == header.applied_index.min(final_index)
        });
        if let Some((other, first)) = other
            && (first.fingerprint != scan.fingerprint
                || is_live && first.header.scanned_digest != header.scanned_digest)
        {
            finding.violated(&[], Some(header.applied_index), || {
                format!("nodes {other} and {node} hold different records")
            });
        }
    }
    let alone: Vec<u16> =
        evidence.facts.nodes.iter().copied().filter(|node| !compared.contains(node)).collect();
    if !alone.is_empty() && evidence.facts.nodes.len() > 1 {
        finding.mark_inconclusive(format!(
            "no digest of nodes {} could be compared with another node's",
            plain(&alone)
        ));
    }
    no_digest_is_skipped(evidence, &mut finding);
    finding
}

/// A node that has applied nothing yet has no digest to compare.
#[must_use]
pub const fn is_comparable(index: u64, digest: &str) -> bool {
    index > 0 && !digest.is_empty()
}

/// A node must have a digest for each index that it applied. A missing one could hide a divergence.
fn no_digest_is_skipped(evidence: &Evidence, finding: &mut Finding) {
    for (_, node, index, _) in evidence.digests.iter().filter(|(.., digest)| digest.is_empty()) {
        finding.violated(&[], Some(*index), || {
            format!("node {node} has digests before and after index {index}, but none for it")
        });
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{RunFacts, StatusSample};

    use super::*;
    use crate::evidence::Scan;
    use crate::fixtures::scan;

    fn sample(node: u16, applied_index: u64, digest: &str) -> StatusSample {
        StatusSample { node, applied_index, digest: digest.into(), ..StatusSample::default() }
    }

    /// Counts checks, violations and inconclusive reasons.
    fn check(statuses: Vec<StatusSample>, scans: &[Scan], nodes: &[u16]) -> (u64, u64, usize) {
        let scans = scans.iter().map(|scan| (scan.kept_as, scan.clone())).collect();
        let facts = RunFacts { nodes: nodes.to_vec(), ..RunFacts::default() };
        replicas_agree(&Evidence { statuses, scans, facts, ..Evidence::default() }).counts()
    }

    fn scanned(node: u16, applied_index: u64, digest: &str) -> Scan {
        let mut scan = Scan { fingerprint: [7; 32], ..scan(node, applied_index) };
        scan.header.digest = digest.into();
        scan.header.scanned_digest = digest.into();
        scan
    }

    #[test]
    fn digests_match_at_the_same_index() {
        let scans = [scanned(1, 9, "nine"), scanned(2, 9, "nine")];
        let with = |statuses| check(statuses, &scans, &[1, 2]);
        assert_eq!(
            with(vec![sample(1, 5, "five"), sample(2, 5, "five"), sample(1, 6, "six")]),
            (7, 0, 0)
        );
        assert_eq!(with(vec![sample(1, 5, "five"), sample(2, 5, "other")]).1, 1);
        assert_eq!(with(vec![sample(1, 9, "other")]).1, 2, "each scan differs from the sample");
        // Samples at index 0 and samples without a digest are ignored.
        assert_eq!(with(vec![sample(1, 0, "one"), sample(2, 0, "other")]), (4, 0, 0));
        assert_eq!(with(vec![sample(1, 5, ""), sample(2, 5, "five")]), (5, 0, 0));
    }

    #[test]
    fn records_match_the_digest_and_other_replicas() {
        let mut changed = scanned(2, 9, "nine");
        changed.header.scanned_digest = "other".into();
        assert_eq!(check(vec![], &[scanned(1, 9, "nine"), changed], &[1, 2]).1, 1);
        let other_records = Scan { fingerprint: [8; 32], ..scanned(2, 9, "nine") };
        assert_eq!(check(vec![], &[scanned(1, 9, "nine"), other_records.clone()], &[1, 2]).1, 1);
        let of_another_index = Scan { fingerprint: [8; 32], ..scanned(2, 8, "eight") };
        assert_eq!(check(vec![], &[scanned(1, 9, "nine"), of_another_index], &[1, 2]).1, 0);
    }

    #[test]
    fn missing_digest_is_not_agreement() {
        let scans = [scanned(1, 9, "nine"), scanned(2, 9, "nine"), scanned(3, 9, "")];
        assert_eq!(check(vec![], &scans, &[1, 2, 3]), (5, 0, 1));
        let digests = vec![(0, 1, 4, "four".into()), (0, 2, 4, "".into())];
        let finding = replicas_agree(&Evidence { digests, ..Evidence::default() });
        assert_eq!(
            finding.shown.iter().map(|shown| shown.log_index).collect::<Vec<_>>(),
            [Some(4)]
        );
    }

    #[test]
    fn digests_without_a_common_index_are_inconclusive() {
        assert_eq!(
            check(vec![], &[scanned(1, 9, "nine"), scanned(2, 8, "eight")], &[1, 2]),
            (4, 0, 1)
        );
        assert_eq!(check(vec![], &[scanned(1, 9, "nine")], &[1]), (2, 0, 0));
        // Node 2 is not scanned, so no digests can be compared either.
        assert_eq!(check(vec![], &[scanned(1, 9, "nine")], &[1, 2]), (2, 0, 2));
    }
}
