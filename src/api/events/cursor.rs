//! Cursors of the event feed: a position, and proof of the history that leads up to it.

use std::fmt;
use std::str::FromStr;

use hex::FromHex as _;
use stampede_domain::portal::FeedPosition;
use stampede_domain::{LedgerTime, LedgerView as _};
use stampede_net::errors::{Failure, Reason};
use stampede_storage::StorageError;

use super::{FIRST_INDEX, Reader};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cursor {
    pub(super) position: FeedPosition,
    /// The time of the last audit record that was read. `record` is the start of that record's
    /// hash.
    time: LedgerTime,
    record: [u8; 8],
}

/// A cursor is written as 64 hexadecimal digits. The last 8 are a checksum, so that a damaged
/// cursor is not mistaken for a cursor from another history.
impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FeedPosition { log_index, event } = self.position;
        let fields = [
            &log_index.to_be_bytes()[..],
            &event.to_be_bytes(),
            &self.time.0.to_be_bytes(),
            &self.record,
        ]
        .concat();
        write!(f, "{}{}", hex::encode(&fields), &blake3::hash(&fields).to_hex()[..8])
    }
}

impl FromStr for Cursor {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let parse = || {
            let bytes = <[u8; 32]>::from_hex(text).ok()?;
            let (log_index, rest) = bytes.split_first_chunk()?;
            let (event, rest) = rest.split_first_chunk()?;
            let (time, rest) = rest.split_first_chunk()?;
            let position = FeedPosition {
                log_index: u64::from_be_bytes(*log_index),
                event: u32::from_be_bytes(*event),
            };
            Some(Self {
                position,
                time: LedgerTime(u64::from_be_bytes(*time)),
                record: *rest.first_chunk()?,
            })
        };
        let cursor = parse().filter(|cursor| cursor.to_string().eq_ignore_ascii_case(text));
        cursor.ok_or_else(|| {
            Failure::invalid("cursor", "must be the next_cursor of an earlier response, unchanged")
        })
    }
}

impl Reader {
    /// Returns the cursor for `position`, or `None` if this view of the ledger has not reached it.
    pub(super) fn cursor(&self, position: FeedPosition) -> Result<Option<Cursor>, StorageError> {
        let last_read = if position.event == 0 {
            position.log_index.saturating_sub(1)
        } else {
            position.log_index
        };
        Ok(self.entry(last_read)?.map(|(entry, _)| {
            let record = *entry.record.as_bytes().first_chunk().expect("a hash has 32 bytes");
            Cursor { position, time: entry.time, record }
        }))
    }

    /// Checks that the cursor belongs to this ledger's history. The view must be up to date, or a
    /// valid cursor could be rejected.
    pub(super) fn check(&self, cursor: Cursor) -> Result<Result<(), Failure>, StorageError> {
        if self.cursor(cursor.position)? == Some(cursor) {
            return Ok(Ok(()));
        }
        let totals = self.view.of_ledger(None).totals()?;
        if !totals.is_restored() {
            let message = "the cursor is of another cluster: check the address, or start again \
                           without a cursor";
            return Ok(Err(Failure::new(Reason::PositionGone, message)));
        }
        // Resume at the latest restore or at the cursor's time, whichever comes first. The ledger
        // records only its latest restore, but an earlier restore may have lost the cursor's
        // history. Any such restore happened after the cursor's time.
        let restored = FeedPosition::start_of(totals.restored_at_index.max(FIRST_INDEX));
        let resume_at = restored.min(self.position_at(cursor.time)?);
        let resume = self.cursor(resume_at)?.map(|it| it.to_string()).unwrap_or_default();
        let message = format!(
            "the cluster was restored, and has lost the history that the cursor is in: continue \
             with the cursor {resume}, and check the orders of the events that you have from log \
             index {} on",
            totals.restored_at_index
        );
        let failure = Failure::new(Reason::PositionGone, message).with("resume_cursor", resume);
        Ok(Err(failure.with("restored_at_index", totals.restored_at_index)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_is_read_back_unless_it_is_damaged() {
        let cursor = Cursor {
            position: FeedPosition { log_index: 7, event: 2 },
            time: LedgerTime(9),
            record: [0xab; 8],
        };
        let text = cursor.to_string();
        assert_eq!([text.parse().ok(), text.to_uppercase().parse().ok()], [Some(cursor); 2]);
        for damaged in
            [&text.replacen('7', "8", 1), &text[1..], &format!("{text}00"), "7", &"é".repeat(32)]
        {
            assert!(damaged.parse::<Cursor>().is_err(), "{damaged}");
        }
    }
}
