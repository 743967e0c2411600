//! Guard of a call in flight.

use stampede_chaos_history::{HistoryClosed, OpId, Outcome, Record, Recorder, Return};

/// Ensures that each recorded call gets an outcome, even if its caller is cancelled.
pub struct SentCall<'a> {
    pub(crate) op: OpId,
    pub(crate) recorder: &'a Recorder,
    pub(crate) is_settled: bool,
}

impl SentCall<'_> {
    pub(crate) fn settle(mut self, at_ns: u64, outcome: Outcome) -> Result<(), HistoryClosed> {
        self.is_settled = true;
        self.recorder.record(Record::Return(Return { op: self.op, at_ns, outcome }))
    }
}

impl Drop for SentCall<'_> {
    fn drop(&mut self) {
        if !self.is_settled {
            let outcome = Outcome::Unknown { why: "the drill stopped waiting".into() };
            // The error can be ignored, because the next call also finds the history closed and
            // ends the run.
            let _closed = self.recorder.record(Record::Return(Return {
                op: self.op,
                at_ns: self.recorder.now_ns(),
                outcome,
            }));
        }
    }
}
