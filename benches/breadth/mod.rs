//! Breadth benchmark: every feature through each interface that users call, on two ledgers, of
//! which one has ten times the orders of the other.
//!
//! `rows.toml` lists the calls. A row that fails, has a wrong answer or exceeds the time limit is
//! reported without figures, and the other rows continue. It still fails the run.

mod calls;
mod ledger;
mod report;
mod rows;

use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use futures_util::future::{OptionFuture, join_all};
use tokio::time::{sleep, timeout};

use self::calls::{Answer, Caller};
use self::ledger::{Ledger, Shape};
use self::report::{Outcome, Report, Timing};
use self::rows::{Row, Table};
use crate::support::cluster::{self, Cluster};
use crate::support::failed::BenchError;
use crate::support::{process, settings};

const ORDERS: u64 = 1_000_000;
/// Multiples of this give both ledgers the same pattern of accounts and voids.
const ORDERS_STEP: u64 = 20_000;
/// A call is repeated for this long, which is 200 ticks of the CPU clock.
const WINDOW: Duration = Duration::from_secs(2);
const ROW_SECONDS_MAX: u64 = 900;
/// The nodes are quiet once they use less than this CPU time in a second.
const QUIET_CPU: Duration = Duration::from_millis(250);
/// A build whose nodes are never quiet is measured after this many seconds.
const QUIET_SECONDS_MAX: u32 = 60;

pub async fn run() -> Result<(), BenchError> {
    let larger = settings::value("BENCH_ORDERS")?.map_or(ORDERS, NonZeroU64::get);
    if !larger.is_multiple_of(ORDERS_STEP) {
        let cause = format!("breadth needs a multiple of {ORDERS_STEP}, not {larger}");
        return Err(BenchError::Setting { name: "BENCH_ORDERS", cause });
    }
    let smaller = larger / 10;
    let window = settings::window()?.unwrap_or(WINDOW);
    let seconds_max = settings::value("BENCH_SECONDS_MAX")?;
    let time_max = Duration::from_secs(seconds_max.map_or(ROW_SECONDS_MAX, NonZeroU64::get));
    let table = Table::read();
    let rows = table.selected()?;

    let mut report = Report::new(cluster::version().await?, [smaller, larger]);
    for orders in [smaller, larger] {
        println!("filling a ledger with {orders} paid orders");
        let ledger = Ledger::fill(Shape::new(orders, smaller)).await?;
        until_quiet(&ledger.cluster).await;

        for row in &rows {
            let beside = row.beside.as_deref().map(|name| table.row(name));
            let measured = timeout(time_max, Box::pin(measure(&ledger, row, beside, window))).await;
            let outcome = measured.unwrap_or_else(|_| Outcome::Failed {
                error: format!("it took over {time_max:?}"),
            });
            println!("{:<30} {outcome}", row.name);

            // The nodes may still work on an abandoned call, or compact what a call wrote.
            if row.once || matches!(outcome, Outcome::Failed { .. }) {
                until_quiet(&ledger.cluster).await;
            }
            report.add(&row.name, outcome)?;
        }
    }
    report.finish()
}

fn nodes_cpu_time(cluster: &Cluster) -> Duration {
    cluster.nodes().map(|node| process::cpu_time(cluster.pid(node))).sum()
}

async fn until_quiet(cluster: &Cluster) {
    for _ in 0..QUIET_SECONDS_MAX {
        cluster.assert_running();
        let before = nodes_cpu_time(cluster);
        sleep(Duration::from_secs(1)).await;
        if nodes_cpu_time(cluster).saturating_sub(before) < QUIET_CPU {
            return;
        }
    }
}

async fn measure(ledger: &Ledger, row: &Row, beside: Option<&Row>, window: Duration) -> Outcome {
    let cpu_time = || nodes_cpu_time(&ledger.cluster) + process::cpu_time_of_commands();
    let before = cpu_time();
    let others = OptionFuture::from(beside.map(|other| repeat(ledger, other, window)));
    let (other_calls, calls) = tokio::join!(others, repeat(ledger, row, window));
    if row.once {
        // The followers' share of a write counts too.
        ledger.cluster.caught_up().await;
    }
    let all_calls = calls.len() + other_calls.map_or(0, |others| others.len());
    let cpu_per_call = cpu_time().saturating_sub(before) / all_calls as u32;

    let count = calls.len();
    let failures = calls.iter().filter(|call| call.is_err()).count();
    match calls.into_iter().collect::<Result<Vec<_>, _>>() {
        Ok(answers) => Outcome::Measured(Timing::of(&answers, cpu_per_call)),
        Err(first) => Outcome::Failed { error: format!("{failures} of {count} calls: {first}") },
    }
}

/// Returns the results of all the row's callers.
async fn repeat(ledger: &Ledger, row: &Row, window: Duration) -> Vec<Result<Answer, BenchError>> {
    let begun = Instant::now();
    let callers = (0..row.callers.unwrap_or(1)).map(|_| async move {
        let caller = Caller::new(ledger);
        let mut calls = vec![caller.call(row).await];
        // A failure does not end the calls, so that the load on a row beside them lasts.
        while !row.once && begun.elapsed() < window {
            calls.push(caller.call(row).await);
        }
        calls
    });
    join_all(callers).await.into_iter().flatten().collect()
}
