//! V21: a client that watches the ledger receives every event of the log once and in order,
//! whichever nodes failed meanwhile.

use std::path::Path;

use stampede_chaos_history::DelimitedReader;
use stampede_chaos_model::{Log, command_events};
use stampede_chaos_proto::admin::{LedgerEntry, LedgerEvent, WatchLedgerResponse};

use super::Executed;
use crate::{Finding, Invariant};

/// Compares the recorded watch stream with the log, entry by entry.
pub(super) struct WatchCheck {
    stream: Option<DelimitedReader<WatchLedgerResponse>>,
    next: Option<LedgerEntry>,
    finding: Finding,
    /// Set if the file is missing or torn, so that the stream's content is unknown.
    unreadable: Option<String>,
    /// The run was stopped, so the stream may end before the log.
    is_cut: bool,
}

impl WatchCheck {
    pub(super) fn open(path: &Path, is_cut: bool) -> Self {
        let finding = Finding::of(Invariant::WatchStream);
        let mut watch = Self { stream: None, next: None, finding, unreadable: None, is_cut };
        match DelimitedReader::open(path) {
            Ok(received) => watch.stream = Some(received),
            Err(cause) => watch.unreadable = Some(format!("events.bin: {cause}")),
        }
        watch.step();
        watch
    }

    /// Advances to the next entry of the stream, and returns the previous one.
    fn step(&mut self) -> Option<LedgerEntry> {
        let before = self.next.take();
        for answer in self.stream.iter_mut().flatten() {
            match answer {
                Ok(WatchLedgerResponse { entry: Some(entry), .. }) => {
                    self.next = Some(entry);
                    break;
                }
                Ok(_) => {}
                Err(cause) => self.unreadable = Some(format!("events.bin: {cause}")),
            }
        }
        before
    }

    fn step_if(&mut self, wanted: impl FnOnce(&LedgerEntry) -> bool) -> Option<LedgerEntry> {
        if self.next.as_ref().is_some_and(wanted) { self.step() } else { None }
    }

    /// Checks one entry. Entries must be passed in log order.
    pub(super) fn entry(&mut self, executed: &Executed) {
        if self.is_cut && self.next.is_none() {
            return;
        }

        let index = executed.log_index;
        let expected = events(executed);
        self.finding.checked += u64::from(!expected.is_empty());
        while let Some(early) = self.step_if(|received| received.log_index < index) {
            let text = || {
                "the stream delivered an entry that is repeated, out of order or has no events"
                    .into()
            };
            self.finding.violated(&[], Some(early.log_index), text);
        }
        let received = self.step_if(|received| received.log_index == index);
        let is_same = received.as_ref().is_some_and(|received| {
            (received.term, &received.events) == (executed.term, &expected)
        });
        let fault = match (expected.is_empty(), received) {
            (true, None) => return,
            (false, Some(_)) if is_same => return,
            (false, Some(_)) => "the stream's events for the entry differ from the log's",
            (false, None) => "the stream skipped the entry's events",
            (true, Some(_)) => "the stream delivered events for an entry that has none",
        };
        self.finding.violated(&[], Some(index), || fault.into());
    }

    pub(super) fn finish(mut self, log: &Log) -> Finding {
        // Entries beyond the log are not compared, but they must be readable.
        while self.step().is_some() {}
        if let Some(cause) = self.unreadable.filter(|_| !self.is_cut) {
            let mut unknown = Finding::of(Invariant::WatchStream);
            unknown.mark_inconclusive(cause);
            return unknown;
        }
        if let Some(hole) = &log.hole {
            self.finding.mark_inconclusive(hole.clone());
        }
        self.finding.inconclusive_if_empty("the log has no events")
    }
}

fn events(executed: &Executed) -> Vec<LedgerEvent> {
    let mut events = Vec::new();
    for (offset, (command, reply)) in (0..).zip(&executed.commands) {
        events.extend(
            command_events(command, reply)
                .into_iter()
                .map(|event| LedgerEvent { offset, event: Some(event) }),
        );
    }
    events
}
