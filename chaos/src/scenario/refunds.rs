//! The `[refunds]` table: the nodes pay refunds through the provider, which misbehaves.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use super::{Scenario, Share, Span};
use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Refunds {
    /// The number of refunds that must fall due for the run to be conclusive.
    pub at_least: u32,
    /// Longest time that a transfer takes, and that a buyer takes to claim a payout link.
    pub transfer_delay_max: Span,
    /// Longest time from a transfer's step to its notification, and from a payout to its bounce.
    pub notice_delay_max: Span,
    /// After the traffic, the run waits for the remaining refunds. It gives up if this much time
    /// passes without a payout.
    pub stall_max: Span,
    /// The daily cap in the first refund policy. The operator lifts the cap once it delays refunds.
    pub daily_cap_idr: Option<u32>,
    /// How long the seller's balance is too low to pay refunds. This period begins when a third of
    /// `at_least` refunds are paid.
    pub low_balance: Option<Span>,
    /// How late a look-up shows each step of a lagging transfer. Set it together with
    /// `shares.lagging_status`.
    pub status_lag: Option<Span>,
    pub shares: MishapShares,
}

impl Default for Refunds {
    fn default() -> Self {
        Self {
            at_least: 20,
            // The provider is quick, so that the last refund is paid soon after the last order.
            transfer_delay_max: Span::from_millis(300),
            notice_delay_max: Span::from_millis(300),
            stall_max: Span::from_millis(45_000),
            daily_cap_idr: None,
            low_balance: None,
            status_lag: None,
            shares: MishapShares::default(),
        }
    }
}

/// The share of requests or transfers with each [`Mishap`] of the same name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct MishapShares {
    /// A request gets no response, and never takes effect.
    lost_request: Share,
    /// A request gets no response, and takes effect later.
    slow_request: Share,
    /// A request takes effect at once, but gets no response.
    lost_response: Share,
    /// The gateway forgets the idempotency key, so a repeated request would pay again.
    forgotten_key: Share,
    /// A refund at Xendit fails, or the disbursement of a claimed payout link fails.
    failed_transfer: Share,
    /// Xendit pays a refund, and the money then comes back.
    bounce: Share,
    /// The buyer ignores a payout link. A buyer never ignores a link whose id was lost, because
    /// only a clerk could end that attempt.
    expired_link: Share,
    /// The provider sends a notification twice.
    repeated_notice: Share,
    /// Look-ups show a refund or payout link late, by `status_lag`. The response and the
    /// notifications arrive on time.
    lagging_status: Share,
    /// The response is lost, and the status and notifications come later than the nodes allow for.
    /// When a node repeats the request, the gateway answers "duplicate".
    stalled_status: Share,
    /// Midtrans answers 418, or Xendit answers `REFUND_TEMPORARILY_UNAVAILABLE`.
    temporary_refusal: Share,
    /// The buyer gives a stranger's address, and then corrects it. The stranger claims the link
    /// unless a node voids it first.
    mistyped_address: Share,
}

/// A simulated problem with a refund. `MishapShares` describes those that have a share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum Mishap {
    LostRequest,
    SlowRequest,
    LostResponse,
    ForgottenKey,
    FailedTransfer,
    Bounce,
    ExpiredLink,
    RepeatedNotice,
    /// The notification of a transfer's step arrives after the notification of a later step.
    OvertakenNotice,
    LowBalance,
    DailyCap,
    LaggingStatus,
    StalledStatus,
    TemporaryRefusal,
    MistypedAddress,
    /// The repeat of a refund is refused, because its key is in use.
    DuplicateRefund,
    VoidedLink,
}

impl Mishap {
    /// Its name in the provider's books and in the verdict.
    pub const fn name(self) -> &'static str {
        self.into_str()
    }
}

impl Refunds {
    /// The probability of the mishap, or 0 for a mishap that is not drawn at random.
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
            Mishap::LaggingStatus => shares.lagging_status,
            Mishap::StalledStatus => shares.stalled_status,
            Mishap::TemporaryRefusal => shares.temporary_refusal,
            Mishap::MistypedAddress => shares.mistyped_address,
            Mishap::OvertakenNotice
            | Mishap::LowBalance
            | Mishap::DailyCap
            | Mishap::DuplicateRefund
            | Mishap::VoidedLink => Share::default(),
        }
    }

    pub(crate) fn asks_for(&self, mishap: Mishap) -> bool {
        match mishap {
            Mishap::OvertakenNotice => self.notice_delay_max.get() > self.transfer_delay_max.get(),
            Mishap::LowBalance => self.low_balance.is_some(),
            Mishap::DailyCap => self.daily_cap_idr.is_some(),
            Mishap::DuplicateRefund => self.asks_for(Mishap::StalledStatus),
            Mishap::VoidedLink => self.asks_for(Mishap::MistypedAddress),
            _ => self.share_of(mishap) > Share::default(),
        }
    }
}

/// The nodes' settings of the same names, under `[refunds]`.
#[derive(Debug, Clone, Copy)]
pub struct RefundTimes {
    pub request_timeout: Duration,
    pub status_lag: Duration,
}

impl RefundTimes {
    /// How long a node waits before it repeats a refund request, if the request got no response and
    /// look-ups do not show the refund.
    pub fn repeat_after(self) -> Duration {
        self.request_timeout.saturating_mul(2).saturating_add(self.status_lag)
    }

    /// How long a stalled status hides a refund: long enough for a node to repeat its request, and
    /// then to wait for [`Self::repeat_after`] again.
    pub fn stalled_lag(self) -> Duration {
        self.repeat_after().saturating_mul(2).saturating_add(self.request_timeout)
    }
}

impl Scenario {
    /// The nodes' refund settings. Unless `cluster.config` sets `status_lag`, it is slightly longer
    /// than the provider's lag.
    pub fn refund_times(&self) -> RefundTimes {
        let lag = self.refunds.and_then(|refunds| refunds.status_lag).unwrap_or_default();
        let covering_lag = lag.get().saturating_add(limits::STATUS_LAG_MARGIN);
        let request_timeout = self.refund_setting("request_timeout");
        let status_lag = self.refund_setting("status_lag");
        RefundTimes {
            request_timeout: request_timeout.unwrap_or(limits::REFUND_REQUEST_TIMEOUT),
            status_lag: status_lag.unwrap_or(covering_lag),
        }
    }

    fn refund_setting(&self, key: &str) -> Option<Duration> {
        let text = self.cluster.setting("refunds", key)?.as_str()?;
        humantime::parse_duration(text).ok()
    }

    /// The minimum count of each kind of refund and mishap that makes V30 conclusive.
    pub fn required_refunds(&self) -> BTreeMap<String, u64> {
        let Some(refunds) = &self.refunds else { return BTreeMap::new() };
        let mishaps = Mishap::VARIANTS
            .iter()
            .copied()
            .filter(|mishap| refunds.asks_for(*mishap))
            .map(Mishap::name);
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
