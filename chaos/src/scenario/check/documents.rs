//! Validation of the `[documents]`, `[calls]` and `[balancer]` tables.

use anyhow::{Context, ensure};

use super::{check_positive, check_range};
use crate::{ActionKind, Scenario, Share, limits};

pub(super) fn check_calls(scenario: &Scenario) -> anyhow::Result<()> {
    let calls = scenario.calls;
    if let Some(buyers) = calls.account_buyers {
        check_positive(
            "calls.account_buyers",
            buyers.per_second(),
            limits::ACCOUNT_BUYERS_PER_S_MAX,
        )?;
    }
    if let Some(purchases) = scenario.purchases() {
        let key = "balancer.purchases";
        check_positive(
            &format!("{key}.rate"),
            purchases.rate.per_second(),
            limits::PURCHASES_PER_S_MAX,
        )?;
        ensure!(
            purchases.wait_max.is_none() || scenario.balancer_program().is_some(),
            "{key}.wait_max needs balancer.program, without which no purchase is retried"
        );
    }
    ensure!(
        !calls.stop_series || scenario.traffic.series.len() > 1,
        "calls.stop_series needs a second series in traffic.series, because the first must stay on \
         sale"
    );
    if calls.stamp_bulk {
        let series =
            scenario.traffic.bulk_series().context("calls.stamp_bulk needs [traffic.bulk]")?;
        let key = "with calls.stamp_bulk, traffic.stamps_per_order_max";
        check_positive(
            key,
            scenario.traffic.stamps_per_order_max,
            limits::BULK_STAMPINGS_PER_ORDER_MAX,
        )?;
        check_positive(
            &format!("{key} times traffic.bulk.orders"),
            series.capacity,
            limits::BULK_ORDERS_MAX.into(),
        )?;
    }
    Ok(())
}

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(documents) = &scenario.documents else {
        let kills_one = scenario.faults.have(ActionKind::KillSealer);
        ensure!(!kills_one, "faults: kill-sealer needs [documents]");
        return Ok(());
    };
    check_range("documents.sealers", documents.sealers, 2, limits::SEALERS_MAX)?;
    let key = "documents.buyers times the length of the phases";
    check_positive(key, scenario.document_buyers(), limits::DOCUMENT_BUYERS_MAX)?;
    let together: u32 = documents.use_cases().map(|(_, share)| share.ppm()).sum();
    ensure!(
        together <= Share::WHOLE,
        "documents.shares: all but reference and from_order together must be at most 100%"
    );
    Ok(())
}
