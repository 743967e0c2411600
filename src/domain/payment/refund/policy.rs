//! The refund policy: which refunds are paid automatically, up to what sum each day, and which
//! manual entries need a second clerk.

use super::waits::Waits;
use crate::names::{Gateway, LedgerTime, Rupiah};

/// The default policy is in force until one is set. It pays no refund automatically, and requires
/// no second clerk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RefundPolicy {
    /// Each change must raise the version by one, so that two operators cannot overwrite each other
    /// unnoticed.
    pub version: u32,
    /// The gateways whose payments are refunded automatically.
    pub midtrans: bool,
    pub xendit: bool,
    /// A refund that a gateway's refund API cannot pay is paid by a Xendit payout link.
    pub payout_links: bool,
    /// The leader checks each refund at its gateway and records the result, but pays nothing.
    pub is_dry_run: bool,
    /// Maximum amount that the attempts of one day may pay. A day ends at midnight in Jakarta.
    pub daily_cap: Rupiah,
    /// A manual entry of more than this needs another clerk's approval.
    pub second_clerk_above: Option<Rupiah>,
}

impl RefundPolicy {
    #[must_use]
    pub fn covers(&self, gateway: &Gateway) -> bool {
        match gateway.as_str() {
            "midtrans" => self.midtrans,
            "xendit" => self.xendit,
            _ => false,
        }
    }
}

/// The part of the totals that concerns the payout of refunds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Payouts {
    pub policy: RefundPolicy,
    /// The day of the latest attempt, and the sum of that day's attempts that have not failed.
    pub day: u64,
    pub spent: Rupiah,
    /// How often a settled refund fell due again without a correction.
    pub reopened: u64,
    pub waits: Waits,
}

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Western Indonesian Time is UTC+7 all year.
pub const JAKARTA_OFFSET_MS: u64 = 7 * HOUR_MS;

pub const fn day_of(time: LedgerTime) -> u64 {
    time.0.saturating_add(JAKARTA_OFFSET_MS) / (24 * HOUR_MS)
}

pub const fn start_of_day(day: u64) -> LedgerTime {
    LedgerTime(day.saturating_mul(24 * HOUR_MS).saturating_sub(JAKARTA_OFFSET_MS))
}

impl Payouts {
    /// What counts against the cap on the day of `now`.
    #[must_use]
    pub const fn spent_on(&self, now: LedgerTime) -> Rupiah {
        if day_of(now) > self.day { Rupiah::ZERO } else { self.spent }
    }

    pub const fn spend(&mut self, amount: Rupiah, now: LedgerTime) {
        self.spent = self.spent_on(now).plus(amount);
        self.day = day_of(now);
    }

    /// Returns a failed attempt's amount to the daily cap, if `sent_at` is on the day being
    /// counted.
    pub const fn give_back(&mut self, amount: Rupiah, sent_at: LedgerTime) {
        if day_of(sent_at) == self.day {
            self.spent = self.spent.minus_or_zero(amount);
        }
    }
}
