//! Encoding of cluster commands, their outcomes and the cluster state.

use stampede_domain::access::AccessChange;
use stampede_domain::access::life_cycle::LifeCycleChange;
use stampede_domain::caller::ShortText;
use stampede_domain::cluster::{
    AdmittedNode, ClusterCommand, ClusterOutcome, ClusterRefusal, ClusterState, Token,
};
use stampede_domain::{Caller, FeatureLevel, LedgerTime, limits};

use super::{Stored, access, checked, corrupt, node_keys, required};
use crate::proto::cluster_command::Command as Kind;
use crate::proto::cluster_outcome::Outcome as OutcomeKind;
use crate::{StorageError, proto};

const COMMAND: &str = "cluster command";
const OUTCOME: &str = "cluster outcome";
const RECORD: &str = "cluster record";

pub fn command_to_proto(command: &ClusterCommand) -> proto::ClusterCommand {
    let kind = match command {
        ClusterCommand::IssueToken { token, secret, valid_for_ms } => {
            Kind::IssueToken(proto::IssueToken {
                token_id: token.store(),
                secret_blake3: secret.store(),
                valid_for_ms: *valid_for_ms,
            })
        }
        ClusterCommand::AdmitNode { token, joiner } => {
            Kind::AdmitNode(proto::AdmitNode { token_id: token.store(), joiner: joiner.store() })
        }
        ClusterCommand::RaiseLevel { level } => {
            Kind::RaiseLevel(proto::RaiseLevel { level: level.0 })
        }
        ClusterCommand::ChangeAccess { change, .. } => match change {
            AccessChange::CreateKey { id, secret, holder } => {
                Kind::CreateKey(access::key_to_proto(*id, secret, holder))
            }
            AccessChange::RevokeKey { id } => {
                Kind::RevokeKey(proto::RevokeKey { key_id: id.store() })
            }
            AccessChange::RevokeCertificate { public_key, revoked } => {
                Kind::RevokeCertificate(access::revoked_to_proto((public_key, revoked)))
            }
            AccessChange::LifeCycle(LifeCycleChange::CreateExpiringKey {
                id,
                secret,
                holder,
                expires_at,
            }) => {
                let key = Some(access::key_to_proto(*id, secret, holder));
                Kind::CreateExpiringKey(proto::ExpiringKey { key, expires_at_ms: expires_at.0 })
            }
            AccessChange::LifeCycle(LifeCycleChange::RecordKeyUse { id, at }) => {
                Kind::RecordKeyUse(proto::KeyUse { key_id: id.store(), used_at_ms: at.0 })
            }
            AccessChange::LifeCycle(LifeCycleChange::RecordCertificateUse { public_key, seen }) => {
                Kind::RecordCertificateUse(access::seen_to_proto((public_key, seen)))
            }
            AccessChange::LifeCycle(LifeCycleChange::RevokeName(revoked)) => {
                Kind::RevokeName(revoked.store())
            }
            AccessChange::NodeKey(change) => Kind::NodeKey(change.store()),
        },
        ClusterCommand::RecordRequest { request, .. } => {
            Kind::RecordRequest(request.as_str().to_owned())
        }
    };
    proto::ClusterCommand { command: Some(kind), caller: command.caller().map(Stored::store) }
}

