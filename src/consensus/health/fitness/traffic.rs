//! The work that a node's own clients give it, which tells a busy node from a slow one.

use std::time::Duration;

use crate::limits;

/// The span over which the rate is measured.
const WINDOW: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// The commands of this node's own clients that got a reply in the last full window.
    pub(super) commands_per_second: u64,
    window_began: Duration,
    answered_before_window: u64,
    shed: u64,
    shed_at: Option<Duration>,
}

impl Traffic {
    /// Records the totals of answered commands and of shed calls since the node started.
    pub(super) fn record(&mut self, now: Duration, answered: u64, shed: u64) {
        if shed != self.shed {
            self.shed = shed;
            self.shed_at = Some(now);
        }

        let elapsed = now - self.window_began;
        if elapsed >= WINDOW {
            let commands = answered - self.answered_before_window;
            let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
            self.commands_per_second = commands * 1_000 / elapsed_ms;
            self.window_began = now;
            self.answered_before_window = answered;
        }
    }

    /// Whether this node sheds load while it serves far more than a peer with this rate. A fault
    /// causes shedding too, but does not make a node serve more than its peers.
    pub(super) fn is_busier_than(&self, now: Duration, commands_per_second: u64) -> bool {
        let is_shedding = self.shed_at.is_some_and(|at| now < at + limits::FITNESS_BUSY_HOLD);
        is_shedding && self.commands_per_second / limits::FITNESS_BUSY_FACTOR > commands_per_second
    }
}
