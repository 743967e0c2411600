//! Traits for code that treats every kind of record alike.
//!
//! [`LookUp`], [`Scan`] and [`Visitor`] take the record as a parameter of the trait, not of a
//! method. One generic implementation can then ask more of a record than the domain knows, such as
//! its stored form, and a view can still be a trait object.

use std::borrow::Borrow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;

use super::kinds::{Change, MemoryTables, OverlayTables};
use super::overlay_table::Table;

/// A kind of record in the ledger. The list in `kinds.rs` implements it.
pub trait Record: Clone + Debug + 'static {
    type Key: Ord + Hash + Clone + Debug + 'static;

    /// Makes the change that removes a record. `None` if these records are never removed.
    const REMOVAL: Option<fn(Self::Key) -> Change> = None;
    /// Whether an overlay keeps the result of a look-up.
    const IS_CACHED: bool = true;

    fn primary_key(&self) -> impl Borrow<Self::Key>;

    /// The change that writes this record.
    fn into_change(self) -> Change;

    fn memory_table(tables: &MemoryTables) -> &BTreeMap<Self::Key, Self>;

    fn overlay_table(tables: &OverlayTables) -> &RefCell<Table<Self>>;
}

/// A source of records. An error means that it could not be read, never that a record is absent.
pub trait Fallible {
    type Error;
}

/// Look-up by key. Callers use [`LedgerView::get`](super::LedgerView::get).
pub trait LookUp<R: Record>: Fallible {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, Self::Error>;
}

/// A stream of rows. It is not read beyond its first error.
pub type Rows<'a, T, E> = Box<dyn Iterator<Item = Result<T, E>> + 'a>;

/// Every record of one kind. Callers use [`Tables::rows`](crate::invariants::Tables::rows).
pub trait Scan<R: Record>: Fallible {
    fn scan(&self) -> Rows<'_, R, Self::Error>;
}

/// The receiver of [`Change::visit`].
pub trait Visitor<R: Record> {
    fn put(&mut self, record: &R);
    fn remove(&mut self, key: &R::Key);
}
