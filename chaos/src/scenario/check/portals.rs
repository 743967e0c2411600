//! Validation of the `[portals]` table.

use anyhow::ensure;

use super::{check_positive, check_range};
use crate::{Flood, Scenario, Share, limits};

/// The stamps that an account buyer or a buyer with documents orders.
const STAMPS_PER_ACCOUNT: u32 = 4;

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(portals) = &scenario.portals else { return Ok(()) };
    check_positive("portals.count", portals.count, limits::PORTALS_MAX)?;
    // A single order must be able to exceed the account's quota. The portal's quota must be at
    // least 2, because the run halves it.
    check_positive(
        "portals.account_quota",
        portals.account_quota,
        limits::STAMPS_PER_ORDER_MAX - 1,
    )?;
    check_range("portals.portal_quota", portals.portal_quota, 2, u32::MAX)?;
    portals.flood.map_or(Ok(()), check_flood)?;
    check_account_quota(scenario, portals.account_quota)?;
    if let Some(webhooks) = portals.webhooks {
        ensure!(
            portals.count >= 3,
            "portals.webhooks needs a portals.count of at least 3: a healthy, a flaky and a dead \
             one"
        );
        ensure!(
            !webhooks.selective || portals.count >= 4,
            "portals.webhooks.selective needs a portals.count of at least 4"
        );
        let failing = webhooks.errors.ppm() + webhooks.lost_responses.ppm();
        ensure!(
            failing < Share::WHOLE,
            "portals.webhooks: errors and lost_responses together must be below 100%"
        );
    }
    Ok(())
}

fn check_account_quota(scenario: &Scenario, quota: u32) -> anyhow::Result<()> {
    if scenario.calls.account_buyers.is_some() || scenario.documents.is_some() {
        ensure!(
            quota >= STAMPS_PER_ACCOUNT,
            "portals.account_quota must be at least {STAMPS_PER_ACCOUNT} with [documents] or \
             calls.account_buyers, whose buyers order that many stamps, but is {quota}"
        );
    }
    Ok(())
}

fn check_flood(flood: Flood) -> anyhow::Result<()> {
    check_range(
        "portals.flood.times_capacity",
        flood.times_capacity,
        2,
        limits::FLOOD_MULTIPLE_MAX,
    )?;
    check_positive(
        "portals.flood.orders",
        flood.orders.per_second(),
        limits::FLOOD_ORDERS_PER_S_MAX,
    )?;
    check_positive("portals.flood.batch", flood.batch, limits::BATCH_COMMANDS_MAX)?;
    check_positive("portals.flood.senders", flood.senders, limits::FLOOD_SENDERS_MAX)
}
