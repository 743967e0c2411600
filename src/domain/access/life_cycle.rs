//! Life cycle of credentials: their expiry and last use, and revocation by name.
//!
//! The cluster does not know a certificate until it is used. Revoking a name therefore refuses each
//! certificate of that name whose validity began before a cutoff time. If a CA backdates its
//! certificates, more of them are refused, never fewer.

use std::collections::BTreeMap;

use super::certificates::SeenCertificate;
use super::{AccessRefusal, AccessState, ApiKey, KeyId, PublicKeyHash};
use crate::limits::{REVOKED_NAME_MARGIN_MS, REVOKED_NAMES_MAX};
use crate::{Caller, FeatureLevel, LedgerTime};

/// Stands in place of the role of a name that is revoked in every role.
pub const EVERY_ROLE: &str = "*";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LifeCycleChange {
    CreateExpiringKey {
        id: KeyId,
        secret: [u8; 32],
        holder: Caller,
        expires_at: LedgerTime,
    },
    /// A node accepted the key at `at`, by its own clock.
    RecordKeyUse {
        id: KeyId,
        at: LedgerTime,
    },
    /// A node accepted the certificate at its `last_used_at`, by its own clock.
    RecordCertificateUse {
        public_key: PublicKeyHash,
        seen: SeenCertificate,
    },
    /// Revokes every key and certificate of a name.
    RevokeName(RevokedName),
}

