//! Delta debugging: the search for a smallest sublist that still fails a given test.
//!
//! The algorithm is *ddmin* (A. Zeller, R. Hildebrandt, "Simplifying and Isolating Failure-Inducing
//! Input", IEEE TSE 28(2), 2002).
//!
//! The test can err in one direction: it misses a rare failure that no repetition shows
//! ([`repeated`]). The result is then larger than necessary, but it was always seen to fail.

use std::collections::BTreeSet;

/// The result of testing a candidate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trial {
    Fails,
    /// The candidate was not seen to fail.
    Holds,
    /// The candidate was not tested, because the budget ran out or the search was stopped.
    Untried,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Found {
    /// Even the whole list did not fail.
    Nothing,
    Smallest {
        /// Indexes into the whole list, in order.
        kept: Vec<usize>,
        /// True if every kept element is needed: the failure disappeared whenever one was removed.
        /// False if the search was cut short.
        is_minimal: bool,
    },
}

/// Minimises a list of `count` elements. `fails` receives the indexes to keep, and never the same
/// ones twice.
pub(crate) fn smallest(count: usize, mut fails: impl FnMut(&[usize]) -> Trial) -> Found {
    let mut kept: Vec<usize> = (0..count).collect();
    if fails(&kept) != Trial::Fails {
        return Found::Nothing;
    }
    let mut held: BTreeSet<Vec<usize>> = BTreeSet::new();
    let mut ask = |candidate: &[usize]| {
        if held.contains(candidate) {
            return Trial::Holds;
        }
        let trial = fails(candidate);
        if trial == Trial::Holds {
            held.insert(candidate.to_vec());
        }
        trial
    };
    // Try the empty list first, in case the failure needs no element.
    if count > 0 {
        match ask(&[]) {
            Trial::Fails => return Found::Smallest { kept: Vec::new(), is_minimal: true },
            Trial::Holds => {}
            Trial::Untried => return Found::Smallest { kept, is_minimal: false },
        }
    }
    let mut parts = 2;
    while kept.len() > 1 {
        let mut next = None;
        for (candidate, parts_then) in candidates(&kept, parts) {
            match ask(&candidate) {
                Trial::Fails => {
                    next = Some((candidate, parts_then));
                    break;
                }
                Trial::Holds => {}
                Trial::Untried => return Found::Smallest { kept, is_minimal: false },
            }
        }
        match next {
            Some(smaller) => (kept, parts) = smaller,
            None if parts >= kept.len() => break,
            None => parts = (parts * 2).min(kept.len()),
        }
    }
    Found::Smallest { kept, is_minimal: true }
}

/// The sublists to try: each part, then the complement of each part. Each comes with the number of
/// parts into which the search splits it next, if it fails.
fn candidates(kept: &[usize], parts: usize) -> Vec<(Vec<usize>, usize)> {
    let cut = |part: usize| kept.len() * part / parts;
    let ranges = || (0..parts).map(|part| cut(part)..cut(part + 1));
    let alone = ranges().map(|range| (kept[range].to_vec(), 2));
    let without = ranges()
        .map(|range| ([&kept[..range.start], &kept[range.end..]].concat(), (parts - 1).max(2)));
    // With two parts, each is the other's complement.
    if parts == 2 { alone.collect() } else { alone.chain(without).collect() }
}

/// Calls `run` up to `repeats` times. The trial fails as soon as one run fails.
pub(crate) fn repeated(repeats: u32, mut run: impl FnMut() -> Trial) -> Trial {
    for _ in 0..repeats {
        match run() {
            Trial::Holds => {}
            decided => return decided,
        }
    }
    Trial::Holds
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minimal(kept: &[usize]) -> Found {
        Found::Smallest { kept: kept.to_vec(), is_minimal: true }
    }

    fn trial(fails: bool) -> Trial {
        if fails { Trial::Fails } else { Trial::Holds }
    }

    #[test]
    fn finds_the_minimal_failing_subset() {
        let rows: [(usize, &[usize]); 8] = [
            (0, &[]),
            (1, &[]),
            (8, &[]),
            (1, &[0]),
            (8, &[5]),
            (8, &[0, 7]),
            (9, &[2, 3, 8]),
            (7, &[0, 1, 2, 3, 4, 5, 6]),
        ];
        for (count, cause) in rows {
            let mut asked = BTreeSet::new();
            let found = smallest(count, |kept| {
                assert!(asked.insert(kept.to_vec()), "{kept:?} was asked about twice");
                trial(cause.iter().all(|place| kept.contains(place)))
            });
            assert_eq!(found, minimal(cause), "of {count}");
            // The paper's worst-case bound.
            assert!(
                asked.len() <= count * count + 3 * count + 2,
                "{} trials of {count}",
                asked.len()
            );
        }
    }

    #[test]
    fn keeps_one_of_two_sufficient_causes() {
        let found = smallest(8, |kept| trial(kept.contains(&2) || kept.contains(&6)));
        assert!([minimal(&[2]), minimal(&[6])].contains(&found), "{found:?}");
    }

    #[test]
    fn finds_nothing_if_the_whole_list_passes() {
        let mut asked = 0;
        let found = smallest(8, |_| {
            asked += 1;
            Trial::Holds
        });
        assert_eq!((found, asked), (Found::Nothing, 1));
        assert_eq!(smallest(8, |_| Trial::Untried), Found::Nothing);
    }

    #[test]
    fn stopped_search_returns_the_last_failing_list() {
        for trials_max in 1..12 {
            let mut asked = 0;
            let mut failed = Vec::new();
            let found = smallest(8, |kept| {
                asked += 1;
                if asked > trials_max {
                    return Trial::Untried;
                }
                let fails = kept.contains(&2) && kept.contains(&5);
                if fails {
                    failed = kept.to_vec();
                }
                trial(fails)
            });
            let Found::Smallest { kept, is_minimal } = found else { panic!("the whole failed") };
            assert_eq!((kept, is_minimal), (failed, asked <= trials_max));
        }
    }

    #[test]
    fn repeats_find_an_intermittent_failure() {
        let search = |repeats| {
            let mut run = 0;
            smallest(8, |kept| {
                let has_cause = kept.contains(&3) && kept.contains(&4);
                repeated(repeats, || {
                    run += 1;
                    trial(has_cause && run % 3 == 0)
                })
            })
        };
        assert_eq!(search(3), minimal(&[3, 4]));
        assert_eq!(search(1), Found::Nothing, "the first run was a good one");
    }

    #[test]
    fn repeats_stop_at_the_first_failure() {
        let runs_of = |answers: &[Trial]| {
            let mut answers = answers.iter();
            let trial = repeated(3, || *answers.next().unwrap());
            (trial, 3 - answers.len())
        };
        let fails = Trial::Fails;
        let holds = Trial::Holds;
        let untried = Trial::Untried;
        assert_eq!(runs_of(&[fails, holds, holds]), (fails, 1));
        assert_eq!(runs_of(&[holds, fails, holds]), (fails, 2));
        assert_eq!(runs_of(&[holds, holds, holds]), (holds, 3));
        assert_eq!(runs_of(&[holds, untried, fails]), (untried, 2));
    }
}
