//! Comparison with PostgreSQL and etcd at the same work; docs/contributing/benchmarks.md has the
//! method.
//!
//! The systems take turns, so that a change in the machine's speed affects all alike. Every turn
//! has a new cluster, and only one cluster runs at a time.

mod etcd;
mod failover;
pub mod ledger;
pub mod loads;
pub mod nodes;
mod plot;
pub mod postgres;
mod report;
pub mod system;

use std::time::Duration;

use self::etcd::Etcd;
use self::loads::Load;
use self::postgres::Postgres;
use self::report::Report;
use self::system::{Stats, System, measure};
use crate::load::Plan;
use crate::support::cluster::{self, Cluster};
use crate::support::failed::BenchError;
use crate::support::{results, settings};

const WARM_UP: Duration = Duration::from_secs(1);
/// Election timeouts are random, so a pause needs more samples than a rate.
const FAULTS_PER_ROUND: usize = 3;

pub async fn all_systems() -> Result<(), BenchError> {
    let loads = [loads::REALISTIC, loads::UNARY, loads::BATCHES, loads::READS, loads::FAILOVER];
    run("compare", "stampede postgres etcd", &loads.join(" ")).await
}

/// Saves the results as `name`. The environment overrides `systems` and `loads`.
pub async fn run(name: &str, systems: &str, loads: &str) -> Result<(), BenchError> {
    let systems: Vec<System> = settings::list("BENCH_SYSTEMS", systems)?;
    let loads: Vec<Load> = settings::list("BENCH_LOADS", loads)?;
    let rounds = settings::rounds()?;
    let length = settings::window()?;
    let are_loads_named = settings::value::<String>("BENCH_LOADS")?.is_some();
    let runs = |system: System, load: Load| {
        if are_loads_named { system.runs(load.kind) } else { system.is_comparable(load.kind) }
    };
    if !loads.iter().any(|load| systems.iter().any(|system| runs(*system, *load))) {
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
        for turn in turns(&loads) {
            let runs_any = |system: &System| turn.iter().any(|load| runs(*system, *load));
            let runners: Vec<System> = systems.iter().copied().filter(runs_any).collect();
            for system in runners.iter().cycle().skip(round).take(runners.len()) {
                let own: Vec<Load> =
                    turn.iter().copied().filter(|load| runs(*system, *load)).collect();
                take_turn(&mut report, *system, &own, length).await?;
                plot::save(name, &report)?;
            }
        }
        println!();
    }
    report.print();
    results::print_paths(name)
}

/// Returns the loads of each turn: those that share a filled ledger, and then each other one alone.
fn turns(loads: &[Load]) -> Vec<Vec<Load>> {
    let (shared, others): (Vec<Load>, Vec<Load>) =
        loads.iter().copied().partition(|load| load.shares_filled_ledger());
    std::iter::once(shared).chain(others.into_iter().map(|load| vec![load])).collect()
}

async fn take_turn(
    report: &mut Report,
    system: System,
    turn: &[Load],
    length: Option<Duration>,
) -> Result<(), BenchError> {
    if turn[0].kind.is_failover() {
        for _ in 0..FAULTS_PER_ROUND {
            report.add_pause(system, turn[0], measure_pause(system, turn[0]).await?);
        }
        return Ok(());
    }
    let length = |load: Load| length.unwrap_or(load.default_length());
    let planned: Vec<_> = turn
        .iter()
        .map(|load| (*load, Plan::Time { warm_up: WARM_UP, length: length(*load) }))
        .collect();
    let results = measure_rates(system, &planned).await?;
    for ((load, _), stats) in planned.into_iter().zip(results) {
        report.add(system, load, length(load), stats);
    }
    Ok(())
}

async fn measure_pause(system: System, load: Load) -> Result<Duration, BenchError> {
    if system == System::Etcd {
        failover::pause(Etcd::start(&etcd::FAILOVER_TIMING).await?, load.kind).await
    } else {
        failover::pause(Cluster::start_with("[raft]\nprofile = \"zone\"\n").await, load.kind).await
    }
}

async fn measure_rates(system: System, loads: &[(Load, Plan)]) -> Result<Vec<Stats>, BenchError> {
    let kind = loads[0].0.kind;
    let callers = loads.iter().map(|(load, _)| load.callers).max().unwrap_or(1);
    if kind.is_realistic() && system == System::Stampede {
        return ledger::measure(Cluster::start().await, loads).await;
    }
    if kind.is_realistic() && system == System::Postgres {
        return ledger::measure(Postgres::start(kind, callers).await?, loads).await;
    }
    let mut results = Vec::new();
    for &(load, plan) in loads {
        results.push(match system {
            System::Stampede => measure(Cluster::start().await, load, plan).await?,
            System::Postgres => measure(Postgres::start(kind, callers).await?, load, plan).await?,
            System::Etcd => measure(Etcd::start(&[]).await?, load, plan).await?,
        });
    }
    Ok(results)
}
