//! Validation of the `[refunds]` table.

use std::time::Duration;

use anyhow::ensure;

use super::{MILLISECOND, SECOND, check_delay, check_positive, check_range, check_span_range};
use crate::{Mishap, Refunds, Scenario, Share, limits};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(refunds) = &scenario.refunds else { return Ok(()) };
    let traffic = &scenario.traffic;
    check_positive("refunds.at_least", refunds.at_least, limits::REFUNDS_MAX)?;
    check_delay("refunds.transfer_delay_max", refunds.transfer_delay_max, Duration::ZERO)?;
    check_delay("refunds.notice_delay_max", refunds.notice_delay_max, Duration::ZERO)?;
    // A bounce and its notification can arrive this long after the last payout, and the run must
    // wait for them.
    let slowest = refunds.transfer_delay_max.get() + 3 * refunds.notice_delay_max.get() + SECOND;
    check_span_range("refunds.stall_max", refunds.stall_max, slowest, limits::PHASE_MAX)?;
    check_lag(scenario, refunds)?;
    if let Some(lasts) = refunds.low_balance {
        check_span_range("refunds.low_balance", lasts, MILLISECOND, refunds.stall_max.get() / 2)?;
    }
    if let Some(cap_idr) = refunds.daily_cap_idr {
        // A refund above the cap would be left to a clerk, so the cap must cover the largest
        // refund. Twice the highest price is enough even if a buyer pays the wrong amount.
        let face_value_idr =
            traffic.series.iter().map(|series| series.face_value_idr).max().unwrap_or(0);
        let least_idr =
            2 * u64::from(face_value_idr).max(500) * u64::from(traffic.stamps_per_order_max);
        check_range("refunds.daily_cap_idr", cap_idr.into(), least_idr, u32::MAX.into())?;
    }
    for mishap in [
        Mishap::LostRequest,
        Mishap::FailedTransfer,
        Mishap::Bounce,
        Mishap::ExpiredLink,
        Mishap::TemporaryRefusal,
    ] {
        let name = mishap.name();
        let share = refunds.share_of(mishap);
        ensure!(
            share <= Share::from_percent(50),
            "refunds.shares.{name} must be at most 50%, but is {share}"
        );
    }
    Ok(())
}

/// Checks that each status lag is well below `stall_max`. Otherwise the run could stop waiting for
/// a transfer that the provider's look-ups do not show yet.
fn check_lag(scenario: &Scenario, refunds: &Refunds) -> anyhow::Result<()> {
    ensure!(
        refunds.status_lag.is_some() == refunds.asks_for(Mishap::LaggingStatus),
        "refunds.status_lag and refunds.shares.lagging_status must be set together"
    );
    let lag_max = refunds.stall_max.get() / 2;
    if let Some(lag) = refunds.status_lag {
        check_span_range("refunds.status_lag", lag, MILLISECOND, lag_max)?;
    }
    let stalled_lag = scenario.refund_times().stalled_lag();
    ensure!(
        stalled_lag <= lag_max || !refunds.asks_for(Mishap::StalledStatus),
        "refunds.shares.stalled_status hides a refund for {}, so refunds.stall_max must be at \
         least twice that",
        humantime::format_duration(stalled_lag)
    );
    Ok(())
}
