//! Times of the latest write and the latest definite response, which show a stall during a run.

use std::sync::atomic::{AtomicU64, Ordering};

use super::record::{Outcome, Record};

#[derive(Debug, Default)]
pub struct WriteTimes {
    sent_ns: AtomicU64,
    answered_ns: AtomicU64,
}

impl WriteTimes {
    pub(crate) fn note(&self, record: &Record) {
        if let Record::Invoke(call) = record
            && call.request.is_write()
        {
            self.sent_ns.fetch_max(call.at_ns, Ordering::Relaxed);
        }
        if let Record::Return(response) | Record::LateReturn(response) = record
            && matches!(response.outcome, Outcome::Written(_) | Outcome::Refused { .. })
        {
            self.answered_ns.fetch_max(response.at_ns, Ordering::Relaxed);
        }
    }

    pub fn sent_ns(&self) -> u64 {
        self.sent_ns.load(Ordering::Relaxed)
    }

    /// The time of the latest acknowledgement or refusal. Refusals count because a healthy cluster
    /// that has sold out refuses every order.
    pub fn answered_ns(&self) -> u64 {
        self.answered_ns.load(Ordering::Relaxed)
    }
}
