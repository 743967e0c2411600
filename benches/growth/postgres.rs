//! PostgreSQL's growth: the same fill as stampede's, sampled at the same sizes.

use super::report::{Milestone, Report, Sample};
use super::{operations, plot};
use crate::compare::ledger::Ledger;
use crate::compare::loads::FILL;
use crate::compare::postgres::Postgres;
use crate::compare::system::Servers;
use crate::load::Plan;
use crate::support::failed::BenchError;

pub async fn grow(report: &mut Report, stops: &[u64], step: u64) -> Result<(), BenchError> {
    let postgres = Postgres::start(FILL.kind, FILL.callers).await?;
    let unpaid = postgres.open_sales().await?;
    let mut orders = 0;
    println!("    orders   orders/s    p50 ms    p99 ms  disk MiB (PostgreSQL's largest server)");
    for &stop in stops {
        while orders < stop {
            let window =
                postgres.sell(&unpaid, FILL, Plan::Orders(step.min(stop - orders))).await?;
            orders += window.completed;
            let disk_mib = operations::disk_mib(postgres.data_dirs()).await?;
            println!("{orders:>10} {window} {disk_mib:>9}");
            report.postgres.samples.push(Sample::new(orders, &window, disk_mib));
            plot::save(report)?;
        }
        postgres.settle().await?;
        BenchError::check_issued(orders, postgres.count_issued().await?)?;
        let mark = Milestone::after(&report.postgres.samples);
        report.add_postgres_milestone(mark);
    }
    Ok(())
}
