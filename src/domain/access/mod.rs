//! API keys and client certificates: replicated state of the cluster, like its join tokens.
//!
//! A key's secret has 256 random bits, so its plain hash is safe to store and to export.

pub mod certificates;
pub mod life_cycle;
pub mod node_keys;

use std::collections::BTreeMap;

use self::certificates::SeenCertificate;
use self::life_cycle::{LifeCycleChange, LifeCycles};
use self::node_keys::{NodeKeyChange, NodeKeys};
use crate::limits::{API_KEYS_MAX, REVOKED_NAMES_MAX};
use crate::portal::PortalAccounts;
use crate::{Caller, FeatureLevel, LedgerTime, Role};

/// Chosen by the caller that creates the key. It is not secret.
pub type KeyId = [u8; 8];
/// The BLAKE3 hash of a certificate's public key. It identifies the certificate, because a public
/// key has only one encoding, whereas a signature may have several.
pub type PublicKeyHash = [u8; 32];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessChange {
    /// `secret` is the BLAKE3 hash of the key's secret.
    CreateKey {
        id: KeyId,
        secret: [u8; 32],
        holder: Caller,
    },
    RevokeKey {
        id: KeyId,
    },
    RevokeCertificate {
        public_key: PublicKeyHash,
        revoked: RevokedCertificate,
    },
    LifeCycle(LifeCycleChange),
    NodeKey(NodeKeyChange),
}

impl From<LifeCycleChange> for AccessChange {
    fn from(change: LifeCycleChange) -> Self {
        Self::LifeCycle(change)
    }
}

impl AccessChange {
    /// The lowest feature level whose log can hold the change.
    pub const fn level(&self) -> FeatureLevel {
        match self {
            Self::CreateKey { holder, .. } => holder.level(),
            Self::RevokeCertificate { revoked, .. } => revoked.holder.level(),
            Self::RevokeKey { .. } => FeatureLevel::ONE,
            Self::LifeCycle(change) => change.level(),
            Self::NodeKey(_) => FeatureLevel::TWO,
        }
    }

