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
/// Orders in a filled ledger. The older half has left the write buffer.
pub const OLD_ORDERS: u64 = 300_000;
/// The trial of one commit delay.
const PROBE: Plan =
    Plan::Time { warm_up: Duration::from_millis(300), length: Duration::from_secs(1) };
const WAIT_MAX: Duration = Duration::from_secs(120);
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
            Self::Postgres => !kind.is_failover() && !matches!(kind, Kind::Stream | Kind::Rest),
            Self::Etcd => {
                kind.is_failover() || matches!(kind, Kind::Unary | Kind::Read | Kind::Lookup)
            }
        }
    }

    /// Returns whether it runs the load with stampede's guarantees. PostgreSQL's reads are not
    /// linearizable, because a primary does not confirm that it still is one.
    pub const fn is_comparable(self, kind: Kind) -> bool {
        self.runs(kind) && !matches!((self, kind), (Self::Postgres, Kind::Read | Kind::Lookup))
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
    /// Issues the orders that a load of this kind starts with, and returns their numbers.
    async fn preload(&self, kind: Kind, count: u64) -> Result<Range<u64>, BenchError>;
    async fn write(&self, load: Load, plan: Plan) -> Result<Window, BenchError>;
    async fn read(
        &self,
        load: Load,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError>;
    /// Waits until every server has applied all writes.
    async fn settle(&self) -> Result<(), BenchError>;
    /// Counts the issued orders in the servers' own data.
    async fn count_issued(&self) -> Result<u64, BenchError>;

    /// Returns the values of `commit_delay` to try for a load. Only PostgreSQL has that setting.
    fn commit_delays_us(&self, _load: Load) -> &'static [u32] {
        &[]
    }

    async fn set_commit_delay(&self, _delay_us: u32) -> Result<(), BenchError> {
        Ok(())
    }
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
    pub commit_delay_us: Option<f64>,
}

pub const fn older_half(numbers: &Range<u64>) -> Range<u64> {
    numbers.start..u64::midpoint(numbers.start, numbers.end)
}

/// Runs one load on new servers, and checks that they hold every order that was counted.
pub async fn measure(servers: impl Servers, load: Load, plan: Plan) -> Result<Stats, BenchError> {
    let (preloaded, numbers) = match load.kind {
        Kind::Read => (READ_ORDERS, servers.preload(load.kind, READ_ORDERS).await?),
        Kind::Lookup => (OLD_ORDERS, older_half(&servers.preload(load.kind, OLD_ORDERS).await?)),
        _ => (0, 0..0),
    };
    let run = async |plan: Plan| {
        if load.kind.is_read() {
            servers.read(load, &numbers, plan).await
        } else {
            servers.write(load, plan).await
        }
    };
    let (stats, completed) = with_costs(&servers, load, plan, run).await?;
    let issued = if load.kind.is_read() { preloaded } else { completed };
    BenchError::check_issued(issued, servers.count_issued().await?)?;
    Ok(stats)
}

/// Sets the commit delay with the fastest probe. Returns it, and what the probes completed.
async fn tune(
    servers: &impl Servers,
    load: Load,
    run: &impl AsyncFn(Plan) -> Result<Window, BenchError>,
) -> Result<(Option<u32>, u64), BenchError> {
    let delays_us = servers.commit_delays_us(load);
    if delays_us.is_empty() {
        return Ok((None, 0));
    }
    // Every connection prepares its statements here, which would slow the first probe.
    let mut completed = run(Plan::Orders((load.callers * load.size) as u64)).await?.completed;
    let mut best_us = 0;
    let mut best_rate = 0.0;
    for &delay_us in delays_us {
        servers.set_commit_delay(delay_us).await?;
        let window = run(PROBE).await?;
        completed += window.completed;
        if window.per_second() > best_rate {
            best_rate = window.per_second();
            best_us = delay_us;
        }
    }
    servers.set_commit_delay(best_us).await?;
    Ok((Some(best_us), completed))
}

/// Also returns the number of orders, stampings or reads that `run` completed, probes included.
pub async fn with_costs(
    servers: &impl Servers,
    load: Load,
    plan: Plan,
    run: impl AsyncFn(Plan) -> Result<Window, BenchError>,
) -> Result<(Stats, u64), BenchError> {
    let (commit_delay_us, probed) = tune(servers, load, &run).await?;
    servers.settle().await?;
    let server_cpu = || process::cpu_time_with_children(&servers.pids());
    let client_cpu = || process::cpu_time(std::process::id());
    let bytes_before = machine::bytes_written();
    let server_before = server_cpu();
    let client_before = client_cpu();
    let window = run(plan).await?;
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
        commit_delay_us: commit_delay_us.map(f64::from),
    };
    Ok((stats, probed + window.completed))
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
