//! Hooks for serial leases and the history guard, which `backup::leases` drives.

use std::time::Duration;

use stampede_domain::Command;
use stampede_domain::recovery::{LeaseChange, RecoveryCommand};

use super::Node;
use crate::api::{SubmitError, Submitted};
use crate::proposer::request::RequestSource;
use crate::types::NodeTypes;

impl<T: NodeTypes> Node<T> {
    /// Proposes `change` if this node leads. It is never forwarded.
    pub async fn set_leases(
        &self,
        change: LeaseChange,
        within: Duration,
    ) -> Result<Submitted, SubmitError> {
        self.submit_from(
            RequestSource::Peer,
            vec![RecoveryCommand::SetLeases(change).into()],
            within,
        )
        .await
    }

    /// Returns the commands that this leader proposed since the last call, and that were refused
    /// for lack of a serial lease.
    pub fn take_beyond_lease(&self) -> Vec<Command> {
        std::mem::take(&mut self.replica().proposer.target().beyond_lease.lock())
    }
}
