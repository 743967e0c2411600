//! Measurement of the realistic loads, several of which may share one ledger.

use std::ops::Range;

use super::loads::{self, Kind, Load};
use super::system::{OLD_ORDERS, Servers, Stats, older_half, with_costs};
use crate::load::realistic::{STAMPS_PER_ORDER, Stamps, Unpaid};
use crate::load::{Plan, Window, orders};
use crate::support::failed::BenchError;

/// A window of stampings starts with enough stamps for this rate.
const STAMPINGS_PER_SECOND_MAX: u64 = 60_000;

/// Servers that also run the realistic loads.
pub trait Ledger: Servers {
    /// Puts the quotas in force, and places the orders that [`Self::sell`] pays first.
    async fn open_sales(&self) -> Result<Unpaid, BenchError>;
    async fn sell(&self, unpaid: &Unpaid, load: Load, plan: Plan) -> Result<Window, BenchError>;
    async fn stamp(
        &self,
        stamps: &Stamps,
        callers: usize,
        plan: Plan,
    ) -> Result<Window, BenchError>;
    async fn count_stampings(&self) -> Result<u64, BenchError>;
}

/// Issues `count` orders, rounded up to whole batches, and returns their numbers.
pub async fn fill(ledger: &impl Ledger, count: u64) -> Result<Range<u64>, BenchError> {
    let first = orders::next_number();
    ledger.sell(&Unpaid::default(), loads::FILL, Plan::Orders(count)).await?;
    Ok(first..orders::next_number())
}

/// Runs the loads in turn on new servers, and checks that they hold all that was counted.
pub async fn measure(
    ledger: impl Ledger,
    loads: &[(Load, Plan)],
) -> Result<Vec<Stats>, BenchError> {
    let unpaid = ledger.open_sales().await?;
    let needs_fill = loads.iter().any(|(load, _)| load.shares_filled_ledger());
    let old = if needs_fill { ledger.preload(Kind::Sale, OLD_ORDERS).await? } else { 0..0 };
    let oldest = older_half(&old);
    let mut stamps = Stamps::new(&old);
    let mut issued = old.end - old.start;
    let mut stampings = 0;
    let mut results = Vec::new();
    for &(load, plan) in loads {
        let stamps_needed = STAMPINGS_PER_SECOND_MAX * plan.length().as_secs();
        if load.kind == Kind::Stamp && stamps.remaining() < stamps_needed {
            let more = ledger.preload(Kind::Sale, stamps_needed / STAMPS_PER_ORDER).await?;
            issued += more.end - more.start;
            stamps = Stamps::new(&more);
        }
        let run = async |plan: Plan| match load.kind {
            Kind::Sale | Kind::Rest => ledger.sell(&unpaid, load, plan).await,
            Kind::Stamp => ledger.stamp(&stamps, load.callers, plan).await,
            _ => ledger.read(load, &oldest, plan).await,
        };
        let (stats, completed) = with_costs(&ledger, load, plan, run).await?;
        results.push(stats);
        match load.kind {
            Kind::Sale | Kind::Rest => issued += completed,
            Kind::Stamp => stampings += completed,
            _ => {}
        }
    }
    BenchError::check_issued(issued, ledger.count_issued().await?)?;
    let stored = ledger.count_stampings().await?;
    if stored != stampings {
        let cause = format!("{stampings} were acknowledged, but the servers hold {stored}");
        return Err(BenchError::failed("stamping", cause));
    }
    Ok(results)
}
