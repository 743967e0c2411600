//! Cluster benchmark (`make bench`): three nodes with fsync on, and the client, on this machine.
//!
//! An order is PlaceOrder followed by RecordPayment, each durable on a majority. Every result comes
//! from one run on one machine, so compare only results of the same run. The benchmark never fails
//! for being slow. It fails if an order is not issued, if a payment is shed, or if it cannot
//! measure. docs/contributing/benchmarks.md describes the parts.

// The futures of a measurement nest deeply.
#![recursion_limit = "256"]
// A failed unwrap is a failed test.
#![allow(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    unreachable_pub
)]

mod breadth;
mod compare;
mod deployed;
mod growth;
mod load;
mod overload;
mod support;

use std::process::ExitCode;

use clap::{Parser, ValueEnum};
use compare::loads;
use support::cluster::{self, Cluster};
use support::failed::BenchError;
use support::machine::Machine;
use support::{documents, restarts};
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};

/// The same allocator as the nodes: the client shares their cores, and should use as little CPU as
/// possible.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
struct Arguments {
    /// Measure, as under `cargo bench`
    #[arg(long)]
    bench: bool,
    #[arg(default_values = ["compare", "deployed", "rolling", "restart", "overload", "documents"])]
    parts: Vec<Part>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Part {
    Compare,
    Realistic,
    Unary,
    Batches,
    Failover,
    Deployed,
    Breadth,
    Growth,
    GrowthRates,
    Rolling,
    Restart,
    Overload,
    Documents,
}

fn main() -> ExitCode {
    // Only `cargo bench` passes this flag. `cargo test` also runs this target, and must not
    // measure.
    if !std::env::args().any(|argument| argument == "--bench") {
        return ExitCode::SUCCESS;
    }
    let parts = Arguments::parse().parts;
    let Machine { cpu, cores, file_system } = Machine::this();
    println!("three servers and the client on {cores} cores ({cpu}) and {file_system}, fsync on\n");
    match parts.into_iter().try_for_each(run) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failed) => {
            eprintln!("{failed}");
            ExitCode::FAILURE
        }
    }
}

fn run(part: Part) -> Result<(), BenchError> {
    let mut runtime = match part {
        // Their load must continue while the main task starts a process, or needs several cores.
        Part::Rolling | Part::Overload => Builder::new_multi_thread(),
        _ => Builder::new_current_thread(),
    };
    runtime.enable_all().build()?.block_on(async {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        // Dropping the measurement stops its servers and deletes their data.
        tokio::select! {
            result = Box::pin(measure(part)) => result,
            _ = interrupt.recv() => Err(BenchError::Interrupted),
            _ = terminate.recv() => Err(BenchError::Interrupted),
        }
    })
}

async fn measure(part: Part) -> Result<(), BenchError> {
    // Reports a wrong `BENCH_PROGRAM` before anything starts.
    cluster::version().await?;
    match part {
        Part::Compare => compare::all_systems().await?,
        Part::Realistic => {
            compare::run("realistic", "stampede postgres etcd", loads::REALISTIC).await?
        }
        Part::Unary => compare::run("unary", "stampede", loads::UNARY).await?,
        Part::Batches => compare::run("batches", "stampede", loads::BATCHES).await?,
        Part::Failover => compare::run("failover", "stampede etcd", loads::FAILOVER).await?,
        Part::Deployed => deployed::run().await?,
        Part::Breadth => breadth::run().await?,
        Part::Growth => growth::run(growth::Scope::Operations).await?,
        Part::GrowthRates => growth::run(growth::Scope::Rates).await?,
        Part::Rolling => restarts::rolling(&mut Cluster::start().await).await?,
        Part::Restart => restarts::with_a_million_orders(&mut Cluster::start().await).await?,
        Part::Overload => overload::run().await?,
        Part::Documents => documents::beside_pyhanko().await?,
    }
    Ok(())
}
