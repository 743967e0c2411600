//! Node id allocation, join tokens, API keys and the feature level.
//!
//! This state belongs to the cluster, and the ledger's rules are told only the level. It is stored
//! next to the membership in the ledger's metadata and replicated through the log. Its commands and
//! their outcomes are audited like any others.
//!
//! - Each node id is allocated once. It then lies below `next_node_id` and is never reused.
//! - A node that was admitted but has not joined yet counts as neither a member nor removed.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::access::life_cycle::LifeCycleChange;
use crate::access::{AccessChange, AccessRefusal, AccessState};
use crate::caller::ShortText;
use crate::{Caller, FeatureLevel, LedgerTime, LevelTooLow, limits};

/// Chosen by the caller that requests the token.
pub type TokenId = [u8; 16];
/// The identifier that a joining node generates for itself before it has a node id.
pub type JoinerId = [u8; 16];

/// A command on the cluster state. It never shares a log entry with ledger commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterCommand {
    /// `secret` is the BLAKE3 hash of the secret that the joining node must present.
    IssueToken {
        token: TokenId,
        secret: [u8; 32],
        valid_for_ms: u64,
    },
    AdmitNode {
        token: TokenId,
        joiner: JoinerId,
    },
    /// Takes effect from the next entry. It never lowers the level.
    RaiseLevel {
        level: FeatureLevel,
    },
    ChangeAccess {
        change: AccessChange,
        caller: Option<Caller>,
    },
    /// Records a request and its caller in the audit trail. An export needs this command because it
    /// writes no other log entry. A membership change needs it because a membership entry has no
    /// field for the caller.
    RecordRequest {
        request: ShortText<{ limits::REQUEST_CHARS_MAX }>,
        caller: Caller,
    },
}

impl ClusterCommand {
    /// The lowest level at which any node may submit a [record](Self::is_record).
    pub const RECORDS_LEVEL: FeatureLevel = FeatureLevel::TWO;

    /// Returns the command in the form that a log of `level` can hold, which may lack the id of the
    /// caller's credential. Unlike the ledger's commands, these are proposed at every level.
    ///
    /// # Errors
    /// Such a log cannot hold the command in any form.
    pub fn storable_at(self, level: FeatureLevel) -> Result<Self, LevelTooLow> {
        let storable = |caller: Caller| {
            let caller =
                if caller.level() <= level { caller } else { caller.with_credential_id(None) };
            level.require(caller.level()).map(|()| caller)
        };

        Ok(match self {
            Self::ChangeAccess { change, caller } => {
                level.require(change.level())?;
                Self::ChangeAccess { change, caller: caller.map(storable).transpose()? }
            }
            Self::RecordRequest { request, caller } => {
                Self::RecordRequest { request, caller: storable(caller)? }
            }
            Self::IssueToken { .. } | Self::AdmitNode { .. } | Self::RaiseLevel { .. } => self,
        })
    }

    #[must_use]
    pub const fn caller(&self) -> Option<&Caller> {
        match self {
            Self::ChangeAccess { caller, .. } => caller.as_ref(),
            Self::RecordRequest { caller, .. } => Some(caller),
            Self::IssueToken { .. } | Self::AdmitNode { .. } | Self::RaiseLevel { .. } => None,
        }
    }

