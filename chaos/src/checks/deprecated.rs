//! Released methods that were renamed or superseded. Each forwards to its successor.

use std::io;

use stampede_chaos_model::serial_code::SerialCodes;

use crate::evidence::reads::IndexBuckets;
use crate::evidence::{CallSummary, Parts, Scratch, Shards};
use crate::{Evidence, Finding, ShardResults};

impl Finding {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub fn unsure(&mut self, why: impl Into<String>) {
        self.mark_inconclusive(why);
    }

    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn unsure_if_empty(self, what: &str) -> Self {
        self.inconclusive_if_empty(what)
    }
}

impl IndexBuckets {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub fn create(scratch: &Scratch, last_index: u64) -> io::Result<Self> {
        Self::spanning(scratch, 0, last_index)
    }
}

impl Parts {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "use `run::recheck::recheck`")]
    pub fn into_lots(self, evidence: &mut Evidence) -> io::Result<Shards> {
        self.into_shards(evidence)
    }
}

impl ShardResults {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "use `run::recheck::recheck`")]
    pub fn judge(
        evidence: &Evidence,
        shards: &Shards,
        codes: &SerialCodes,
    ) -> io::Result<(Self, Vec<CallSummary>)> {
        Self::check(evidence, shards, codes)
    }
}

impl Shards {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn stacks(&self) -> usize {
        self.group_count()
    }
}
