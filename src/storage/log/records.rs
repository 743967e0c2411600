//! Reads of the Raft log's database: its state, and ranges of records.

use std::ops::Range;

use bytes::Bytes;
use prost::Message;
use rocksdb::{DB, DBRawIterator, ReadOptions};

use crate::codec::{corrupt, decode_log_record};
use crate::files::rocks;
use crate::{LogPosition, LogRecord, LogState, StorageError, Vote, keys};

fn message<M: Message + Default>(
    db: &impl Get,
    key: &[u8],
    what: &str,
) -> Result<Option<M>, StorageError> {
    db.get(key)?
        .map(|bytes| M::decode(bytes.as_slice()).map_err(|error| corrupt(what, error)))
        .transpose()
}

/// Point reads from the live database or from a RocksDB snapshot.
trait Get {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError>;
}

impl Get for DB {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        Self::get(self, key).map_err(rocks("read the log"))
    }
}

impl Get for rocksdb::Snapshot<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        Self::get(self, key).map_err(rocks("read the log"))
    }
}

pub(super) fn read_state(db: &DB) -> Result<LogState, StorageError> {
    let vote: Option<Vote> = message(db, keys::LOG_VOTE, "vote")?;
    let committed: Option<LogPosition> = message(db, keys::LOG_COMMITTED, "committed position")?;
    let purged: Option<LogPosition> = message(db, keys::LOG_PURGED, "purged position")?;
    let mut records = db.raw_iterator_opt(entry_range_options());
    records.seek_to_first();
    let first = record_at(&records)?;
    records.seek_to_last();
    let last = record_at(&records)?;
    if let Some((record, _)) = first {
        check_first_index(purged, record.index)?;
    }
    Ok(LogState { vote, committed, purged, last: last.map(|(_, position)| position).or(purged) })
}

/// Returns the record at the cursor. The status is checked first, because a failed seek looks like
/// an empty result and the next seek clears its error.
fn record_at(cursor: &DBRawIterator<'_>) -> Result<Option<(LogRecord, LogPosition)>, StorageError> {
    cursor.status().map_err(rocks("read the log"))?;
    cursor.item().map(|(key, value)| decode_record(key, value)).transpose()
}

fn check_first_index(purged: Option<LogPosition>, first: u64) -> Result<(), StorageError> {
    let expected = purged.map_or(0, |purged| purged.index + 1);
    if first == expected {
        return Ok(());
    }
    Err(corrupt("log", format_args!("the first record is {first}, expected {expected}")))
}

fn entry_range_options() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(keys::log_entry(0));
    options.set_iterate_upper_bound(keys::LOG_ENTRIES_END);
    options
}

pub(super) fn read_records(db: &DB, range: &Range<u64>) -> Result<Vec<LogRecord>, StorageError> {
    // Read from one snapshot, so that a concurrent purge does not look like a gap.
    let state = db.snapshot();
    let purged: Option<LogPosition> = message(&state, keys::LOG_PURGED, "purged position")?;
    let mut expected = range.start.max(purged.map_or(0, |purged| purged.index + 1));
    let mut options = entry_range_options();
    options.set_iterate_upper_bound(keys::log_entry(range.end));
    let mut iterator = state.raw_iterator_opt(options);
    iterator.seek(keys::log_entry(range.start));
    let mut records = Vec::new();
    while let Some((key, value)) = iterator.item() {
        let (record, _) = decode_record(key, value)?;
        if record.index != expected {
            return Err(corrupt(
                "log",
                format_args!("record {expected} is missing, the next one is {}", record.index),
            ));
        }
        expected += 1;
        records.push(record);
        iterator.next();
    }
    iterator.status().map_err(rocks("read the log"))?;
    Ok(records)
}

/// Decodes a record. An index that differs from its key is corruption.
fn decode_record(key: &[u8], value: &[u8]) -> Result<(LogRecord, LogPosition), StorageError> {
    let index = match key.get(1..).map(<[u8; 8]>::try_from) {
        Some(Ok(index)) => u64::from_be_bytes(index),
        _ => {
            return Err(corrupt("log", format_args!("a key has {} bytes, must have 9", key.len())));
        }
    };
    let what = || format!("log record {index}");
    let bytes = Bytes::copy_from_slice(value);
    let entry = decode_log_record(index, &bytes)?;
    match entry.position {
        Some(position) if position.index == index => Ok((LogRecord { index, bytes }, position)),
        Some(position) => {
            Err(corrupt(&what(), format_args!("it contains index {}", position.index)))
        }
        None => Err(corrupt(&what(), "position is missing")),
    }
}

/// The position of the last record before `index`, or of the last purged one.
pub(super) fn position_before(db: &DB, index: u64) -> Result<Option<LogPosition>, StorageError> {
    let mut options = entry_range_options();
    options.set_iterate_upper_bound(keys::log_entry(index));
    let mut records = db.raw_iterator_opt(options);
    records.seek_to_last();
    match record_at(&records)? {
        Some((_, position)) => Ok(Some(position)),
        None => message(db, keys::LOG_PURGED, "purged position"),
    }
}