pub fn command_from_proto(command: proto::ClusterCommand) -> Result<ClusterCommand, StorageError> {
    let caller: Option<Caller> = load!(COMMAND, command.caller)?;
    let change_access = |change| ClusterCommand::ChangeAccess { change, caller };
    Ok(match required(COMMAND, "command", command.command)? {
        Kind::IssueToken(issue) => {
            let range = limits::JOIN_TOKEN_VALID_MS_MIN..=limits::JOIN_TOKEN_VALID_MS_MAX;
            if !range.contains(&issue.valid_for_ms) {
                return Err(corrupt(
                    COMMAND,
                    format_args!("valid_for_ms is {}", issue.valid_for_ms),
                ));
            }
            ClusterCommand::IssueToken {
                token: load!(COMMAND, issue.token_id)?,
                secret: load!(COMMAND, issue.secret_blake3)?,
                valid_for_ms: issue.valid_for_ms,
            }
        }
        Kind::AdmitNode(admit) => ClusterCommand::AdmitNode {
            token: load!(COMMAND, admit.token_id)?,
            joiner: load!(COMMAND, admit.joiner)?,
        },
        Kind::RaiseLevel(raise) => {
            ClusterCommand::RaiseLevel { level: raised_level(COMMAND, raise.level)? }
        }
        Kind::CreateKey(key) => {
            let (id, secret, holder) = access::key_from_proto(&key)?;
            change_access(AccessChange::CreateKey { id, secret, holder })
        }
        Kind::RevokeKey(key) => {
            change_access(AccessChange::RevokeKey { id: load!(COMMAND, key.key_id)? })
        }
        Kind::RevokeCertificate(revoked) => {
            let (public_key, revoked) = access::revoked_from_proto(&revoked)?;
            change_access(AccessChange::RevokeCertificate { public_key, revoked })
        }
        Kind::CreateExpiringKey(expiring) => {
            let (id, secret, holder) =
                access::key_from_proto(required(COMMAND, "key", expiring.key.as_ref())?)?;
            let expires_at = LedgerTime(expiring.expires_at_ms);
            change_access(
                LifeCycleChange::CreateExpiringKey { id, secret, holder, expires_at }.into(),
            )
        }
        Kind::RecordKeyUse(used) => {
            let id = load!(COMMAND, used.key_id)?;
            change_access(
                LifeCycleChange::RecordKeyUse { id, at: LedgerTime(used.used_at_ms) }.into(),
            )
        }
        Kind::RecordCertificateUse(stored) => {
            let (public_key, seen) = access::seen_from_proto(&stored)?;
            change_access(LifeCycleChange::RecordCertificateUse { public_key, seen }.into())
        }
        Kind::RevokeName(revoked) => change_access(
            LifeCycleChange::RevokeName(Stored::load(&revoked, COMMAND, "revoke_name")?).into(),
        ),
        Kind::NodeKey(change) => {
            change_access(AccessChange::NodeKey(Stored::load(&change, COMMAND, "node_key")?))
        }
        Kind::RecordRequest(request) => ClusterCommand::RecordRequest {
            request: checked(COMMAND, "record_request", ShortText::new(&request))?,
            caller: required(COMMAND, "caller", caller)?,
        },
    })
}

pub(super) fn outcome_to_proto(outcome: ClusterOutcome) -> proto::ClusterOutcome {
    let kind = match outcome {
        ClusterOutcome::TokenIssued { expires_at } => {
            OutcomeKind::TokenIssued(proto::TokenIssued { expires_at_ms: expires_at.0 })
        }
        ClusterOutcome::NodeAdmitted { node_id } => {
            OutcomeKind::NodeAdmitted(proto::NodeAdmitted { node_id })
        }
        ClusterOutcome::LevelRaised { level } => {
            OutcomeKind::LevelRaised(proto::LevelRaised { level: level.0 })
        }
        ClusterOutcome::Done => OutcomeKind::Done(proto::Done {}),
        ClusterOutcome::Refused(refusal) => {
            OutcomeKind::Refused(proto::ClusterRefused { reason: refusal.name().to_owned() })
        }
    };
    proto::ClusterOutcome { outcome: Some(kind) }
}

