//! The records of one kind in an overlay, with their values before the latest edits.

use std::hash::Hash;

use super::Edit;
use super::fingerprint_map::FingerprintMap;
use crate::decision::Change;

/// The records of one kind that were looked at.
#[derive(Debug)]
pub(super) struct Table<K, R> {
    slots: FingerprintMap<K, Slot<R>>,
    /// The positions of the slots that were edited since edits were last taken.
    edited: Vec<usize>,
}

/// The record under one key. Records are boxed, because they are large and many keys have none.
#[derive(Debug)]
struct Slot<R> {
    now: Option<Box<R>>,
    /// The record's value when edits were last taken. `None` if it has not been edited since.
    before: Option<Option<Box<R>>>,
    /// The record was edited in this overlay, so the base's value is out of date.
    differs: bool,
}

impl<K, R> Default for Table<K, R> {
    fn default() -> Self {
        Self { slots: FingerprintMap::default(), edited: Vec::new() }
    }
}

impl<K: Ord + Hash + Clone, R: Clone> Table<K, R> {
    fn position<E>(
        &mut self,
        key: &K,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<usize, E> {
        if let Some(position) = self.slots.position(key) {
            return Ok(position);
        }
        let now = read(key)?.map(Box::new);
        Ok(self.slots.push(key.clone(), Slot { now, before: None, differs: false }))
    }

    pub(super) fn get_ref<E>(
        &mut self,
        key: &K,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<Option<&R>, E> {
        let position = self.position(key, read)?;
        Ok(self.slots.entries()[position].1.now.as_deref())
    }

    pub(super) fn get<E>(
        &mut self,
        key: &K,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<Option<R>, E> {
        Ok(self.get_ref(key, read)?.cloned())
    }

    pub(super) fn put<E>(
        &mut self,
        key: K,
        record: R,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<(), E> {
        let position = self.position(&key, read)?;
        let slot = self.edited_slot(position);
        match slot.now.as_deref_mut() {
            Some(now) => *now = record,
            None => slot.now = Some(Box::new(record)),
        }
        Ok(())
    }

    pub(super) fn remove<E>(
        &mut self,
        key: &K,
        read: impl FnOnce(&K) -> Result<Option<R>, E>,
    ) -> Result<(), E> {
        let position = self.position(key, read)?;
        self.edited_slot(position).now = None;
        Ok(())
    }

    /// Marks a slot as edited. The caller must give it its new value.
    fn edited_slot(&mut self, position: usize) -> &mut Slot<R> {
        let slot = self.slots.value_mut(position);
        if slot.before.is_none() {
            slot.before = Some(slot.now.take());
            self.edited.push(position);
        }
        slot.differs = true;
        slot
    }

    /// Like [`Self::take_edits_and_removals`], for a table whose records are never removed.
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

    /// Visits the edits since the last call, sorted by key. With `is_last_use`, it skips the sort
    /// and moves the records out instead of copying them. A record that was added and then removed
    /// is not visited.
    pub(super) fn take_edits_and_removals(
        &mut self,
        is_last_use: bool,
        visit: &mut dyn FnMut(Edit),
        change: impl Fn(R) -> Change,
        removal: impl Fn(K) -> Change,
    ) {
        if !is_last_use {
            let entries = self.slots.entries();
            self.edited.sort_unstable_by_key(|position| &entries[*position].0);
        }
        for position in self.edited.drain(..) {
            let slot = self.slots.value_mut(position);
            let before = slot.before.take().expect("what was edited has a value before");
            let now = if is_last_use { slot.now.take() } else { slot.now.clone() };
            if before.is_some() || now.is_some() {
                visit(Edit {
                    before: before.map(|record| change(*record)),
                    after: match now {
                        Some(record) => change(*record),
                        None => removal(self.slots.entries()[position].0.clone()),
                    },
                });
            }
        }
    }

    pub(super) fn reserve(&mut self, records: usize) {
        self.slots.reserve(records);
    }

    /// The number of records that were looked at.
    pub(super) fn len(&self) -> usize {
        self.slots.entries().len()
    }

    /// Whether this overlay has edited the record.
    pub(super) fn differs(&self, key: &K) -> bool {
        self.slots.get(key).is_some_and(|slot| slot.differs)
    }

    /// Returns the records that this overlay has edited, in no particular order.
    pub(super) fn differing(&self) -> impl Iterator<Item = &R> {
        let slots = self.slots.entries().iter().map(|(_, slot)| slot);
        slots.filter(|slot| slot.differs).filter_map(|slot| slot.now.as_deref())
    }
}
