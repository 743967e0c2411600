//! Expected result of a command.

use stampede_chaos_history::coded::{Coded, Decoded, Malformed, coded_enum, coded_struct};
use stampede_chaos_history::{
    CorrectionSeen, OrderId, PaymentOutcome, PaymentReversed, Place, Request, SeriesCode, Text,
    TransferFailed,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// The position at which the command was executed. For a replay, that of the original.
    pub place: Place,
    pub replayed: bool,
    pub answer: Answer,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    SeriesOpened,
    Placed {
        amount_idr: i64,
        expires_at_ms: i64,
    },
    /// If the payment was applied, `serials` has the series, the first number and the quantity.
    Recorded {
        outcome: PaymentOutcome,
        serials: Option<(SeriesCode, u64, u32)>,
    },
    Cancelled,
    Voided {
        refund_idr: i64,
    },
    Stamped {
        series: SeriesCode,
        number: u64,
    },
    RefundSettled,
    PolicySet,
    Reversed(Box<PaymentReversed>),
    Corrected(Box<CorrectionSeen>),
    /// A step was applied, and there is no result beyond what its command states.
    StepTaken,
    Claimed {
        amount_idr: i64,
    },
    TransferFailed(Box<TransferFailed>),
    /// Oldest expiry first.
    Expired {
        orders: Vec<OrderId>,
    },
    RestoreRecorded,
    /// The command was not for this ledger.
    OfOtherLedger,
    /// `end_number` is exclusive. The gap may be empty.
    SerialsSkipped {
        first_number: u64,
        end_number: u64,
    },
    /// The ordinary steps that a recovery command performed, in order.
    Recovered {
        steps: Vec<(Request, Answer)>,
        /// Whether the command put back a stamping for which the order had no stamp left.
        is_surplus: bool,
    },
    /// `differs` lists the fields that differ from the original request. The refusal may name any
    /// of them.
    Refused {
        reason: Text,
        differs: Vec<Text>,
    },
    /// A stamping with a reference, or from an account.
    StampUsed {
        order: OrderId,
        serial: (SeriesCode, u64),
    },
    SealRecorded,
}

coded_struct! {
    Reply { place, replayed, answer }
}

coded_enum! {
    Answer {
        1 SeriesOpened, 2 Placed { amount_idr, expires_at_ms }, 3 Recorded { outcome, serials }, 4 Cancelled,
        5 Voided { refund_idr }, 6 Stamped { series, number }, 7 RefundSettled, 8 PolicySet, 9 Expired { orders },
        10 Refused { reason, differs }, 11 RestoreRecorded, 12 SerialsSkipped { first_number, end_number },
        13 Reversed(reversed), 14 Corrected(correction), 15 OfOtherLedger, 16 Recovered { steps, is_surplus },
        17 StepTaken, 18 Claimed { amount_idr }, 19 TransferFailed(failed), 20 StampUsed { order, serial }, 21 SealRecorded,
    }
}

impl Answer {
    /// Whether the command was accepted. This is also true for a replay, which changes nothing.
    #[must_use]
    #[inline]
    pub const fn has_effect(&self) -> bool {
        !matches!(self, Self::Refused { .. })
    }
}

pub(crate) fn executed(place: Place, answer: Answer) -> Reply {
    Reply { place, replayed: false, answer }
}

pub(crate) fn replay(place: Place, answer: Answer) -> Reply {
    Reply { place, replayed: true, answer }
}

pub(crate) fn refused(place: Place, reason: &str, differs: Vec<Text>) -> Reply {
    Reply { place, replayed: false, answer: Answer::Refused { reason: reason.into(), differs } }
}

pub(crate) fn differing(fields: &[(&str, bool)]) -> Vec<Text> {
    fields.iter().filter(|(_, differs)| *differs).map(|(name, _)| (*name).into()).collect()
}
