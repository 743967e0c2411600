//! The lists and look-ups of a read-back.

use std::fmt;

use stampede_chaos_proto::admin::MovementKind;

/// One way to reach records, with its key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Lookup {
    Orders,
    Payments,
    UnpaidRefunds,
    /// The clerk's list of refunds due. Its length includes the refunds that it reports as skipped
    /// or held.
    RefundsDue,
    NewestOrders,
    NewestPayments,
    NewestRefunds,
    Movements(MovementKind),
    AccountOrders(String),
    AccountStamps(String),
    Balance(String),
    /// The payments for this order that issued nothing. Only they have index entries.
    UnappliedPayments(String),
    /// Reads this order, and checks that its first serial verifies as belonging to the order.
    Holder(String),
    Alias {
        gateway: String,
        alias: String,
    },
    /// The stamps on this document. Each stamp must verify with the document and with each of its
    /// sealed files.
    Document {
        account: String,
        digest: Vec<u8>,
    },
    Reference {
        account: String,
        reference: String,
    },
}

impl Lookup {
    pub(super) const fn method(&self) -> &'static str {
        match self {
            Self::Orders => "ListOrders",
            Self::Payments => "ListPayments",
            Self::UnpaidRefunds => "ListRefunds",
            Self::RefundsDue => "ListRefundsDue",
            Self::NewestOrders => "ListNewestOrders",
            Self::NewestPayments => "ListNewestPayments",
            Self::NewestRefunds => "ListNewestRefunds",
            Self::Movements(_) => "ListMovements",
            Self::AccountOrders(_) => "ListAccountOrders",
            Self::AccountStamps(_) => "ListAccountStamps",
            Self::Balance(_) => "GetBalance",
            Self::UnappliedPayments(_) => "ListPayments by order",
            Self::Holder(_) => "GetOrder with VerifySerial",
            Self::Alias { .. } => "GetPayment by second id",
            Self::Document { .. } => "ListAccountStamps by document",
            Self::Reference { .. } => "ListAccountStamps by reference",
        }
    }

    /// Returns `None` for a list without a filter.
    pub(super) fn subject(&self) -> Option<&str> {
        match self {
            Self::Orders
            | Self::Payments
            | Self::UnpaidRefunds
            | Self::RefundsDue
            | Self::NewestOrders
            | Self::NewestPayments
            | Self::NewestRefunds => None,
            Self::Movements(kind) => Some(kind.as_str_name()),
            Self::AccountOrders(key)
            | Self::AccountStamps(key)
            | Self::Balance(key)
            | Self::UnappliedPayments(key)
            | Self::Holder(key)
            | Self::Alias { alias: key, .. }
            | Self::Document { account: key, .. }
            | Self::Reference { account: key, .. } => Some(key.as_str()),
        }
    }

    /// Whether this is one of the console's lists, which cannot read a live drill's separate
    /// ledger.
    pub(super) const fn needs_real_ledger(&self) -> bool {
        matches!(
            self,
            Self::NewestOrders | Self::NewestPayments | Self::NewestRefunds | Self::Movements(_)
        )
    }
}

impl fmt::Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.subject() {
            Some(subject) => write!(f, "{} for {subject}", self.method()),
            None => f.write_str(self.method()),
        }
    }
}