pub(super) fn outcome_from_proto(
    outcome: proto::ClusterOutcome,
) -> Result<ClusterOutcome, StorageError> {
    Ok(match required(OUTCOME, "outcome", outcome.outcome)? {
        OutcomeKind::TokenIssued(issued) => {
            ClusterOutcome::TokenIssued { expires_at: LedgerTime(issued.expires_at_ms) }
        }
        OutcomeKind::NodeAdmitted(admitted) => {
            ClusterOutcome::NodeAdmitted { node_id: node_id(OUTCOME, admitted.node_id)? }
        }
        OutcomeKind::LevelRaised(raised) => {
            ClusterOutcome::LevelRaised { level: raised_level(OUTCOME, raised.level)? }
        }
        OutcomeKind::Done(_) => ClusterOutcome::Done,
        OutcomeKind::Refused(refused) => {
            let known =
                ClusterRefusal::ALL.into_iter().find(|refusal| refusal.name() == refused.reason);
            ClusterOutcome::Refused(
                known.ok_or_else(|| {
                    corrupt(OUTCOME, format_args!("reason is {:?}", refused.reason))
                })?,
            )
        }
    })
}

/// Returns `None` for a cluster that never changed, so that its metadata is encoded as in format 3.
pub(super) fn record_to_proto(state: &ClusterState) -> Option<proto::ClusterRecord> {
    (*state != ClusterState::default()).then(|| proto::ClusterRecord {
        next_node_id: state.next_node_id,
        tokens: state.tokens.iter().map(token_to_proto).collect(),
        level: state.level.0,
        keys: access::keys_to_proto(&state.access),
        revoked_certificates: state
            .access
            .revoked_certificates
            .iter()
            .map(access::revoked_to_proto)
            .collect(),
        revoked_names: state.access.life_cycles.revoked_names.store(),
        node_keys: node_keys::keys_to_proto(&state.access.node_keys),
        certificates: state.access.certificates.iter().map(access::seen_to_proto).collect(),
    })
}

fn token_to_proto((id, token): (&[u8; 16], &Token)) -> proto::TokenRecord {
    let admitted = token.admitted.as_ref();
    proto::TokenRecord {
        token_id: id.store(),
        secret_blake3: token.secret.store(),
        expires_at_ms: token.expires_at.0,
        joiner: admitted.map(|admitted| admitted.joiner.store()).unwrap_or_default(),
        node_id: admitted.map_or(0, |admitted| admitted.node_id),
        member: admitted.is_some_and(|admitted| admitted.was_member),
    }
}

pub(super) fn record_from_proto(
    record: Option<proto::ClusterRecord>,
) -> Result<ClusterState, StorageError> {
    let Some(record) = record else { return Ok(ClusterState::default()) };
    let tokens = record.tokens.iter().map(token_from_proto).collect::<Result<_, StorageError>>()?;
    let access = access::state_from_proto(&record)?.into();
    Ok(ClusterState {
        next_node_id: record.next_node_id,
        tokens,
        level: FeatureLevel(record.level),
        access,
    })
}

fn token_from_proto(record: &proto::TokenRecord) -> Result<([u8; 16], Token), StorageError> {
    let admitted = match record.joiner.is_empty() {
        true => None,
        false => Some(AdmittedNode {
            joiner: load!(RECORD, record.joiner)?,
            node_id: node_id(RECORD, record.node_id)?,
            was_member: record.member,
        }),
    };
    let token = Token {
        secret: load!(RECORD, record.secret_blake3)?,
        expires_at: LedgerTime(record.expires_at_ms),
        admitted,
    };
    Ok((load!(RECORD, record.token_id)?, token))
}

/// Accepts a level that this program does not support, so that the caller can report the
/// unsupported level instead of corruption.
fn raised_level(what: &str, level: u32) -> Result<FeatureLevel, StorageError> {
    if level == 0 { Err(corrupt(what, "level is 0")) } else { Ok(FeatureLevel(level)) }
}

fn node_id(what: &str, node_id: u64) -> Result<u64, StorageError> {
    if (1..=limits::NODE_ID_MAX).contains(&node_id) {
        return Ok(node_id);
    }
    Err(corrupt(what, format_args!("node_id is {node_id}")))
}
