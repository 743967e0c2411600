//! Growth benchmark: one cluster is filled by realistic batches, and measured as its ledger grows.
//! PostgreSQL then gets the same fill.
//!
//! A run can be long, so results are saved as they come, and a failed measurement does not prevent
//! the later ones of its round. It still fails the run.

mod operations;
mod plot;
mod postgres;
mod report;

use std::num::NonZeroU64;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt;

use self::report::{Milestone, Report, Sample};
use crate::compare::ledger::Ledger;
use crate::compare::system::System;
use crate::compare::{self, loads};
use crate::load::realistic::Unpaid;
use crate::load::{Plan, Window};
use crate::support::cluster::{self, Cluster};
use crate::support::failed::BenchError;
use crate::support::restarts::{self, Stop};
use crate::support::{process, results, settings};

const ORDERS: u64 = 4_000_000;
const MARKS: &str = "400000 4000000";
/// This sets the orders between two samples.
const SAMPLES_TO_FIRST_MARK: u64 = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Rates,
    /// The rates, and in the first round also the slow tasks of an operator.
    Operations,
}

struct Growth {
    cluster: Cluster,
    unpaid: Unpaid,
    report: Report,
    /// Orders between two samples.
    step: u64,
}

pub async fn run(scope: Scope) -> Result<(), BenchError> {
    let total = settings::value("BENCH_ORDERS")?.map_or(ORDERS, NonZeroU64::get);
    let marks: Vec<u64> =
        settings::list("BENCH_MARKS", MARKS)?.into_iter().map(NonZeroU64::get).collect();
    let mut stops: Vec<u64> =
        marks.iter().copied().filter(|mark| *mark < total).chain([total]).collect();
    stops.sort_unstable();
    stops.dedup();
    let step = stops[0].div_ceil(SAMPLES_TO_FIRST_MARK);
    let systems: Vec<System> = settings::list("BENCH_SYSTEMS", "stampede postgres")?;
    if systems.iter().all(|system| *system == System::Etcd) {
        let cause = "growth needs stampede or postgres".into();
        return Err(BenchError::Setting { name: "BENCH_SYSTEMS", cause });
    }
    let has_postgres = systems.contains(&System::Postgres);

    let rounds = settings::rounds()?;
    let mut reports = Vec::new();
    for round in 1..=rounds {
        println!("round {round} of {rounds}");
        let name = if round == 1 { "growth".to_owned() } else { format!("growth-{round}") };
        let scope = if round == 1 { scope } else { Scope::Rates };
        let mut report = Report::new(name, cluster::version().await?);
        if has_postgres {
            report.postgres.version = Some(compare::postgres::version().await?);
        }

        if systems.contains(&System::Stampede) {
            report = grow_stampede(report, scope, &stops, step).await?;
        }
        if has_postgres && let Err(error) = postgres::grow(&mut report, &stops, step).await {
            report.failures.push(format!("PostgreSQL: {error}"));
        }

        plot::save(&report)?;
        report.print();
        results::print_paths(&report.name)?;
        if !report.failures.is_empty() {
            return Err(BenchError::failed("growth", report.failures.join("; ")));
        }
        reports.push(report);
    }

    report::print_medians(&reports);
    Ok(())
}

async fn grow_stampede(
    report: Report,
    scope: Scope,
    stops: &[u64],
    step: u64,
) -> Result<Report, BenchError> {
    // The profile of the deployment samples. Three nodes compact on one disk, which can stall.
    let cluster = Cluster::start_with("[raft]\nprofile = \"zone\"\n").await;
    let unpaid = cluster.open_sales().await?;
    let mut growth = Growth { cluster, unpaid, report, step };
    for &stop in stops {
        if !growth.attempt("filling", async |growth| growth.fill(stop).await).await? {
            break;
        }
        growth.report.marks.push(Milestone::after(&growth.report.samples, loads::FILL));
    }
    if scope == Scope::Operations {
        growth.measure_operations().await?;
    }
    Ok(growth.report)
}

