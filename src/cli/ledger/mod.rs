//! Commands that read or change the ledger: orders, payments, refunds, stamps, series and settings.

pub(super) mod events;
pub(super) mod list;
pub(super) mod order;
pub(super) mod payment;
pub(super) mod reconcile;
pub(super) mod refund;
pub(super) mod report;
pub(super) mod serial_key;
pub(super) mod series;
pub(super) mod settings;
pub(super) mod stamp;
pub(super) mod void;
pub(super) mod webhook;
