//! Commit progress over time, as clients saw it. A response that names a log index proves that the
//! index was committed by then.

use stampede_chaos_util::hash::Map;

#[derive(Debug)]
pub struct CommitProgress {
    /// Pairs of a time and the highest index that had been reported by that time, sorted by time.
    highest: Vec<(u64, u64)>,
    /// Sorted by index: the time of the earliest response with that index or a higher one.
    earliest: Vec<(u64, u64)>,
}

impl CommitProgress {
    /// `shown` maps each index to the time of the earliest response that names it.
    #[must_use]
    pub fn of(shown: &Map<u64, u64>) -> Self {
        let mut earliest: Vec<(u64, u64)> =
            shown.iter().map(|(index, at_ns)| (*index, *at_ns)).collect();
        earliest.sort_unstable();
        let mut highest: Vec<(u64, u64)> =
            earliest.iter().map(|(index, at_ns)| (*at_ns, *index)).collect();
        highest.sort_unstable();
        let mut index_so_far = 0;
        for (_, index) in &mut highest {
            index_so_far = index_so_far.max(*index);
            *index = index_so_far;
        }
        let mut first_ns = u64::MAX;
        for (_, at_ns) in earliest.iter_mut().rev() {
            first_ns = first_ns.min(*at_ns);
            *at_ns = first_ns;
        }
        Self { highest, earliest }
    }

    /// The highest index reported before `at_ns`, or 0.
    #[must_use]
    pub(crate) fn before(&self, at_ns: u64) -> u64 {
        let count = self.highest.partition_point(|(shown_ns, _)| *shown_ns < at_ns);
        count.checked_sub(1).map_or(0, |last| self.highest[last].1)
    }

    /// The highest index ever reported, or 0.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.highest.last().map_or(0, |(_, index)| *index)
    }

    /// The time by which `index` was certainly committed. `None` if no response reached that index.
    #[must_use]
    pub(crate) fn committed_by(&self, index: u64) -> Option<u64> {
        let at = self.earliest.partition_point(|(shown, _)| *shown < index);
        self.earliest.get(at).map(|(_, at_ns)| *at_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reach() -> CommitProgress {
        CommitProgress::of(&[(5, 90), (7, 40), (9, 60)].into_iter().collect())
    }

    #[test]
    fn index_is_committed_by_first_response_at_or_above_it() {
        let reach = reach();
        assert_eq!(
            [4, 5, 6, 7, 8, 9, 10].map(|index| reach.committed_by(index)),
            [40, 40, 40, 40, 60, 60, 0].map(|at| (at > 0).then_some(at))
        );
    }

    #[test]
    fn before_returns_highest_index_reported_earlier() {
        let reach = reach();
        assert_eq!([40, 41, 60, 61, 90, 91].map(|at_ns| reach.before(at_ns)), [0, 7, 7, 9, 9, 9]);
        assert_eq!(reach.end(), 9);
    }
}