impl Growth {
    /// Runs a measurement, and saves its result or its failure with the nodes' logs. Returns
    /// whether it succeeded.
    async fn attempt(
        &mut self,
        what: &'static str,
        measure: impl AsyncFnOnce(&mut Self) -> Result<(), BenchError>,
    ) -> Result<bool, BenchError> {
        // `Cluster` panics when a node exits or a wait times out.
        let outcome = AssertUnwindSafe(measure(self)).catch_unwind().await;
        let outcome = outcome
            .unwrap_or_else(|_| Err(BenchError::failed("the cluster", "see the nodes' logs")));
        if let Err(error) = &outcome {
            eprintln!("{what}: {error}");
            self.report.failures.push(format!("{what}: {error}"));
        }
        plot::save(&self.report)?;
        for node in self.cluster.nodes() {
            std::fs::copy(
                self.cluster.log_file(node),
                settings::output(&format!("{}-node-{node}.log", self.report.name))?,
            )?;
        }
        Ok(outcome.is_ok())
    }

    async fn fill(&mut self, until: u64) -> Result<(), BenchError> {
        println!(
            "    orders   orders/s    p50 ms    p99 ms  memory MiB  disk MiB (of the largest node)"
        );
        while self.report.orders() < until {
            let cluster = &self.cluster;
            let before = self.report.orders();
            let window = self.sell(self.step.min(until - before)).await?;
            let memory: Vec<_> =
                cluster.nodes().map(|node| process::memory(cluster.pid(node))).collect();
            let memory_mib = memory.iter().map(|node| node.resident_mib).max().unwrap_or(0);
            let folders = cluster.nodes().map(|node| cluster.data_dir(node));
            let disk_mib = operations::disk_mib(folders).await?;
            let sample = Sample {
                memory_mib: Some(memory_mib),
                memory_peak_mib: memory.iter().map(|node| node.resident_mib_max).max(),
                ..Sample::new(before + window.completed, &window, disk_mib)
            };
            println!("{:>10} {window} {memory_mib:>11} {disk_mib:>9}", sample.orders);
            self.report.samples.push(sample);
            plot::save(&self.report)?;
        }
        self.cluster.caught_up().await;
        for node in self.cluster.nodes() {
            BenchError::check_issued(self.report.orders(), self.cluster.orders_issued(node).await)?;
        }
        Ok(())
    }

    async fn measure_operations(&mut self) -> Result<(), BenchError> {
        for name in ["snapshot", "next_snapshot"] {
            self.time(name, async |cluster| operations::snapshot(cluster).await).await?;
        }
        for (name, stop) in [("restart", Stop::Terminate), ("restart_after_kill", Stop::Kill)] {
            self.time(name, async |cluster| restarts::restart_leader(cluster, stop).await).await?;
        }
        let replace = async |growth: &mut Self| {
            growth.report.replace = Some(operations::replace_follower(&mut growth.cluster).await?);
            Ok(())
        };
        self.attempt("replace", replace).await.map(drop)
    }

    /// Times an operation straight after a step of orders, so that it has recent writes to handle.
    async fn time(
        &mut self,
        name: &'static str,
        operation: impl AsyncFnOnce(&mut Cluster) -> Result<Duration, BenchError>,
    ) -> Result<(), BenchError> {
        let measure = async |growth: &mut Self| {
            growth.sell(growth.step).await?;
            growth.cluster.caught_up().await;
            let took = operation(&mut growth.cluster).await?;
            println!("{name}: {took:.2?}");
            growth.report.seconds.insert(name, took.as_secs_f64());
            Ok(())
        };
        self.attempt(name, measure).await.map(drop)
    }

    async fn sell(&self, orders: u64) -> Result<Window, BenchError> {
        self.cluster.sell(&self.unpaid, loads::FILL, Plan::Orders(orders)).await
    }
}
