//! Timeouts that follow the speed of the machine.
//!
//! The slowdown is the factor by which other programs delay a drill. At a slowdown of 4, a second
//! counts as a quarter of a second against every [`Deadline`], including those that are already
//! running. It is a property of the machine, so the whole process shares it. It is 1 unless a run
//! measures it.
//!
//! Use these timeouts where the tool gives up waiting. The length of a fault, the deadline of a
//! buyer and the bound of an objective stay in real time.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tokio::time::error::Elapsed;

use crate::limits::{BUSY_SLOWDOWN_MIN, SLOWDOWN_MAX};
use crate::stats::tenths;

static MACHINE: Machine = Machine::new();

/// The slowdown during a run: the contents of `slowdown.json`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Summary {
    pub mean: f64,
    pub peak: f64,
}

/// Whether a machine with this slowdown is busy. The factor is rounded as messages print it.
#[must_use]
pub fn is_busy(factor: f64) -> bool {
    tenths(factor) >= BUSY_SLOWDOWN_MIN
}

#[must_use]
pub fn current() -> f64 {
    MACHINE.period().factor
}

/// Sets the slowdown from now on, within 1 and [`SLOWDOWN_MAX`].
pub fn set(factor: f64) {
    MACHINE.set(factor, Instant::now());
}

/// All the time that other programs have taken from this process's drills.
#[must_use]
pub fn time_lost() -> Duration {
    MACHINE.period().lost_by(Instant::now())
}

/// Multiplies a timeout by the current slowdown. Use this for a timeout that another process
/// enforces, because that process cannot follow later changes of the slowdown.
#[must_use]
pub fn scaled(length: Duration) -> Duration {
    length.mul_f64(current())
}

/// Like [`tokio::time::timeout`], but with a [`Deadline`].
pub fn timeout<F: Future>(
    length: Duration,
    future: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    // Without the box, the caller's future would reserve space for `future` twice.
    Deadline::after(length).limit(Box::pin(future))
}

/// A deadline that does not count the time that other programs take from the drill.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    machine: &'static Machine,
    start: Instant,
    lost_at_start: Duration,
    length: Duration,
}

impl Deadline {
    /// `length` is the time from now on a quiet machine.
    #[must_use]
    pub fn after(length: Duration) -> Self {
        MACHINE.deadline(length, Instant::now())
    }

    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.remaining().is_zero()
    }

    /// The time that is left if the machine is quiet from now on.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.remaining_at(Instant::now())
    }

    fn remaining_at(&self, now: Instant) -> Duration {
        let lost = self.machine.period().lost_by(now).saturating_sub(self.lost_at_start);
        let used = now.duration_since(self.start).saturating_sub(lost);
        self.length.saturating_sub(used)
    }

    async fn limit<F: Future + Unpin>(self, mut future: F) -> Result<F::Output, Elapsed> {
        loop {
            let result = tokio::time::timeout(self.remaining(), &mut future).await;
            if result.is_ok() || self.has_passed() {
                return result;
            }
        }
    }
}

#[derive(Debug)]
struct Machine(Mutex<Period>);

impl Machine {
    const fn new() -> Self {
        Self(Mutex::new(Period { start: None, factor: 1.0, lost_before: Duration::ZERO }))
    }

    fn period(&self) -> MutexGuard<'_, Period> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, factor: f64, now: Instant) {
        let factor = if factor > 1.0 { factor.min(f64::from(SLOWDOWN_MAX)) } else { 1.0 };
        let mut period = self.period();
        let lost_before = period.lost_by(now);
        *period = Period { start: Some(now), factor, lost_before };
    }

    fn deadline(&'static self, length: Duration, now: Instant) -> Deadline {
        let lost_at_start = self.period().lost_by(now);
        Deadline { machine: self, start: now, lost_at_start, length }
    }
}

/// The time since the slowdown was last set.
#[derive(Debug)]
struct Period {
    start: Option<Instant>,
    factor: f64,
    lost_before: Duration,
}

impl Period {
    /// All the time that other programs have taken by `now`.
    fn lost_by(&self, now: Instant) -> Duration {
        let length = self.start.map_or(Duration::ZERO, |start| now.duration_since(start));
        self.lost_before + length.mul_f64(1.0 - 1.0 / self.factor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn running_deadline_follows_contention_as_it_begins_and_ends() {
        static BUSY: Machine = Machine::new();
        let start = Instant::now();
        let deadline = BUSY.deadline(10 * SECOND, start);
        assert_eq!(deadline.remaining_at(start + 6 * SECOND), 4 * SECOND);
        BUSY.set(4.0, start + 6 * SECOND);
        assert_eq!(deadline.remaining_at(start + 14 * SECOND), 2 * SECOND);
        BUSY.set(1.0, start + 14 * SECOND);
        assert_eq!(deadline.remaining_at(start + 15 * SECOND), SECOND);

        let later = BUSY.deadline(SECOND, start + 15 * SECOND);
        assert_eq!(later.remaining_at(start + 16 * SECOND), Duration::ZERO);
    }

    #[test]
    fn slowdown_is_bounded() {
        static BUSY: Machine = Machine::new();
        let start = Instant::now();
        for (factor, bounded) in [(f64::INFINITY, SLOWDOWN_MAX), (0.0, 1), (f64::NAN, 1)] {
            BUSY.set(factor, start);
            let deadline = BUSY.deadline(2 * SECOND, start);
            assert_eq!(deadline.remaining_at(start + bounded * SECOND), SECOND, "{factor}");
        }
    }

    #[tokio::test]
    async fn timeout_expires_only_when_its_deadline_has_passed() {
        static BUSY: Machine = Machine::new();
        BUSY.set(4.0, Instant::now());
        let deadline = BUSY.deadline(SECOND / 100, Instant::now());
        assert!(deadline.limit(std::future::pending::<()>()).await.is_err());
        assert!(deadline.has_passed());
        assert_eq!(deadline.limit(std::future::ready(7)).await, Ok(7));
    }
}
