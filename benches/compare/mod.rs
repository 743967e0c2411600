//! Comparison with PostgreSQL and etcd at the same work; docs/reference/benchmarks.md has the
//! method.
//!
//! The systems take turns at each load, so that a change in the machine's speed affects all alike.
//! Every measurement has a new cluster, and only one cluster runs at a time.

mod etcd;
mod failover;
pub mod loads;
mod nodes;
mod plot;
mod postgres;
mod report;
mod sql;
mod system;

use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;

use self::etcd::Etcd;
use self::loads::{Kind, Load};
use self::postgres::Postgres;
use self::report::Report;
use self::system::{System, measure, measure_ledger};
use crate::load::Plan;
use crate::support::cluster::{self, Cluster};
use crate::support::failed::BenchError;
use crate::support::{results, settings};

const ROUNDS: usize = 3;
const WARM_UP: Duration = Duration::from_secs(1);
/// Election timeouts are random, so a pause needs more samples than a rate.
const KILLS_PER_ROUND: usize = 3;

pub async fn all_systems() -> Result<(), BenchError> {
    let loads = [loads::REALISTIC, loads::UNARY, loads::BATCHES, loads::READS, loads::FAILOVER];
    run("compare", "stampede postgres etcd", &loads.join(" ")).await
}

/// Saves the results as `name`. The environment overrides `systems` and `loads`.
pub async fn run(name: &str, systems: &str, loads: &str) -> Result<(), BenchError> {
    let systems: Vec<System> = settings::list("BENCH_SYSTEMS", systems)?;
    let loads: Vec<Load> = settings::list("BENCH_LOADS", loads)?;
    let rounds = settings::value("BENCH_ROUNDS")?.map_or(ROUNDS, NonZeroUsize::get);
    let length = settings::value::<NonZeroU32>("BENCH_SECONDS")?
        .map(|seconds| Duration::from_secs(seconds.get().into()));
    if !loads.iter().any(|load| systems.iter().any(|system| system.runs(load.kind))) {
        return Err(BenchError::Setting {
            name: "BENCH_LOADS",
            cause: "none of the systems runs any of these loads".into(),
        });
    }
    let mut report = Report::new();
    for system in &systems {
        let version = match system {
            System::Stampede => cluster::version().await?,
            System::Postgres => postgres::version().await?,
            System::Etcd => etcd::version().await?,
        };
        report.versions.insert(*system, version);
    }
    for round in 0..rounds {
        report::print_header(&format!("round {} of {rounds}", round + 1));
        for load in &loads {
            let turns: Vec<_> = systems.iter().filter(|system| system.runs(load.kind)).collect();
            for system in turns.iter().cycle().skip(round).take(turns.len()) {
                take_turn(&mut report, **system, *load, length.unwrap_or(load.default_length()))
                    .await?;
                plot::save(name, &report)?;
            }
        }
        println!();
    }
    report.print();
    results::print_paths(name)
}

async fn take_turn(
    report: &mut Report,
    system: System,
    load: Load,
    length: Duration,
) -> Result<(), BenchError> {
    if load.kind == Kind::Failover {
        for _ in 0..KILLS_PER_ROUND {
            let pause = if system == System::Etcd {
                etcd::failover_pause().await
            } else {
                nodes::failover_pause().await
            };
            report.add_pause(system, pause?);
        }
        return Ok(());
    }
    let plan = Plan::Time { warm_up: WARM_UP, length };
    let stats = match system {
        System::Stampede => measure_ledger(Cluster::start().await, load, plan).await,
        System::Postgres => measure_ledger(Postgres::start(load).await?, load, plan).await,
        System::Etcd => measure(Etcd::start(&[]).await?, load, plan).await,
    };
    report.add(system, load, length, stats?);
    Ok(())
}
