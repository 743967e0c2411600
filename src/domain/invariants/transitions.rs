//! Order state machine invariant. The valid transitions are `AwaitingPayment → Issued | Cancelled |
//! Expired`, `Expired → Issued` and `Issued → Voided`. An order's terms and issued stamps never
//! change, a used stamp never becomes unused, and no order disappears.

use super::Violation;
use crate::order::{Order, OrderState};

/// Checks one order between two states of the ledger, however far apart.
///
/// # Errors
/// The order made an invalid transition.
pub fn order_transition_is_valid(
    before: Option<&Order>,
    after: Option<&Order>,
) -> Result<(), Violation> {
    let (order, strayed) = match (before, after) {
        (None, None) => return Ok(()),
        (None, Some(after)) if after.is_awaiting_payment() => return Ok(()),
        // A receipt places and pays a lost order in one step.
        (None, Some(after)) if after.settled().is_some_and(|(place, _)| place == after.placed) => {
            return Ok(());
        }
        (None, Some(after)) => (after.id, "did not start out awaiting payment"),
        (Some(before), None) => (before.id, "vanished"),
        (Some(before), Some(after)) if !same_body(before, after) => (before.id, "was rewritten"),
        (Some(before), Some(after)) if before.revoked_stamps() > after.revoked_stamps() => {
            (before.id, "regained a revoked stamp")
        }
        (Some(before), Some(after))
            if before.state == after.state || leads_to(&before.state, &after.state) =>
        {
            return Ok(());
        }
        (Some(before), Some(_)) => (before.id, "made an invalid state transition"),
    };
    Err(Violation::OrderStrayed { order, strayed })
}

/// Returns whether one or more transitions lead from `before` to `after`.
fn leads_to(before: &OrderState, after: &OrderState) -> bool {
    use OrderState::{AwaitingPayment, Cancelled, Expired, Issued, Voided};
    match (before, after) {
        (AwaitingPayment, _) | (Expired { .. }, Issued { .. } | Voided { .. }) => true,
        (Issued { issue, stamped }, Issued { issue: same, stamped: now }) => {
            issue == same && stamped < now
        }
        (Issued { issue, stamped: 0 }, Voided { issue: same, .. }) => issue == same,
        (Issued { .. } | Cancelled { .. } | Expired { .. } | Voided { .. }, _) => false,
    }
}

fn same_body(before: &Order, after: &Order) -> bool {
    *before == Order { state: before.state.clone(), revoked: before.revoked, ..after.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::{AWAITING, ISSUED, clean};
    use crate::{LedgerTime, Place, Quantity};

    fn strayed(before: Option<&Order>, after: Option<&Order>) -> bool {
        matches!(order_transition_is_valid(before, after), Err(Violation::OrderStrayed { .. }))
    }

    #[test]
    fn only_valid_transitions_pass() {
        let ledger = clean();
        let body = ledger.peek_order(AWAITING).expect("in the fixture");
        let issued = ledger.peek_order(ISSUED).expect("in the fixture").state.clone();
        let place = Place { log_index: 90, offset: 0 };
        let at = LedgerTime(9_000);
        let OrderState::Issued { issue, .. } = issued.clone() else {
            panic!("issued in the fixture")
        };
        let states = [
            OrderState::AwaitingPayment,
            issued,
            OrderState::Cancelled { place, at },
            OrderState::Expired { place, at },
            OrderState::Voided { issue: issue.clone(), place, at },
            OrderState::Issued { issue, stamped: 1 },
        ];
        // A cell says whether any number of transitions, including none, leads from the row's state
        // to the column's state. Rows and columns are in the order of `states`.
        let drawn = [
            [1, 1, 1, 1, 1, 1],
            [0, 1, 0, 0, 1, 1],
            [0, 0, 1, 0, 0, 0],
            [0, 1, 0, 1, 1, 1],
            [0, 0, 0, 0, 1, 0],
            [0, 0, 0, 0, 0, 1],
        ];
        for (from, row) in states.iter().zip(drawn) {
            for (to, allowed) in states.iter().zip(row) {
                let before = Order { state: from.clone(), ..body.clone() };
                let after = Order { state: to.clone(), ..body.clone() };
                assert_eq!(
                    strayed(Some(&before), Some(&after)),
                    allowed == 0,
                    "{from:?} to {to:?}"
                );
            }
        }
    }

    #[test]
    fn lost_rewritten_or_initially_issued_order_is_detected() {
        let ledger = clean();
        let awaiting = ledger.peek_order(AWAITING);
        let issued = ledger.peek_order(ISSUED);
        assert!(!strayed(None, awaiting) && !strayed(None, None));
        assert!(strayed(awaiting, None));
        assert!(strayed(None, issued));
        let rewritten = Order {
            quantity: Quantity::new(9).expect("valid"),
            ..awaiting.expect("in the fixture").clone()
        };
        assert!(strayed(awaiting, Some(&rewritten)));
    }
}
