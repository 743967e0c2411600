//! The load balancer's log, `balancer.json`: the result of each readiness probe and purchase. The
//! purchases' calls are in the history, like all others.

use std::io;

use serde::{Deserialize, Serialize};

use super::final_state::read_if_present;
use super::folder::RunFolder;

const FILE: &str = "balancer.json";

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct BalancerLog {
    pub probes: Vec<Attempt>,
    pub purchases: Vec<Attempt>,
}

/// A probe or a purchase.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Attempt {
    /// When it began, by the run's clock.
    pub at_ns: u64,
    /// `None` for a purchase that found no ready node.
    pub node: Option<u16>,
    /// `None` if it succeeded.
    pub failure: Option<String>,
}

impl BalancerLog {
    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        std::fs::write(folder.root().join(FILE), serde_json::to_vec(self)?)
    }

    pub fn read(folder: &RunFolder) -> io::Result<Option<Self>> {
        read_if_present(&folder.root().join(FILE))
    }
}
