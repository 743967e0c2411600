//! Wiping and rejoining of a node.
//!
//! To the tool, a wiped node stays the same node, at the same addresses. To the cluster it is a new
//! member, whose id is stored only in its new data directory.

use anyhow::{Context, ensure};
use stampede_chaos_host::undo;

use super::{Node, config};

impl Node {
    /// Empties the node's data directory.
    ///
    /// # Errors
    /// The node is running or external, or its directory cannot be emptied.
    pub fn lose_disk(&self) -> anyhow::Result<()> {
        ensure!(
            !self.is_running(),
            "cannot wipe the disk of node {} while it is running",
            self.id()
        );
        let local = self.local()?;
        undo::wipe(&local.files.data, &local.journal)
    }

    /// Removes the id from the node's configuration, and starts it with this join token.
    ///
    /// # Errors
    /// As [`Node::start`], or the configuration cannot be changed.
    pub fn start_joining(&self, token: &str) -> anyhow::Result<()> {
        ensure!(!self.is_running(), "node {} is already running", self.id());
        let local = self.local()?;
        let path = &local.files.config;
        let file = stampede_chaos_util::text_file::read(path)?;
        std::fs::write(path, config::without_id(&file)?)
            .with_context(|| format!("writing {}", path.display()))?;
        local.start(self.state(), &[], &["--join", token])
    }
}
