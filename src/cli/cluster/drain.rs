//! `drain` and `undrain`: take a node out of service for maintenance, and put it back.
//!
//! When `drain` exits with 0 the node is safe to stop: it is not the leader, and the other healthy
//! voters form a majority.

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::Global;
use stampede_client::drain::{before_stop, end_drain, until_drained};

use crate::output;

#[derive(Debug, Args)]
pub(crate) struct NodeArg {
    /// Node id, as shown by `stampede status`; pass all nodes to --admin
    pub(crate) node: u64,
}

#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// Node id, as shown by `stampede status`; pass all nodes to --admin
    #[arg(required_unless_present = "before_stop")]
    node: Option<u64>,
    /// Drain the one node in --admin, and wait without a time limit while the majority needs it
    #[arg(long, conflicts_with = "node")]
    before_stop: bool,
}

pub(crate) async fn drain(global: &Global, args: &DrainArgs) -> Result<(), Failure> {
    let Some(node) = args.node else { return before_stop::run(global).await };

    let leader = until_drained(global, node).await?;
    let record = vec![("node", json!(node)), ("drained", json!(true)), ("leader", json!(leader))];
    output::print_record(global.output, record);
    Ok(())
}

pub(crate) async fn undrain(global: &Global, node: u64) -> Result<(), Failure> {
    end_drain(global, node).await?;
    output::print_record(global.output, vec![("node", json!(node)), ("drained", json!(false))]);
    Ok(())
}
