//! Encoding of callers, API keys, client certificates and revoked names.

use bytes::Bytes;
use stampede_domain::access::certificates::SeenCertificate;
use stampede_domain::access::life_cycle::{LifeCycles, RevokedName};
use stampede_domain::access::{AccessState, ApiKey, KeyId, PublicKeyHash, RevokedCertificate};
use stampede_domain::{Caller, Credential, LedgerTime, Role};
use strum::IntoEnumIterator;

use super::{checked, corrupt, fixed_bytes, node_keys, required};
use crate::{StorageError, proto};

const CALLER: &str = "caller";
const KEY: &str = "API key";
const CERTIFICATE: &str = "revoked certificate";
const SEEN: &str = "seen certificate";
const NAME: &str = "revoked name";

const fn role_to_proto(role: Role) -> proto::Role {
    match role {
        Role::Portal => proto::Role::Portal,
        Role::Gateway => proto::Role::Gateway,
        Role::Verifier => proto::Role::Verifier,
        Role::Clerk => proto::Role::Clerk,
        Role::Auditor => proto::Role::Auditor,
        Role::Operator => proto::Role::Operator,
        Role::Admin => proto::Role::Admin,
        Role::Drill => proto::Role::Drill,
        Role::Sealer => proto::Role::Sealer,
    }
}

const fn credential_to_proto(credential: Credential) -> proto::Credential {
    match credential {
        Credential::Certificate => proto::Credential::Certificate,
        Credential::ApiKey => proto::Credential::ApiKey,
        Credential::LocalSocket => proto::Credential::LocalSocket,
        Credential::SignedNotice => proto::Credential::SignedNotice,
    }
}

pub(super) fn caller_to_proto(caller: &Caller) -> proto::Caller {
    proto::Caller {
        role: role_to_proto(caller.role).into(),
        name: caller.name().to_owned(),
        credential: credential_to_proto(caller.credential).into(),
        accounts: caller.accounts().map(str::to_owned),
        credential_id: caller
            .credential_id()
            .map(|id| Bytes::copy_from_slice(&id))
            .unwrap_or_default(),
    }
}

pub(super) fn caller_from_proto(caller: &proto::Caller) -> Result<Caller, StorageError> {
    let role = Role::iter().find(|role| role_to_proto(*role) == caller.role());
    let credential = Credential::iter()
        .find(|credential| credential_to_proto(*credential) == caller.credential());
    let (Some(role), Some(credential)) = (role, credential) else {
        return Err(corrupt(
            CALLER,
            format_args!("has role {} and credential {}", caller.role, caller.credential),
        ));
    };
    let named = checked(CALLER, "name", Caller::new(role, &caller.name, credential))?;
    let id = (!caller.credential_id.is_empty())
        .then(|| fixed_bytes(CALLER, "credential_id", &caller.credential_id));
    checked(
        CALLER,
        "accounts",
        named.with_credential_id(id.transpose()?).with_accounts(caller.accounts.as_deref()),
    )
}

pub(super) fn key_to_proto(id: KeyId, secret: &[u8; 32], holder: &Caller) -> proto::CreateKey {
    let key_id = Bytes::copy_from_slice(&id);
    let secret_blake3 = Bytes::copy_from_slice(secret);
    proto::CreateKey { key_id, secret_blake3, holder: Some(caller_to_proto(holder)) }
}

pub(super) fn key_from_proto(
    key: &proto::CreateKey,
) -> Result<(KeyId, [u8; 32], Caller), StorageError> {
    let holder = caller_from_proto(required(KEY, "holder", key.holder.as_ref())?)?;
    Ok((
        fixed_bytes(KEY, "key_id", &key.key_id)?,
        fixed_bytes(KEY, "secret_blake3", &key.secret_blake3)?,
        holder,
    ))
}

pub(super) fn revoked_to_proto(
    (public_key, revoked): (&PublicKeyHash, &RevokedCertificate),
) -> proto::RevokedCertificate {
    proto::RevokedCertificate {
        public_key_blake3: Bytes::copy_from_slice(public_key),
        holder: Some(caller_to_proto(&revoked.holder)),
        expires_at_ms: revoked.expires_at.0,
    }
}

