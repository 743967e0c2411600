//! The released paths below `stampede_chaos::model`.

pub use stampede_chaos_model::{
    Answer, Entry, Issued, Ledger, Log, LoggedCommand, Order, Outline, Payment, Policy, Refund,
    Reply, Series, Settled, event_of, events_of, expired, order_id, order_text, restore_event,
    series_code, series_text,
};

pub mod serial_code {
    pub use stampede_chaos_model::serial_code::SerialCodes;
}
