//! The error with which a node refuses calls while it waits without open stores. The error's
//! metadata describes why the node waits.
//!
//! Such a node refuses even `GetStatus`. Some clients use the first node that responds, and would
//! take its status for an empty ledger. A refusal makes them try the next node.

use stampede_net::errors::{Failure, Reason};
use tonic::Status;
use tonic_types::StatusExt as _;

/// The name of this state, in the refusal's metadata and in `stampede status`.
pub const NO_STORES: &str = "no_stores";

/// A node that cannot use its log or its ledger, and may not discard them yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingNode {
    pub node_id: u64,
    /// The name of the repair's cause.
    pub cause: String,
    /// The storage error, with its path.
    pub detail: String,
    /// Whether the node starts by itself once its files are intact again.
    pub resumes_if_whole: bool,
}

impl WaitingNode {
    pub fn description(&self) -> String {
        format!("node {} is running, but cannot use its stores: {}", self.node_id, self.detail)
    }

    pub fn refusal(&self) -> Failure {
        Failure::new(Reason::CatchingUp, self.description())
            .with("state", NO_STORES)
            .with("node_id", self.node_id)
            .with("cause", &self.cause)
            .with("detail", &self.detail)
            .with("resumes_if_whole", self.resumes_if_whole)
    }

    /// Returns `None` for any other error.
    pub fn from_refusal(status: &Status) -> Option<Self> {
        let mut metadata = status.get_details_error_info()?.metadata;
        if metadata.get("state")? != NO_STORES {
            return None;
        }
        Some(Self {
            node_id: metadata.get("node_id")?.parse().ok()?,
            cause: metadata.remove("cause")?,
            detail: metadata.remove("detail")?,
            resumes_if_whole: metadata.get("resumes_if_whole")?.parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use stampede_net::errors::Effect;

    use super::*;

    #[test]
    fn refusal_carries_the_wait_and_asks_for_a_retry() {
        let node = WaitingNode {
            node_id: 3,
            cause: "corruption".to_owned(),
            detail: "/data/ledger/CURRENT is missing".to_owned(),
            resumes_if_whole: true,
        };
        let refusal = node.refusal();
        assert_eq!(refusal.reason.effect(), Effect::Retry);
        assert_eq!(WaitingNode::from_refusal(&refusal.status()), Some(node));
        let behind = Failure::new(Reason::CatchingUp, "this node is behind").status();
        assert_eq!(WaitingNode::from_refusal(&behind), None);
    }
}
