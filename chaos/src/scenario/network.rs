//! The network back end, and the packet impairments of a fault.

use serde::{Deserialize, Serialize};

use super::{Share, Size};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Network {
    /// How the tool carries the traffic between nodes: `proxies`, `switch` or `nftables`.
    pub back_end: BackEnd,
}

/// The mechanism that carries the traffic between nodes. The header of the `network` crate compares
/// the three.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackEnd {
    #[default]
    Proxies,
    Switch,
    Nftables,
}

impl BackEnd {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Proxies => "proxies",
            Self::Switch => "switch",
            Self::Nftables => "nftables",
        }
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
