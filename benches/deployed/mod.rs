//! Sales with every feature of a deployment on, against the bare cluster of the comparison, and
//! their latency at fixed arrival rates. docs/contributing/benchmarks.md has the method.

mod deployment;
mod receiver;
mod refunds;
mod report;

use std::cell::Cell;
use std::num::NonZeroU8;
use std::str::FromStr;
use std::time::Duration;

use self::deployment::{Background, Deployment};
use self::report::Report;
use crate::compare::ledger::Ledger;
use crate::compare::loads::{Kind, Load};
use crate::compare::system::{Servers, with_costs};
use crate::load::Plan;
use crate::load::grpc::connections_for;
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::settings;

const LOADS: &str = "sale-256 sale-4x1000";
/// The fixed arrival rates, in percent of the sustained rate.
const PERCENTS: &str = "50 80";
const WARM_UP: Duration = Duration::from_secs(1);
const WINDOW: Duration = Duration::from_secs(5);

enum Setup {
    Bare,
    Deployed,
}

impl FromStr for Setup {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "bare" => Ok(Self::Bare),
            "deployed" => Ok(Self::Deployed),
            _ => Err("expected bare or deployed"),
        }
    }
}

pub async fn run() -> Result<(), BenchError> {
    let loads: Vec<Load> = settings::list("BENCH_LOADS", LOADS)?;
    if let Some(load) = loads.iter().find(|load| !matches!(load.kind, Kind::Sale | Kind::Rest)) {
        let cause = format!("deployed runs only sale and rest loads, not {load}");
        return Err(BenchError::Setting { name: "BENCH_LOADS", cause });
    }

    let are_loads_named = settings::value::<String>("BENCH_LOADS")?.is_some();
    let percents = settings::list("BENCH_PERCENTS", if are_loads_named { "" } else { PERCENTS })?;
    let mut setups: Vec<Setup> = settings::list("BENCH_SETUPS", "bare deployed")?;
    let rounds = settings::rounds()?;
    let plan = Plan::Time { warm_up: WARM_UP, length: settings::window()?.unwrap_or(WINDOW) };

    let mut report = Report::default();
    for round in 1..=rounds {
        println!("round {round} of {rounds}");
        for &load in &loads {
            for setup in &setups {
                match setup {
                    Setup::Bare => measure_bare(&mut report, load, plan).await?,
                    Setup::Deployed => measure_deployed(&mut report, load, plan, &percents).await?,
                }
            }
        }
        setups.reverse();
        println!();
    }

    println!("medians of {rounds} rounds; CPU time is per order, for three nodes together");
    report.print(&loads);
    Ok(())
}

async fn measure_bare(report: &mut Report, load: Load, plan: Plan) -> Result<(), BenchError> {
    let cluster = Cluster::start().await;
    let unpaid = cluster.open_sales().await?;

    let sell = async |plan: Plan| cluster.sell(&unpaid, load, plan).await;
    let (stats, issued) = with_costs(&cluster, load, plan, sell).await?;
    BenchError::check_issued(issued, cluster.count_issued().await?)?;

    report.add_bare(load, &stats);
    Ok(())
}

async fn measure_deployed(
    report: &mut Report,
    load: Load,
    plan: Plan,
    percents: &[NonZeroU8],
) -> Result<(), BenchError> {
    let deployment = Deployment::start().await?;
    let buyers = deployment.buyers(connections_for(load.callers)).await?;
    let unpaid = buyers.place_unpaid().await?;
    deployment.until_backed_up().await?;

    let background = Cell::new(Background::default());
    let sell = async |plan: Plan| {
        let sales = buyers.sales(&unpaid, load.kind.api(), load.callers, load.size, plan);
        let (window, seen) = deployment.run(sales).await?;
        background.set(seen);
        Ok(window)
    };
    let (stats, _) = with_costs(&deployment.cluster, load, plan, sell).await?;
    let background = background.get();
    report.add_deployed(load, &stats, &background);
    if load.size > 1 {
        return Ok(());
    }

    for percent in percents {
        let per_second = background.sustained_per_second * f64::from(percent.get()) / 100.0;
        let sales = buyers.sales_at_rate(&unpaid, load.kind.api(), per_second, plan);
        let (window, seen) = deployment.run(sales).await?;
        report.add_fixed_rate(load, percent.get(), per_second, &window, &seen);
    }
    Ok(())
}
