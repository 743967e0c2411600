//! The records of one kind in an overlay, with their values before the latest edits.

use std::borrow::Borrow;

use super::fingerprint_map::FingerprintMap;
use super::kinds::Change;
use super::record::{LookUp, Record};

/// The old and the new value of one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    /// None if the record is new.
    pub before: Option<Change>,
    pub after: Change,
}

/// The records of one kind that were looked at.
#[derive(Debug)]
pub struct Table<R: Record> {
    slots: FingerprintMap<R::Key, Slot<R>>,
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

impl<R: Record> Default for Table<R> {
    fn default() -> Self {
        Self { slots: FingerprintMap::default(), edited: Vec::new() }
    }
}

impl<R: Record> Table<R> {
    /// Returns the position of the key's slot. A new slot gets its record from `base`.
    fn position<V: LookUp<R>>(&mut self, base: &V, key: &R::Key) -> Result<usize, V::Error> {
        match self.slots.position(key) {
            Some(position) => Ok(position),
            None => Ok(self.push(key, base.look_up(key)?)),
        }
    }

    fn push(&mut self, key: &R::Key, in_base: Option<R>) -> usize {
        let slot = Slot { now: in_base.map(Box::new), before: None, differs: false };
        self.slots.push(key.clone(), slot)
    }

    fn at(&self, position: usize) -> Option<&R> {
        self.slots.entries()[position].1.now.as_deref()
    }

    pub(super) fn get<V: LookUp<R>>(
        &mut self,
        base: &V,
        key: &R::Key,
    ) -> Result<Option<&R>, V::Error> {
        let position = self.position(base, key)?;
        Ok(self.at(position))
    }

    /// Like [`Self::get`], for a record that an index of the base has already returned.
    pub(super) fn current(&mut self, key: &R::Key, in_base: R) -> Option<&R> {
        let position = self.slots.position(key).unwrap_or_else(|| self.push(key, Some(in_base)));
        self.at(position)
    }

    pub(super) fn put<V: LookUp<R>>(&mut self, base: &V, record: R) -> Result<(), V::Error> {
        let position = self.position(base, record.primary_key().borrow())?;
        let slot = self.edited_slot(position);
        match slot.now.as_deref_mut() {
            Some(now) => *now = record,
            None => slot.now = Some(Box::new(record)),
        }
        Ok(())
    }

    pub(super) fn remove<V: LookUp<R>>(&mut self, base: &V, key: &R::Key) -> Result<(), V::Error> {
        let position = self.position(base, key)?;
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

    /// Visits the edits since the last call, sorted by key. With `is_last_use`, it skips the sort
    /// and moves the records out instead of copying them. A record that was added and then removed
    /// is not visited.
    pub(super) fn take_edits(&mut self, is_last_use: bool, visit: &mut dyn FnMut(Edit)) {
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
                    before: before.map(|record| (*record).into_change()),
                    after: match now {
                        Some(record) => (*record).into_change(),
                        None => {
                            let removal = R::REMOVAL.expect("only a removal empties a slot");
                            removal(self.slots.entries()[position].0.clone())
                        }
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
    pub(super) fn differs(&self, key: &R::Key) -> bool {
        self.slots.get(key).is_some_and(|slot| slot.differs)
    }

    /// Returns the records that this overlay has edited, in no particular order.
    pub(super) fn differing(&self) -> impl Iterator<Item = &R> {
        let slots = self.slots.entries().iter().map(|(_, slot)| slot);
        slots.filter(|slot| slot.differs).filter_map(|slot| slot.now.as_deref())
    }
}
