//! Calls of a portal that stamps from its buyers' accounts, and the reads that span many orders.
//!
//! The checker divides calls into shards by order. These calls do not belong to a single order, so
//! they all go to the first shard.

use stampede_chaos_proto::admin::RefundPolicy;

use super::observed::{LedgerTotals, OrderSeen, OrderState, PaymentSeen, RefundSeen};
use super::values::{Consistency, Digest, OrderId, PaymentName, Place, SeriesCode, Text};

/// A write about a document. An empty `reference` means that the request has no reference.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum DocumentCall {
    StampFromAccount {
        account: Text,
        document: Digest,
        reference: Text,
    },
    /// A stamping with a reference. A stamping without a reference is recorded as
    /// [`super::Request::StampDocument`].
    StampDocument {
        order: OrderId,
        document: Digest,
        reference: Text,
    },
    RecordSeal {
        code: Text,
        document: Digest,
        file: Digest,
    },
}

/// A read. `page_token` is opaque, so `after` records the last item of the earlier pages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Query {
    GetBalance {
        account: Text,
        consistency: Consistency,
    },
    GetStock {
        consistency: Consistency,
    },
    ListAccountOrders {
        account: Text,
        states: Vec<OrderState>,
        page_size: u32,
        page_token: Text,
        after: Option<OrderId>,
    },
    /// `after` is a printed code.
    ListAccountStamps {
        account: Text,
        document: Option<Digest>,
        reference: Text,
        page_size: u32,
        page_token: Text,
        after: Option<Text>,
    },
    /// The response does not name the order, so `order` records which order holds the code. The
    /// response has no log index either, so the tool asks only about stamps whose state is final.
    CheckStamp {
        code: Text,
        document: Digest,
        order: OrderId,
    },
    /// The tool sends this query only for the code of an issued stamp.
    GetStampQr {
        code: Text,
    },
    /// `start_time_ms` is never later than the time of an acknowledged event.
    ListEvents {
        start_time_ms: i64,
        page_size: u32,
    },
    ListSeries,
    GetRefundPolicy,
    /// Reads only the first page. An empty `account` selects all accounts.
    ListRefunds {
        account: Text,
        page_size: u32,
    },
    /// This variant and those below it are the console's reads. An empty `account` selects all
    /// accounts. `after` is the log position of the last item of the earlier pages.
    ListNewestOrders {
        account: Text,
        page_size: u32,
        page_token: Text,
        after: Option<Place>,
    },
    ListNewestPayments {
        page_size: u32,
        page_token: Text,
        after: Option<Place>,
    },
    /// Reads only the first page.
    ListNewestRefunds {
        page_size: u32,
    },
    GetAccount {
        account: Text,
    },
    /// Reads only the first page.
    ListUsedStamps {
        account: Text,
        page_size: u32,
    },
    /// Finds the accounts whose ids begin with `prefix`.
    Find {
        prefix: Text,
    },
    Search {
        order: OrderId,
    },
    GetMoney,
    GetSales,
    /// The first page of `ListNewestPayments` with filters. A contested payment has an open
    /// dispute or a chargeback.
    FilterPayments {
        amount_idr: Option<i64>,
        only_contested: bool,
        page_size: u32,
    },
    /// The disputes of `GetSales`.
    GetDisputes,
    GetOrderHistory {
        order: OrderId,
    },
}

impl Query {
    /// Whether the protocol requires a read index in every response to this query.
    pub const fn has_read_index(&self) -> bool {
        !matches!(
            self,
            Self::CheckStamp { .. }
                | Self::GetStampQr { .. }
                | Self::ListEvents { .. }
                | Self::GetSales
                | Self::GetDisputes
        )
    }

    pub(crate) const fn is_stale(&self) -> bool {
        matches!(
            self,
            Self::GetBalance { consistency: Consistency::Stale, .. }
                | Self::GetStock { consistency: Consistency::Stale }
                // A node may answer these from an earlier read.
                | Self::GetMoney
                | Self::GetSales
                | Self::GetDisputes
        )
    }
}

/// The response to a [`Query`], unless it is a page of orders or the state of a serial.
#[derive(Debug, Clone, PartialEq)]
pub enum Report {
    Balance {
        unused: u64,
        series: Vec<(SeriesCode, u64)>,
    },
    Stock {
        series: Vec<StockSeen>,
    },
    Stamps {
        stamps: Vec<StampSeen>,
        next_page_token: Text,
    },
    Qr {
        url: Text,
        is_png: bool,
    },
    Events {
        events: Vec<EventSeen>,
        has_more: bool,
    },
    Series {
        series: Vec<SeriesSeen>,
    },
    RefundPolicy {
        policy: RefundPolicy,
    },
    Refunds {
        refunds: Vec<RefundSeen>,
        next_page_token: Text,
    },
    Orders {
        orders: Vec<OrderSeen>,
        next_page_token: Text,
    },
    Payments {
        payments: Vec<PaymentSeen>,
        next_page_token: Text,
    },
    Accounts {
        accounts: Vec<Text>,
    },
    /// `due_idr` is the money due, summed over all refund reasons. `oldest_due` joins the
    /// response's lists `oldest_due` and `oldest_others`.
    Money {
        totals: Box<LedgerTotals>,
        due_idr: i64,
        series: Vec<SeriesSeen>,
        free: Vec<u64>,
        oldest_due: Vec<RefundSeen>,
    },
    /// `all` is `None` until the node has finished its first count of the sales.
    Sales {
        all: Option<SalesSeen>,
    },
    /// Each pair holds a number of payments and their sum in rupiah.
    Disputes {
        open: (u64, i64),
        charged_back: (u64, i64),
    },
    /// `refusals` has the position and reason of each refused order, payment, cancellation, void
    /// and stamping. Only the first are shown if the history is incomplete.
    OrderHistory {
        placed: Option<Place>,
        refusals: Vec<(Place, Text)>,
        is_incomplete: bool,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SalesSeen {
    pub orders: u64,
    pub stamps: u64,
    pub value_idr: i64,
    pub void_stamps: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StockSeen {
    pub series: SeriesCode,
    pub free: u64,
    pub face_value_idr: i64,
    pub payment_window_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeriesSeen {
    pub series: SeriesCode,
    pub capacity: u64,
    pub issued: u64,
    pub voided: u64,
    pub reserved: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StampSeen {
    pub order: OrderId,
    pub series: SeriesCode,
    pub number: u64,
    pub code: Text,
    pub document: Digest,
    pub reference: Text,
    pub stamped_at_ms: i64,
    /// The digests of its sealed files, oldest first.
    pub files: Vec<Digest>,
}

/// An event of the feed, without its opaque id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventSeen {
    pub kind: Text,
    pub time_ms: i64,
    pub place: Place,
    pub account: Text,
    pub order: Text,
    pub payment: Option<PaymentName>,
    pub amount_idr: i64,
    /// A stamping's document, reference and serial number.
    pub stamping: Option<(Digest, Text, u64)>,
}
