//! Payment methods, and what the gateways' documents say about refunding each by API.
//!
//! No ledger rule reads the table, so it can follow the gateways without a new feature level. The
//! gateway has the last word: a refund that it rejects waits for a destination or a clerk.

use strum::{EnumIter, EnumString, IntoStaticStr};

use crate::names::{Gateway, LedgerTime};

/// How a buyer paid.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, EnumIter, EnumString, IntoStaticStr,
)]
pub enum PaymentMethod {
    /// Any bank transfer to a virtual account, also a bill payment.
    #[strum(serialize = "virtual_account")]
    VirtualAccount,
    /// Cash at a shop, such as Alfamart or Indomaret.
    #[strum(serialize = "retail_outlet")]
    RetailOutlet,
    #[strum(serialize = "qris")]
    Qris,
    #[strum(serialize = "gopay")]
    Gopay,
    #[strum(serialize = "shopeepay")]
    Shopeepay,
    #[strum(serialize = "dana")]
    Dana,
    #[strum(serialize = "ovo")]
    Ovo,
    #[strum(serialize = "linkaja")]
    Linkaja,
    #[strum(serialize = "astrapay")]
    Astrapay,
    #[strum(serialize = "card")]
    Card,
    #[strum(serialize = "kredivo")]
    Kredivo,
    #[strum(serialize = "akulaku")]
    Akulaku,
    /// The gateway named a method that is none of these.
    #[strum(serialize = "other")]
    Other,
}

/// What a gateway's refund API does for one method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefundSupport {
    Never,
    WholeOnly,
    /// The API refunds any part of a payment. This is also assumed if the gateway does not say.
    AnyPart,
}

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

impl PaymentMethod {
    /// Returns the name, which must never change: it is stored, and appears in metrics and on the
    /// wire.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn refund_support(self, gateway: &Gateway) -> RefundSupport {
        match (self, gateway.as_str()) {
            (Self::VirtualAccount | Self::RetailOutlet, _) | (Self::Astrapay, "xendit") => {
                RefundSupport::Never
            }
            (Self::Shopeepay | Self::Ovo, "midtrans")
            | (Self::Linkaja | Self::Kredivo, "xendit") => RefundSupport::WholeOnly,
            _ => RefundSupport::AnyPart,
        }
    }

    /// Returns the deadline for refunding by API a payment that was made at `paid_at`. If the
    /// deadline depends on the payer's app, this is the earliest one.
    #[must_use]
    pub fn refund_deadline(self, gateway: &Gateway, paid_at: LedgerTime) -> Option<LedgerTime> {
        let days = match (self, gateway.as_str()) {
            (Self::Qris, "midtrans" | "xendit") | (Self::Ovo, "midtrans") => 7,
            (Self::Kredivo, "midtrans" | "xendit") | (Self::Ovo, "xendit") => 14,
            (Self::Dana | Self::Linkaja, "xendit") => 30,
            (Self::Gopay, "midtrans" | "xendit") | (Self::Dana, "midtrans") => 45,
            (Self::Shopeepay, "midtrans" | "xendit") | (Self::Card, "xendit") => 365,
            _ => return None,
        };
        Some(LedgerTime(paid_at.0.saturating_add(days * DAY_MS)))
    }
}
