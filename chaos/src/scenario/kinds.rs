//! A fault, which is an action and a target, and what follows from the two together.

use anyhow::{anyhow, bail};
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::actions::Impact;
use crate::{Action, ActionKind, Parameters};

/// The nodes that a fault hits. They are chosen when it fires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum FaultTarget {
    Leader,
    Follower,
    /// The largest minority.
    Minority,
    /// So many nodes that no quorum remains.
    Majority,
    All,
    /// One node in any role.
    Node,
    /// Something that all nodes share, such as their links or the payment provider.
    Cluster,
}

impl FaultTarget {
    pub(crate) const fn name(self) -> &'static str {
        self.into_str()
    }

    /// The smallest cluster that has this target. In a cluster of three, a minority is a single
    /// node, which other targets cover.
    pub(crate) const fn nodes_min(self) -> u16 {
        match self {
            Self::Leader | Self::All | Self::Node | Self::Cluster => 1,
            Self::Follower => 2,
            Self::Majority => 3,
            Self::Minority => 5,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "Spelt", into = "Spelt")]
pub struct Fault {
    pub action: Action,
    pub target: FaultTarget,
}

/// A fault as `run.json` has it.
#[derive(Deserialize, Serialize)]
struct Spelt {
    kind: FaultKind,
    parameters: Parameters,
}

impl Fault {
    /// # Errors
    /// The action lacks a parameter, or does not take one.
    pub fn new(kind: FaultKind, mut given: Parameters) -> anyhow::Result<Self> {
        let name = kind.name();
        let action = kind.action.take_from(&mut given);
        let action = action.map_err(|key| anyhow!("{name} needs a value for {key}"))?;
        if let Some(key) = given.first_key() {
            bail!("{name} does not take {key}");
        }
        Ok(Self { action, target: kind.target })
    }

    #[must_use]
    pub const fn kind(self) -> FaultKind {
        self.action.kind().on(self.target)
    }
}

impl TryFrom<Spelt> for Fault {
    type Error = anyhow::Error;

    fn try_from(spelt: Spelt) -> anyhow::Result<Self> {
        Self::new(spelt.kind, spelt.parameters)
    }
}

impl From<Fault> for Spelt {
    fn from(fault: Fault) -> Self {
        Self { kind: fault.kind(), parameters: fault.action.parameters() }
    }
}

/// A [`Fault`] without its parameters. This is what a name such as `kill-leader` spells.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FaultKind {
    pub action: ActionKind,
    /// One of the targets that the action allows.
    pub target: FaultTarget,
}

impl ActionKind {
    #[must_use]
    pub const fn on(self, target: FaultTarget) -> FaultKind {
        FaultKind { action: self, target }
    }
}

impl FaultKind {
    pub const KILL_LEADER: Self = ActionKind::Kill.on(FaultTarget::Leader);
    pub const KILL_FOLLOWER: Self = ActionKind::Kill.on(FaultTarget::Follower);
    pub const LOW_DISK_ALL: Self = ActionKind::LowDisk.on(FaultTarget::All);

    /// Every action with each of its targets.
    pub fn all() -> impl Iterator<Item = Self> {
        ActionKind::ALL.iter().flat_map(|action| {
            action.description().targets.iter().map(|(target, _)| action.on(*target))
        })
    }

    /// The role that the target must have for the fault to count. Empty means any role.
    #[must_use]
    pub const fn role(self) -> &'static str {
        match self.target {
            FaultTarget::Leader | FaultTarget::Follower => self.target.name(),
            _ => "",
        }
    }

    /// The smallest cluster in which the fault is meaningful.
    pub(crate) fn nodes_min(self) -> u16 {
        let rows = self.action.description().targets.iter();
        let own = rows.filter(|(target, _)| *target == self.target).map(|(_, nodes)| *nodes);
        own.fold(self.target.nodes_min(), u16::max)
    }

    /// Whether the target processes exit. They count as healthy again from their first response.
    #[must_use]
    pub fn ends(self) -> bool {
        self.action.description().impact == Impact::Ends
    }

    /// Whether the fault makes its targets unavailable to the other nodes. If it does not, as with
    /// a slow disk or a wrong clock, some majority stays connected.
    #[must_use]
    pub fn takes_away(self) -> bool {
        // The other nodes commit without a slow follower, so it falls behind.
        self.action.description().impact != Impact::Degrades
            || self == ActionKind::Slow.on(FaultTarget::Follower)
    }

    /// Whether a node may get new stores from a leader before the mistake is corrected.
    #[must_use]
    pub fn allows_rebuild(self) -> bool {
        self.action == ActionKind::MissingFolder && !self.role().is_empty()
    }

    /// Whether the fault leaves the other nodes alone, so that a second fault may overlap with it.
    /// A bridge and a ring do not, because they also cut links between those nodes. `GiveUpMember`
    /// and the operator mistakes do not either, because healing them needs all the other nodes.
    pub(crate) const fn leaves_majority_alone(self) -> bool {
        use ActionKind::{Bridge, GiveUpMember, MajoritiesRing};

        !matches!(self.action, Bridge | MajoritiesRing | GiveUpMember) && !self.action.is_mistake()
    }

    /// Whether undoing one of the two faults would undo the other.
    pub(crate) fn shares_mechanism_with(self, other: Self) -> bool {
        self.action.mechanism().group() == other.action.mechanism().group()
    }

    /// Whether the two kinds can overlap.
    #[must_use]
    pub fn can_be_beside(self, other: Self) -> bool {
        !self.shares_mechanism_with(other)
            && self.leaves_majority_alone()
            && other.leaves_majority_alone()
    }

    /// How many of `nodes` the fault targets.
    #[must_use]
    pub const fn nodes_hit(self, nodes: u16) -> u16 {
        let minority = (nodes - 1) / 2;
        match self.target {
            FaultTarget::Leader | FaultTarget::Follower | FaultTarget::Node => 1,
            FaultTarget::Minority => minority,
            FaultTarget::Majority => nodes - minority,
            FaultTarget::All | FaultTarget::Cluster => nodes,
        }
    }

    /// How many of `nodes` remain available to each other during the fault.
    #[must_use]
    pub fn nodes_left(self, nodes: u16) -> u16 {
        if self.takes_away() { nodes - self.nodes_hit(nodes) } else { nodes }
    }
}
