//! Guard of a call in flight.

use crate::history::{HistoryClosed, OpId, Outcome, Record, Recorder, Return};

/// Ensures that each recorded call gets an outcome, even if its caller is cancelled.
pub(crate) struct SentCall<'a> {
    pub(super) op: OpId,
    pub(super) recorder: &'a Recorder,
    pub(super) is_settled: bool,
}

impl SentCall<'_> {
    pub(super) fn settle(mut self, at_ns: u64, outcome: Outcome) -> Result<(), HistoryClosed> {
        self.is_settled = true;
        self.recorder.record(Record::Return(Return { op: self.op, at_ns, outcome }))
    }
}

impl Drop for SentCall<'_> {
    fn drop(&mut self) {
        if !self.is_settled {
            let outcome = Outcome::Unknown { why: "the drill stopped waiting".into() };
            // A closed history ends the run elsewhere.
            let _closed = self.recorder.record(Record::Return(Return {
                op: self.op,
                at_ns: self.recorder.now_ns(),
                outcome,
            }));
        }
    }
}
