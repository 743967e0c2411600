//! PostgreSQL's growth: the same orders as stampede's, sampled at the same sizes, in batches of the
//! size that is fastest for it.

use super::report::{Milestone, Report, Sample};
use super::{operations, plot};
use crate::compare::ledger::Ledger;
use crate::compare::loads::{FILL, Load};
use crate::compare::postgres::Postgres;
use crate::compare::system::Servers;
use crate::load::realistic::Unpaid;
use crate::load::{Plan, Window};
use crate::support::failed::BenchError;

/// Small batches need more commits, but wait less often for each other's quota rows.
const BATCH_SIZES: [usize; 3] = [100, 250, FILL.size];

pub async fn grow(report: &mut Report, stops: &[u64], step: u64) -> Result<(), BenchError> {
    let postgres = Postgres::start(FILL.kind, FILL.callers).await?;
    let unpaid = postgres.open_sales().await?;
    let mut orders = 0;
    let mut load = FILL;

    println!("    orders   orders/s    p50 ms    p99 ms  disk MiB (PostgreSQL's largest server)");
    for &stop in stops {
        postgres.settle().await?;
        let steps = stop.saturating_sub(orders).div_ceil(step) as usize;
        let samples = report.postgres.samples.len() + steps;
        let first_counted = samples.saturating_sub(Milestone::samples_counted(samples));

        while orders < stop {
            let count = step.min(stop - orders);
            let mut window = Window::default();
            // The trials come just before the samples that count, and so do not lower the result.
            if report.postgres.samples.len() + 1 == first_counted {
                (load, window) = fastest_load(&postgres, &unpaid, count).await?;
            }
            let rest = Plan::Orders(count.saturating_sub(window.completed));
            window.extend(postgres.sell(&unpaid, load, rest).await?);
            orders += window.completed;

            let disk_mib = operations::disk_mib(postgres.data_dirs()).await?;
            println!("{orders:>10} {window} {disk_mib:>9}");
            report.postgres.samples.push(Sample::new(orders, &window, disk_mib));
            plot::save(report)?;
        }

        BenchError::check_issued(orders, postgres.count_issued().await?)?;
        let mark = Milestone::after(&report.postgres.samples, load);
        report.add_postgres_milestone(mark);
    }
    Ok(())
}

/// Spends about `orders` on trials of each size. Returns the fastest load, and all trials together.
async fn fastest_load(
    postgres: &Postgres,
    unpaid: &Unpaid,
    orders: u64,
) -> Result<(Load, Window), BenchError> {
    let mut trials = BATCH_SIZES.map(|size| (Load { size, ..FILL }, Window::default()));
    let largest = FILL.size as u64;
    let batches = orders / (2 * trials.len() as u64) / largest;
    let plan = Plan::Orders(batches.max(1) * largest);

    // Forwards and then backwards, so that a drift in speed favours no size.
    for _ in 0..2 {
        for (load, window) in &mut trials {
            window.extend(postgres.sell(unpaid, *load, plan).await?);
        }
        trials.reverse();
    }

    trials.sort_by(|(_, a), (_, b)| b.per_second().total_cmp(&a.per_second()));
    let fastest = trials[0].0;
    let mut all = Window::default();
    for (load, window) in trials {
        println!("{:>10} {window} {load}", "trial");
        all.extend(window);
    }
    Ok((fastest, all))
}
