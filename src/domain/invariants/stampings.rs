//! Stamping invariants: a stamp is only ever on one document, it belongs to the order that used it,
//! and the order's count of used stamps is correct. A reference uses one stamp of its account.

use std::collections::BTreeMap;

use super::findings::{Findings, Predicate};
use super::{Tables, Violation};
use crate::names::{SeriesCode, StampNumber};
use crate::order::{Order, OrderState};
use crate::series::Series;
use crate::stamping::{SerialOrigin, Stamping};

const fn misplaced(stamping: &Stamping, conflict: &'static str) -> Violation {
    Violation::StampMisplaced { order: stamping.order, document: stamping.document, conflict }
}

pub(super) fn find_reused_stamps<T: Tables>(
    tables: &T,
    found: &mut Findings,
) -> Result<(), T::Error> {
    let mut previous = None;
    for stamping in tables.stampings_by_stamp() {
        let stamping = stamping?;
        let stamp = (stamping.series, stamping.number);
        if previous.replace(stamp) == Some(stamp) {
            found.add(Predicate::Stampings, [misplaced(&stamping, "is also on another document")]);
        }
    }
    Ok(())
}

/// Finds stampings that reuse a reference of their account. Only a stamping that a receipt put back
/// may do so.
pub(super) fn find_reused_references<T: Tables>(
    tables: &T,
    found: &mut Findings,
) -> Result<(), T::Error> {
    let mut previous = None;
    for row in tables.stampings_by_reference() {
        let (account, stamping) = row?;
        let name = Some((account, stamping.reference));
        if previous == name
            && matches!(stamping.recovery.origin, SerialOrigin::Own | SerialOrigin::Replacement)
        {
            found.add(
                Predicate::Stampings,
                [misplaced(&stamping, "has the reference of an earlier stamp of its account")],
            );
        }
        previous = name;
    }
    Ok(())
}

/// Finds serials that one order has put on a document, but that lie in another order's range.
/// [`check_owner`] finds these too, except in a restored ledger.
pub(super) fn find_foreign_serials<T: Tables>(
    tables: &T,
    found: &mut Findings,
) -> Result<(), T::Error> {
    let mut ranges = tables.serial_ranges();
    let mut range = ranges.next().transpose()?;
    for stamping in tables.stampings_by_stamp() {
        let stamping = stamping?;
        let stamp = (stamping.series, stamping.number.get());
        // The end of a range is exclusive.
        while range.is_some_and(|(it, _)| {
            (it.series, it.first.get() + u64::from(it.quantity.get())) <= stamp
        }) {
            range = ranges.next().transpose()?;
        }
        if range.is_some_and(|(it, order)| {
            it.contains(stamping.series, stamping.number) && order != stamping.order
        }) {
            found.add(
                Predicate::Stampings,
                [misplaced(&stamping, "is in the range of another order")],
            );
        }
    }
    Ok(())
}

pub(super) fn check_owner(
    stamping: &Stamping,
    order: Option<&Order>,
    series: &BTreeMap<SeriesCode, Series>,
) -> Option<Violation> {
    let is_its_own = order.is_some_and(|order| {
        let is_from_lost_history = |(code, number): (SeriesCode, StampNumber)| {
            order.holds(code, number)
                || series.get(&code).is_some_and(|series| series.is_skipped(number.get()))
        };
        let is_first_right = match stamping.recovery.origin {
            SerialOrigin::Own => is_used(stamping, order),
            SerialOrigin::Replacement => series
                .get(&stamping.series)
                .is_some_and(|series| is_replacement(stamping, order, series)),
            SerialOrigin::Restored | SerialOrigin::Surplus => {
                is_from_lost_history((stamping.series, stamping.number))
            }
        };
        is_first_right && stamping.serials().skip(1).all(is_from_lost_history)
    });
    (!is_its_own).then(|| misplaced(stamping, "is not one of the order's used stamps"))
}

fn is_used(stamping: &Stamping, order: &Order) -> bool {
    let OrderState::Issued { issue, stamped } = &order.state else { return false };
    // An order uses its stamps in order, so the first `stamped` numbers of its range are used.
    let first = issue.first.get();
    let used_count = u64::from((*stamped).min(order.valid_stamps()));
    let used = first..first + used_count;
    order.series == stamping.series && used.contains(&stamping.number.get())
}

