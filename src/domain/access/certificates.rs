//! Inventory of the client certificates that the nodes have accepted, from feature level 6.
//!
//! A CA issues certificates without the cluster, so the cluster learns of each at its first use.
//! The inventory grants nothing: a node accepts a certificate whether or not it is listed.

use super::{AccessState, PublicKeyHash};
use crate::limits::API_KEYS_MAX;
use crate::{Caller, LedgerTime};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SeenCertificate {
    pub holder: Caller,
    pub valid_from: LedgerTime,
    pub expires_at: LedgerTime,
    pub last_used_at: LedgerTime,
}

impl AccessState {
    /// Records a use. Of several certificates with one public key, the last used is kept.
    pub(super) fn record_certificate_use(
        &mut self,
        public_key: PublicKeyHash,
        seen: SeenCertificate,
        now: LedgerTime,
    ) {
        // A node's clock may be wrong in either direction, so the last use never moves back and
        // never passes the ledger time.
        let last_used_at = seen.last_used_at.min(now);
        let known = self.certificates.get(&public_key);
        if known.is_some_and(|known| known.last_used_at >= last_used_at) {
            return;
        }

        // Drop the holder's expired certificates, or short-lived ones would fill the inventory.
        self.certificates.retain(|_, other| other.holder != seen.holder || now <= other.expires_at);
        self.certificates.remove(&public_key);
        if self.certificates.len() >= API_KEYS_MAX {
            self.forget_one_certificate(now);
        }
        self.certificates.insert(public_key, SeenCertificate { last_used_at, ..seen });
    }

    /// Drops the least recently used certificate, but a valid one only if all are valid.
    fn forget_one_certificate(&mut self, now: LedgerTime) {
        let ranked = self.certificates.iter().map(|(public_key, seen)| {
            (self.is_valid_certificate(public_key, seen, now), seen.last_used_at, *public_key)
        });
        if let Some((.., public_key)) = ranked.min() {
            self.certificates.remove(&public_key);
        }
    }

    pub(super) fn is_valid_certificate(
        &self,
        public_key: &PublicKeyHash,
        seen: &SeenCertificate,
        now: LedgerTime,
    ) -> bool {
        let is_revoked = self.revoked_certificates.contains_key(public_key)
            || self.name_revoked_until(&seen.holder).is_some_and(|until| seen.valid_from <= until);
        // A certificate is still valid at the instant of its expiry.
        !is_revoked && now <= seen.expires_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Credential, Role};

    fn public_key(number: usize) -> PublicKeyHash {
        *blake3::hash(&number.to_be_bytes()).as_bytes()
    }

    fn seen(name: &str, expires_at: u64, last_used_at: u64) -> SeenCertificate {
        SeenCertificate {
            holder: Caller::new(Role::Clerk, name, Credential::Certificate).unwrap(),
            valid_from: LedgerTime(0),
            expires_at: LedgerTime(expires_at),
            last_used_at: LedgerTime(last_used_at),
        }
    }

    #[test]
    fn last_use_never_falls_and_is_never_in_the_future() {
        let mut state = AccessState::default();
        for (at, now, last_use) in [(25, 30, 25), (15, 40, 25), (8_000, 50, 50)] {
            state.record_certificate_use(public_key(1), seen("desk", 9_000, at), LedgerTime(now));
            assert_eq!(state.certificates[&public_key(1)], seen("desk", 9_000, last_use));
        }
    }

    #[test]
    fn renewal_replaces_only_the_expired_certificates_of_its_holder() {
        let mut state = AccessState::default();
        let earlier = [seen("desk", 19, 10), seen("desk", 20, 10), seen("other", 19, 10)];
        for (number, certificate) in earlier.into_iter().enumerate() {
            state.record_certificate_use(public_key(number), certificate, LedgerTime(10));
        }

        state.record_certificate_use(public_key(3), seen("desk", 90, 20), LedgerTime(20));

        let kept = [0, 1, 2, 3].map(|number| state.certificates.contains_key(&public_key(number)));
        assert_eq!(kept, [false, true, true, true]);
    }

    #[test]
    fn full_inventory_drops_an_expired_certificate_and_then_the_least_recently_used() {
        let mut state = AccessState::default();
        let now = LedgerTime(1_000);
        let expired = 7;
        for number in 0..API_KEYS_MAX {
            let expires_at = if number == expired { 999 } else { 9_000 };
            let certificate = seen(&format!("n{number}"), expires_at, number as u64);
            state.record_certificate_use(public_key(number), certificate, now);
        }

        for (added, dropped) in [(API_KEYS_MAX, expired), (API_KEYS_MAX + 1, 0)] {
            assert!(state.certificates.contains_key(&public_key(dropped)));
            state.record_certificate_use(public_key(added), seen("new", 9_000, 1_000), now);
            assert!(!state.certificates.contains_key(&public_key(dropped)));
            assert_eq!(state.certificates.len(), API_KEYS_MAX);
        }
    }
}
