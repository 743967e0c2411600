//! Planted bugs of automatic refunds; see [`stampede_base::planted`].

use stampede_base::planted::RefundBug;

use crate::records::{Phase, Records};
use crate::statement::LookUp;

/// Bug 44: hides the refunds that the gateway already has, and lets a request be repeated at once.
pub(crate) fn ignore_look_up<R>(records: &Records, found: &mut LookUp<R>, is_overdue: &mut bool) {
    if RefundBug::SendWithoutLookUp.is_active()
        && !matches!(records.phase(), Phase::Accepted)
        && let LookUp::Found(statement, _) = found
    {
        statement.returned = records.payment.reversed();
        statement.transfers.clear();
        *is_overdue = true;
    }
}
