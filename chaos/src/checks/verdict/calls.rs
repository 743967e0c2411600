//! Counts of a run's calls by their first outcome.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::evidence::{CallSummary, OutcomeKind};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    pub total: u64,
    pub written: u64,
    pub read: u64,
    pub refused: u64,
    pub not_done: u64,
    /// Calls whose outcome was unknown when the client gave up. Some got a late response.
    pub unknown: u64,
}

impl Calls {
    pub(super) fn from_summaries<'a>(summaries: impl Iterator<Item = &'a CallSummary>) -> Self {
        let mut calls = Self::default();
        for call in summaries {
            calls.total += 1;
            match call.ended {
                OutcomeKind::Written => calls.written += 1,
                OutcomeKind::Read => calls.read += 1,
                OutcomeKind::Refused | OutcomeKind::RefusedThere => calls.refused += 1,
                OutcomeKind::NotDone => calls.not_done += 1,
                OutcomeKind::Unknown => calls.unknown += 1,
            }
        }
        calls
    }
}

impl fmt::Display for Calls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { total, written, read, refused, not_done, unknown } = self;
        write!(
            f,
            "{total} calls: {written} written, {read} read, {refused} refused, {not_done} not \
             done, {unknown} unknown"
        )
    }
}
