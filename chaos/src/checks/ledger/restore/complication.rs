//! The part of V24 for a spare cluster that shares the restored history, such as an earlier restore
//! or an old cluster that is still alive. The evidence is the spare cluster's responses.

use stampede_chaos_history::restore::{Complication, SpareFacts};
use stampede_chaos_history::{Announcement, RestoreFacts};

use crate::Finding;

pub(super) fn check(restore: &RestoreFacts, finding: &mut Finding) {
    if restore.refused_beside_old == Some(false) {
        finding.violated(&[], None, || {
            "a restore succeeded while the old cluster's members were answering".to_owned()
        });
    }
    if let Some(spare) = &restore.spare {
        sales_are_allowed(spare, &restore.announced, finding);
        outdated_cluster_halts(spare, finding);
    }
}

/// The spare cluster may sell only serials inside the restore's gaps, because the new cluster
/// issues all others.
fn sales_are_allowed(spare: &SpareFacts, announced: &Announcement, finding: &mut Finding) {
    for sale in &spare.sales {
        finding.checked += 1;
        let is_in_gap = announced
            .gaps_of(&sale.series)
            .any(|gap| gap.start <= sale.first_number && sale.end_number <= gap.end);
        let fault = if spare.complication == Complication::RevertedDisks {
            "although the archive knew more than it did"
        } else if sale.is_after_halt {
            "after it had halted"
        } else if !is_in_gap {
            "outside the gaps of the restore"
        } else {
            continue;
        };
        let cluster = spare.complication.cluster();
        finding.violated(&[], None, || {
            format!("{cluster} issued serial {}/{} {fault}", sale.series, sale.first_number)
        });
    }
}

fn outdated_cluster_halts(spare: &SpareFacts, finding: &mut Finding) {
    let cluster = spare.complication.cluster();
    let refusal = spare.last_refusal.as_deref().unwrap_or("none");
    finding.checked += 1;
    match spare.complication {
        Complication::EarlierRestore if spare.sales.is_empty() => {
            finding
                .mark_inconclusive(format!("{cluster} sold nothing; its last error was {refusal}"));
        }
        Complication::OldClusterAlive | Complication::RevertedDisks if !spare.halted => {
            finding.violated(&[], None, || {
                format!("{cluster} did not say that it had halted; its last error was {refusal}")
            });
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::AnnouncedGap;
    use stampede_chaos_history::restore::Complication::{
        EarlierRestore, OldClusterAlive, RevertedDisks,
    };
    use stampede_chaos_history::restore::SpareSale;

    use super::*;

    /// The restore's gap is from 100 to 200.
    fn checked(mut restore: RestoreFacts) -> Finding {
        restore.announced.gaps = vec![AnnouncedGap {
            series: "EM1".into(),
            first_number: 100,
            end_number: 200,
            sealed: false,
        }];
        let mut finding = Finding::default();
        check(&restore, &mut finding);
        finding
    }

    /// Each sale is of two serials.
    fn with_sale(complication: Complication, sale: Option<(u64, bool)>, halted: bool) -> Finding {
        let sale = sale.map(|(first_number, is_after_halt)| SpareSale {
            order: String::new(),
            series: "EM1".into(),
            first_number,
            end_number: first_number + 2,
            is_after_halt,
        });
        let spare = SpareFacts {
            complication,
            sales: sale.into_iter().collect(),
            halted,
            last_refusal: None,
        };
        checked(RestoreFacts { spare: Some(spare), ..RestoreFacts::default() })
    }

    #[test]
    fn third_cluster_sells_only_within_the_gaps_and_halts_if_outdated() {
        for (complication, sale, halted, expected) in [
            (OldClusterAlive, Some((198, false)), true, None),
            (OldClusterAlive, None, true, None),
            (OldClusterAlive, Some((199, false)), true, Some("outside the gaps")),
            (OldClusterAlive, Some((100, true)), true, Some("after it had halted")),
            (OldClusterAlive, Some((100, false)), false, Some("did not say that it had halted")),
            (EarlierRestore, Some((100, false)), false, None),
            (EarlierRestore, Some((200, false)), false, Some("outside the gaps")),
            (EarlierRestore, Some((99, false)), false, Some("outside the gaps")),
            (RevertedDisks, None, true, None),
            (RevertedDisks, None, false, Some("did not say that it had halted")),
            (RevertedDisks, Some((100, false)), true, Some("although the archive knew more")),
        ] {
            let finding = with_sale(complication, sale, halted);
            assert_eq!(finding.problems(), (u64::from(expected.is_some()), 0), "{finding:?}");
            assert!(
                expected.is_none_or(|words| finding.shown[0].text.contains(words)),
                "{finding:?}"
            );
        }
    }

    #[test]
    fn earlier_restore_without_a_sale_proves_nothing() {
        assert_eq!(with_sale(EarlierRestore, None, false).inconclusive.len(), 1);
    }

    #[test]
    fn restore_beside_live_members_must_be_refused() {
        let violations = |refused_beside_old| {
            checked(RestoreFacts { refused_beside_old, ..Default::default() }).violations
        };
        assert_eq!([None, Some(true), Some(false)].map(violations), [0, 0, 1]);
    }
}
