//! The part of V24 for a cluster with serial leases.

use stampede_chaos_history::AnnouncedGap;
use stampede_chaos_history::restore::GapBasis;
use stampede_chaos_util::plain::plain;

use crate::Finding;

/// Checks that the gap reaches the lease's ceiling. `ceiling` is the highest one that the lost
/// cluster's ledger showed. The gap may end higher, because each new ceiling is written to the
/// backup target before the ledger records it.
pub(super) fn gap_follows_the_lease(
    gap: &AnnouncedGap,
    basis: Option<GapBasis>,
    ceiling: u64,
    series_end: u64,
    finding: &mut Finding,
) {
    let fault = if basis != Some(GapBasis::Lease) {
        "does not use the lease"
    } else if gap.end_number < ceiling.min(series_end) {
        "ends below the lease"
    } else if (gap.sealed || gap.end_number >= series_end) && ceiling < series_end {
        "retires its series despite the lease"
    } else {
        return;
    };
    finding.violated(&[], None, || {
        format!("the restore announced {}, which {fault} with the ceiling {ceiling}", plain(&gap))
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_reaches_the_ceiling_and_retires_only_a_series_that_was_leased_to_its_end() {
        let lease = Some(GapBasis::Lease);
        for (end_number, basis, ceiling, expected) in [
            (500, lease, 500, None),
            (600, lease, 500, None),
            (1_000, lease, 1_000, None),
            (499, lease, 500, Some("ends below")),
            (1_000, lease, 500, Some("retires its series")),
            (1_000, Some(GapBasis::Sealed), 1_000, Some("does not use")),
            (500, None, 500, Some("does not use")),
        ] {
            let gap = AnnouncedGap {
                series: "EM1".into(),
                first_number: 100,
                end_number,
                sealed: end_number == 1_000,
            };
            let mut finding = Finding::default();
            gap_follows_the_lease(&gap, basis, ceiling, 1_000, &mut finding);
            assert_eq!(finding.violations, u64::from(expected.is_some()), "{gap:?}");
            assert!(
                expected.is_none_or(|words| finding.shown[0].text.contains(words)),
                "{finding:?}"
            );
        }
    }
}
