//! Guards for a cluster with customers. See `docs/drills/external-cluster.md`.
//!
//! [`Consent`] decides before the run whether it may start. `real_traffic` stops it.

pub(super) mod real_traffic;

use std::io::{IsTerminal, stdin};

use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::live::lease::{Lease, LeaseHeld};
use stampede_chaos_cluster::{Health, Nodes};
use stampede_chaos_scenario::{RealTraffic, Scenario};
use stampede_chaos_util::say_aside;

use super::interrupt::Interrupt;

/// The flags with which the user agrees to a drill of a live cluster.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Consent {
    /// The name of the cluster to drill. Without it, the tool shows the plan and asks.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<String>,
    /// Let faults take away the majority of a live cluster, which stops it for customers.
    #[arg(long)]
    pub allow_majority_loss: bool,
    /// Start even if a live cluster is not healthy.
    #[arg(long)]
    pub allow_unhealthy: bool,
}

/// The reason why a run has no result.
#[derive(Debug)]
pub struct NotStarted {
    pub exit: Exit,
    pub reason: String,
}

impl NotStarted {
    pub(crate) fn because<T>(exit: Exit, reason: String) -> Result<T, Self> {
        Err(Self { exit, reason })
    }

    #[must_use]
    pub fn usage(error: anyhow::Error) -> Self {
        Self::from_error(&error, Exit::Usage)
    }

    /// An error caused by another drill's lease always gets the exit code of a guard, whichever
    /// step ran into the lease.
    fn from_error(error: &anyhow::Error, exit: Exit) -> Self {
        Self {
            exit: if error.is::<LeaseHeld>() { Exit::Guarded } else { exit },
            reason: format!("{error:#}"),
        }
    }

    /// The machine or the cluster lacks something that the scenario needs.
    #[must_use]
    pub const fn unfit(reason: String) -> Self {
        Self { exit: Exit::Inconclusive, reason }
    }
}

impl<E: Into<anyhow::Error>> From<E> for NotStarted {
    fn from(error: E) -> Self {
        Self::from_error(&error.into(), Exit::ToolFailed)
    }
}

/// Acquires the lease of an external cluster. If a signal arrives first, returns a lease that locks
/// nothing. That is safe, because the run then stops before it contacts a node.
pub(crate) fn acquire_lease(nodes: &Nodes, interrupt: &Interrupt) -> anyhow::Result<Lease> {
    let Nodes::Found { file, .. } = nodes else { return Ok(Lease::default()) };
    let file = file.clone();
    interrupt.unless(move || Lease::acquire(&file))?.unwrap_or_else(|| Ok(Lease::default()))
}

impl Consent {
    /// Adds the guards that the scenario does not set itself.
    pub fn guard(&self, scenario: &mut Scenario) {
        let guards = &mut scenario.guards;
        guards.real_traffic.get_or_insert_with(RealTraffic::default);
        if !self.allow_majority_loss {
            guards.quorum_margin.get_or_insert(0);
        }
    }

    /// Checks the cluster's health. Up to `nodes_down` nodes may be down.
    ///
    /// # Errors
    /// The cluster is not healthy.
    pub fn check_health(&self, health: &Health, nodes_down: u16) -> Result<(), NotStarted> {
        let mut problems = health.problems();
        if health.down().len() > nodes_down.into() {
            problems.extend(health.down().iter().map(|node| format!("node {node} is down")));
        }
        if problems.is_empty() || self.allow_unhealthy {
            return Ok(());
        }

        let problems = problems.join("; ");
        let reason = format!(
            "the cluster is not healthy: {problems}. See `stampede health`, or pass \
             --allow-unhealthy"
        );
        NotStarted::because(Exit::Guarded, reason)
    }

    /// Has the user confirm the cluster's name. The caller must have shown the plan.
    ///
    /// # Errors
    /// The name is missing or wrong.
    pub fn ask(&self, name: &str) -> Result<(), NotStarted> {
        let given = match &self.confirm {
            Some(given) => given.clone(),
            None if stdin().is_terminal() => {
                say_aside!("This drills the live cluster {name:?}. Type its name to start:");
                stdin().lines().next().and_then(Result::ok).unwrap_or_default()
            }
            None => {
                return NotStarted::because(
                    Exit::Usage,
                    format!("to drill this live cluster, pass --confirm {name}"),
                );
            }
        };
        if given.trim() == name {
            return Ok(());
        }
        NotStarted::because(
            Exit::Usage,
            format!(
                "the cluster is named {name:?}, not {:?}: check which one you meant",
                given.trim()
            ),
        )
    }
}
