//! History of a run as the tool observed it: one append-only file, and the folder around it.
//!
//! Every check starts from here, so a newer checker can check a run again without a cluster. The
//! file is framed and checksummed ([`writer`]). The [`reader`] reports a torn or corrupt tail and
//! never treats it as the end. A history without its [`Phase::End`] record belongs to an unfinished
//! run, which can never pass.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod accounts;
mod active_faults;
pub mod balancer;
mod books;
pub mod capacity;
pub mod cluster;
mod codec;
pub mod coded;
pub mod delimited;
pub mod final_state;
pub mod folder;
pub mod former_faults;
pub mod lists;
mod live;
pub mod observed;
pub mod payments;
pub mod reader;
mod record;
pub mod refunds;
mod release;
pub mod restore;
mod values;
pub mod wire;
mod write_times;
mod writer;

pub use accounts::{
    DocumentCall, EventSeen, Query, Report, SalesSeen, SeriesSeen, StampSeen, StockSeen,
};
pub use active_faults::ActiveFaults;
pub use cluster::{
    Appended, FaultEvent, FaultStage, Footprint, NodeRole, Phase, ProcessEvent, ProcessStep,
    StatusSample,
};
pub use delimited::{DelimitedReader, DelimitedWriter};
pub use folder::{Bounds, BulkFacts, ReconcileRun, RequiredFault, RunFacts, RunFolder, Sizing};
pub use lists::{OrderList, PaymentList, PaymentState, Period};
pub use live::{EarlierRun, LiveFacts, RealTotals, Retried};
pub use observed::{
    CodesSeen, LedgerTotals, OrderSeen, OrderState, PaymentOutcome, PaymentSeen, PolicySeen,
    RefundReason, RefundSeen, SerialsSeen, SettlementSeen, StampingSeen,
};
pub use payments::{
    CorrectionSeen, PaymentDetails, PaymentReversed, ReversalEffect, ReversalKind, ReversalSeen,
    ReversedAmount, withdrawn_idr,
};
pub use reader::{HistoryError, HistoryReader};
pub use record::{
    Consistency, Digest, Invoke, MachineSync, OpId, OrderId, Outcome, PaymentName, Place,
    ProviderEvent, ProviderStep, Purpose, Read, ReadAnswer, Receipt, Record, Request, Return,
    SeriesCode, Text, WriteAnswer, Written,
};
pub use refunds::{
    AttemptSeen, FailureSeen, ORDER_DOUBTS, PartSeen, PayoutSeen, RefundStep, TransferFailed,
    undone_reversals,
};
pub use release::Release;
pub use restore::{AnnouncedGap, Announcement, CursorRefusal, RestoreFacts};
pub use values::{PaymentId, order_id, order_text, series_code, series_text};
pub use writer::{HistoryClosed, HistoryWriter, Recorder, RunClock};
