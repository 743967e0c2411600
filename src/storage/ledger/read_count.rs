//! Count of the ledger records that a thread has read.
//!
//! The count measures what a read costs, whatever the machine and its load. It belongs to the
//! thread, so that a look-up on the sale path writes to no shared memory.

use std::cell::Cell;

thread_local! {
    static RECORDS_READ: Cell<u64> = const { Cell::new(0) };
}

/// Counts one look-up, or one move of a cursor.
pub(super) fn count_read() {
    RECORDS_READ.set(RECORDS_READ.get() + 1);
}

/// Runs `read`, and also returns the number of look-ups and cursor moves that it made on this
/// thread.
pub fn count_reads<T>(read: impl FnOnce() -> T) -> (T, u64) {
    let before = RECORDS_READ.get();
    let result = read();
    (result, RECORDS_READ.get() - before)
}

#[cfg(test)]
thread_local! {
    /// A new cursor opens every level-0 file, so it costs far more than a look-up.
    pub(super) static CURSORS_CREATED: Cell<u64> = const { Cell::new(0) };
}
