//! How long a node waits for the leader's answer to a batch before it asks again.
//!
//! A leader that cannot be reached, but is heard, must not hold a batch until its callers give up. Yet one that is only slow, and asked
//! again too soon, has the same work twice and becomes slower: that ends when buyers leave, not before. So the wait follows what answers
//! take, and doubles while none comes: TCP's rule for a segment that is not acknowledged (RFC 6298, sections 2 and 5.5).

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use crate::limits;

/// Of the batches of one line: the leader, too, serves money first.
#[derive(Debug, Default)]
pub(crate) struct AnswerTime(Mutex<Estimate>);

#[derive(Debug, Default, Clone, Copy)]
struct Estimate {
    /// Of the answers so far: the mean, and how far they are from it. The last ones count most.
    smoothed: Option<Duration>,
    variation: Duration,
    /// Since the last answer.
    doublings: u32,
}

impl AnswerTime {
    fn estimate(&self) -> MutexGuard<'_, Estimate> {
        self.0.lock()
    }

    /// How long the next batch waits.
    pub(crate) fn patience(&self) -> Duration {
        self.estimate().patience()
    }

    pub(crate) fn answered(&self, took: Duration) {
        let mut estimate = self.estimate();
        let (smoothed, variation) = match estimate.smoothed {
            None => (took, took / 2),
            Some(mean) => ((mean * 7 + took) / 8, (estimate.variation * 3 + mean.abs_diff(took)) / 4),
        };
        *estimate = Estimate { smoothed: Some(smoothed), variation, doublings: 0 };
    }

    /// Nothing came, though it had this patience. Of several that were sent together, one counts.
    pub(crate) fn unanswered(&self, patience: Duration) {
        let mut estimate = self.estimate();
        if patience == estimate.patience() && patience < limits::CALL_DEADLINE_MAX {
            estimate.doublings += 1;
        }
    }
}

impl Estimate {
    fn patience(&self) -> Duration {
        let usual = self.smoothed.unwrap_or_default() + self.variation * 4;
        usual.max(limits::FORWARD_ANSWER_WITHIN) * 2_u32.pow(self.doublings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEAST: Duration = limits::FORWARD_ANSWER_WITHIN;

    #[test]
    fn a_leader_that_answers_soon_is_asked_again_after_the_least_wait() {
        let time = AnswerTime::default();
        assert_eq!(time.patience(), LEAST, "nothing is known of it");
        time.answered(Duration::from_millis(3));
        assert_eq!(time.patience(), LEAST);
    }

    #[test]
    fn the_wait_doubles_once_for_those_that_were_sent_together_and_ends_with_an_answer() {
        let time = AnswerTime::default();
        (0..limits::FORWARDS_IN_FLIGHT_MAX).for_each(|_| time.unanswered(LEAST));
        assert_eq!(time.patience(), LEAST * 2);
        time.unanswered(LEAST * 2);
        assert_eq!(time.patience(), LEAST * 4);
        time.answered(Duration::from_millis(3));
        assert_eq!(time.patience(), LEAST);
    }

    #[test]
    fn a_slow_leader_is_given_the_time_that_it_takes() {
        let (time, slow) = (AnswerTime::default(), LEAST * 3 / 2);
        time.answered(slow);
        assert_eq!(time.patience(), slow * 3);
        (0..50).for_each(|_| time.answered(slow));
        assert!(time.patience() > slow && time.patience() < slow * 11 / 10, "{:?}", time.patience());
    }
}