pub(super) fn revoked_from_proto(
    revoked: &proto::RevokedCertificate,
) -> Result<(PublicKeyHash, RevokedCertificate), StorageError> {
    let holder = caller_from_proto(required(CERTIFICATE, "holder", revoked.holder.as_ref())?)?;
    let public_key = fixed_bytes(CERTIFICATE, "public_key_blake3", &revoked.public_key_blake3)?;
    Ok((public_key, RevokedCertificate { holder, expires_at: LedgerTime(revoked.expires_at_ms) }))
}

pub(super) fn seen_to_proto(
    (public_key, seen): (&PublicKeyHash, &SeenCertificate),
) -> proto::SeenCertificate {
    proto::SeenCertificate {
        public_key_blake3: Bytes::copy_from_slice(public_key),
        holder: Some(caller_to_proto(&seen.holder)),
        valid_from_ms: seen.valid_from.0,
        expires_at_ms: seen.expires_at.0,
        last_used_at_ms: seen.last_used_at.0,
    }
}

pub(super) fn seen_from_proto(
    stored: &proto::SeenCertificate,
) -> Result<(PublicKeyHash, SeenCertificate), StorageError> {
    let seen = SeenCertificate {
        holder: caller_from_proto(required(SEEN, "holder", stored.holder.as_ref())?)?,
        valid_from: LedgerTime(stored.valid_from_ms),
        expires_at: LedgerTime(stored.expires_at_ms),
        last_used_at: LedgerTime(stored.last_used_at_ms),
    };
    Ok((fixed_bytes(SEEN, "public_key_blake3", &stored.public_key_blake3)?, seen))
}

pub(super) fn name_to_proto(revoked: &RevokedName) -> proto::RevokedName {
    proto::RevokedName {
        holder: Some(caller_to_proto(&revoked.holder)),
        valid_from_until_ms: revoked.valid_from_until.0,
        every_role: revoked.in_every_role,
    }
}

pub(super) fn name_from_proto(revoked: &proto::RevokedName) -> Result<RevokedName, StorageError> {
    let holder = caller_from_proto(required(NAME, "holder", revoked.holder.as_ref())?)?;
    Ok(RevokedName {
        holder,
        in_every_role: revoked.every_role,
        valid_from_until: LedgerTime(revoked.valid_from_until_ms),
    })
}

pub(super) fn keys_to_proto(state: &AccessState) -> Vec<proto::KeyRecord> {
    let records = state.keys.iter().map(|(id, key)| proto::KeyRecord {
        key: Some(key_to_proto(*id, &key.secret, &key.holder)),
        created_at_ms: key.created_at.0,
        revoked_at_ms: key.revoked_at.map(|at| at.0),
        expires_at_ms: state.expiry_of(id).map(|at| at.0),
        last_used_at_ms: state.last_use_of(id).map(|at| at.0),
    });
    records.collect()
}

pub(super) fn state_from_proto(record: &proto::ClusterRecord) -> Result<AccessState, StorageError> {
    let revoked_names =
        record.revoked_names.iter().map(name_from_proto).collect::<Result<_, _>>()?;
    let mut state = AccessState {
        certificates: record.certificates.iter().map(seen_from_proto).collect::<Result<_, _>>()?,
        revoked_certificates: record
            .revoked_certificates
            .iter()
            .map(revoked_from_proto)
            .collect::<Result<_, _>>()?,
        life_cycles: LifeCycles { revoked_names, ..LifeCycles::default() },
        node_keys: node_keys::keys_from_proto(&record.node_keys)?,
        ..AccessState::default()
    };
    for record in &record.keys {
        let (id, secret, holder) = key_from_proto(required(KEY, "key", record.key.as_ref())?)?;
        let created_at = LedgerTime(record.created_at_ms);
        let revoked_at = record.revoked_at_ms.map(LedgerTime);
        state.keys.insert(id, ApiKey { secret, holder, created_at, revoked_at });
        state.life_cycles.expiries.extend(record.expires_at_ms.map(|at| (id, LedgerTime(at))));
        state.life_cycles.last_uses.extend(record.last_used_at_ms.map(|at| (id, LedgerTime(at))));
    }
    Ok(state)
}
