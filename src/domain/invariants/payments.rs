//! Payment invariant: a payment is recorded once and only gains transfers, so every retry gets the
//! same outcome. Its refund, if any, is a separate record.

use super::Violation;
use crate::payment::{Payment, Reversal};

/// Checks one payment between two states of the ledger, however far apart, if it was not
/// corrected between them.
///
/// # Errors
/// The payment vanished or was rewritten.
pub fn payment_never_changed(
    before: Option<&Payment>,
    after: Option<&Payment>,
) -> Result<(), Violation> {
    let Some(before) = before else { return Ok(()) };
    let changed = match after {
        Some(after)
            if keeps_transfers(before, after) && is_same_but_for_transfers(before, after) =>
        {
            return Ok(());
        }
        Some(_) => "was rewritten",
        None => "vanished",
    };
    Err(Violation::PaymentChanged { payment: before.name.clone(), changed })
}

/// Whether `after` still has every transfer of `before`. A failed transfer moves its reversal to
/// the list of failures, and may raise the `refund_part` of the other reversals.
fn keeps_transfers(before: &Payment, after: &Payment) -> bool {
    let is_kept = |old: &Reversal| {
        let mut all = after.reversals.iter().chain(after.undone_reversals());
        all.any(|new| {
            new.refund_part >= old.refund_part
                && *old == Reversal { refund_part: old.refund_part, ..new.clone() }
        })
    };
    let has_failed = after.failures.len() > before.failures.len();
    let keeps_reversals = if has_failed {
        before.reversals.iter().all(is_kept)
    } else {
        after.reversals.starts_with(&before.reversals)
    };
    keeps_reversals
        && after.failures.starts_with(&before.failures)
        && after.disputes.starts_with(&before.disputes)
        && after.paid_links.starts_with(&before.paid_links)
}

fn is_same_but_for_transfers(before: &Payment, after: &Payment) -> bool {
    let lost = if after.reversals.is_empty() && after.failures.is_empty() {
        after.lost
    } else {
        before.lost
    };
    let reversals = before.reversals.clone();
    let disputes = before.disputes.clone();
    let failures = before.failures.clone();
    *before
        == Payment {
            reversals,
            lost,
            disputes,
            failures,
            paid_links: before.paid_links.clone(),
            ..after.clone()
        }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clean, payment};
    use super::*;
    use crate::PaymentOutcome;

    #[test]
    fn new_or_unchanged_payment_passes() {
        let ledger = clean();
        let recorded = ledger.peek_payment(&payment("p1"));
        assert!(recorded.is_some());
        for (before, after) in [(None, None), (None, recorded), (recorded, recorded)] {
            assert_eq!(payment_never_changed(before, after), Ok(()));
        }
    }

    #[test]
    fn lost_or_rewritten_payment_is_detected() {
        let ledger = clean();
        let recorded = ledger.peek_payment(&payment("p4"));
        let changed = |changed| Err(Violation::PaymentChanged { payment: payment("p4"), changed });
        assert_eq!(payment_never_changed(recorded, None), changed("vanished"));
        // One refund reason turns into another, which no sum would reveal.
        let rewritten = Payment {
            outcome: PaymentOutcome::NoStock,
            ..recorded.expect("in the fixture").clone()
        };
        assert_eq!(payment_never_changed(recorded, Some(&rewritten)), changed("was rewritten"));
    }
}
