//! Inbound firewall rule in a node's namespace. It drops the packets to some listening ports,
//! from peers and clients alike. Connections that the node opens keep working.

use super::{Namespace, nftables};

const TABLE: &str = "listeners";

/// The rule is removed on drop, so that a cancelled fault does not outlast the heal.
pub struct Firewall<'a>(&'a Namespace);

impl<'a> Firewall<'a> {
    /// # Errors
    /// `nft` is missing or fails.
    pub fn block(namespace: &'a Namespace, ports: &[u16]) -> anyhow::Result<Self> {
        let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
        let condition = format!("tcp dport {{ {} }}", ports.join(", "));
        namespace.command("nft", &["-f", "-"], &nftables::drop_rule(TABLE, &condition))?;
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
