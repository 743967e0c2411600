//! Faults of derived data, and requests to rebuild it.
//!
//! Indexes, books and snapshots derive from the ledger's records and its audit trail. A fault in
//! them therefore loses no data: the ledger's thread builds them again (`worker/rebuild.rs`), and
//! needs no peer.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use stampede_base::metrics::Counter;
use stampede_base::planted;
use strum::{EnumCount, EnumIter, IntoStaticStr};

use crate::StorageError;

/// The `what` of a [`StorageError::Corrupt`] that concerns only a snapshot or a checkpoint, and not
/// the live ledger.
pub(super) const LOST_COPY: &str = "a copy of the ledger";

/// The `what` of each [`StorageError::Corrupt`] about a row of an index or of the books.
const DERIVED_ROWS: [&str; 11] = [
    "account index",
    "alias index",
    "documents index",
    "expiry index",
    "holder index",
    "index",
    "index of payments by order",
    "index of refunds due",
    "index of stampings by account",
    "movement",
    "running sum",
];

pub(super) fn is_faulty_row(error: &StorageError) -> bool {
    matches!(error, StorageError::Corrupt { what, .. } if DERIVED_ROWS.contains(&what.as_str()))
        && !planted::disables_repair()
}

/// Returns whether the error concerns only a snapshot or a backup's checkpoint. The caller can
/// retry, because a later attempt reads a new copy.
pub fn is_lost_copy(error: &StorageError) -> bool {
    matches!(error, StorageError::Corrupt { what, .. } if what == LOST_COPY)
        && !planted::disables_repair()
}

#[derive(Debug, Clone, Copy, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum DerivedData {
    Books,
    Indexes,
    Snapshot,
}

/// How often each kind of data was discarded. The counters are global, because data may be
/// discarded while a ledger is still opening.
static DISCARDS: LazyLock<[Counter; DerivedData::COUNT]> = LazyLock::new(Default::default);

impl DerivedData {
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }

    pub(crate) fn discards(self) -> &'static Counter {
        &DISCARDS[self as usize]
    }

    pub(super) fn report_discarded(self, cause: &str) {
        self.discards().add(1);
        tracing::warn!(
            event = "derived_data_discarded",
            data = self.name(),
            cause,
            "derived data is faulty or missing, and is built again from the ledger"
        );
    }
}

/// Requests to the ledger's thread to scrub or rebuild derived data. All clones share the same
/// requests, and none keeps the ledger open.
#[derive(Clone, Default)]
pub struct RebuildRequests(Arc<Flags>);

#[derive(Default)]
struct Flags {
    rebuild: AtomicBool,
    scrub: AtomicBool,
    /// Set if the books were still faulty after a rebuild. Another rebuild would only delay sales.
    books_given_up: AtomicBool,
}

impl RebuildRequests {
    /// Handles a read error that concerns only derived data, by requesting a rebuild if a row is
    /// faulty. Returns false for any other error, which must stop the node.
    pub fn absorb(&self, error: &StorageError) -> bool {
        if is_faulty_row(error) {
            self.request_rebuild();
            return true;
        }
        is_lost_copy(error)
    }

    /// Asks the ledger to check its indexes and books before its next apply, and to rebuild any
    /// that are faulty.
    pub fn request_rebuild(&self) {
        self.0.rebuild.store(!planted::disables_repair(), Ordering::SeqCst);
    }

    /// Like [`Self::request_rebuild`], after a fault that concerns only the books.
    pub fn request_rebuild_of_books(&self) {
        if !self.are_books_given_up() {
            self.request_rebuild();
        }
    }

    /// Asks the ledger to check its indexes and books in the background, while it keeps applying
    /// entries.
    pub fn request_scrub(&self) {
        self.0.scrub.store(true, Ordering::SeqCst);
    }

    pub(super) fn take_scrub(&self) -> bool {
        self.0.scrub.swap(false, Ordering::SeqCst)
    }

    pub(super) fn is_rebuild_requested(&self) -> bool {
        self.0.rebuild.load(Ordering::SeqCst)
    }

    pub(super) fn clear_rebuild(&self) {
        self.0.rebuild.store(false, Ordering::SeqCst);
    }

    pub(super) fn are_books_given_up(&self) -> bool {
        self.0.books_given_up.load(Ordering::SeqCst)
    }

    pub(super) fn give_up_books(&self) {
        self.0.books_given_up.store(true, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::Order;

    use super::*;
    use crate::codec::Encoding;
    use crate::{codec, keys};

    #[test]
    fn only_errors_of_derived_rows_request_a_rebuild() {
        let derived = [
            keys::decode_place(&[]).err(),
            keys::decode_alias_value(&[]).err(),
            keys::decode_document_value(&[]).err(),
            keys::decode_expiry(&[]).err(),
            keys::decode_holder_value(&[]).err(),
            codec::decode_running_sum(&[]).err(),
            codec::decode_movement(keys::FIRST_PLACE, &[]).err(),
        ];
        for error in derived {
            let requests = RebuildRequests::default();
            assert!(requests.absorb(error.as_ref().unwrap()), "{error:?}");
            assert!(requests.is_rebuild_requested());
        }
        let requests = RebuildRequests::default();
        assert!(!requests.absorb(&Order::decode(&[]).unwrap_err()));
        assert!(requests.absorb(&codec::corrupt(LOST_COPY, "it was deleted")));
        assert!(!requests.is_rebuild_requested());
    }
}
