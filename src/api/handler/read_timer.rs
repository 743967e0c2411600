//! Timing of a read on the read pool, which tells the caller why the read missed its deadline.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use stampede_net::errors::{Failure, Reason};

pub(super) struct ReadTimer {
    queued_at: Instant,
    /// Set when a thread takes the read.
    started_at: Arc<OnceLock<Instant>>,
}

impl ReadTimer {
    /// Returns the timer of `read`, and the job to queue in its place.
    pub(super) fn attach<T: 'static>(
        read: impl FnOnce() -> T + Send + 'static,
    ) -> (Self, impl FnOnce() -> T + Send + 'static) {
        let timer = Self { queued_at: Instant::now(), started_at: Arc::default() };
        let started_at = Arc::clone(&timer.started_at);
        let job = move || {
            started_at.get_or_init(Instant::now);
            read()
        };
        (timer, job)
    }

    /// Returns the error for a read that is unfinished at `now`. It names whichever took longer:
    /// the wait for a thread, or the read itself.
    pub(super) fn failure(&self, now: Instant) -> Failure {
        let running_since = |started_at: &Instant| now.saturating_duration_since(*started_at);
        let ran = self.started_at.get().map_or(Duration::ZERO, running_since);
        let waited = now.saturating_duration_since(self.queued_at).saturating_sub(ran);

        let cause = if waited > ran {
            format!("the read waited {} ms behind other reads", waited.as_millis())
        } else {
            let ran_ms = ran.as_millis();
            format!("the read itself ran for {ran_ms} ms, so it is large or the disk is slow")
        };
        let message = format!("the ledger was not read within the deadline: {cause}");
        Failure::new(Reason::Overloaded, message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_that_ran_blames_the_disk() {
        let (timer, job) = ReadTimer::attach(|| 7);
        let queued = timer.failure(timer.queued_at + Duration::from_secs(2)).message;
        assert!(queued.ends_with("waited 2000 ms behind other reads"), "{queued}");

        assert_eq!(job(), 7);
        let running = timer.failure(Instant::now() + Duration::from_secs(3_600)).message;
        assert!(running.ends_with("it is large or the disk is slow"), "{running}");
    }
}
