//! Map that keeps its entries in the order of their insertion, and finds them by fingerprint.
//!
//! A search in a tree of a batch's accounts or payment ids would compare dozens of strings. This
//! map is faster, because it compares integer fingerprints and then a single key. Collisions change
//! no result, and a look-up takes logarithmic time even if a caller chooses colliding keys.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

#[derive(Debug)]
pub(super) struct FingerprintMap<K, V> {
    entries: Vec<(K, V)>,
    /// The position of the first key with each fingerprint.
    by_fingerprint: BTreeMap<u64, usize>,
    /// The positions of the other keys.
    colliding: BTreeMap<K, usize>,
}

impl<K, V> Default for FingerprintMap<K, V> {
    fn default() -> Self {
        Self { entries: Vec::new(), by_fingerprint: BTreeMap::new(), colliding: BTreeMap::new() }
    }
}

impl<K: Ord + Hash + Clone, V> FingerprintMap<K, V> {
    pub(super) fn position(&self, key: &K) -> Option<usize> {
        // Try the newest entry first, because a command usually writes the record that it just
        // read.
        let newest = self.entries.len().checked_sub(1)?;
        if self.entries[newest].0 == *key {
            return Some(newest);
        }
        let first = *self.by_fingerprint.get(&fingerprint(key))?;
        if self.entries[first].0 == *key { Some(first) } else { self.colliding.get(key).copied() }
    }

    /// Adds a key that the map lacks, and returns its position.
    pub(super) fn push(&mut self, key: K, value: V) -> usize {
        let position = self.entries.len();
        let first = *self.by_fingerprint.entry(fingerprint(&key)).or_insert(position);
        if first != position {
            self.colliding.insert(key.clone(), position);
        }
        self.entries.push((key, value));
        position
    }

    pub(super) fn get(&self, key: &K) -> Option<&V> {
        self.position(key).map(|position| &self.entries[position].1)
    }

    pub(super) fn insert(&mut self, key: K, value: V) {
        if let Some(position) = self.position(&key) {
            self.entries[position].1 = value;
        } else {
            self.push(key, value);
        }
    }

    pub(super) fn entries(&self) -> &[(K, V)] {
        &self.entries
    }

    pub(super) fn value_mut(&mut self, position: usize) -> &mut V {
        &mut self.entries[position].1
    }

    pub(super) fn reserve(&mut self, entries: usize) {
        self.entries.reserve(entries);
    }
}

fn fingerprint(key: &impl Hash) -> u64 {
    let mut hasher = MultiplicativeHasher(0);
    key.hash(&mut hasher);
    hasher.finish()
}

struct MultiplicativeHasher(u64);

impl Hasher for MultiplicativeHasher {
    #[inline]
    fn write(&mut self, mut bytes: &[u8]) {
        while let Some((word, rest)) = bytes.split_first_chunk::<8>() {
            self.write_u64(u64::from_le_bytes(*word));
            bytes = rest;
        }
        self.write_u64(bytes.iter().fold(0_u64, |word, byte| (word << 8) | u64::from(*byte)));
    }

    #[inline]
    fn write_u64(&mut self, word: u64) {
        // The factor is 2^64 divided by the golden ratio.
        self.0 = (self.0 ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(32);
    }

    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
    struct Colliding(u32);

    impl Hash for Colliding {
        fn hash<H: Hasher>(&self, hasher: &mut H) {
            hasher.write_u32(self.0 % 3);
        }
    }

    #[test]
    fn keys_with_one_fingerprint_stay_distinct() {
        let mut map = FingerprintMap::default();
        let mut model = BTreeMap::new();
        for value in 0..100_u32 {
            let key = value * value % 23;
            map.insert(Colliding(key), value);
            model.insert(key, value);
            assert!((0..23).all(|key| map.get(&Colliding(key)) == model.get(&key)));
            assert_eq!(map.entries().len(), model.len());
        }
    }
}
