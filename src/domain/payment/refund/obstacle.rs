//! The reasons why a refund is not being paid.

/// What has to happen before a refund with some obstacle can be paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// The leader tries again by itself.
    Retry,
    /// It goes by payout link if the policy allows that, and otherwise to a clerk.
    Destination,
    Clerk,
    /// The obstacle follows from other records, and ends with them. It is never stored.
    Derived,
}

macro_rules! obstacles {
    ($( $variant:ident $name:literal $remedy:ident $explanation:literal; )*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Obstacle { $( #[doc = $explanation] $variant, )* }

        impl Obstacle {
            /// In the order of the variants.
            pub const ALL: &[Self] = &[ $( Self::$variant, )* ];

            /// Stable: it is stored, and is a label of metrics and a value on the wire.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $( Self::$variant => $name, )* }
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
    LowBalance "low_balance" Retry "the seller's balance at the gateway is too low";
    NotSettled "not_settled" Retry "the gateway has not settled the payment yet";
    NotReceived "not_received" Retry "the gateway did not take the request";
    TransferFailed "transfer_failed" Retry "the gateway accepted the last attempt, but its transfer failed";
    DryRun "dry_run" Retry "the gateway confirms the payment, and only the dry run keeps it from being refunded";
    MethodNotRefundable "method_not_refundable" Destination "the gateway does not refund this payment method";
    PartialNotSupported "partial_not_supported" Destination "the gateway refunds this payment method only in full";
    WindowClosed "window_closed" Destination "the gateway's time for refunding this payment method has passed";
    GatewayRejected "gateway_rejected" Destination "the gateway rejected the refund";
    TooManyFailures "too_many_failures" Destination "the gateway's transfers for this refund keep failing";
    LinkFailed "link_failed" Destination "the last payout link expired, or its transfer failed";
    NotConfirmed "not_confirmed" Clerk "the gateway does not confirm that it received this payment";
    BooksDiffer "books_differ" Clerk "the gateway has returned money that the ledger does not know: reconcile first";
    PayoutBounced "payout_bounced" Clerk "its payout came back or was corrected, so a clerk must check it first";
    Abandoned "abandoned" Clerk "a clerk has abandoned the last attempt";
    Claimed "claimed" Derived "a clerk is paying it by hand";
    RecoveryOpen "recovery_open" Derived "it is held until the recovery after a restore is finished";
    Disputed "disputed" Derived "it is held while the buyer's bank disputes the payment";
    AutomaticOff "automatic_off" Derived "automatic refunds are off for this gateway";
    OrderUnknown "order_unknown" Derived "the payment may belong to another system, so a clerk must check it first";
    AboveDailyCap "above_daily_cap" Derived "it is larger than the daily cap of automatic refunds";
    DailyCapReached "daily_cap_reached" Derived "today's automatic refunds have reached their cap";
}

impl Obstacle {
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|obstacle| obstacle.name() == name)
    }

    /// Whether the gateway may have paid the refund already, or never received its money.
    #[must_use]
    pub const fn is_doubt(self) -> bool {
        matches!(self, Self::NotConfirmed | Self::BooksDiffer | Self::Abandoned)
    }

    /// Whether a command may carry it, and a refund may store it.
    #[must_use]
    pub const fn is_stored(self) -> bool {
        !matches!(self.remedy(), Remedy::Derived)
    }
}
