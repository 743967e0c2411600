//! Validation of the `[documents]` and `[calls]` tables.

use anyhow::{Context, ensure};

use super::check_range;
use crate::{ActionKind, Balancer, Scenario, Share, limits};

pub(super) fn check_calls(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(calls) = scenario.calls else { return Ok(()) };
    if let Some(buyers) = calls.account_buyers {
        check_range(
            "calls.account_buyers",
            buyers.per_second(),
            1,
            limits::ACCOUNT_BUYERS_PER_S_MAX,
        )?;
    }
    if let Some(purchases) = calls.balancer.and_then(|balancer| balancer.purchases) {
        let key = "calls.balancer.purchases";
        check_range(
            &format!("{key}.rate"),
            purchases.rate.per_second(),
            1,
            limits::PURCHASES_PER_S_MAX,
        )?;
        ensure!(
            purchases.wait_max.is_none() || scenario.balancer_program().is_some(),
            "{key}.wait_max needs calls.balancer.program, without which no purchase is retried"
        );
    }
    check_balancer_program(scenario)?;
    ensure!(
        !calls.stop_series || scenario.traffic.series.len() > 1,
        "calls.stop_series needs a second series in traffic.series, because the first must stay on \
         sale"
    );
    if calls.stamp_bulk {
        let series =
            scenario.traffic.bulk_series().context("calls.stamp_bulk needs [traffic.bulk]")?;
        let key = "with calls.stamp_bulk, traffic.stamps_per_order_max";
        check_range(
            key,
            scenario.traffic.stamps_per_order_max,
            1,
            limits::BULK_STAMPINGS_PER_ORDER_MAX,
        )?;
        check_range(
            &format!("{key} times traffic.bulk.orders"),
            series.capacity,
            1,
            limits::BULK_ORDERS_MAX.into(),
        )?;
    }
    Ok(())
}

fn check_balancer_program(scenario: &Scenario) -> anyhow::Result<()> {
    let Some(Balancer { program: Some(_), purchases, .. }) = scenario.balancer() else {
        return Ok(());
    };
    ensure!(purchases.is_some(), "calls.balancer.program needs [calls.balancer.purchases]");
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
    check_range(key, scenario.document_buyers(), 1, limits::DOCUMENT_BUYERS_MAX)?;
    let together: u32 = documents.use_cases().map(|(_, share)| share.ppm()).sum();
    ensure!(
        together <= Share::WHOLE,
        "documents.shares: all but reference and from_order together must be at most 100%"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamping_needs_a_bulk_load_that_the_checker_can_hold() {
        let (_, text) = Scenario::load("casn2024-full").unwrap();
        let stamped = text + "[calls]\nstamp_bulk = true";
        Scenario::parse(&stamped).unwrap();
        for (text, expected) in [
            (stamped.replace("order_max = 3", "order_max = 5"), "stamps_per_order_max must be"),
            (stamped.replace("orders = 3963832", "orders = 7000000"), "times traffic.bulk.orders"),
            (
                Scenario::load("smoke").unwrap().1.replace("[calls]", "[calls]\nstamp_bulk = true"),
                "needs [traffic.bulk]",
            ),
        ] {
            let error = format!("{:#}", Scenario::parse(&text).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