fn is_replacement(stamping: &Stamping, order: &Order, series: &Series) -> bool {
    let number = stamping.number.get();
    let is_issued = (series.first_number.get()..series.next_number()).contains(&number)
        && !series.is_skipped(number);
    is_issued
        && series.face_value == order.value_of(1)
        && !order.holds(stamping.series, stamping.number)
}

pub(super) fn check_count(order: &Order, counted: u64) -> Option<Violation> {
    let kept = u64::from(order.stamped());
    (kept != counted).then_some(Violation::StockUnaccounted {
        series: order.series,
        what: "stamped",
        kept,
        counted,
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{ALSO_ISSUED, DOCUMENT, ISSUED, clean, found_by, series};
    use super::*;
    use crate::ledger::MemoryLedger;
    use crate::stamping::{DocumentRef, StampingRecovery};
    use crate::{AccountId, Change, DocumentDigest, LedgerView, Place};

    fn stampings_are_consistent(ledger: &MemoryLedger) -> Vec<Violation> {
        found_by(Predicate::Stampings, ledger)
    }

    fn stamping() -> Stamping {
        let Ok(found) = clean().get::<Stamping>(&(ALSO_ISSUED, DOCUMENT));
        found.expect("in the fixture")
    }

    fn with(stamping: Stamping) -> Vec<Violation> {
        let mut ledger = clean();
        ledger.absorb(Change::Stamping(stamping));
        stampings_are_consistent(&ledger)
    }

    #[test]
    fn clean_ledger_has_one_document_per_stamp() {
        assert_eq!(stampings_are_consistent(&clean()), []);
    }

    #[test]
    fn stamp_on_two_documents_is_detected() {
        let document = DocumentDigest::from_bytes([9; 32]);
        let twice = Violation::StampMisplaced {
            order: ALSO_ISSUED,
            document,
            conflict: "is also on another document",
        };
        let count =
            Violation::StockUnaccounted { series: series(), what: "stamped", kept: 1, counted: 2 };
        assert_eq!(with(Stamping { document, ..stamping() }), [twice, count]);
    }

    #[test]
    fn foreign_or_unused_stamp_is_detected() {
        let conflict = "is not one of the order's used stamps";
        let beyond = StampNumber::new(stamping().number.get() + 1).expect("valid");
        let found = with(Stamping { number: beyond, ..stamping() });
        assert_eq!(
            found,
            [Violation::StampMisplaced { order: ALSO_ISSUED, document: DOCUMENT, conflict }]
        );
        let found = with(Stamping {
            order: ISSUED,
            document: DocumentDigest::from_bytes([9; 32]),
            number: beyond,
            ..stamping()
        });
        assert!(
            matches!(
                found[..],
                [
                    Violation::StampMisplaced { order: ISSUED, .. },
                    Violation::StockUnaccounted { .. }
                ]
            ),
            "{found:?}"
        );
    }

    #[test]
    fn reference_with_two_stamps_is_detected_unless_a_receipt_brought_the_later() {
        let reused = |account: &str, reference: &str, origin| {
            let first = Stamping { reference: DocumentRef::new("INV-1").ok(), ..stamping() };
            let later = Stamping {
                order: ISSUED,
                place: Place { log_index: 90, offset: 0 },
                reference: DocumentRef::new(reference).ok(),
                recovery: StampingRecovery { origin, ..StampingRecovery::default() },
                ..first
            };
            let mut ledger = clean();
            let mut found = Findings::new(usize::MAX);
            ledger.damage_order(ISSUED, |order| {
                order.account = AccountId::new(account).expect("valid")
            });
            ledger.absorb_all([first, later].map(Change::Stamping));
            let Ok(()) = find_reused_references(&ledger, &mut found);
            found.found_by(Predicate::Stampings)
        };
        let conflict = "has the reference of an earlier stamp of its account";
        for origin in [SerialOrigin::Own, SerialOrigin::Replacement] {
            assert_eq!(
                reused("a", "INV-1", origin),
                [Violation::StampMisplaced { order: ISSUED, document: DOCUMENT, conflict }]
            );
        }
        for (account, reference, origin) in [
            ("a", "INV-1", SerialOrigin::Restored),
            ("a", "INV-1", SerialOrigin::Surplus),
            ("a", "INV-10", SerialOrigin::Own),
            ("b", "INV-1", SerialOrigin::Own),
        ] {
            assert_eq!(reused(account, reference, origin), [], "{account} {reference} {origin:?}");
        }
    }
}
