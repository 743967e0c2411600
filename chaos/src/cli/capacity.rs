//! The `capacity` command: runs a drill whose load is a capacity search, and prints the rate.

use std::time::Duration;

use serde_json::json;
use stampede_chaos_checks::verdict::{Exit, FailOn};
use stampede_chaos_cluster::target::block_on;
use stampede_chaos_cluster::{Health, Nodes};
use stampede_chaos_commands::capacity;
use stampede_chaos_commands::limits::{
    CAPACITY_P99_MAX, CAPACITY_PURCHASES_MAX, CAPACITY_REAL_TRAFFIC, CAPACITY_STEP_MAX,
};
use stampede_chaos_commands::runs::Format;
use stampede_chaos_run::Options;
use stampede_chaos_run::capacity::Goal;
use stampede_chaos_run::limits::RATE_MIN;
use stampede_chaos_run::production::NotStarted;
use stampede_chaos_run::progress::ProgressMode;
use stampede_chaos_scenario::limits::{NODES_MAX, ORDERS_PER_S_MAX};
use stampede_chaos_scenario::{Rate, Scenario, Span};
use stampede_chaos_util::say_aside;

use crate::arguments::{DrillArguments, Output};
use crate::drill::{self, Summary};
use crate::print_output;

#[derive(clap::Args)]
pub(crate) struct CapacityArguments {
    /// The time within which 99 % of the purchases must succeed.
    #[arg(long, value_name = "DURATION", default_value = "1s")]
    #[arg(value_parser = span_between(Duration::from_millis(1), CAPACITY_P99_MAX))]
    p99: Span,
    /// Number of nodes that are down during the search. A node that is down already counts.
    #[arg(long, value_name = "NODES", default_value_t = 0)]
    down: u16,
    /// Number of local nodes.
    #[arg(long, default_value_t = 3, conflicts_with_all = ["cluster", "target"])]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(NODES_MAX)))]
    nodes: u16,
    /// The time for which each rate is offered.
    #[arg(long, value_name = "DURATION", default_value = "10s")]
    #[arg(value_parser = span_between(Duration::from_secs(1), CAPACITY_STEP_MAX))]
    step: Span,
    /// The highest rate of purchases to offer.
    #[arg(long, value_name = "RATE", default_value = "100000/s", value_parser = rate)]
    max_rate: Rate,
    /// The most purchases to make, each of which stays in the cluster.
    #[arg(long, value_name = "COUNT", default_value_t = 2_000_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=CAPACITY_PURCHASES_MAX))]
    max_purchases: u32,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    drill: DrillArguments,
}

fn span_between(min: Duration, max: Duration) -> impl Fn(&str) -> Result<Span, String> + Clone {
    move |text| {
        let span = Span::try_from(text.to_owned())?;
        let range = format!("it must be {} to {}", Span::from(min), Span::from(max));
        (min..=max).contains(&span.get()).then_some(span).ok_or(range)
    }
}

fn rate(text: &str) -> Result<Rate, String> {
    let rate = Rate::try_from(text.to_owned())?;
    let range = format!("it must be {RATE_MIN}/s to {ORDERS_PER_S_MAX}/s");
    (RATE_MIN..=ORDERS_PER_S_MAX).contains(&rate.per_second()).then_some(rate).ok_or(range)
}

pub(crate) fn run(arguments: &CapacityArguments, revision: &str) -> anyhow::Result<Exit> {
    let mut summary = Summary::new(&arguments.drill, "capacity");
    // Standard output is kept for the result.
    let exit = search(arguments, &mut summary, revision).unwrap_or_else(|refusal| {
        say_aside!("error: {}", refusal.reason);
        refusal.exit
    });
    summary.push(&arguments.drill, exit)
}

fn search(
    arguments: &CapacityArguments,
    summary: &mut Summary,
    revision: &str,
) -> Result<Exit, NotStarted> {
    let CapacityArguments { p99, down, step, max_rate, max_purchases, ref drill, .. } = *arguments;
    let goal = Goal {
        p99: p99.get(),
        down,
        step: step.get(),
        per_s_max: max_rate.per_second(),
        purchases_max: max_purchases,
    };
    let tool = std::env::current_exe()?;
    let file = drill.cluster_file(&tool)?;
    let size = file.as_ref().map_or(arguments.nodes.into(), |file| file.nodes.len());
    let (mut scenario, text) =
        capacity::scenario(&goal, size, drill.tls).map_err(NotStarted::usage)?;

    let alerts = block_on(drill.monitoring.prepare(&scenario.alerts))??;
    let mut command =
        format!("capacity --p99 '{p99}' --down {down} --step '{step}' --max-rate {max_rate}");
    command += &format!(" --max-purchases {max_purchases}");
    let nodes = match file {
        Some(mut file) => {
            let health = summary.health(drill, &file)?;
            drill.leave_out_down(&health, down, &mut file)?;
            let nodes = Nodes::Found { file: Box::new(file), tool };
            admit(drill, &goal, &health, &nodes, &mut scenario)?;
            nodes
        }
        None => {
            command += &format!(" --nodes {size}");
            Nodes::Started(drill.local_binaries(None, &scenario, &tool)?)
        }
    };

    let seed = drill.seed();
    let options = Options {
        scenario,
        text,
        seed,
        out: drill.out.clone(),
        command: drill.command_line(&command, &nodes, seed),
        nodes,
        live: ProgressMode::Lines,
        metrics: drill.metrics,
        capacity: Some(goal),
    };
    let (folder, result) = summary.run(drill, alerts.as_ref(), FailOn::Any, &options, revision)?;

    if arguments.output.output == Format::Json {
        let verdict = result.verdict.as_ref();
        let doubts = verdict.map(|verdict| verdict.doubts()).unwrap_or_default();
        let reasons = [doubts, result.notes.clone()].concat();
        let object = json!({
            "run": folder.root(),
            "exit": result.exit as u8,
            "reasons": reasons,
            "safety": verdict.and_then(|verdict| verdict.safety),
            "capacity": verdict.and_then(|verdict| verdict.capacity.as_ref()),
        });
        print_output(&format!("{object:#}\n"))?;
    } else {
        drill::print_result(&folder, &result, &options);
    }
    Ok(result.exit)
}

/// Shows the plan of a search on an external cluster. If the cluster has customers, it also guards
/// them, and asks the user.
fn admit(
    drill: &DrillArguments,
    goal: &Goal,
    health: &Health,
    nodes: &Nodes,
    scenario: &mut Scenario,
) -> Result<(), NotStarted> {
    let takes_down = usize::from(goal.down) > health.down().len();
    let hold = takes_down.then(|| nodes.hold()).transpose().map_err(NotStarted::usage)?;
    let is_live = !health.is_test_cluster();
    scenario.guards.real_traffic = is_live.then_some(CAPACITY_REAL_TRAFFIC);

    say_aside!("{}", capacity::plan(goal, scenario, health, hold));
    if is_live { drill.consent.ask(health.cluster_name()) } else { Ok(()) }
}
