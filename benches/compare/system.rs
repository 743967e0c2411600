//! The systems of the comparison, and one measurement of any of them.

use std::ops::Range;
use std::str::FromStr;
use std::time::{Duration, Instant};

use serde::Serialize;

use super::loads::{Kind, Load};
use crate::load::{Plan, Window};
use crate::support::failed::BenchError;
use crate::support::{machine, process};

/// Orders that reads pick from. Every system holds them in memory.
const READ_ORDERS: u64 = 2_000;
/// Orders that are issued before stampings and look-ups. The first half has left the write buffer.
const OLD_ORDERS: u64 = 300_000;
/// A longer window gets more of them, so that the stamps last.
const OLD_ORDERS_PER_SECOND: u64 = 20_000;
const WAIT_MAX: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(25);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum System {
    Stampede,
    Postgres,
    Etcd,
}

impl System {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Stampede => "stampede",
            Self::Postgres => "PostgreSQL",
            Self::Etcd => "etcd",
        }
    }

    pub const fn runs(self, kind: Kind) -> bool {
        match self {
            Self::Stampede => true,
            Self::Postgres => !matches!(kind, Kind::Stream | Kind::Rest | Kind::Failover),
            Self::Etcd => !kind.is_batched() && !kind.is_realistic(),
        }
    }
}

impl FromStr for System {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "stampede" => Ok(Self::Stampede),
            "postgres" => Ok(Self::Postgres),
            "etcd" => Ok(Self::Etcd),
            _ => Err("expected stampede, postgres or etcd"),
        }
    }
}

/// Three running servers, which stop when this is dropped.
pub trait Servers {
    fn pids(&self) -> Vec<u32>;
    /// Issues orders for reads, and returns their numbers.
    async fn preload(&self, orders: u64) -> Result<Range<u64>, BenchError>;
    async fn write(&self, load: Load, plan: Plan) -> Result<Window, BenchError>;
    async fn read(
        &self,
        callers: usize,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError>;
    /// Waits until every server has applied all writes.
    async fn settle(&self) -> Result<(), BenchError>;
    /// Counts the issued orders in the servers' own data.
    async fn count_issued(&self) -> Result<u64, BenchError>;
}

/// Servers that also run the realistic loads.
pub trait Ledger: Servers {
    /// The orders that await their payment.
    type Unpaid;

    async fn place_unpaid(&self, load: Load) -> Result<Self::Unpaid, BenchError>;
    async fn sell(
        &self,
        unpaid: &Self::Unpaid,
        load: Load,
        plan: Plan,
    ) -> Result<Window, BenchError>;
    /// Issues orders of many accounts, and returns their numbers.
    async fn fill(&self, orders: u64) -> Result<Range<u64>, BenchError>;
    async fn stamp(
        &self,
        callers: usize,
        issued: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError>;
    async fn count_stampings(&self) -> Result<u64, BenchError>;
}

/// Costs are per order, stamping or read.
#[derive(Clone, Copy, Serialize)]
pub struct Stats {
    pub per_second: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub server_cpu_us: f64,
    pub client_cpu_us: f64,
    pub bytes_written: f64,
    pub retries: f64,
}

/// Runs a simple load on new servers, and checks that they hold every order that was counted.
pub async fn measure(servers: impl Servers, load: Load, plan: Plan) -> Result<Stats, BenchError> {
    let preloaded =
        if load.kind == Kind::Read { Some(servers.preload(READ_ORDERS).await?) } else { None };
    let (stats, completed) = match &preloaded {
        Some(numbers) => {
            with_costs(&servers, load, servers.read(load.callers, numbers, plan)).await?
        }
        None => with_costs(&servers, load, servers.write(load, plan)).await?,
    };
    BenchError::check_issued(
        preloaded.map_or(completed, |_| READ_ORDERS),
        servers.count_issued().await?,
    )?;
    Ok(stats)
}

/// As [`measure`], for any load.
pub async fn measure_ledger(
    servers: impl Ledger,
    load: Load,
    plan: Plan,
) -> Result<Stats, BenchError> {
    let old_orders = OLD_ORDERS.max(OLD_ORDERS_PER_SECOND * plan.length().as_secs());
    let (stats, issued, stampings) = match load.kind {
        Kind::Sale | Kind::Rest => {
            let unpaid = servers.place_unpaid(load).await?;
            let (stats, completed) =
                with_costs(&servers, load, servers.sell(&unpaid, load, plan)).await?;
            (stats, completed, 0)
        }
        Kind::Stamp => {
            let issued = servers.fill(old_orders).await?;
            let (stats, completed) =
                with_costs(&servers, load, servers.stamp(load.callers, &issued, plan)).await?;
            (stats, old_orders, completed)
        }
        Kind::Lookup => {
            let first = servers.fill(OLD_ORDERS).await?.start;
            let oldest = first..first + OLD_ORDERS / 2;
            (
                with_costs(&servers, load, servers.read(load.callers, &oldest, plan)).await?.0,
                OLD_ORDERS,
                0,
            )
        }
        _ => return measure(servers, load, plan).await,
    };
    BenchError::check_issued(issued, servers.count_issued().await?)?;
    match servers.count_stampings().await? {
        stored if stored == stampings => Ok(stats),
        stored => Err(BenchError::failed(
            "stamping",
            format!("{stampings} were acknowledged, but the servers hold {stored}"),
        )),
    }
}

/// Also returns the number of orders, stampings or reads that `run` completed.
async fn with_costs(
    servers: &impl Servers,
    load: Load,
    run: impl Future<Output = Result<Window, BenchError>>,
) -> Result<(Stats, u64), BenchError> {
    servers.settle().await?;
    let server_cpu = || process::cpu_time_with_children(&servers.pids());
    let client_cpu = || process::cpu_time(std::process::id());
    let bytes_before = machine::bytes_written();
    let server_before = server_cpu();
    let client_before = client_cpu();
    let window = run.await?;
    let client = client_cpu() - client_before;
    // A server that has fallen behind still owes its share of the cost.
    servers.settle().await?;
    let server = server_cpu().saturating_sub(server_before);
    let bytes = machine::bytes_written() - bytes_before;
    if window.per_second().is_nan() {
        return Err(BenchError::Setting {
            name: "BENCH_SECONDS",
            cause: format!("{load} ended during its warm-up"),
        });
    }
    let each = |total: f64| total / window.completed as f64;
    let stats = Stats {
        per_second: window.per_second(),
        p50_ms: window.latency_ms(50),
        p99_ms: window.latency_ms(99),
        server_cpu_us: each(server.as_secs_f64() * 1e6),
        client_cpu_us: each(client.as_secs_f64() * 1e6),
        bytes_written: each(bytes as f64),
        retries: window.retries as f64,
    };
    Ok((stats, window.completed))
}

/// Repeats an attempt until it succeeds, and otherwise returns its last error.
pub async fn eventually<T>(
    attempt: impl AsyncFn() -> Result<T, BenchError>,
) -> Result<T, BenchError> {
    let start = Instant::now();
    loop {
        match attempt().await {
            Err(_) if start.elapsed() < WAIT_MAX => tokio::time::sleep(POLL).await,
            result => return result,
        }
    }
}
