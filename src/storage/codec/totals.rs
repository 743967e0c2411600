//! Encoding of the ledger's running totals.

use stampede_domain::serial_keys::KeyRotation;
use stampede_domain::{OutageHold, PaymentCounts, Totals};

use super::values::unless_default;
use super::{Spread, Stored, corrupt};
use crate::{StorageError, proto};

encoding!(Totals as proto::TotalsRecord, "totals record");

stored! {
    Totals as proto::TotalsRecord {
        orders_awaiting_payment,
        orders_issued,
        orders_cancelled,
        orders_expired,
        orders_voided,
        serials_issued,
        serials_voided,
        stampings,
        payments: PaymentCounts {
            applied: payments_applied,
            order_unknown: payments_order_unknown,
            order_cancelled: payments_order_cancelled,
            order_voided: payments_order_voided,
            already_paid: payments_already_paid,
            wrong_amount: payments_wrong_amount,
            no_stock: payments_no_stock,
        },
        refunds,
        refunds_settled,
        received: received_idr,
        issued_ever: issued_ever_idr,
        voided_value: voided_value_idr,
        held: held_idr,
        due_ever: due_ever_idr,
        refunded: refunded_idr,
        policy_version,
        ledger_time: ledger_time_ms,
        restored_at_index,
        key_rotations,
        origin,
        fees: fees_idr,
        reversed: reversed_idr,
        lost: lost_idr,
        reversals,
        corrections,
        recovery with unless_default,
        payouts with unless_default,
        outage_holds with Spread,
    }
    check check_totals
}

fn check_totals(totals: &Totals, what: &str) -> Result<(), StorageError> {
    // Totals are first written when there is something to count.
    if *totals == Totals::default() {
        return Err(corrupt(what, "all fields are zero"));
    }
    // `Totals::refunds_due` subtracts the settled refunds from all refunds, which must not
    // underflow.
    let Totals { refunds, refunds_settled, .. } = totals;
    if refunds_settled > refunds {
        return Err(corrupt(what, format_args!("{refunds_settled} refunds settled of {refunds}")));
    }
    Ok(())
}

impl Spread<proto::TotalsRecord> for [OutageHold; 2] {
    fn spread(&self, record: &mut proto::TotalsRecord) {
        record.longest_hold = unless_default::store(&self[0]);
        record.latest_hold = unless_default::store(&self[1]);
    }

    fn gather(record: &proto::TotalsRecord, what: &str) -> Result<Self, StorageError> {
        Ok([
            unless_default::load(&record.longest_hold, what, "longest_hold")?,
            unless_default::load(&record.latest_hold, what, "latest_hold")?,
        ])
    }
}

stored! {
    OutageHold as proto::OutageHold { placed_by: placed_by_ms, until: until_ms }
}

stored! {
    KeyRotation as proto::KeyRotation, "key rotation" {
        from: from_key_check,
        to: to_key_check,
        place,
    }
}
