//! The result of the fitness measure, as readiness, `health` and the metrics show it.

use std::time::Duration;

use stampede_base::metrics::publish::Page;
use strum::IntoStaticStr;

use crate::admission::Throttle;

/// A timed part of a request's path. If several are slow, the first is named, because it is the
/// likeliest cause of the others. Reports to peers use this order too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Step {
    /// A pending write to the log or the ledger completes.
    Disk,
    /// The threads that serve clients read a record of the ledger.
    Ledger,
    /// This node and the rest of a majority call each other.
    Network,
    /// This node applies the log up to a read index.
    Apply,
    /// This node gets a read index from the leader.
    Leader,
    /// Any of the waiting writes completes. On the leader, this step also covers the wait of a
    /// majority for their writes and read indexes.
    Write,
}

impl Step {
    pub const ALL: [Self; 6] =
        [Self::Disk, Self::Ledger, Self::Network, Self::Apply, Self::Leader, Self::Write];

    /// Whether the step is work on this node, and not a call between nodes.
    pub(crate) const fn is_local(self) -> bool {
        matches!(self, Self::Disk | Self::Ledger | Self::Apply)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Completes a sentence whose subject is the slow node.
    #[must_use]
    pub const fn symptom(self) -> &'static str {
        match self {
            Self::Disk => "is slow to write its log or its ledger",
            Self::Ledger => "is slow to read its ledger",
            Self::Network => "is slow to exchange calls with its peers",
            Self::Apply => "is slow to apply committed entries",
            Self::Leader => "is slow to reach the leader",
            Self::Write => "is slow to complete writes",
        }
    }

    #[must_use]
    pub const fn next_step(self) -> &'static str {
        match self {
            Self::Disk | Self::Ledger => "check its disk and its CPU",
            Self::Network => "check its network, its firewall and its CPU",
            Self::Apply => {
                "if it is catching up, wait for it with `stampede health --wait`; otherwise check \
                 its disk, its CPU and its network"
            }
            Self::Leader => "check the network and the firewalls between it and the leader",
            Self::Write => "read its log, and check that its network carries large packets",
        }
    }
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct FitnessStatus {
    /// In the order of [`Step::ALL`].
    pub delays: [Duration; Step::ALL.len()],
    /// The step that makes this node slow.
    pub slow: Option<Step>,
    /// The node is slow, and a peer can serve its clients instead.
    pub is_withdrawn: bool,
    /// The node cannot write to the backup target, but a peer can.
    pub lacks_target: bool,
    /// The node cannot connect to a gateway or a portal, but a peer can.
    pub lacks_route: bool,
    /// It lacks the route to a gateway, and a ready peer can serve in its place.
    pub leaves_gateways_to_peers: bool,
    /// The size of the entries that the node has committed, but not applied.
    pub backlog_bytes: u64,
    pub throttle: Throttle,
    /// The node leads, and too few voters sync in time to elect another leader.
    pub is_election_in_doubt: bool,
    /// Since it started or last lost the leader, the node has not yet applied up to a read index
    /// in good time.
    pub is_starting: bool,
    /// It is starting, and is behind although its disk is sound.
    pub is_catching_up: bool,
    /// The measure can judge the node's lag: the node has caught up, and has a peer to compare
    /// itself with.
    pub covers_lag: bool,
}

impl FitnessStatus {
    pub fn publish(&self, page: &mut Page) {
        let delays = Step::ALL.into_iter().zip(self.delays);
        page.gauges(
            "stampede_fitness_delay_seconds",
            "Present delay of each step of a request on this node",
            delays.map(|(step, delay)| ([("step", step.name())], delay.as_secs_f64())),
        );

        let steps = Step::ALL.map(|step| (step.name(), self.slow == Some(step)));
        let others = [("backup_target", self.lacks_target), ("route", self.lacks_route)];
        let causes = steps.into_iter().chain(others);
        page.gauges(
            "stampede_unfit",
            "1 while this node is unfit to serve or to lead, by cause",
            causes.map(|(cause, is_unfit)| ([("cause", cause)], is_unfit)),
        );

        page.gauge(
            "stampede_raft_election_in_doubt",
            "Leader only: 1 while too few voters sync within the election timeout to elect another \
             leader",
            self.is_election_in_doubt,
        );

        page.gauge(
            "stampede_flow_control_backlog_bytes",
            "Size of the entries that this node has committed, but not applied",
            self.backlog_bytes,
        );
        let classes = [("batch", Throttle::Batches), ("new_order", Throttle::BatchesAndOrders)];
        page.gauges(
            "stampede_flow_control_slowed",
            "1 while this node slows a class of requests, so that voters can catch up",
            classes.map(|(class, from)| ([("class", class)], self.throttle >= from)),
        );
    }
}