    /// Whether the command only records a fact. Any node may submit such a command.
    pub const fn is_record(&self) -> bool {
        match self {
            Self::RecordRequest { .. } => true,
            Self::ChangeAccess { change, .. } => {
                let AccessChange::LifeCycle(change) = change else { return false };
                match change {
                    LifeCycleChange::RecordKeyUse { .. }
                    | LifeCycleChange::RecordCertificateUse { .. } => true,
                    LifeCycleChange::CreateExpiringKey { .. } | LifeCycleChange::RevokeName(..) => {
                        false
                    }
                }
            }
            Self::IssueToken { .. } | Self::AdmitNode { .. } | Self::RaiseLevel { .. } => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterOutcome {
    TokenIssued { expires_at: LedgerTime },
    NodeAdmitted { node_id: u64 },
    LevelRaised { level: FeatureLevel },
    Done,
    Refused(ClusterRefusal),
}

/// The reasons to refuse a cluster command, in order of precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ClusterRefusal {
    #[error(
        "unknown token: it was never issued or has expired, or its node became a voter or was \
         removed"
    )]
    TokenUnknown,
    #[error(
        "the token already admitted another node, or has a different secret: a token is for one \
         node only"
    )]
    TokenUsed,
    #[error("the token has expired")]
    TokenExpired,
    #[error(
        "the limit of {} outstanding tokens is reached: wait for some to expire",
        limits::JOIN_TOKENS_MAX
    )]
    TokensFull,
    #[error("all node ids are used up")]
    IdsExhausted,
    #[error(transparent)]
    Access(AccessRefusal),
}

impl ClusterRefusal {
    pub const ALL: [Self; 8] = [
        Self::TokenUnknown,
        Self::TokenUsed,
        Self::TokenExpired,
        Self::TokensFull,
        Self::IdsExhausted,
        Self::Access(AccessRefusal::KeyUnknown),
        Self::Access(AccessRefusal::KeyIdReused),
        Self::Access(AccessRefusal::KeysFull),
    ];

    /// The stable name, as stored and as returned to clients.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::TokenUnknown => "TOKEN_UNKNOWN",
            Self::TokenUsed => "TOKEN_USED",
            Self::TokenExpired => "TOKEN_EXPIRED",
            Self::TokensFull => "TOKENS_FULL",
            Self::IdsExhausted => "IDS_EXHAUSTED",
            Self::Access(AccessRefusal::KeyUnknown) => "KEY_UNKNOWN",
            Self::Access(AccessRefusal::KeyIdReused) => "KEY_ID_REUSED",
            Self::Access(AccessRefusal::KeysFull) => "KEYS_FULL",
        }
    }
}

/// Allocated node ids, outstanding join tokens and the feature level in force.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterState {
    /// Greater than every id allocated so far, or 0 until the first membership change or admission.
    pub next_node_id: u64,
    pub tokens: BTreeMap<TokenId, Token>,
    pub level: FeatureLevel,
    /// This is in an `Arc` because the cluster state is cloned for every apply, and every call
    /// reads the access state.
    pub access: Arc<AccessState>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    pub secret: [u8; 32],
    pub expires_at: LedgerTime,
    pub admitted: Option<AdmittedNode>,
}

/// The node that a token admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdmittedNode {
    pub joiner: JoinerId,
    pub node_id: u64,
    /// The node has appeared in a membership, so its absence from a later one means removal.
    pub was_member: bool,
}

impl ClusterState {
    /// Applies `command` at the entry's ledger time `now`. Before this call, the entry has changed
    /// nothing except that time. `members` has the ids in the applied membership, if there is one.
    pub fn apply(
        &mut self,
        command: &ClusterCommand,
        members: Option<&[u64]>,
        now: LedgerTime,
    ) -> ClusterOutcome {
        // A token is dropped at its expiry. If its node was admitted but is not a member yet, the
        // token is kept for a while longer, so that the node can retry.
        let is_pending =
            |token: &Token| token.admitted.is_some_and(|admitted| !admitted.was_member);
        let forgotten_at = |token: &Token| match is_pending(token) {
            true => token.expires_at.0.saturating_add(limits::JOIN_TOKEN_VALID_MS_MAX),
            false => token.expires_at.0,
        };
        self.tokens.retain(|_, token| forgotten_at(token) > now.0);
        let outcome = match *command {
            ClusterCommand::IssueToken { token, secret, valid_for_ms } => {
                self.issue(token, secret, valid_for_ms, now)
            }
            ClusterCommand::AdmitNode { token, joiner } => self.admit(token, joiner, members, now),
            ClusterCommand::RaiseLevel { level } => {
                self.level = self.level.max(level);
                Ok(ClusterOutcome::LevelRaised { level: self.level })
            }
            ClusterCommand::ChangeAccess { change, .. } => self.change_access(change, members, now),
            ClusterCommand::RecordRequest { .. } => Ok(ClusterOutcome::Done),
        };
        outcome.unwrap_or_else(ClusterOutcome::Refused)
    }

