//! Times of the latest write and the latest definite response, which show a stall during a run.

use std::sync::atomic::{AtomicU64, Ordering};

use super::record::{Outcome, Purpose, Record};

#[derive(Debug, Default)]
pub struct WriteTimes {
    sent_ns: AtomicU64,
    answered_ns: AtomicU64,
}

impl WriteTimes {
    pub(crate) fn note(&self, record: &Record) {
        // An indirect write gets no response, even from a healthy cluster.
        if let Record::Invoke(call) = record
            && call.request.is_write()
            && call.purpose != Purpose::Indirect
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Invoke, OpId, Request};

    /// After its traffic, `refund-restore` with seed 20 can record only such writes for 30 s.
    #[test]
    fn indirect_write_awaits_no_response() {
        let times = WriteTimes::default();
        for (at_ns, purpose) in [(1, Purpose::Traffic), (2, Purpose::Indirect)] {
            let request = Request::CancelOrder { order: [7; 16] };
            times.note(&Record::Invoke(Invoke::unary(OpId(at_ns), at_ns, purpose, request)));
        }
        assert_eq!(times.sent_ns(), 1);
    }
}
