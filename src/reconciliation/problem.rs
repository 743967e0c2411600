//! Reasons why an operator has to look at a payment.

/// The texts are values in the output of `reconcile`, and scripts match on them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem {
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
}
