//! The draw of mishaps.
//!
//! A run is conclusive only if it has every mishap that its scenario asks for. So a mishap is
//! certain if it has not happened by the draw at which its share expects one.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_scenario::arrivals::draw;
use stampede_chaos_scenario::{Mishap, Share};

#[derive(Default)]
pub(super) struct Mishaps(Mutex<BTreeMap<&'static str, Draws>>);

#[derive(Default)]
struct Draws {
    count: u64,
    has_happened: bool,
}

impl Mishaps {
    /// Returns whether the mishap happens this time.
    pub(super) fn draw(&self, mishap: Mishap, share: Share, random: &mut ChaCha8Rng) -> bool {
        let mut all = self.0.lock();
        let draws = all.entry(mishap.name()).or_default();
        draws.count += 1;

        let is_expected = draws.count * u64::from(share.ppm()) >= u64::from(Share::WHOLE);
        let is_overdue = is_expected && !draws.has_happened;
        draw(random, share) || is_overdue
    }

    /// Records that the mishap took effect, which not every drawn one does.
    pub(super) fn record(&self, mishap: Mishap) {
        self.0.lock().entry(mishap.name()).or_default().has_happened = true;
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    fn count(seed: u64, percent: u32, draws: usize) -> usize {
        let mishaps = Mishaps::default();
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let share = Share::from_percent(percent);

        let drawn = (0..draws).filter(|_| mishaps.draw(Mishap::Bounce, share, &mut random));
        drawn.inspect(|_| mishaps.record(Mishap::Bounce)).count()
    }

    #[test]
    fn mishap_happens_by_the_draw_at_which_one_is_expected() {
        assert!((0..200).all(|seed| count(seed, 10, 10) > 0));
    }

    #[test]
    fn overdue_mishap_is_drawn_until_it_takes_effect() {
        let mishaps = Mishaps::default();
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut expires =
            || mishaps.draw(Mishap::ExpiredLink, Share::from_percent(50), &mut random);

        expires();
        assert!((0..100).all(|_| expires()));
    }

    #[test]
    fn share_still_decides_how_often() {
        assert_eq!(count(1, 0, 10_000), 0);
        assert!((900..1_100).contains(&count(1, 10, 10_000)));
    }
}
