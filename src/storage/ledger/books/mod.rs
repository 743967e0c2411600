//! Storage of the books ([`stampede_domain::books`]).
//!
//! Each line of the books has one row for each day on which it moved, with its running sum at the
//! end of that day. A report is the difference of two such rows for each line, so it costs the same
//! for any period of any ledger. An entry overwrites today's rows in the write buffer, and a flush
//! writes each of them once.
//!
//! Payments and stampings are *routine* movements. They are read from the audit trail, so a sale
//! adds no row. Every other movement is *measured*, and is stored in a row of its own.
//!
//! Like the secondary indexes, these rows are outside the state digest, exist at every feature
//! level, and travel in snapshots and backups.

pub(super) mod backfill;
pub(super) mod check;
mod reads;

pub use reads::{MovementPage, MovementQuery};
use stampede_domain::books::{Movement, Sums};
use stampede_domain::refund::policy::day_of;

use super::buffer::WriteBuffer;
use super::source::ReadSource;
use crate::codec::{encode_movement, encode_running_sum};
use crate::{StorageError, keys};

/// The writer of the books. It keeps the latest sums in memory, so that an apply need not read them
/// from the database.
#[derive(Default)]
pub(super) struct BookKeeper {
    sums: Sums,
}

impl BookKeeper {
    pub(super) fn load(source: &impl ReadSource) -> Result<Self, StorageError> {
        Ok(Self { sums: reads::sums_before(source, u64::MAX)? })
    }

    /// Books the movements of one entry.
    pub(super) fn write(&mut self, buffer: &WriteBuffer, movements: &[Movement]) {
        let Some(first) = movements.first() else { return };
        let day = day_of(first.at);
        let mut moved = Sums::new();
        for movement in movements {
            movement.add_to(&mut moved);
            if !movement.kind.is_routine() {
                buffer.put(&keys::movement(movement.place), &encode_movement(movement));
            }
        }
        for (line, more) in moved {
            let key = keys::running_sum(&line, day);
            let sum = self.sums.entry(line).or_default();
            sum.include(more);
            buffer.put(&key, &encode_running_sum(sum));
        }
    }
}
