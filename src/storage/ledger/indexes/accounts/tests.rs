//! Model tests of the index by account, against two plain lists.

use std::sync::Arc;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_domain::{AccountId, DrillId, OrderId, Place, SeriesCode};
use tempfile::TempDir;

use super::counts::Counts;
use super::plain::{self, Entry};
use super::writes::{AccountWriter, Event};
use super::{AccountIndex, Placed, Unused};
use crate::keys::{self, Table};
use crate::ledger::buffer::{BufferView, WriteBuffer};
use crate::ledger::generation::Generation;
use crate::ledger::indexes::derive::for_each_row;
use crate::ledger::source::{Layers, Records};
use crate::{MemoryBudget, count_reads, limits};

/// The index of one account, with its model.
struct Fixture {
    layers: Layers,
    drill: Option<DrillId>,
    account: AccountId,
    rng: ChaCha8Rng,
    /// The orders take turns among this many series.
    series_count: usize,
    placed: Vec<Placed>,
    unpaid: Vec<Placed>,
    queue: Vec<Unused>,
    _dir: TempDir,
}

impl Fixture {
    fn new(seed: u64) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let db = Arc::new(Generation::open_current(dir.path(), MemoryBudget::default()).unwrap());
        Self {
            layers: Layers::new(BufferView::live(WriteBuffer::default()), &db),
            drill: DrillId::new(seed % 2),
            account: AccountId::new("shop").unwrap(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            series_count: 3,
            placed: Vec::new(),
            unpaid: Vec::new(),
            queue: Vec::new(),
            _dir: dir,
        }
    }

    fn records(&self) -> Records<'_, Layers> {
        Records { source: &self.layers, drill: self.drill }
    }

    fn buffer(&self) -> &WriteBuffer {
        &self.layers.buffers[0].buffer
    }

    fn write(&self, events: Vec<Event>) {
        let owned = |event| ((self.drill, self.account.clone()), event);
        let events = events.into_iter().rev().map(owned).collect();
        AccountWriter { events }.finish(&self.layers, self.buffer()).unwrap();
    }

    /// Places three orders, and pays two that are chosen at random from all unpaid orders.
    fn sell(&mut self, log_index: u64) {
        let mut events = Vec::new();
        for offset in 0..3 {
            let place = Place { log_index, offset };
            let placed = Placed { place, order: OrderId::from_bytes(self.rng.random()) };
            self.placed.push(placed);
            self.unpaid.push(placed);
            events.push(Event::Placed(placed));
            if offset > 0 {
                let at = self.rng.random_range(0..self.unpaid.len());
                let placed = self.unpaid.remove(at);
                let number = self.queue.len() % self.series_count;
                let series = SeriesCode::new(&format!("{number:03}")).unwrap();
                let entry = Unused { issued: place, order: placed.order, series, stamps: offset };
                self.queue.push(entry);
                events.push(Event::Issued { placed, entry });
            }
        }
        self.write(events);
    }

    /// Uses a stamp, most often near an end of the queue.
    fn stamp(&mut self) {
        let Some(last) = self.queue.len().checked_sub(1) else { return };
        let choices = [0, last, last.saturating_sub(1), self.rng.random_range(0..=last)];
        let at = choices[self.rng.random_range(0..choices.len())];
        let stamps_before = self.queue[at].stamps;
        self.queue[at].stamps -= 1;
        self.write(vec![Event::Reduced { stamps_before, entry: self.queue[at] }]);
        self.queue.retain(|entry| entry.stamps > 0);
    }

    fn plain_entries(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let placed = self.placed.iter().copied().map(Entry::Placed);
        let all = placed.chain(self.queue.iter().copied().map(Entry::Unused));
        all.map(|entry| entry.encode(&self.account, |key, value| (key, value.to_vec()))).collect()
    }

    fn rebuild(&mut self) {
        self.layers.buffers[0] = BufferView::live(WriteBuffer::default());
        let entries = self.plain_entries();
        let sorted = entries.iter().map(|(key, value)| Entry::decode(key, value));
        let formed = plain::form(sorted, |key, value| {
            self.buffer().put(&keys::in_ledger(self.drill, key), value);
            Ok(())
        });
        formed.unwrap();
    }

    fn passes_check(&self) -> bool {
        let mut found = Vec::new();
        let is_sound =
            plain::check(&self.records(), |key, value| found.push((key, value.to_vec())));
        found.sort_unstable();
        is_sound.unwrap() && found == self.plain_entries()
    }

    /// Returns whether the row alone gives the balance, which must then be right.
    fn is_counted(&self) -> bool {
        let mut expected = Counts::new();
        for entry in &self.queue {
            *expected.entry(entry.series).or_default() += u64::from(entry.stamps);
        }
        let index = AccountIndex::new(&self.records(), &self.account);
        let (balance, reads) = count_reads(|| index.balance().unwrap());
        assert_eq!(reads, 1);
        balance.inspect(|balance| assert_eq!(*balance, expected)).is_some()
    }

    fn assert_reads_from(&self, place: Option<Place>) {
        let index = AccountIndex::new(&self.records(), &self.account);
        let expected = self.queue.iter().copied().filter(|entry| Some(entry.issued) > place);
        assert!(index.unused_after(place).unwrap().map(Result::unwrap).eq(expected));
        let mut orders = index.newest_orders(place).unwrap();
        let from = place.unwrap_or(keys::LAST_PLACE);
        for placed in self.placed.iter().rev().filter(|placed| placed.place <= from) {
            assert_eq!(orders.next_order().unwrap(), Some(*placed));
        }
        assert_eq!(orders.next_order().unwrap(), None);
    }
}

