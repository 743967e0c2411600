//! The list of the kinds of record, and everything that has one part for each kind: [`Change`], and
//! the tables of the in-memory ledger and of an overlay.
//!
//! `docs/contributing/storage.md` has the steps for adding a kind.

use std::borrow::Borrow;
use std::cell::RefCell;
use std::collections::BTreeMap;

use super::overlay_table::{Edit, Table};
use super::record::{LookUp, Record, Scan, Visitor};
use crate::drill::DrillId;
use crate::names::{DocumentDigest, OrderId, PaymentName, Place, SeriesCode, StampNumber};
use crate::order::Order;
use crate::payment::clerk_record::ClerkRecord;
use crate::payment::{Correction, Payment};
use crate::policy::Policy;
use crate::portal::{Endpoint, PortalName, Quota, QuotaHolder};
use crate::refund::Refund;
use crate::series::Series;
use crate::stamping::{Seals, Stamping};
use crate::totals::Totals;

/// Each entry names a table, and the variant of [`Change`] that writes to it. The variant has the
/// name of the record's type.
macro_rules! records {
    ($(
        $(#[$doc:meta])*
        $table:ident: $record:ident($payload:ty) {
            key: $key:ty = |$it:pat_param| $key_of:expr,
            $(removal: $removal:ident,)?
            $(is_cached: $is_cached:literal,)?
        }
    )*) => {
        /// A record's new value, or its removal. Storage derives its indexes from these.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Change {
            $($(#[$doc])* $record($payload), $($removal($key),)?)*
            /// A change of a drill's ledger.
            Drill(Box<(DrillId, Self)>),
        }

        impl Change {
            /// Passes the record, or the key of the removed record, to `visitor`. It does not say
            /// which ledger is changed.
            pub fn visit<V: $(Visitor<$record> +)*>(&self, visitor: &mut V) {
                match self {
                    $(
                        Self::$record(record) => Visitor::<$record>::put(visitor, record),
                        $(Self::$removal(key) => Visitor::<$record>::remove(visitor, key),)?
                    )*
                    Self::Drill(drill) => drill.1.visit(visitor),
                }
            }
        }

        $(impl Record for $record {
            type Key = $key;

            $(const REMOVAL: Option<fn($key) -> Change> = Some(Change::$removal);)?
            $(const IS_CACHED: bool = $is_cached;)?

            #[inline]
            fn primary_key(&self) -> impl Borrow<$key> {
                let $it = self;
                $key_of
            }

            fn into_change(self) -> Change {
                Change::$record(self.into())
            }

            fn memory_table(tables: &MemoryTables) -> &BTreeMap<$key, Self> {
                &tables.$table
            }

            #[inline]
            fn overlay_table(tables: &OverlayTables) -> &RefCell<Table<Self>> {
                &tables.$table
            }
        })*

        /// [`LookUp`] for every kind of record.
        pub trait LookUpAll: $(LookUp<$record> +)* {}
        impl<T: $(LookUp<$record> +)* ?Sized> LookUpAll for T {}

        /// [`Scan`] for every kind of record.
        pub trait ScanAll: $(Scan<$record> +)* {}
        impl<T: $(Scan<$record> +)*> ScanAll for T {}

        /// The records of one in-memory ledger.
        #[derive(Debug, Clone, Default, PartialEq, Eq)]
        pub struct MemoryTables {
            $(pub(super) $table: BTreeMap<$key, $record>,)*
        }

        impl MemoryTables {
            pub(super) fn absorb(&mut self, change: Change) {
                match change {
                    $(
                        Change::$record(record) => insert(&mut self.$table, record.unbox()),
                        $(Change::$removal(key) => {
                            self.$table.remove(&key);
                        })?
                    )*
                    Change::Drill(_) => unreachable!("a drill's ledger has tables of its own"),
                }
            }

            pub(super) fn into_changes(self) -> Vec<Change> {
                let mut changes = Vec::new();
                $(changes.extend(self.$table.into_values().map(Record::into_change));)*
                changes
            }
        }

        /// The records of one ledger that an overlay has looked at or changed.
        #[derive(Debug, Default)]
        pub struct OverlayTables {
            $(pub(super) $table: RefCell<Table<$record>>,)*
        }

        impl OverlayTables {
            pub(super) fn absorb<V: LookUpAll>(
                &mut self,
                base: &V,
                change: Change,
            ) -> Result<(), V::Error> {
                match change {
                    $(
                        Change::$record(record) => self.$table.get_mut().put(base, record.unbox()),
                        $(Change::$removal(key) => self.$table.get_mut().remove(base, &key),)?
                    )*
                    Change::Drill(_) => unreachable!("a drill ledger has no drills"),
                }
            }

            pub(super) fn take_edits(&mut self, is_last_use: bool, visit: &mut dyn FnMut(Edit)) {
                $(self.$table.get_mut().take_edits(is_last_use, visit);)*
            }
        }
    };
}

// Edits and copies of a ledger have this order. A stamping is indexed under the account of its
// order, so orders come before stampings.
records! {
    series: Series(Series) {
        key: SeriesCode = |series| series.code,
    }
    orders: Order(Order) {
        key: OrderId = |order| order.id,
    }
    /// Only a correction removes a payment.
    payments: Payment(Payment) {
        key: PaymentName = |payment| &payment.name,
        removal: PaymentRemoved,
    }
    /// The refund of a payment, whether due or settled. Only a correction removes it.
    refunds: Refund(Box<Refund>) {
        key: PaymentName = |refund| &refund.payment,
        removal: RefundRemoved,
    }
    /// The stamping of an order on a document. If it has a reference, [`Stamping::key`] takes the
    /// place of the document's digest.
    stampings: Stamping(Stamping) {
        key: (OrderId, DocumentDigest) = |stamping| (stamping.order, stamping.key()),
    }
    /// A void policy, which stays when it is no longer in force. Versions start at 1.
    policies: Policy(Policy) {
        key: u32 = |policy| policy.terms.version(),
    }
    /// Absent until there is something to count.
    totals: Totals(Box<Totals>) {
        key: () = |_| &(),
    }
    /// The correction of the entry at a position.
    corrections: Correction(Box<Correction>) {
        key: Place = |correction| correction.entry,
    }
    /// The approval and the corrected entries under one payment id.
    clerk_records: ClerkRecord(Box<ClerkRecord>) {
        key: PaymentName = |record| &record.payment,
        // Every sale looks for a record that does not exist.
        is_cached: false,
    }
    /// The files that were sealed with a stamp.
    seals: Seals(Seals) {
        key: (SeriesCode, StampNumber) = |seals| (seals.series, seals.number),
    }
    /// A quota is removed when its holder has neither unpaid stamps nor a setting.
    quotas: Quota(Quota) {
        key: QuotaHolder = |quota| &quota.holder,
        removal: QuotaRemoved,
    }
    /// A portal's webhook endpoint. The record stays when the endpoint is removed.
    endpoints: Endpoint(Box<Endpoint>) {
        key: PortalName = |endpoint| endpoint.portal,
    }
}

// A sale moves a dozen changes several times, so any record that is larger than an order is boxed.
const _: () = assert!(size_of::<Change>() <= size_of::<Order>() + 8);

impl Change {
    #[must_use]
    pub fn in_drill(self, drill: DrillId) -> Self {
        Self::Drill(Box::new((drill, self)))
    }

    /// The drill whose ledger it changes, if any, and the change within that ledger.
    #[must_use]
    pub fn in_ledger(&self) -> (Option<DrillId>, &Self) {
        if let Self::Drill(drill) = self { (Some(drill.0), &drill.1) } else { (None, self) }
    }
}

fn insert<R: Record>(table: &mut BTreeMap<R::Key, R>, record: R) {
    let key: R::Key = record.primary_key().borrow().clone();
    table.insert(key, record);
}

/// The payload of a change: a record, or a box with one.
trait Payload<R> {
    fn unbox(self) -> R;
}

impl<R: Record> Payload<R> for R {
    fn unbox(self) -> R {
        self
    }
}

impl<R: Record> Payload<R> for Box<R> {
    fn unbox(self) -> R {
        *self
    }
}
