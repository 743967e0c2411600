//! Pages in key order from an index that has another order.
//!
//! The first pages of such a list walk the index and collect its keys, so they may be empty. Later
//! pages read only their own records. Memory is bounded: a walk keeps the lowest
//! [`limits::LIST_KEYS_SORTED_MAX`] keys, and a longer list walks the index again for the rest.

use std::collections::BTreeSet;
use std::ops::Bound;

use super::{Page, PageBudget};
use crate::{StorageError, limits};

/// The keys that one list keeps between its pages. All pages must use the same view and query.
#[derive(Debug)]
pub struct SortedKeys {
    keys: BTreeSet<Vec<u8>>,
    keys_max: usize,
    /// No key before this one is kept.
    start: Vec<u8>,
    /// The lowest key that did not fit, if any.
    end: Option<Vec<u8>>,
    /// The position at which the walk continues, or `None` once it is complete.
    walk_from: Option<Vec<u8>>,
}

impl Default for SortedKeys {
    fn default() -> Self {
        Self::starting_at(&[], limits::LIST_KEYS_SORTED_MAX)
    }
}

impl SortedKeys {
    fn starting_at(start: &[u8], keys_max: usize) -> Self {
        Self {
            keys: BTreeSet::new(),
            keys_max,
            start: start.to_vec(),
            end: None,
            walk_from: Some(Vec::new()),
        }
    }

    /// Whether any keys are in memory.
    pub fn has_keys(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Whether the walk must continue before the list can return a record.
    pub const fn is_walking(&self) -> bool {
        self.walk_from.is_some()
    }

    /// Returns up to `size` records, starting at the key `from`. `walk` pages through the keys of
    /// the whole list in any order. `pick` reads and filters the record of one key.
    pub(super) fn page<R>(
        &mut self,
        from: &[u8],
        size: usize,
        walk: impl FnOnce(&[u8]) -> Result<Page<Vec<u8>>, StorageError>,
        pick: impl Fn(&[u8]) -> Result<Option<R>, StorageError>,
    ) -> Result<Page<R>, StorageError> {
        if !self.covers(from) {
            *self = Self::starting_at(from, self.keys_max);
        }
        if let Some(walk_from) = &self.walk_from {
            let walked = walk(walk_from)?;
            for key in walked.records {
                self.insert(key);
            }
            self.walk_from = walked.next;
        }
        // An unfinished walk may still find a lower key. The keys that it has found may also have
        // displaced all those from `from` on.
        if self.walk_from.is_some() || !self.covers(from) {
            return Ok(Page { records: Vec::new(), next: Some(from.to_vec()) });
        }

        let mut records = Vec::new();
        let mut budget = PageBudget::new();
        for key in self.keys.range::<[u8], _>((Bound::Included(from), Bound::Unbounded)) {
            if records.len() == size || !budget.spend() {
                return Ok(Page { records, next: Some(key.clone()) });
            }
            records.extend(pick(key)?);
        }

        let next = self.end.clone();
        if next.is_none() {
            // Free the keys. A client that asks for the last page again pays for another walk.
            *self = Self::starting_at(from, self.keys_max);
        }
        Ok(Page { records, next })
    }

    /// Returns whether the walk has found more keys than fit, and frees them if so. The caller must
    /// then read all further pages in another way.
    pub(super) fn discard_if_overflowed(&mut self) -> bool {
        if self.end.is_some() {
            self.keys.clear();
        }
        self.end.is_some()
    }

    fn covers(&self, key: &[u8]) -> bool {
        self.start.as_slice() <= key && self.end.as_deref().is_none_or(|end| key < end)
    }

    fn insert(&mut self, key: Vec<u8>) {
        if self.covers(&key) {
            self.keys.insert(key);
        }
        if self.keys.len() > self.keys_max {
            self.end = self.keys.pop_last();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys of an index, in the pages of its walk.
    const INDEX: [[u8; 3]; 3] = [[7, 2, 9], [4, 8, 1], [6, 3, 5]];

    /// Reads the list from the key `first` on. Returns its keys and the number of pages walked.
    fn list(sorted: &mut SortedKeys, first: u8) -> (Vec<u8>, usize) {
        let mut listed = Vec::new();
        let mut pages_walked = 0;
        let mut next = Some(vec![first]);
        while let Some(from) = next {
            let walk = |position: &[u8]| {
                pages_walked += 1;
                let nth = position.first().copied().unwrap_or(0);
                let records = INDEX[usize::from(nth)].map(|key| vec![key]).to_vec();
                Ok(Page { records, next: (nth < 2).then(|| vec![nth + 1]) })
            };
            let page = sorted.page(&from, 2, walk, |key| Ok(Some(key[0]))).unwrap();
            listed.extend(page.records);
            next = page.next;
        }
        (listed, pages_walked)
    }

    #[test]
    fn overflow_is_reported_from_the_first_key_that_does_not_fit() {
        let mut sorted = SortedKeys::starting_at(&[], 2);
        for (key, has_overflowed) in [(7, false), (2, false), (9, true)] {
            sorted.insert(vec![key]);
            assert_eq!(sorted.discard_if_overflowed(), has_overflowed);
        }
        assert!(sorted.keys.is_empty() && sorted.discard_if_overflowed());
    }

    #[test]
    fn index_is_walked_once_for_as_many_keys_as_fit() {
        for (keys_max, walks) in [(9, 1), (8, 2), (3, 3), (1, 9)] {
            let mut sorted = SortedKeys::starting_at(&[], keys_max);
            assert_eq!(list(&mut sorted, 0), ((1..=9).collect(), walks * INDEX.len()));
            assert!(sorted.keys.is_empty(), "the last page frees the keys");
            assert_eq!(list(&mut sorted, 9).0, [9], "the last page is repeated");
            assert_eq!(list(&mut sorted, 4).0, [4, 5, 6, 7, 8, 9], "an earlier page is repeated");
        }
    }
}