    fn change_access(
        &mut self,
        change: AccessChange,
        members: Option<&[u64]>,
        now: LedgerTime,
    ) -> Result<ClusterOutcome, ClusterRefusal> {
        let access = Arc::make_mut(&mut self.access);
        access.apply(change, now).map_err(ClusterRefusal::Access)?;
        if let (AccessChange::NodeKey(_), Some(members)) = (change, members) {
            access.node_keys.settle(members);
        }
        Ok(ClusterOutcome::Done)
    }

    fn issue(
        &mut self,
        token: TokenId,
        secret: [u8; 32],
        valid_for_ms: u64,
        now: LedgerTime,
    ) -> Result<ClusterOutcome, ClusterRefusal> {
        let outcome = |token: &Token| ClusterOutcome::TokenIssued { expires_at: token.expires_at };
        if let Some(issued) = self.tokens.get(&token) {
            return if issued.secret == secret {
                Ok(outcome(issued))
            } else {
                Err(ClusterRefusal::TokenUsed)
            };
        }
        if self.tokens.len() >= limits::JOIN_TOKENS_MAX {
            return Err(ClusterRefusal::TokensFull);
        }
        let issued = Token {
            secret,
            expires_at: LedgerTime(now.0.saturating_add(valid_for_ms)),
            admitted: None,
        };
        self.tokens.insert(token, issued);
        Ok(outcome(&issued))
    }

    fn admit(
        &mut self,
        token: TokenId,
        joiner: JoinerId,
        members: Option<&[u64]>,
        now: LedgerTime,
    ) -> Result<ClusterOutcome, ClusterRefusal> {
        let node_id = self.next_node_id(members.unwrap_or_default().iter().copied());
        let token = self.tokens.get_mut(&token).ok_or(ClusterRefusal::TokenUnknown)?;
        let node_id = match token.admitted {
            // Succeeds even after the expiry: the node has an id but may have missed the response.
            Some(admitted) if admitted.joiner == joiner => admitted.node_id,
            Some(_) => return Err(ClusterRefusal::TokenUsed),
            // The token is already invalid at the instant of its expiry.
            None if token.expires_at <= now => return Err(ClusterRefusal::TokenExpired),
            None if node_id > limits::NODE_ID_MAX => return Err(ClusterRefusal::IdsExhausted),
            None => {
                token.admitted = Some(AdmittedNode { joiner, node_id, was_member: false });
                self.next_node_id = node_id + 1;
                node_id
            }
        };
        Ok(ClusterOutcome::NodeAdmitted { node_id })
    }

    /// Records that the members `after` replace those `before`. During a joint configuration,
    /// `voters` has the voters of both sets.
    pub fn on_membership_change(&mut self, before: Option<&[u64]>, after: &[u64], voters: &[u64]) {
        // Leave `next_node_id` at 0 for the first membership, which comes from `init`. No cluster
        // record is then stored, so a ledger whose membership never changed keeps the encoding of
        // format 3.
        if let Some(before) = before {
            self.next_node_id = self.next_node_id(before.iter().chain(after).copied());
        }
        if !self.access.node_keys.0.is_empty() {
            Arc::make_mut(&mut self.access).node_keys.settle(after);
        }
        self.tokens.retain(|_, token| {
            let Some(admitted) = &mut token.admitted else { return true };
            let stays = after.contains(&admitted.node_id);
            let was_removed = admitted.was_member && !stays;
            admitted.was_member |= stays;
            // Drop the token once its node is removed or becomes a voter. A voter that asks for its
            // id again has lost its disk and forgotten its votes, so it must not get the same id.
            !was_removed && !voters.contains(&admitted.node_id)
        });
    }

