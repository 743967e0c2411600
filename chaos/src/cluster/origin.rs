//! The origin of a run's nodes: started by the drill, or found running.

use std::path::PathBuf;

use stampede_chaos_host::undo::ConfirmedCommands;

use super::{Binaries, Cluster, ClusterFile, node_version};

/// The nodes of a run.
#[derive(Debug, Clone)]
pub enum Nodes {
    /// Started by the drill.
    Started(Binaries),
    /// An external cluster, and the path of this tool for its `watchdog` command.
    Found { file: Box<ClusterFile>, tool: PathBuf },
}

impl Nodes {
    /// The undo commands that may be run against these nodes.
    #[must_use]
    pub fn confirmed(&self) -> ConfirmedCommands {
        match self {
            Self::Started(_) => ConfirmedCommands::default(),
            Self::Found { file, .. } => file.confirmed(),
        }
    }

    /// The version of the node binary, on one line.
    pub async fn version(&self, cluster: &Cluster) -> String {
        match self {
            Self::Started(binaries) => node_version(binaries).await,
            Self::Found { .. } => {
                let first = cluster.statuses().await.into_iter().next();
                first.map_or_else(|| "unknown: no answer".to_owned(), |(_, status)| status.version)
            }
        }
    }
}
