//! Business rules for selling and issuing stamps.
//!
//! This layer is pure: no async, clock, randomness, floating point, hash-map iteration or I/O. The
//! same commands in the same order give the same ledger on every node. The domain decides but never
//! writes: [`apply`] reads a [`LedgerView`] and returns a [`Decision`], and storage makes its
//! changes durable in one batch. [`cluster`] and [`access`] have the rules for the cluster's own
//! state: node ids, join tokens, the feature level and credentials.
//!
//! # Glossary
//! *Commit*, *term* and *snapshot* have their Raft meanings. The *ledger* is the replicated state.
//! Money is *received* and *refunded*. Stamps are *reserved*, *issued*, and later *stamped* or
//! *voided*. Orders are *placed*.
//!
//! - **command**: an *action*, with the caller who asks for it and the ledger that it is for.
//! - **event**: what a command did, derived from its action and its outcome ([`Event`]).
//! - **series**: a range of serial numbers with one face value, opened by the operator.
//! - **order**: an account's request for a quantity of stamps of one series, under an id that the
//!   caller chose.
//! - **payment**: money that was received, identified by the gateway and its payment id.
//! - **refund**: money to be returned for one payment. It is *due* until it is *settled*.
//! - **fee**: the part of a payment that the buyer paid on top of the price.
//! - **reversal**: money that went back to the buyer at the gateway. It pays a refund or *revokes*
//!   unused stamps. The rest comes out of the held money and the fee, or is *lost*.
//! - **failed transfer**: a reversal or a settlement whose money came back, or never left.
//! - **attempt**: one try to pay a refund through a gateway. A **claim** reserves it for a clerk.
//! - **correction**: an entry that undoes a wrong payment or settlement.
//! - **stamp**: one serial number. A **stamping** puts it on one document, which the ledger knows
//!   by its digest. A caller's **reference** names one stamping within an account.
//! - **seal**: the digest of a file that a sealer made from a stamped document.
//! - **balance** of an account: the valid stamps of its orders that are on no document.
//! - **policy**: the share that a voluntary void refunds, and the window in which a void is
//!   allowed. The money that is not refunded is *held*.
//! - **quota**: a limit on the stamps that the unpaid orders of a portal or an account reserve.
//! - **gap**: serial numbers that the history lost in a [restore] may have issued. They are never
//!   issued again. A series whose gap reaches its end is *retired*.
//! - **unconfirmed** stamp: one that was sold before a restore, and so may be on a lost document.
//!   Its first use gets a **replacement** serial.
//! - **ceiling**: with serial leases, the number below which a series may issue.
//! - **place**: the position of a command in the log, which totally orders all commands
//!   ([`Place`]).
//!
//! # Invariants
//! [`invariants`] checks those of one state after every row of the table tests and after every
//! command of the property tests. The simulation checks them on every replica, at short intervals
//! and at the end, and checks state transitions at every entry.
//!
//! - A serial number only ever belongs to one order. One in a gap belongs to none, unless a receipt
//!   has put it back.
//! - capacity = issued + voided + replacements + gaps - put back + reserved + free, for every
//!   series. Only a gap can leave fewer stamps than are reserved.
//! - received + lost = issued value + fees + held + refund due + refunded + reversed, at every log
//!   index. A refund never covers a valid stamp.
//! - A recorded payment only gains reversals, and a refund is only paid. Only a correction or a
//!   failed transfer undoes either, and those never change.
//! - An order makes only these transitions: `AwaitingPayment → Issued | Cancelled | Expired`,
//!   `Expired → Issued`, `Issued → Voided`.
//! - A stamp is only ever on one document, and a document uses at most one stamp of each order
//!   for each reference, and one without any.
//! - A seal belongs to a stamping, and is never removed.
//! - A portal and an account are each charged exactly the stamps of their unpaid orders.

// `tests/tidy.rs` bans the float types by name. This lint catches floats whose type is inferred.
#![deny(clippy::float_arithmetic)]

pub mod access;
pub mod books;
pub mod caller;
pub mod cluster;
pub mod command;
pub mod commands;
mod decision;
pub mod description;
pub mod doubt;
pub mod drill;
pub mod event;
pub mod invariants;
pub mod ledger;
mod legacy;
pub mod level;
pub mod limits;
pub mod names;
pub mod order;
pub mod payment;
mod planted;
pub mod policy;
pub mod portal;
pub mod recovery;
pub mod restore;
pub mod serial_code;
pub mod serial_keys;
pub mod series;
pub mod stamping;
pub mod totals;

pub use caller::{Caller, Credential, Role};
pub use command::{Action, Command};
pub use commands::{apply, clamp_time};
pub use decision::{Decision, Outcome, Refusal, Reply};
pub use drill::DrillId;
pub use event::{Event, Executed};
pub use ledger::{Change, LedgerView, MemoryLedger, Overlay};
pub use level::{FeatureLevel, LevelTooLow};
pub use names::{
    AccountId, DocumentDigest, Gateway, LedgerTime, OrderId, PaymentId, PaymentName, Percent,
    Place, Quantity, Rupiah, SeriesCode, SettlementReference, StampNumber,
};
pub use order::{Issue, Order, OrderState, Revoked};
#[doc(inline)]
pub use payment::refund;
pub use payment::{
    Correction, CorrectionReason, Payment, PaymentDetails, PaymentOutcome, PaymentReport, Reversal,
    ReversalKind, ReversedAmount, ReversedPayment, Undone,
};
pub use policy::{Policy, PolicyTerms};
pub use refund::{Refund, RefundReason, Settlement};
pub use series::{KeyCheck, SerialGap, SerialRange, Series, SeriesState};
pub use stamping::Stamping;
pub use totals::{OutageHold, PaymentCounts, Totals};
