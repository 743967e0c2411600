//! The records of one kind in an overlay, with their values before the latest edits.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::Edit;
use crate::decision::Change;

/// The records of one kind that were looked at.
#[derive(Debug)]
pub(super) struct Table<K, R> {
    /// The slot of each key that was higher than all before it, as time-ordered ids are.
    ascending: Vec<(K, usize)>,
    /// The slots of the other keys.
    places: BTreeMap<K, usize>,
    /// The newest of those. A command reads a record, and then writes it.
    last_added: Option<(K, usize)>,
    /// The keys are small and move about as the tree grows; the records stay where they are.
    slots: Vec<Slot<R>>,
    /// Since edits were last taken.
    edited: Vec<(K, usize)>,
}

#[derive(Debug)]
struct Slot<R> {
    now: Option<R>,
    /// If it was edited since edits were last taken: what it was then.
    before: Option<Option<R>>,
    /// Not what the base has.
    differs: bool,
}

impl<K, R> Default for Table<K, R> {
    fn default() -> Self {
        Self {
            ascending: Vec::new(),
            places: BTreeMap::new(),
            last_added: None,
            slots: Vec::new(),
            edited: Vec::new(),
        }
    }
}

impl<K: Ord + Clone, R: Clone> Table<K, R> {
    fn find(&self, key: &K) -> Option<usize> {
        if let Some((_, place)) = self.last_added.as_ref().filter(|(last, _)| last == key) {
            return Some(*place);
        }
        let (highest, place) = self.ascending.last()?;
        match key.cmp(highest) {
            Ordering::Greater => None,
            Ordering::Equal => Some(*place),
            Ordering::Less => match self.ascending.binary_search_by(|(other, _)| other.cmp(key)) {
                Ok(at) => Some(self.ascending[at].1),
                Err(_) => self.places.get(key).copied(),
            },
        }
    }

    fn place<E>(
        &mut self,
        key: &K,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<usize, E> {
        if let Some(place) = self.find(key) {
            return Ok(place);
        }
        Ok(self.add(key, read(key)?))
    }

    /// Kept out of [`Self::place`], which is compiled again for each closure that it is given.
    #[inline(never)]
    fn add(&mut self, key: &K, record: Option<R>) -> usize {
        let place = self.slots.len();
        self.slots.push(Slot { now: record, before: None, differs: false });
        if self.ascending.last().is_none_or(|(highest, _)| key > highest) {
            self.ascending.push((key.clone(), place));
        } else {
            self.places.insert(key.clone(), place);
            self.last_added = Some((key.clone(), place));
        }
        place
    }

    pub(super) fn get<E>(
        &mut self,
        key: &K,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<Option<R>, E> {
        let place = self.place(key, read)?;
        Ok(self.slots[place].now.clone())
    }

    pub(super) fn put<E>(
        &mut self,
        key: K,
        record: R,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<(), E> {
        self.set(key, Some(record), read)
    }

    pub(super) fn set<E>(
        &mut self,
        key: K,
        record: Option<R>,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<(), E> {
        let place = self.place(&key, read)?;
        let slot = &mut self.slots[place];
        if slot.before.is_none() {
            slot.before = Some(slot.now.take());
            self.edited.push((key, place));
        }
        slot.now = record;
        slot.differs = true;
        Ok(())
    }

    /// For a table whose records are never removed.
    pub(super) fn take_edits(
        &mut self,
        is_last_use: bool,
        visit: &mut dyn FnMut(Edit),
        change: impl Fn(R) -> Change,
    ) {
        self.take_edits_and_removals(is_last_use, visit, change, |_| {
            unreachable!("these records are never removed")
        });
    }

    /// By key, except on the table's last use, which also moves the records out. A record that was
    /// added and removed again is no edit.
    pub(super) fn take_edits_and_removals(
        &mut self,
        is_last_use: bool,
        visit: &mut dyn FnMut(Edit),
        change: impl Fn(R) -> Change,
        removal: impl Fn(K) -> Change,
    ) {
        if !is_last_use {
            self.edited.sort_unstable();
        }
        for (key, place) in self.edited.drain(..) {
            let slot = &mut self.slots[place];
            let before = slot.before.take().expect("what was edited has a value before");
            let now = if is_last_use { slot.now.take() } else { slot.now.clone() };
            if before.is_some() || now.is_some() {
                visit(Edit {
                    before: before.map(&change),
                    after: now.map_or_else(|| removal(key), &change),
                });
            }
        }
    }

    pub(super) fn reserve(&mut self, records: usize) {
        self.slots.reserve(records);
    }

    /// The number of records that were looked at.
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    /// The record is not as the base has it.
    pub(super) fn differs(&self, key: &K) -> bool {
        self.find(key).is_some_and(|place| self.slots[place].differs)
    }

    /// Records that are not as the base has them, in no order that means anything.
    pub(super) fn differing(&self) -> impl Iterator<Item = &R> {
        self.slots.iter().filter(|slot| slot.differs).filter_map(|slot| slot.now.as_ref())
    }
}
