//! The ways in which a peer's identity check can reject a call, as far as the caller must tell them
//! apart.
//!
//! Several of them share an error reason, so the error's metadata names the rejection. Releases
//! 0.1.0 and 0.2.0 neither send nor read that key, and go by a phrase in the message instead. Each
//! message therefore keeps its phrase.

use tonic::Status;
use tonic_types::StatusExt;

use crate::errors::{Failure, Reason};

const METADATA_KEY: &str = "rejection";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rejection {
    /// The caller has the id of the node that it called.
    SameNode,
    /// The call was meant for another node.
    WrongRecipient,
    /// The called node belongs to no cluster.
    NoCluster,
    /// The caller is not among the called node's configured members.
    NotConfigured,
}

impl Rejection {
    const ALL: [Self; 4] =
        [Self::SameNode, Self::WrongRecipient, Self::NoCluster, Self::NotConfigured];

    /// Returns the error reason, the name in the metadata, and the phrase that older nodes match.
    const fn wire_form(self) -> (Reason, &'static str, &'static str) {
        match self {
            Self::SameNode => (Reason::SameNode, "same_node", "which is this node"),
            Self::WrongRecipient => {
                (Reason::PeerRefused, "wrong_recipient", "at the address of node")
            }
            Self::NoCluster => (Reason::PeerRefused, "no_cluster", "belongs to no cluster"),
            // Release 0.1.0 says "is no member in". 0.2.0 says and expects "is not a member in".
            Self::NotConfigured => {
                (Reason::OtherCluster, "not_configured", "member in this node's configuration")
            }
        }
    }

    pub(super) fn failure(self, message: String) -> Failure {
        let (reason, name, phrase) = self.wire_form();
        debug_assert!(message.contains(phrase), "older nodes look for {phrase:?} in {message:?}");
        Failure::new(reason, message).with(METADATA_KEY, name)
    }

    pub(super) fn from_status(status: &Status) -> Option<Self> {
        let info = status.get_details_error_info()?;
        Self::ALL.into_iter().find(|rejection| {
            let (reason, name, phrase) = rejection.wire_form();
            let is_named = info
                .metadata
                .get(METADATA_KEY)
                .map_or_else(|| status.message().contains(phrase), |sent| sent == name);
            info.reason == reason.name() && is_named
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_is_recognised_whatever_its_message_says() {
        for rejection in Rejection::ALL {
            let mut failure = rejection.failure(rejection.wire_form().2.to_owned());
            failure.message = Rejection::ALL.map(|other| other.wire_form().2).join(", ");
            assert_eq!(Rejection::from_status(&failure.status()), Some(rejection));
        }
    }

    #[test]
    fn rejection_by_an_older_node_is_recognised_by_its_reason_and_phrase() {
        let table = [
            (
                Reason::SameNode,
                "the caller says that it is node 1, which is this node",
                Some(Rejection::SameNode),
            ),
            (
                Reason::PeerRefused,
                "node 1 called node 2 at the address of node 3",
                Some(Rejection::WrongRecipient),
            ),
            (
                Reason::PeerRefused,
                "this node 2 belongs to no cluster: its disk was emptied",
                Some(Rejection::NoCluster),
            ),
            (
                Reason::OtherCluster,
                "node 4 is not a member in this node's configuration",
                Some(Rejection::NotConfigured),
            ),
            (
                Reason::OtherCluster,
                "node 4 is no member in this node's configuration",
                Some(Rejection::NotConfigured),
            ),
            (Reason::OtherCluster, "node 4 belongs to no cluster", None),
            (Reason::PeerRefused, "no quorum", None),
        ];
        for (reason, message, expected) in table {
            assert_eq!(
                Rejection::from_status(&Failure::new(reason, message).status()),
                expected,
                "{message}"
            );
        }
    }
}
