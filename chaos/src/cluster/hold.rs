//! The ways in which a capacity search keeps a node down for minutes.

use anyhow::Context;

use crate::file::is_loopback;
use crate::{Cluster, Nodes};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hold {
    Pause,
    Isolate,
    Kill,
}

impl Hold {
    /// The name of the fault in the history.
    #[must_use]
    pub const fn fault(self) -> &'static str {
        match self {
            Self::Pause => "pause-follower",
            Self::Isolate => "isolate-follower",
            Self::Kill => "kill-follower",
        }
    }

    /// Takes the node `id` down, until the cluster is healed.
    ///
    /// # Errors
    /// A command of the cluster file failed.
    pub async fn apply(self, cluster: &Cluster, id: u16) -> anyhow::Result<()> {
        match self {
            Self::Pause => cluster.node(id).pause().await.map(drop),
            Self::Kill => cluster.node(id).kill().await.map(drop),
            Self::Isolate => {
                let others = cluster.nodes().iter().filter(|other| other.id() != id);
                let directions: Vec<_> =
                    others.flat_map(|other| [(id, other.id()), (other.id(), id)]).collect();
                cluster.links().context("only an external node is isolated")?.cut(&directions).await
            }
        }
    }
}

impl Nodes {
    /// The best way that these nodes offer. For external nodes a kill comes last, because a
    /// supervisor such as systemd undoes it.
    ///
    /// # Errors
    /// The cluster file has no command that takes a node down.
    pub fn hold(&self) -> anyhow::Result<Hold> {
        let Self::Found { file, .. } = self else { return Ok(Hold::Kill) };
        let ways = [
            (Hold::Pause, file.nodes.iter().all(|node| node.pause.is_some())),
            (Hold::Isolate, !file.cuts.is_empty()),
            (Hold::Kill, file.nodes.iter().all(|node| node.kill.is_some())),
        ];
        let best = ways.into_iter().find_map(|(hold, is_offered)| is_offered.then_some(hold));
        best.context(
            "the cluster file has no command that takes a node down: add pause and resume, or \
             stop the node yourself",
        )
    }

    /// Whether the nodes run on the tool's machine.
    #[must_use]
    pub fn share_cores(&self) -> bool {
        let Self::Found { file, .. } = self else { return true };
        file.nodes.iter().all(|node| is_loopback(&node.address.client))
    }
}
