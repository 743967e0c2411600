//! Encoding of callers, API keys, client certificates and revoked names.

use stampede_domain::access::certificates::SeenCertificate;
use stampede_domain::access::life_cycle::{LifeCycles, RevokedName};
use stampede_domain::access::{AccessState, ApiKey, KeyId, PublicKeyHash, RevokedCertificate};
use stampede_domain::{Caller, Credential, LedgerTime, Role};
use strum::IntoEnumIterator;

use super::{Stored, checked, corrupt, node_keys, required};
use crate::{StorageError, proto};

const CALLER: &str = "caller";
const KEY: &str = "API key";
const CERTIFICATE: &str = "revoked certificate";
const SEEN: &str = "seen certificate";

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

impl Stored<proto::Caller> for Caller {
    fn store(&self) -> proto::Caller {
        proto::Caller {
            role: role_to_proto(self.role).into(),
            name: self.name().to_owned(),
            credential: credential_to_proto(self.credential).into(),
            accounts: self.accounts().map(str::to_owned),
            credential_id: self.credential_id().store(),
        }
    }

    fn load(caller: &proto::Caller, _: &str, _: &str) -> Result<Self, StorageError> {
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
        let id = load!(CALLER, caller.credential_id)?;
        checked(
            CALLER,
            "accounts",
            named.with_credential_id(id).with_accounts(caller.accounts.as_deref()),
        )
    }
}

never_missing!(Caller as proto::Caller);

pub(super) fn key_to_proto(id: KeyId, secret: &[u8; 32], holder: &Caller) -> proto::CreateKey {
    proto::CreateKey { key_id: id.store(), secret_blake3: secret.store(), holder: holder.store() }
}

pub(super) fn key_from_proto(
    key: &proto::CreateKey,
) -> Result<(KeyId, [u8; 32], Caller), StorageError> {
    let holder = load!(KEY, key.holder)?;
    Ok((load!(KEY, key.key_id)?, load!(KEY, key.secret_blake3)?, holder))
}

pub(super) fn revoked_to_proto(
    (public_key, revoked): (&PublicKeyHash, &RevokedCertificate),
) -> proto::RevokedCertificate {
    proto::RevokedCertificate {
        public_key_blake3: public_key.store(),
        holder: revoked.holder.store(),
        expires_at_ms: revoked.expires_at.0,
    }
}

pub(super) fn revoked_from_proto(
    revoked: &proto::RevokedCertificate,
) -> Result<(PublicKeyHash, RevokedCertificate), StorageError> {
    let holder = load!(CERTIFICATE, revoked.holder)?;
    let public_key = load!(CERTIFICATE, revoked.public_key_blake3)?;
    Ok((public_key, RevokedCertificate { holder, expires_at: LedgerTime(revoked.expires_at_ms) }))
}

pub(super) fn seen_to_proto(
    (public_key, seen): (&PublicKeyHash, &SeenCertificate),
) -> proto::SeenCertificate {
    proto::SeenCertificate {
        public_key_blake3: public_key.store(),
        holder: seen.holder.store(),
        valid_from_ms: seen.valid_from.0,
        expires_at_ms: seen.expires_at.0,
        last_used_at_ms: seen.last_used_at.0,
    }
}

pub(super) fn seen_from_proto(
    stored: &proto::SeenCertificate,
) -> Result<(PublicKeyHash, SeenCertificate), StorageError> {
    let seen = SeenCertificate {
        holder: load!(SEEN, stored.holder)?,
        valid_from: LedgerTime(stored.valid_from_ms),
        expires_at: LedgerTime(stored.expires_at_ms),
        last_used_at: LedgerTime(stored.last_used_at_ms),
    };
    Ok((load!(SEEN, stored.public_key_blake3)?, seen))
}

stored! {
    RevokedName as proto::RevokedName, "revoked name" {
        holder,
        in_every_role: every_role,
        valid_from_until: valid_from_until_ms,
    }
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
    let revoked_names = load!(KEY, record.revoked_names)?;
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
