//! Temporary files that group a statement's rows and the ledger's payments by order, so that
//! neither has to fit in memory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Seek as _, Write as _};

use serde::{Deserialize, Serialize};

use super::compare::Recorded;
use super::statement::Entry;
use crate::limits::RECONCILE_PARTITIONS;

#[derive(Serialize, Deserialize)]
pub(super) enum Item {
    Statement(Entry),
    Ledger(Recorded),
}

/// The rows and the payments of each order.
pub(super) type Orders = BTreeMap<String, (Vec<Entry>, Vec<Recorded>)>;

pub(super) struct Spool(Vec<BufWriter<File>>);

impl Spool {
    pub(super) fn new() -> io::Result<Self> {
        (0..RECONCILE_PARTITIONS).map(|_| tempfile::tempfile().map(BufWriter::new)).collect::<Result<_, _>>().map(Self)
    }

    /// Call it only before the first read.
    pub(super) fn add(&mut self, order: &str, item: &Item) -> io::Result<()> {
        let partition = crc32c::crc32c(order.as_bytes()) as usize % RECONCILE_PARTITIONS;
        Ok(serde_json::to_writer(&mut self.0[partition], &(order, item))?)
    }

    pub(super) fn read(&mut self, partition: usize) -> io::Result<Orders> {
        let (writer, mut orders) = (&mut self.0[partition], Orders::new());
        writer.flush()?;
        writer.get_mut().rewind()?;
        for read in serde_json::Deserializer::from_reader(BufReader::new(writer.get_mut())).into_iter::<(String, Item)>() {
            let (order, item) = read?;
            let (entries, ledger) = orders.entry(order).or_default();
            match item {
                Item::Statement(entry) => entries.push(entry),
                Item::Ledger(recorded) => ledger.push(recorded),
            }
        }
        Ok(orders)
    }
}
