//! The serial keys of a ledger, and the keys that a node holds.
//!
//! The ledger knows keys only by their checks. Its first series fixes the *original* key, and each
//! rotation adds one. New series use the newest, the *current* key. No key is ever removed, because
//! a series keeps the key that it was opened with.

use super::ledger::LedgerView;
use super::names::Place;
use super::serial_code::SerialKey;
use super::series::{KeyCheck, Series};
use super::totals::Totals;

/// A change of the current key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyRotation {
    pub from: KeyCheck,
    pub to: KeyCheck,
    pub place: Place,
}

/// Returns the ledger's keys from the original to the current one, or none before its first series.
///
/// # Errors
/// The view could not be read.
pub fn of_ledger<V: LedgerView>(view: &V) -> Result<Vec<KeyCheck>, V::Error> {
    Ok(of_records(&view.totals()?, view.first_series()?.as_ref()))
}

/// Like [`of_ledger`], from records that are already read. `any_series` matters only before the
/// first rotation, when all series have the same key.
#[must_use]
pub fn of_records(totals: &Totals, any_series: Option<&Series>) -> Vec<KeyCheck> {
    let rotations = &totals.key_rotations;
    let original =
        rotations.first().map(|first| first.from).or(any_series.map(|series| series.key_check));
    original.into_iter().chain(rotations.iter().map(|rotation| rotation.to)).collect()
}

/// The secret keys of one node. The ring is never empty, and has no duplicates. The ledger decides
/// which series uses which key.
#[derive(Debug, Clone)]
pub struct KeyRing(Vec<(KeyCheck, SerialKey)>);

impl KeyRing {
    #[must_use]
    pub fn new(key: SerialKey) -> Self {
        Self(vec![(key.key_check(), key)])
    }

    /// Adds a key. Returns false if the ring already has it.
    pub fn insert(&mut self, key: SerialKey) -> bool {
        let is_new = !self.holds(key.key_check());
        if is_new {
            self.0.push((key.key_check(), key));
        }
        is_new
    }

    #[must_use]
    pub fn get(&self, check: KeyCheck) -> Option<&SerialKey> {
        self.0.iter().find_map(|(held, key)| (*held == check).then_some(key))
    }

    #[must_use]
    pub fn holds(&self, check: KeyCheck) -> bool {
        self.get(check).is_some()
    }

    /// Returns those of `needed` that the ring does not have.
    #[must_use]
    pub fn missing(&self, needed: &[KeyCheck]) -> Vec<KeyCheck> {
        needed.iter().copied().filter(|check| !self.holds(*check)).collect()
    }

    /// The key that the ring was created with.
    #[must_use]
    pub fn first(&self) -> &SerialKey {
        &self.0[0].1
    }

    pub fn keys(&self) -> impl Iterator<Item = &SerialKey> {
        self.0.iter().map(|(_, key)| key)
    }

    #[must_use]
    pub fn checks(&self) -> Vec<KeyCheck> {
        self.0.iter().map(|(check, _)| *check).collect()
    }
}
