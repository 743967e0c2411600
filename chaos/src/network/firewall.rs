//! Firewall in a node's namespace. It drops the packets of peers and clients alike.

use super::{Namespace, nftables};

const TABLE: &str = "listeners";

/// The rule is removed on drop, so that a cancelled fault does not outlast the heal.
pub struct Firewall<'a>(&'a Namespace);

impl<'a> Firewall<'a> {
    /// Drops the packets to these ports. Connections that the node opens keep working.
    ///
    /// # Errors
    /// `nft` is missing or fails.
    pub fn block(namespace: &'a Namespace, ports: &[u16]) -> anyhow::Result<Self> {
        let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
        let condition = format!("tcp dport {{ {} }}", ports.join(", "));
        namespace.command("nft", &["-f", "-"], &nftables::drop_rule(TABLE, "input", &condition))?;
        Ok(Self(namespace))
    }

    /// Drops every packet, in both directions.
    ///
    /// # Errors
    /// `nft` is missing or fails.
    pub fn block_all(namespace: &'a Namespace) -> anyhow::Result<Self> {
        let rules = ["input", "output"].map(|hook| nftables::drop_rule(TABLE, hook, ""));
        namespace.command("nft", &["-f", "-"], &rules.concat())?;
        Ok(Self(namespace))
    }

    #[must_use]
    pub fn has_dropped(&self) -> bool {
        nftables::dropped(self.0, TABLE).is_ok_and(|packets| packets > 0)
    }

    /// # Errors
    /// `nft` fails, or the rule has already been removed.
    pub fn remove(&self) -> anyhow::Result<()> {
        self.0.command("nft", &["delete", "table", "inet", TABLE], "").map(drop)
    }
}

impl Drop for Firewall<'_> {
    fn drop(&mut self) {
        let _already_removed = self.remove();
    }
}
