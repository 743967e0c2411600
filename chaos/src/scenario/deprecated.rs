//! Released methods that were renamed or superseded. Each forwards to its successor.

use stampede_chaos_history::Bounds;

use crate::{FaultEffect, FaultKind, Limit, Scenario};

impl FaultKind {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub const fn hurt(self) -> FaultEffect {
        self.effect()
    }
}

impl Limit {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub const fn hurt(self) -> FaultEffect {
        self.effect()
    }
}

impl Scenario {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn judge_bounds(&self) -> Bounds {
        self.checker_bounds()
    }
}
