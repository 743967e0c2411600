//! The reasons why a refund is not being paid.

use crate::level::FeatureLevel;

/// What has to happen before a refund with some obstacle can be paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// The leader tries again by itself.
    Retry,
    /// The refund needs a destination. It is paid by payout link if the policy allows links, and
    /// otherwise by a clerk.
    Destination,
    Clerk,
    /// The obstacle is derived from other records, and ends when they change. It is never stored.
    Derived,
}

macro_rules! obstacles {
    ($( $variant:ident $name:literal $level:ident $remedy:ident $explanation:literal; )*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Obstacle { $( #[doc = $explanation] $variant, )* }

        impl Obstacle {
            /// In the order of the variants.
            pub const ALL: &[Self] = &[ $( Self::$variant, )* ];

            /// Returns the name, which must never change: it is stored, and appears in metrics and
            /// on the wire.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $( Self::$variant => $name, )* }
            }

            /// The lowest feature level at which a command may carry it.
            #[must_use]
            pub const fn level(self) -> FeatureLevel {
                match self { $( Self::$variant => FeatureLevel::$level, )* }
            }

            #[must_use]
            pub const fn remedy(self) -> Remedy {
                match self { $( Self::$variant => Remedy::$remedy, )* }
            }

            #[must_use]
            pub const fn explanation(self) -> &'static str {
                match self { $( Self::$variant => $explanation, )* }
            }
        }
    };
}

obstacles! {
    LowBalance "low_balance" TWO Retry "the seller's balance at the gateway is too low";
    NotSettled "not_settled" TWO Retry "the gateway has not settled the payment yet";
    NotReceived "not_received" TWO Retry "the gateway did not take the request";
    TransferFailed "transfer_failed" TWO Retry "the gateway accepted the last attempt, but its transfer failed";
    DryRun "dry_run" TWO Retry "the gateway confirms the payment, and only the dry run keeps it from being refunded";
    MethodNotRefundable "method_not_refundable" TWO Destination "the gateway does not refund this payment method";
    PartialNotSupported "partial_not_supported" TWO Destination "the gateway refunds this payment method only in full";
    WindowClosed "window_closed" TWO Destination "the gateway's time for refunding this payment method has passed";
    GatewayRejected "gateway_rejected" TWO Destination "the gateway rejected the refund";
    TooManyFailures "too_many_failures" TWO Destination "the gateway's transfers for this refund keep failing";
    LinkFailed "link_failed" TWO Destination "the last payout link expired, or its transfer failed";
    NotConfirmed "not_confirmed" TWO Clerk "the gateway does not confirm that it received this payment";
    BooksDiffer "books_differ" TWO Clerk "the gateway may have returned this money: reconcile all of the order's payments";
    PayoutBounced "payout_bounced" TWO Clerk "its payout came back or was corrected, so a clerk must check it first";
    Abandoned "abandoned" TWO Clerk "a clerk has abandoned the last attempt";
    Claimed "claimed" TWO Derived "a clerk is paying it by hand";
    RecoveryOpen "recovery_open" TWO Derived "it is held until the recovery after a restore is finished";
    Disputed "disputed" TWO Derived "it is held while the buyer's bank disputes the payment";
    AutomaticOff "automatic_off" TWO Derived "automatic refunds are off for this gateway";
    OrderUnknown "order_unknown" TWO Derived "the payment may belong to another system, so a clerk must check it first";
    AboveDailyCap "above_daily_cap" TWO Derived "it is larger than the daily cap of automatic refunds";
    DailyCapReached "daily_cap_reached" TWO Derived "today's automatic refunds have reached their cap";
    TemporarilyRefused "temporarily_refused" THREE Retry "the gateway or the wallet refuses refunds for now";
    LookUpFailing "look_up_failing" THREE Retry "the payment or its refunds cannot be read at the gateway";
    StatusLagging "status_lagging" THREE Retry "the gateway's status may not show the latest transfer yet";
    NotTraceable "not_traceable" THREE Clerk "the gateway has no API that finds this payment by the ids in the ledger";
    OutcomeUnknown "outcome_unknown" THREE Clerk "a request had no clear answer, and the gateway may have paid it";
    DuplicateRequest "duplicate_request" THREE Clerk "the gateway says that it has this request, but does not show its result yet";
    LinkRejected "link_rejected" FOUR Clerk "the gateway refuses to make a payout link for this refund";
    LinkLowBalance "link_low_balance" FOUR Destination "the seller's balance at Xendit is too low for a payout link";
    LinkCallFailed "link_call_failed" FOUR Destination "the last call to a gateway for the payout link failed";
    StatusUnknown "status_unknown" FOUR Clerk "the gateway shows an unknown status, and may have paid the refund";
    SameMoney "same_money" FIVE Derived "another payment of the order may be the same money";
    FirstPaymentReturned "first_payment_returned" FIVE Derived "the payment that bought the stamps is disputed or has gone back";
}

impl Obstacle {
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|obstacle| obstacle.name() == name)
    }

    /// Whether the buyer may have the money already, or may never have paid it.
    #[must_use]
    pub const fn is_doubt(self) -> bool {
        matches!(
            self,
            Self::NotConfirmed
                | Self::BooksDiffer
                | Self::Abandoned
                | Self::StatusLagging
                | Self::OutcomeUnknown
                | Self::DuplicateRequest
                | Self::StatusUnknown
                | Self::SameMoney
                | Self::FirstPaymentReturned
        )
    }

    /// Whether a command may carry it, and a refund may store it.
    #[must_use]
    pub const fn is_stored(self) -> bool {
        !matches!(self.remedy(), Remedy::Derived)
    }
}
