//! The choice of the next rate, as a pure function of the results so far.
//!
//! The rate doubles until a step misses the goal, and a bisection then closes in on the limit. One
//! stall or one lucky step must not decide the result, so the rates on both sides of the limit
//! each need two steps that agree. If one of them changes sides, the search goes on from there.

use std::collections::BTreeMap;

use crate::limits;

pub(super) struct Search {
    per_s_max: u32,
    results: BTreeMap<u32, Results>,
}

/// The number of steps at one rate that met the goal, and that missed it.
#[derive(Default)]
struct Results {
    met: u32,
    missed: u32,
}

impl Search {
    pub(super) fn new(per_s_max: u32) -> Self {
        Self { per_s_max, results: BTreeMap::new() }
    }

    pub(super) fn record(&mut self, per_s: u32, is_met: bool) {
        let results = self.results.entry(per_s).or_default();
        results.met += u32::from(is_met);
        results.missed += u32::from(!is_met);
    }

    /// The lowest rate at which at least half of the steps missed the goal.
    pub(super) fn missed(&self) -> Option<u32> {
        let mut rates = self.results.iter();
        rates.find(|(_, results)| results.missed >= results.met).map(|(per_s, _)| *per_s)
    }

    /// The highest rate below [`Self::missed`].
    pub(super) fn met(&self) -> Option<u32> {
        let mut below = self.results.range(..self.missed().unwrap_or(u32::MAX));
        below.next_back().map(|(per_s, _)| *per_s)
    }

    /// Returns `None` when the search is over.
    pub(super) fn next_rate(&self) -> Option<u32> {
        let ends = || self.missed().into_iter().chain(self.met());
        let tied = ends().find(|end| self.results[end].met == self.results[end].missed);
        let unconfirmed = ends().find(|end| self.results[end].met + self.results[end].missed < 2);
        tied.or(self.new_rate()).or(unconfirmed)
    }

    fn new_rate(&self) -> Option<u32> {
        match (self.met(), self.missed()) {
            (None, None) => Some(limits::FIRST_RATE.min(self.per_s_max)),
            (Some(met), None) => (met < self.per_s_max).then(|| (2 * met).min(self.per_s_max)),
            (None, Some(missed)) => (missed > limits::RATE_MIN).then_some(missed / 2),
            (Some(met), Some(missed)) => {
                let gap_max = (met / limits::RATE_RESOLUTION).max(1);
                (missed - met > gap_max).then(|| met.midpoint(missed))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    /// Returns the result and the rates tried. `is_met` gets the step's number and rate.
    fn search(per_s_max: u32, mut is_met: impl FnMut(usize, u32) -> bool) -> (u32, Vec<u32>) {
        let mut search = Search::new(per_s_max);
        let mut rates = Vec::new();
        while let Some(per_s) = search.next_rate() {
            search.record(per_s, is_met(rates.len(), per_s));
            rates.push(per_s);
        }
        (search.met().unwrap_or(0), rates)
    }

    #[test]
    fn search_stops_at_the_ceiling_and_at_the_lowest_rate() {
        assert_eq!(search(600, |_, _| true), (600, vec![250, 500, 600, 600]));
        assert_eq!(search(40, |_, _| false), (0, vec![40, 20, 10, 10]));
    }

    #[test]
    fn one_wrong_step_does_not_change_the_result() {
        let (result, rates) = search(100_000, |_, per_s| per_s <= 3_333);
        assert_eq!(rates, [250, 500, 1000, 2000, 4000, 3000, 3500, 3250, 3375, 3375, 3250]);

        for wrong in 0..rates.len() {
            let (found, _) = search(100_000, |nth, per_s| (per_s <= 3_333) != (nth == wrong));
            assert_eq!(found, result, "step {wrong}");
        }
    }

    #[test]
    fn searches_of_a_noisy_cluster_agree_within_a_fifth() {
        for seed in 0..1_000 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let capacity = rng.random_range(50.0..30_000.0);
            let mut is_met = |_, per_s| f64::from(per_s) <= capacity * rng.random_range(0.94..1.06);

            let [(one, rates), (other, _)] = [(); 2].map(|()| search(100_000, &mut is_met));

            assert!(one.abs_diff(other) * 5 <= one.min(other), "seed {seed}: {one}, {other}");
            assert!(rates.iter().all(|per_s| f64::from(*per_s) <= (2.2 * capacity).max(250.0)));
        }
    }
}