    pub const fn is_revocation(&self) -> bool {
        match self {
            Self::RevokeKey { .. } | Self::RevokeCertificate { .. } => true,
            Self::LifeCycle(change) => match change {
                LifeCycleChange::RevokeName(_) => true,
                LifeCycleChange::CreateExpiringKey { .. }
                | LifeCycleChange::RecordKeyUse { .. }
                | LifeCycleChange::RecordCertificateUse { .. } => false,
            },
            Self::NodeKey(change) => change.presented_by.is_none(),
            Self::CreateKey { .. } => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiKey {
    pub secret: [u8; 32],
    pub holder: Caller,
    pub created_at: LedgerTime,
    pub revoked_at: Option<LedgerTime>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RevokedCertificate {
    pub holder: Caller,
    pub expires_at: LedgerTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AccessRefusal {
    #[error("no key has this id")]
    KeyUnknown,
    #[error("the id belongs to another key, or to one that is revoked")]
    KeyIdReused,
    #[error(
        "the limit of {API_KEYS_MAX} keys in use, {API_KEYS_MAX} revoked certificates or \
         {REVOKED_NAMES_MAX} revoked names is reached"
    )]
    KeysFull,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessState {
    /// A revoked or expired key is removed only when the map is full and a new key is created.
    pub keys: BTreeMap<KeyId, ApiKey>,
    pub certificates: BTreeMap<PublicKeyHash, SeenCertificate>,
    pub revoked_certificates: BTreeMap<PublicKeyHash, RevokedCertificate>,
    pub life_cycles: LifeCycles,
    pub node_keys: NodeKeys,
}

impl AccessState {
    /// Applies a change at the ledger time `now`. Every change is idempotent.
    ///
    /// # Errors
    /// The change is refused, and has no effect.
    pub fn apply(&mut self, change: AccessChange, now: LedgerTime) -> Result<(), AccessRefusal> {
        match change {
            AccessChange::CreateKey { id, secret, holder } => {
                self.create(
                    id,
                    ApiKey { secret, holder, created_at: now, revoked_at: None },
                    None,
                )?;
            }
            AccessChange::RevokeKey { id } => {
                self.keys
                    .get_mut(&id)
                    .ok_or(AccessRefusal::KeyUnknown)?
                    .revoked_at
                    .get_or_insert(now);
            }
            AccessChange::RevokeCertificate { public_key, revoked } => {
                let revoked_certificates = &mut self.revoked_certificates;
                if revoked_certificates.len() >= API_KEYS_MAX
                    && !revoked_certificates.contains_key(&public_key)
                {
                    let expired = revoked_certificates
                        .iter()
                        .find(|(_, other)| other.expires_at < now)
                        .map(|(hash, _)| *hash);
                    revoked_certificates.remove(&expired.ok_or(AccessRefusal::KeysFull)?);
                }
                let known = revoked_certificates.entry(public_key).or_insert(revoked);
                known.expires_at = known.expires_at.max(revoked.expires_at);
            }
            AccessChange::LifeCycle(change) => self.apply_to_life_cycle(change, now)?,
            AccessChange::NodeKey(change) => self.node_keys.apply(change, now),
        }
        Ok(())
    }

    /// Checks whether `change` took effect, right after it was applied. If it did not, returns the
    /// reason why it was refused.
    pub fn check_applied(&self, change: AccessChange) -> Result<(), AccessRefusal> {
        let took_effect = match change {
            AccessChange::NodeKey(_) => true,
            AccessChange::LifeCycle(LifeCycleChange::RevokeName(revoked)) => {
                self.life_cycles.find(revoked.role_and_name()).is_ok()
            }
            // If such a change took effect, applying it again succeeds and changes nothing.
            AccessChange::CreateKey { .. }
            | AccessChange::RevokeKey { .. }
            | AccessChange::RevokeCertificate { .. }
            | AccessChange::LifeCycle(
                LifeCycleChange::CreateExpiringKey { .. }
                | LifeCycleChange::RecordKeyUse { .. }
                | LifeCycleChange::RecordCertificateUse { .. },
            ) => {
                let mut repeated = self.clone();
                repeated.apply(change, LedgerTime(0))?;
                repeated == *self
            }
        };
        took_effect.then_some(()).ok_or(AccessRefusal::KeysFull)
    }

    /// Returns the holder of each API key that is valid at `now`.
    pub fn key_holders(&self, now: LedgerTime) -> impl Iterator<Item = &Caller> {
        let valid = self.keys.iter().filter(move |(id, key)| {
            key.revoked_at.is_none() && self.expiry_of(id).is_none_or(|at| now < at)
        });
        valid.map(|(_, key)| &key.holder)
    }

    /// Returns the accounts of each portal's key and known certificate that is valid at `now`. A
    /// portal's orders outlast its keys, so ended keys count too, except those of `asking`.
    pub fn portal_accounts(&self, asking: &str, now: LedgerTime) -> Vec<PortalAccounts> {
        let certificates = self.certificates.iter();
        let valid = certificates.filter(|(hash, seen)| self.is_valid_certificate(hash, seen, now));
        let of_others = self.keys.values().map(|key| &key.holder);
        let of_others = of_others.filter(|holder| holder.name() != asking);
        let holders =
            self.key_holders(now).chain(valid.map(|(_, seen)| &seen.holder)).chain(of_others);
        let portals = holders.filter(|holder| holder.role == Role::Portal);
        portals.map(|portal| PortalAccounts::new(portal.name(), portal.accounts())).collect()
    }

    fn create(
        &mut self,
        id: KeyId,
        key: ApiKey,
        expires_at: Option<LedgerTime>,
    ) -> Result<(), AccessRefusal> {
        if let Some(known) = self.keys.get(&id) {
            let is_repeat = ApiKey { created_at: known.created_at, ..key } == *known
                && self.expiry_of(&id) == expires_at;
            return if is_repeat { Ok(()) } else { Err(AccessRefusal::KeyIdReused) };
        }
        if self.keys.len() >= API_KEYS_MAX {
            let expired_at = |id| self.expiry_of(id).filter(|at| *at <= key.created_at);
            let ended = self.keys.iter().filter_map(|(id, known)| {
                Some((known.revoked_at.or_else(|| expired_at(id))?, *id))
            });
            let (_, oldest) = ended.min().ok_or(AccessRefusal::KeysFull)?;
            self.keys.remove(&oldest);
            self.life_cycles.forget_key(oldest);
        }
        self.keys.insert(id, key);
        self.life_cycles.expiries.extend(expires_at.map(|at| (id, at)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Credential;

    fn create(number: usize, secret: u8) -> AccessChange {
        let holder = Caller::new(Role::Clerk, "refunds", Credential::ApiKey).unwrap();
        AccessChange::CreateKey { id: (number as u64).to_be_bytes(), secret: [secret; 32], holder }
    }

    #[test]
    fn revoked_key_stays_revoked_and_makes_room() {
        let mut state = AccessState::default();
        let mut apply = |change| state.apply(change, LedgerTime(5));
        let revoke = AccessChange::RevokeKey { id: [0; 8] };
        assert_eq!(apply(revoke), Err(AccessRefusal::KeyUnknown));
        assert!((0..API_KEYS_MAX).all(|number| apply(create(number, 1)).is_ok()));
        assert_eq!(
            [apply(create(0, 1)), apply(create(0, 2))],
            [Ok(()), Err(AccessRefusal::KeyIdReused)]
        );
        assert_eq!(apply(create(API_KEYS_MAX, 1)), Err(AccessRefusal::KeysFull));
        assert_eq!(
            [apply(revoke), apply(revoke), apply(create(0, 1))],
            [Ok(()), Ok(()), Err(AccessRefusal::KeyIdReused)]
        );
        assert_eq!(apply(create(API_KEYS_MAX, 1)), Ok(()));
        assert_eq!(state.keys.len(), API_KEYS_MAX);
    }
}