#[test]
fn index_reads_like_its_model_while_it_grows_shrinks_and_is_rebuilt() {
    for seed in 0..4 {
        let mut fixture = Fixture::new(seed);
        let mut longest = 0;
        for step in 0..400_u64 {
            let share_of_sales = if step % 200 < 40 { 0.7 } else { 0.05 };
            if fixture.rng.random_bool(share_of_sales) {
                fixture.sell(step);
            } else {
                fixture.stamp();
            }
            if step % 110 == 109 {
                fixture.rebuild();
            }
            longest = fixture.queue.len().max(longest);
            let log_index = fixture.rng.random_range(0..=step);
            fixture.assert_reads_from(Some(Place { log_index, offset: 1 }));
            fixture.assert_reads_from(None);
            assert!(fixture.is_counted() && fixture.passes_check(), "seed {seed}, step {step}");
        }
        assert!(longest > limits::ACCOUNT_ROW_ORDERS_MAX);
    }
}

#[test]
fn row_with_too_many_series_counts_again_once_its_links_are_gone() {
    let mut fixture = Fixture::new(0);
    fixture.series_count = 2 * limits::ACCOUNT_ROW_SERIES_MAX;
    let sales = limits::ACCOUNT_ROW_SERIES_MAX as u64;
    (0..sales).for_each(|log_index| fixture.sell(log_index));
    assert!(!fixture.is_counted());
    fixture.rebuild();

    while fixture.queue.len() > 1 {
        assert!(!fixture.is_counted() && fixture.passes_check());
        fixture.assert_reads_from(None);
        fixture.stamp();
    }
    (sales..sales + 10).for_each(|log_index| fixture.sell(log_index));
    assert!(fixture.is_counted() && fixture.passes_check());
}

#[test]
fn check_finds_every_lost_key_and_every_changed_byte() {
    let mut fixture = Fixture::new(0);
    (0..10).for_each(|log_index| fixture.sell(log_index));
    let mut stored = Vec::new();
    for table in [Table::AccountRows, Table::OrderPages] {
        let scanned = for_each_row(&fixture.records(), table, |key, value| {
            stored.push((keys::in_ledger(fixture.drill, key.to_vec()), value.to_vec()));
            Ok(())
        });
        scanned.unwrap();
    }
    assert_eq!(stored.len(), 1 + 19 + 2, "the row, its links and its pages");
    for (key, value) in stored {
        fixture.buffer().delete(&key);
        assert!(!fixture.passes_check(), "{key:?}");
        for (at, byte) in value.iter().enumerate() {
            let mut changed = value.clone();
            changed[at] = byte ^ 1;
            fixture.buffer().put(&key, &changed);
            assert!(!fixture.passes_check(), "byte {at} of {key:?}");
        }
        fixture.buffer().put(&key, &value);
        assert!(fixture.passes_check());
    }
}
