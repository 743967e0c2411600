//! Reasons why an operator has to look at a payment.

/// The texts are values in the output of `reconcile`, and scripts match on them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("the amounts differ")]
    AmountsDiffer,
    #[error("the gateway has returned money of this order")]
    MoneyReturned,
    #[error("a refund that names no order may be its own")]
    UnplacedRefund,
    #[error("the statement has two payments with this id")]
    DuplicateId,
    #[error("the order's other payment may be the same money")]
    PossibleDuplicate,
    #[error("it is not settled yet")]
    NotSettled,
    #[error("its id is uncertain: resend its notification from the dashboard")]
    UncertainId,
    #[error("check at the gateway that the money arrived")]
    NotInStatement,
    #[error("the gateway has returned money, and the ledger has no reversal or settled refund")]
    ReversalNotRecorded,
    #[error("the gateway has returned more than the ledger has reversed")]
    ReversalTooSmall,
    #[error("the gateway has returned only a part of it")]
    PartlyReturned,
    #[error("its type is not known to be a payment")]
    UnknownType,
    #[error("the ledger has reversed it, and the statement shows it as paid")]
    ReversedOnlyInLedger,
    #[error("the gateway has undone a chargeback that the ledger still has")]
    ChargebackUndone,
    #[error("a refund that the ledger has as paid failed at the gateway")]
    RefundFailed,
    #[error("the gateway has taken the money of a dispute that is open in the ledger")]
    DisputeOpen,
    #[error("a payout link has paid, and the ledger does not have its payout")]
    LinkNotRecorded,
    #[error("its refund is in doubt: the payment that bought the stamps may have gone back")]
    FirstPaymentReturned,
}