    /// Returns an id greater than every id ever allocated.
    #[must_use]
    pub fn next_node_id(&self, members: impl Iterator<Item = u64>) -> u64 {
        self.next_node_id.max(members.max().map_or(1, |highest| highest + 1))
    }

    /// Returns whether the id belonged to a member that has left. Such an id is never used again.
    #[must_use]
    pub fn was_removed(&self, node_id: u64, members: impl Iterator<Item = u64> + Clone) -> bool {
        let has_members = members.clone().next().is_some();
        let is_member = members.clone().any(|member| member == node_id);
        let is_pending = self
            .tokens
            .values()
            .any(|token| token.admitted.is_some_and(|admitted| admitted.node_id == node_id));
        // An id that `init` skipped also counts as removed, because no node may take it.
        !is_member
            && !is_pending
            && has_members
            && (1..self.next_node_id(members)).contains(&node_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: LedgerTime = LedgerTime(1_000);

    fn issue(token: u8) -> ClusterCommand {
        ClusterCommand::IssueToken { token: [token; 16], secret: [token; 32], valid_for_ms: 500 }
    }

    fn admit(token: u8, joiner: u8) -> ClusterCommand {
        ClusterCommand::AdmitNode { token: [token; 16], joiner: [joiner; 16] }
    }

    fn admitted(node_id: u64) -> ClusterOutcome {
        ClusterOutcome::NodeAdmitted { node_id }
    }

    #[test]
    fn id_is_allocated_once_and_retry_gets_same_id() {
        let mut state = ClusterState::default();
        let three = [1, 2, 3];
        let mut apply = |command, at| state.apply(&command, Some(&three), at);
        let refused = ClusterOutcome::Refused;
        assert_eq!(apply(admit(1, 1), NOW), refused(ClusterRefusal::TokenUnknown));
        let issued = ClusterOutcome::TokenIssued { expires_at: LedgerTime(1_500) };
        assert_eq!([apply(issue(1), NOW), apply(issue(1), LedgerTime(1_100))], [issued; 2]);
        assert_eq!([apply(admit(1, 1), NOW), apply(admit(1, 1), NOW)], [admitted(4); 2]);
        assert_eq!(apply(admit(1, 2), NOW), refused(ClusterRefusal::TokenUsed));
        apply(issue(2), NOW);
        assert_eq!(apply(admit(2, 2), NOW), admitted(5), "while 4 is not a member yet");
        apply(issue(3), NOW);
        assert_eq!(
            apply(admit(3, 3), LedgerTime(1_500)),
            refused(ClusterRefusal::TokenUnknown),
            "it has expired and is gone"
        );
        assert_eq!(
            apply(admit(1, 1), LedgerTime(9_000)),
            admitted(4),
            "the node may have missed the response"
        );
    }

    #[test]
    fn command_has_only_what_its_level_can_store() {
        use crate::{Credential, Role};

        let named = Caller::new(Role::Admin, "ops", Credential::ApiKey).unwrap();
        let identified = named.with_credential_id(Some([1; 8]));
        let request = ShortText::new("remove member 3").unwrap();
        let record = |caller| ClusterCommand::RecordRequest { request, caller };
        let change = |change, caller| ClusterCommand::ChangeAccess { change, caller: Some(caller) };
        let create = AccessChange::CreateKey { id: [1; 8], secret: [2; 32], holder: named };
        let key_use = LifeCycleChange::RecordKeyUse { id: [1; 8], at: NOW }.into();

        for (command, at_level_one) in [
            (record(identified), Some(record(named))),
            (change(create, identified), Some(change(create, named))),
            (change(key_use, identified), None),
        ] {
            assert_eq!(command.storable_at(FeatureLevel::BASE).ok(), None);
            assert_eq!(command.storable_at(FeatureLevel::ONE).ok(), at_level_one);
            assert_eq!(command.storable_at(FeatureLevel::TWO), Ok(command));
        }
        assert_eq!(issue(1).storable_at(FeatureLevel::BASE), Ok(issue(1)));
    }

    #[test]
    fn level_never_falls() {
        let mut state = ClusterState::default();
        let mut raise = |level| {
            state.apply(&ClusterCommand::RaiseLevel { level: FeatureLevel(level) }, None, NOW)
        };
        let at = |level| ClusterOutcome::LevelRaised { level: FeatureLevel(level) };
        assert_eq!([raise(1), raise(3), raise(2)], [at(1), at(3), at(3)]);
    }

    #[test]
    fn removed_id_is_never_reused() {
        let mut state = ClusterState::default();
        state.on_membership_change(None, &[1, 2, 3], &[1, 2, 3]);
        assert_eq!(state, ClusterState::default(), "as in format 3");
        state.on_membership_change(Some(&[1, 2, 3]), &[1, 2], &[1, 2]);
        let two = [1, 2];
        assert!(
            state.was_removed(3, two.into_iter())
                && !state.was_removed(2, two.into_iter())
                && !state.was_removed(4, two.into_iter())
        );
        state.apply(&issue(1), Some(&two), NOW);
        assert_eq!(state.apply(&admit(1, 1), Some(&two), NOW), admitted(4));
        assert!(!state.was_removed(4, two.into_iter()), "it is still joining");
        let with_learner = [1, 2, 4];
        state.on_membership_change(Some(&two), &with_learner, &two);
        state.on_membership_change(Some(&with_learner), &two, &two);
        assert!(state.was_removed(4, two.into_iter()));
        assert_eq!(
            state.apply(&admit(1, 1), Some(&two), NOW),
            ClusterOutcome::Refused(ClusterRefusal::TokenUnknown)
        );
        state.apply(&issue(2), Some(&two), NOW);
        assert_eq!(state.apply(&admit(2, 1), Some(&two), NOW), admitted(5));
    }

    #[test]
    fn voter_cannot_get_its_id_again() {
        let mut state = ClusterState::default();
        let three = [1, 2, 3];
        state.apply(&issue(1), Some(&three), NOW);
        assert_eq!(state.apply(&admit(1, 1), Some(&three), NOW), admitted(4));
        let four = [1, 2, 3, 4];
        state.on_membership_change(Some(&three), &four, &three);
        assert_eq!(state.apply(&admit(1, 1), Some(&four), NOW), admitted(4), "a learner");
        // The token becomes invalid as soon as node 4 is a voter, even in a joint configuration.
        let joint = [[1, 2, 3], [1, 2, 4]].concat();
        state.on_membership_change(Some(&four), &four, &joint);
        let refused = ClusterOutcome::Refused(ClusterRefusal::TokenUnknown);
        assert_eq!(state.apply(&admit(1, 1), Some(&four), NOW), refused);
    }

    #[test]
    fn outstanding_tokens_are_bounded_until_they_expire() {
        let mut state = ClusterState::default();
        let three = [1, 2, 3];
        let most = u8::try_from(limits::JOIN_TOKENS_MAX).unwrap();
        for token in 0..most {
            assert!(matches!(
                state.apply(&issue(token), Some(&three), NOW),
                ClusterOutcome::TokenIssued { .. }
            ));
        }
        let full = ClusterOutcome::Refused(ClusterRefusal::TokensFull);
        assert_eq!(state.apply(&issue(most), Some(&three), NOW), full);
        let later = LedgerTime(1_500);
        assert_eq!(
            state.apply(&issue(most), Some(&three), later),
            ClusterOutcome::TokenIssued { expires_at: LedgerTime(2_000) }
        );
        assert_eq!(state.tokens.len(), 1);
    }
}
