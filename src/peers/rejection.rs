//! The ways in which a peer's identity check can reject a call, as far as the caller must tell them
//! apart.
//!
//! Several of them share an error reason, so the error's metadata names the rejection.

use stampede_net::errors::{Failure, Reason};
use strum::{EnumIter, IntoEnumIterator};
use tonic::Status;
use tonic_types::StatusExt;

const METADATA_KEY: &str = "rejection";

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter)]
pub(super) enum Rejection {
    /// The caller has the id of the node that it called.
    SameNode,
    /// The call was meant for another node.
    WrongRecipient,
    /// The called node belongs to no cluster.
    NoCluster,
}

impl Rejection {
    /// Returns the error reason, and the name in the metadata.
    const fn wire_form(self) -> (Reason, &'static str) {
        match self {
            Self::SameNode => (Reason::SameNode, "same_node"),
            Self::WrongRecipient => (Reason::PeerRefused, "wrong_recipient"),
            Self::NoCluster => (Reason::PeerRefused, "no_cluster"),
        }
    }

    pub(super) fn failure(self, message: String) -> Failure {
        let (reason, name) = self.wire_form();
        Failure::new(reason, message).with(METADATA_KEY, name)
    }

    pub(super) fn from_status(status: &Status) -> Option<Self> {
        let info = status.get_details_error_info()?;
        let sent = info.metadata.get(METADATA_KEY)?;
        Self::iter().find(|rejection| {
            let (reason, name) = rejection.wire_form();
            info.reason == reason.name() && sent == name
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_is_recognised_by_its_metadata_alone() {
        for rejection in Rejection::iter() {
            let status = rejection.failure("any".to_owned()).status();
            assert_eq!(Rejection::from_status(&status), Some(rejection));
        }

        let unnamed = Failure::new(Reason::PeerRefused, "this node 2 belongs to no cluster");
        assert_eq!(Rejection::from_status(&unnamed.status()), None);
    }
}
