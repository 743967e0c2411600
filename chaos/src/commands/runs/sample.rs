//! The values of one measurement in several runs, and the test of a difference between two builds.

use crate::limits;

/// The direction in which a measurement improves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Better {
    Higher,
    Lower,
    /// A percentage. What counts is its distance from 100: 99 is ten times as bad as 99.9.
    NearerWhole,
}

/// How a second build compares with the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Worse,
    Better,
    WithinSpread,
}

impl Change {
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Worse => "worse",
            Self::Better => "better",
            Self::WithinSpread => "within the spread",
        }
    }
}

/// At least one value, in ascending order.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Sample(Vec<f64>);

impl Sample {
    pub(super) fn of(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut sorted: Vec<f64> = values.into_iter().collect();
        sorted.sort_unstable_by(f64::total_cmp);
        (!sorted.is_empty()).then_some(Self(sorted))
    }

    pub(super) fn min(&self) -> f64 {
        self.0[0]
    }

    pub(super) fn max(&self) -> f64 {
        self.0[self.0.len() - 1]
    }

    /// Returns the lower of two middle values, so that some run measured the result.
    pub(super) fn median(&self) -> f64 {
        self.0[(self.0.len() - 1) / 2]
    }

    fn spread(&self) -> f64 {
        self.max() - self.min()
    }

    /// Compares `later` with this sample. Returns `None` if either has too few values.
    ///
    /// It is not enough that the ranges do not overlap: with three runs a side, that happens to one
    /// measurement in ten by chance. So the gap between them must exceed the spread of each.
    pub(super) fn change_to(&self, later: &Self, better: Better) -> Option<Change> {
        if self.0.len().min(later.0.len()) < limits::DIFF_RUNS_MIN {
            return None;
        }

        let base = match better {
            Better::NearerWhole => (100.0 - self.median()).max(1.0),
            Better::Higher | Better::Lower => self.median().abs(),
        };
        let noise = self.spread().max(later.spread()).max(base * limits::DIFF_CHANGE_MIN);
        let has_risen = later.min() - self.max() > noise;
        let has_fallen = self.min() - later.max() > noise;

        Some(match (has_risen || has_fallen, has_fallen == (better == Better::Lower)) {
            (false, _) => Change::WithinSpread,
            (true, true) => Change::Better,
            (true, false) => Change::Worse,
        })
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    fn change(a: &[f64], b: &[f64], better: Better) -> Option<Change> {
        let [a, b] = [a, b].map(|values| Sample::of(values.iter().copied()).unwrap());
        a.change_to(&b, better)
    }

    #[test]
    fn only_a_gap_beyond_both_spreads_is_a_change() {
        let pauses = [200.0, 260.0, 300.0];
        let longer = [420.0, 450.0, 500.0];
        assert_eq!(change(&pauses, &longer, Better::Lower), Some(Change::Worse));
        assert_eq!(change(&longer, &pauses, Better::Lower), Some(Change::Better));
        assert_eq!(change(&pauses, &longer, Better::Higher), Some(Change::Better));

        for near in [[390.0, 400.0, 410.0], [420.0, 450.0, 900.0]] {
            assert_eq!(change(&pauses, &near, Better::Lower), Some(Change::WithinSpread));
        }
        assert_eq!(change(&[500.0; 3], &[499.0; 3], Better::Higher), Some(Change::WithinSpread));
        assert_eq!(change(&[99.9; 3], &[95.0; 3], Better::NearerWhole), Some(Change::Worse));
        assert_eq!(change(&[200.0], &[606.0], Better::Lower), None);
    }

    #[test]
    fn noisy_build_is_seldom_worse_than_itself() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut runs = || [(); 3].map(|()| rng.random_range(200.0..600.0));
        let is_worse = |_: &u32| change(&runs(), &runs(), Better::Lower) == Some(Change::Worse);

        let false_alarms = (0..10_000).filter(is_worse).count();
        assert!(false_alarms < 200, "{false_alarms}");
    }
}