impl LifeCycleChange {
    pub(super) const fn level(&self) -> FeatureLevel {
        match self {
            Self::RecordCertificateUse { .. } => FeatureLevel::SIX,
            Self::RevokeName(revoked) if revoked.in_every_role => FeatureLevel::SIX,
            Self::CreateExpiringKey { .. } | Self::RecordKeyUse { .. } | Self::RevokeName(_) => {
                FeatureLevel::TWO
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RevokedName {
    /// Only the holder's role and name are compared.
    pub holder: Caller,
    /// If this is set, the holder's role is ignored.
    pub in_every_role: bool,
    /// Certificates whose validity begins at this time or earlier are refused. The command carries
    /// this time, because a restore repeats the command at an earlier ledger time.
    pub valid_from_until: LedgerTime,
}

impl RevokedName {
    /// Returns the role, which may be [`EVERY_ROLE`], and the name.
    pub fn role_and_name(&self) -> (&'static str, &str) {
        let role = if self.in_every_role { EVERY_ROLE } else { self.holder.role.name() };
        (role, self.holder.name())
    }

    fn covers(&self, caller: &Caller) -> bool {
        caller.name() == self.holder.name()
            && (self.in_every_role || caller.role == self.holder.role)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LifeCycles {
    pub expiries: BTreeMap<KeyId, LedgerTime>,
    pub last_uses: BTreeMap<KeyId, LedgerTime>,
    /// Sorted by role and name.
    pub revoked_names: Vec<RevokedName>,
}

impl LifeCycles {
    pub(super) fn find(&self, role_and_name: (&str, &str)) -> Result<usize, usize> {
        self.revoked_names.binary_search_by(|revoked| revoked.role_and_name().cmp(&role_and_name))
    }

    pub(super) fn forget_key(&mut self, id: KeyId) {
        self.expiries.remove(&id);
        self.last_uses.remove(&id);
    }
}

impl AccessState {
    pub(super) fn apply_to_life_cycle(
        &mut self,
        change: LifeCycleChange,
        now: LedgerTime,
    ) -> Result<(), AccessRefusal> {
        match change {
            LifeCycleChange::CreateExpiringKey { id, secret, holder, expires_at } => self.create(
                id,
                ApiKey { secret, holder, created_at: now, revoked_at: None },
                Some(expires_at),
            ),
            LifeCycleChange::RecordKeyUse { id, at } => {
                let created_at = self.keys.get(&id).ok_or(AccessRefusal::KeyUnknown)?.created_at;
                // A node's clock may be wrong in either direction, so the last use never moves back
                // and never passes the ledger time.
                let last_use = self.life_cycles.last_uses.entry(id).or_insert(created_at);
                *last_use = at.min(now).max(*last_use);
                Ok(())
            }
            LifeCycleChange::RecordCertificateUse { public_key, seen } => {
                self.record_certificate_use(public_key, seen, now);
                Ok(())
            }
            LifeCycleChange::RevokeName(revoked) => self.revoke_name(revoked, now),
        }
    }

    fn revoke_name(&mut self, revoked: RevokedName, now: LedgerTime) -> Result<(), AccessRefusal> {
        // The command's time comes from the leader's clock, which may be slow. So the cutoff is at
        // least the ledger time plus a margin.
        let earliest_cutoff = LedgerTime(now.0.saturating_add(REVOKED_NAME_MARGIN_MS));
        let until = revoked.valid_from_until.max(earliest_cutoff);
        let found = self.life_cycles.find(revoked.role_and_name());
        let names = &mut self.life_cycles.revoked_names;
        match found {
            Ok(index) => names[index].valid_from_until = names[index].valid_from_until.max(until),
            Err(_) if names.len() >= REVOKED_NAMES_MAX => return Err(AccessRefusal::KeysFull),
            Err(index) => names.insert(index, RevokedName { valid_from_until: until, ..revoked }),
        }
        for key in self.keys.values_mut().filter(|key| revoked.covers(&key.holder)) {
            key.revoked_at.get_or_insert(now);
        }
        Ok(())
    }

    /// Returns the first instant at which the key is invalid, or `None` if it has no expiry.
    pub fn expiry_of(&self, id: &KeyId) -> Option<LedgerTime> {
        self.life_cycles.expiries.get(id).copied()
    }

    pub fn last_use_of(&self, id: &KeyId) -> Option<LedgerTime> {
        self.life_cycles.last_uses.get(id).copied()
    }

    /// The keys that are valid at `now` and will expire, with their expiries.
    pub fn expiring_keys(
        &self,
        now: LedgerTime,
    ) -> impl Iterator<Item = (&KeyId, &ApiKey, LedgerTime)> {
        let keys = self.keys.iter().filter_map(|(id, key)| Some((id, key, self.expiry_of(id)?)));
        keys.filter(move |(_, key, expires_at)| key.revoked_at.is_none() && now < *expires_at)
    }

    /// Returns the latest [`RevokedName::valid_from_until`] that applies to the holder, if any.
    pub fn name_revoked_until(&self, holder: &Caller) -> Option<LedgerTime> {
        let roles = [holder.role.name(), EVERY_ROLE].into_iter();
        let found = roles.filter_map(|role| self.life_cycles.find((role, holder.name())).ok());
        found.map(|index| self.life_cycles.revoked_names[index].valid_from_until).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::AccessChange;
    use crate::limits::API_KEYS_MAX;
    use crate::{Credential, Role};

    fn holder(role: Role, name: &str) -> Caller {
        Caller::new(role, name, Credential::ApiKey).unwrap()
    }

    fn id(number: usize) -> KeyId {
        (number as u64).to_be_bytes()
    }

    fn create(number: usize, holder: Caller, expires_at: u64) -> AccessChange {
        let expires_at = LedgerTime(expires_at);
        LifeCycleChange::CreateExpiringKey { id: id(number), secret: [1; 32], holder, expires_at }
            .into()
    }

    fn revoke(holder: Caller, until: u64) -> AccessChange {
        let valid_from_until = LedgerTime(until);
        LifeCycleChange::RevokeName(RevokedName { holder, in_every_role: false, valid_from_until })
            .into()
    }

    #[test]
    fn expired_key_makes_room_and_a_repeat_cannot_change_the_expiry() {
        let mut state = AccessState::default();
        let desk = holder(Role::Clerk, "desk");
        let mut apply = |change, now| state.apply(change, LedgerTime(now));
        assert!(
            (0..API_KEYS_MAX)
                .all(|number| apply(create(number, desk, 1_000 - number as u64), 5).is_ok())
        );
        assert_eq!(apply(create(0, desk, 1_000), 6), Ok(()));
        let for_good = AccessChange::CreateKey { id: id(0), secret: [1; 32], holder: desk };
        assert_eq!(
            [apply(create(0, desk, 2_000), 6), apply(for_good, 6)],
            [Err(AccessRefusal::KeyIdReused); 2]
        );
        let last = API_KEYS_MAX - 1;
        let first_expiry = 1_001 - API_KEYS_MAX as u64;
        apply(LifeCycleChange::RecordKeyUse { id: id(last), at: LedgerTime(6) }.into(), 6).unwrap();
        assert_eq!(
            apply(create(API_KEYS_MAX, desk, 9_000), first_expiry - 1),
            Err(AccessRefusal::KeysFull)
        );
        assert_eq!(apply(create(API_KEYS_MAX, desk, 9_000), first_expiry), Ok(()));
        assert_eq!(
            (state.keys.get(&id(last)), state.expiry_of(&id(last)), state.last_use_of(&id(last))),
            (None, None, None)
        );
        assert_eq!(
            state.expiring_keys(LedgerTime(1_000)).map(|(id, ..)| *id).collect::<Vec<_>>(),
            [id(API_KEYS_MAX)]
        );
    }

    #[test]
    fn last_use_never_falls_and_is_never_in_the_future() {
        let mut state = AccessState::default();
        state.apply(create(1, holder(Role::Clerk, "desk"), 9_000), LedgerTime(10)).unwrap();
        assert_eq!(state.last_use_of(&id(1)), None);
        for (at, now, last_use) in [(2, 20, 10), (25, 30, 25), (15, 40, 25), (8_000, 50, 50)] {
            state
                .apply(
                    LifeCycleChange::RecordKeyUse { id: id(1), at: LedgerTime(at) }.into(),
                    LedgerTime(now),
                )
                .unwrap();
            assert_eq!(state.last_use_of(&id(1)), Some(LedgerTime(last_use)));
        }
    }

    #[test]
    fn revoked_name_takes_its_own_keys_and_its_time_only_rises() {
        let mut state = AccessState::default();
        let shop = holder(Role::Portal, "shop");
        let holders = [
            shop,
            shop.with_accounts(Some("web-")).unwrap(),
            holder(Role::Clerk, "shop"),
            holder(Role::Portal, "s"),
        ];
        holders.into_iter().enumerate().for_each(|(number, it)| {
            state.apply(create(number, it, 9_000), LedgerTime(1)).unwrap()
        });
        let margin = REVOKED_NAME_MARGIN_MS;
        for (given, now, until) in
            [(0, 5, margin + 5), (2 * margin, 6, 2 * margin), (0, 7, 2 * margin)]
        {
            state.apply(revoke(shop, given), LedgerTime(now)).unwrap();
            assert_eq!(state.name_revoked_until(&shop), Some(LedgerTime(until)));
        }
        state.apply(create(4, shop, 9_000), LedgerTime(8)).unwrap();
        let revoked: Vec<_> =
            state.keys.values().map(|key| key.revoked_at.map(|at| at.0)).collect();
        assert_eq!(revoked, [Some(5), Some(5), None, None, None]);
        assert_eq!(state.check_applied(revoke(shop, 0)), Ok(()), "although it has a new key");
    }

    #[test]
    fn name_is_revoked_in_every_role_from_level_six() {
        let mut state = AccessState::default();
        let clerk = holder(Role::Clerk, "ani");
        let auditor = holder(Role::Auditor, "ani");
        let colleague = holder(Role::Admin, "budi");
        for (number, holder) in [clerk, auditor, colleague].into_iter().enumerate() {
            state.apply(create(number, holder, 9_000), LedgerTime(1)).unwrap();
        }
        state.apply(revoke(clerk, 0), LedgerTime(1)).unwrap();

        let valid_from_until = LedgerTime(2 * REVOKED_NAME_MARGIN_MS);
        let revoked = RevokedName { holder: clerk, in_every_role: true, valid_from_until };
        let change = AccessChange::from(LifeCycleChange::RevokeName(revoked));
        assert_eq!(state.check_applied(change), Err(AccessRefusal::KeysFull));
        state.apply(change, LedgerTime(2)).unwrap();

        assert_eq!(state.check_applied(change), Ok(()));
        assert_eq!(
            [clerk, auditor, colleague].map(|holder| state.name_revoked_until(&holder)),
            [Some(valid_from_until), Some(valid_from_until), None]
        );
        let revoked_at: Vec<_> = state.keys.values().map(|key| key.revoked_at).collect();
        assert_eq!(revoked_at, [Some(LedgerTime(1)), Some(LedgerTime(2)), None]);
        assert_eq!(revoke(clerk, 0).level(), FeatureLevel::TWO);
        assert_eq!(change.level(), FeatureLevel::SIX);
    }

    #[test]
    fn revoked_names_are_bounded_and_none_is_forgotten() {
        let mut state = AccessState::default();
        let name = |number| holder(Role::Clerk, &format!("n{number}"));
        assert!(
            (0..REVOKED_NAMES_MAX)
                .all(|number| state.apply(revoke(name(number), 0), LedgerTime(1)).is_ok())
        );
        let one_more = revoke(name(REVOKED_NAMES_MAX), 0);
        assert_eq!(
            [state.apply(one_more, LedgerTime(2)), state.check_applied(one_more)],
            [Err(AccessRefusal::KeysFull); 2]
        );
        assert!(
            (0..REVOKED_NAMES_MAX).all(|number| state.name_revoked_until(&name(number)).is_some())
        );
    }
}
