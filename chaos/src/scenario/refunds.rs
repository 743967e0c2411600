//! The `[refunds]` table: the nodes pay refunds through the provider, which misbehaves.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Cluster, Scenario, Share, Span};
use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Refunds {
    /// The number of refunds that must fall due for the run to be conclusive.
    pub at_least: u32,
    /// Longest time that a transfer takes, and that a buyer takes to claim a payout link.
    pub transfer_delay_max: Span,
    /// Longest time from a transfer's step to its notification, and from a payout to its bounce.
    pub notice_delay_max: Span,
    /// After the traffic, the run waits for the refunds until none has been paid for this long.
    pub stall_max: Span,
    /// The cap of the first policy. The operator lifts it once it holds refunds back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub daily_cap_idr: Option<u32>,
    /// How long the seller's balance is too low, once a third of `at_least` is paid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low_balance: Option<Span>,
    #[serde(default)]
    pub shares: MishapShares,
}

/// The share of requests or transfers with each [`Mishap`] of the same name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct MishapShares {
    lost_request: Share,
    slow_request: Share,
    lost_response: Share,
    forgotten_key: Share,
    failed_transfer: Share,
    bounce: Share,
    expired_link: Share,
    repeated_notice: Share,
}

/// Something that gets in the way of a refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    LostRequest,
    /// The connection closes at once, and the request takes effect later.
    SlowRequest,
    LostResponse,
    /// A repeat of the request makes another refund.
    ForgottenKey,
    FailedTransfer,
    /// A refund that was paid comes back.
    Bounce,
    ExpiredLink,
    RepeatedNotice,
    /// A notification arrives after that of a later step.
    OvertakenNotice,
    LowBalance,
    DailyCap,
}

impl Mishap {
    const ALL: [Self; 11] = [
        Self::LostRequest,
        Self::SlowRequest,
        Self::LostResponse,
        Self::ForgottenKey,
        Self::FailedTransfer,
        Self::Bounce,
        Self::ExpiredLink,
        Self::RepeatedNotice,
        Self::OvertakenNotice,
        Self::LowBalance,
        Self::DailyCap,
    ];

    /// Its name in the provider's books and in the verdict.
    pub const fn name(self) -> &'static str {
        match self {
            Self::LostRequest => "lost_request",
            Self::SlowRequest => "slow_request",
            Self::LostResponse => "lost_response",
            Self::ForgottenKey => "forgotten_key",
            Self::FailedTransfer => "failed_transfer",
            Self::Bounce => "bounce",
            Self::ExpiredLink => "expired_link",
            Self::RepeatedNotice => "repeated_notice",
            Self::OvertakenNotice => "overtaken_notice",
            Self::LowBalance => "low_balance",
            Self::DailyCap => "daily_cap",
        }
    }
}

impl Refunds {
    /// 0 for a mishap that is not drawn.
    pub fn share_of(&self, mishap: Mishap) -> Share {
        let shares = &self.shares;
        match mishap {
            Mishap::LostRequest => shares.lost_request,
            Mishap::SlowRequest => shares.slow_request,
            Mishap::LostResponse => shares.lost_response,
            Mishap::ForgottenKey => shares.forgotten_key,
            Mishap::FailedTransfer => shares.failed_transfer,
            Mishap::Bounce => shares.bounce,
            Mishap::ExpiredLink => shares.expired_link,
            Mishap::RepeatedNotice => shares.repeated_notice,
            Mishap::OvertakenNotice | Mishap::LowBalance | Mishap::DailyCap => Share::default(),
        }
    }

    fn asks_for(&self, mishap: Mishap) -> bool {
        match mishap {
            Mishap::OvertakenNotice => self.notice_delay_max.get() > self.transfer_delay_max.get(),
            Mishap::LowBalance => self.low_balance.is_some(),
            Mishap::DailyCap => self.daily_cap_idr.is_some(),
            _ => self.share_of(mishap) > Share::default(),
        }
    }
}

impl Cluster {
    /// The nodes' `refunds.request_timeout`.
    pub fn refund_request_timeout(&self) -> Duration {
        let given =
            self.config.get("refunds").and_then(|refunds| refunds.get("request_timeout")?.as_str());
        given
            .and_then(|text| humantime::parse_duration(text).ok())
            .unwrap_or(limits::REFUND_REQUEST_TIMEOUT)
    }
}

impl Scenario {
    /// The least count of each kind of refund and mishap that makes V30 conclusive.
    pub fn required_refunds(&self) -> BTreeMap<String, u64> {
        let Some(refunds) = &self.refunds else { return BTreeMap::new() };
        let mishaps =
            Mishap::ALL.into_iter().filter(|mishap| refunds.asks_for(*mishap)).map(Mishap::name);
        let partial = (self.traffic.shares.void > Share::default()).then_some("partial");
        let shares = &self.traffic.shares;
        let whole = [shares.wrong_amount, shares.double_payment]
            .into_iter()
            .any(|it| it > Share::default())
            .then_some("whole");
        let restored = self.disaster.as_ref().map(|_| "lost_and_looked_up");
        let kinds = ["midtrans", "xendit", "link"]
            .into_iter()
            .chain(partial)
            .chain(whole)
            .chain(restored)
            .chain(mishaps);
        kinds
            .map(|kind| (kind.to_owned(), 1))
            .chain([("due".to_owned(), refunds.at_least.into())])
            .collect()
    }
}
