//! External sort that groups a statement's rows and the ledger's payments by order, so that neither
//! has to fit in memory. Its files have no names, so nothing is left behind.

use std::borrow::Cow;
use std::convert::Infallible;
use std::fs::File;
use std::io::{self, BufWriter};

use grenad::{ChunkCreator, MergeFunction, Reader, Sorter, SorterBuilder, Writer};
use serde::{Deserialize, Serialize};

use super::recorded::Recorded;
use super::statement::Entry;
use crate::limits::{RECONCILE_PARTITIONS, RECONCILE_SORT_BYTES};

#[derive(Serialize, Deserialize)]
pub(crate) enum Item {
    Statement(Entry),
    /// A payment in the statement of an earlier period.
    Earlier(Entry),
    Ledger(Recorded),
    /// Cancels the payments that were added to the order so far.
    DiscardLedger,
}

/// The rows and the payments of one order, each in the sequence in which they were added.
#[derive(Default)]
pub(super) struct Order {
    pub(super) id: String,
    pub(super) entries: Vec<Entry>,
    pub(super) earlier: Vec<Entry>,
    pub(super) ledger: Vec<Recorded>,
}

pub(super) struct Spool {
    sorter: Sorter<Concatenate, TemporaryFiles>,
    sorted: File,
}

impl Spool {
    pub(super) fn new() -> io::Result<Self> {
        let mut builder = SorterBuilder::new(Concatenate);
        builder.dump_threshold(RECONCILE_SORT_BYTES);
        Ok(Self {
            sorter: builder.chunk_creator(TemporaryFiles).build(),
            sorted: tempfile::tempfile()?,
        })
    }

    pub(super) fn add(&mut self, order: &str, item: &Item) -> io::Result<()> {
        let partition = crc32c::crc32c(order.as_bytes()) as usize % RECONCILE_PARTITIONS;
        let key = [&partition.to_be_bytes(), order.as_bytes()].concat();
        self.sorter.insert(key, serde_json::to_vec(item)?).map_err(io::Error::other)
    }

    pub(super) fn sort(self) -> io::Result<Sorted> {
        let mut writer = Writer::new(BufWriter::new(self.sorted));
        self.sorter.write_into_stream_writer(&mut writer).map_err(io::Error::other)?;
        Ok(Sorted(writer.into_inner()?.into_inner()?))
    }
}

/// The orders in a file, which can be read many times.
pub(super) struct Sorted(File);

impl Sorted {
    pub(super) fn orders(&self) -> io::Result<impl Iterator<Item = io::Result<Order>>> {
        let mut cursor =
            Reader::new(&self.0).and_then(Reader::into_cursor).map_err(io::Error::other)?;
        let next = move || {
            let found = cursor.move_on_next().map_err(io::Error::other).transpose()?;
            Some(found.and_then(|(key, items)| decode(key, items)))
        };
        Ok(std::iter::from_fn(next).fuse())
    }
}

fn decode(key: &[u8], items: &[u8]) -> io::Result<Order> {
    let mut order = Order {
        id: String::from_utf8_lossy(&key[size_of::<usize>()..]).into_owned(),
        ..Order::default()
    };
    for item in serde_json::Deserializer::from_slice(items).into_iter() {
        match item? {
            Item::Statement(entry) => order.entries.push(entry),
            Item::Earlier(entry) => order.earlier.push(entry),
            Item::Ledger(recorded) => order.ledger.push(recorded),
            Item::DiscardLedger => order.ledger.clear(),
        }
    }
    Ok(order)
}

/// Joins the items of one order. The sort is stable, so they keep their sequence.
struct Concatenate;

impl MergeFunction for Concatenate {
    type Error = Infallible;

    fn merge<'a>(&self, _key: &[u8], items: &[Cow<'a, [u8]>]) -> Result<Cow<'a, [u8]>, Infallible> {
        Ok(items.concat().into())
    }
}

struct TemporaryFiles;

impl ChunkCreator for TemporaryFiles {
    type Chunk = File;
    type Error = io::Error;

    fn create(&self) -> io::Result<File> {
        tempfile::tempfile()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn payment(at_ms: i64, payment_id: String) -> Item {
        Item::Ledger(Recorded { payment_id, at_ms, ..Recorded::default() })
    }

    #[test]
    fn items_keep_their_sequence_across_runs_on_disk() {
        let mut spool = Spool::new().unwrap();
        let mut ids = ["row 2", "row 20", "row 3", "a"];
        // Together these items exceed the sorter's memory, so it must spill to disk.
        for (at_ms, id) in (0..48).zip(ids.iter().cycle()) {
            spool.add(id, &payment(at_ms, "x".repeat(RECONCILE_SORT_BYTES / 40))).unwrap();
        }
        let orders: Vec<_> = spool.sort().unwrap().orders().unwrap().map(Result::unwrap).collect();
        for order in &orders {
            assert!(
                order.ledger.len() == 12 && order.ledger.is_sorted_by_key(|payment| payment.at_ms),
                "{}",
                order.id
            );
        }
        ids.sort_by_key(|id| (crc32c::crc32c(id.as_bytes()) as usize % RECONCILE_PARTITIONS, *id));
        assert_eq!(orders.iter().map(|order| &order.id).collect::<Vec<_>>(), ids);
    }

    #[test]
    fn every_pass_reads_all_orders() {
        for count in [0, 1, 500] {
            let mut spool = Spool::new().unwrap();
            (0..count).for_each(|order| {
                spool.add(&order.to_string(), &payment(0, String::new())).unwrap()
            });
            let sorted = spool.sort().unwrap();
            assert_eq!(
                [(); 2].map(|()| sorted.orders().unwrap().map(Result::unwrap).count()),
                [count; 2]
            );
        }
    }
}
