//! The network back end, and the packet impairments of a fault.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::{ActionKind, Mechanism, Scenario, Share, Size};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Network {
    /// How the tool carries the traffic between nodes: `proxies`, `switch` or `nftables`. By
    /// default, the tool chooses one that supports the faults.
    pub back_end: Option<BackEnd>,
}

/// The mechanism that carries the traffic between nodes. The header of the `network` crate compares
/// the three.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum BackEnd {
    #[default]
    Proxies,
    Switch,
    Nftables,
}

impl BackEnd {
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.into_str()
    }

    pub(crate) fn supports(self, action: ActionKind) -> bool {
        match action {
            // The switch sees packets, not connections.
            ActionKind::Reset => self == Self::Proxies,
            ActionKind::Slow => self != Self::Nftables,
            ActionKind::LosePackets | ActionKind::CorruptPackets => self == Self::Switch,
            _ => action.mechanism() != Mechanism::Firewall || self != Self::Proxies,
        }
    }
}

impl Scenario {
    #[must_use]
    pub fn back_end(&self) -> BackEnd {
        self.network.back_end.or_else(|| self.suitable_back_end()).unwrap_or_default()
    }

    /// Returns the back end that supports all the faults and needs the least from the host.
    pub(crate) fn suitable_back_end(&self) -> Option<BackEnd> {
        [BackEnd::Proxies, BackEnd::Nftables, BackEnd::Switch]
            .into_iter()
            .find(|back_end| self.faults.kinds().all(|kind| back_end.supports(kind.action)))
    }
}

/// Impairments of the packets between two nodes, in one direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Packets {
    /// Share that is dropped.
    pub loss: Share,
    /// Share that is overtaken by later packets.
    pub reorder: Share,
    /// Share that arrives twice.
    pub duplicate: Share,
    /// Share that arrives with one byte changed.
    pub corrupt: Share,
    /// Bandwidth limit.
    pub bytes_per_s: Option<Size>,
}
