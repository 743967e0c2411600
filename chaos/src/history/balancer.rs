//! The load balancer's log, `balancer.json`: the result of each readiness probe and purchase. The
//! purchases' calls are in the history, like all others.

use std::io;

use serde::{Deserialize, Serialize};

use super::final_state::read_if_present;
use super::folder::RunFolder;

/// The `node` of a call through a real load balancer, whose choice of nodes the tool cannot see.
pub const ANY_NODE: u16 = 0;

/// The session of the first purchase. It lies between those of the account buyers and the prefill.
pub const FIRST_BUYER: u32 = 7 << 25;

const FILE: &str = "balancer.json";

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct BalancerLog {
    pub probes: Vec<Attempt>,
    pub purchases: Vec<Attempt>,
}

/// A probe or a purchase.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Attempt {
    /// When it began, by the run's clock.
    pub at_ns: u64,
    /// `None` for a purchase that found no ready node, or went through a real load balancer.
    pub node: Option<u16>,
    /// `None` if it succeeded.
    pub failure: Option<String>,
    /// Through a real load balancer: the time until the buyer saw the stamp, if that happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waited_ns: Option<u64>,
    /// Through a real load balancer: whether the notification got a 2xx, if one was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledged: Option<bool>,
}

impl BalancerLog {
    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        std::fs::write(folder.root().join(FILE), serde_json::to_vec(self)?)
    }

    pub fn read(folder: &RunFolder) -> io::Result<Option<Self>> {
        read_if_present(&folder.root().join(FILE))
    }
}
