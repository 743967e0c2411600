//! Waiting: until something is so, or for a drawn moment.

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::time::{Duration, Instant};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A machine under load is slow, and none of this takes a second on an idle one.
const SOON: Duration = Duration::from_secs(120);

/// At which the tool is killed.
pub struct Moments(ChaCha8Rng);

impl Moments {
    pub fn from_printed_seed() -> Self {
        let seed: u64 =
            std::env::var("DRILL_KILL_SEED").map_or_else(|_| RandomState::new().hash_one(0), |seed| seed.parse().unwrap());
        eprintln!("the same moments again: DRILL_KILL_SEED={seed}");
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    pub fn wait(&mut self, within_ms: Range<u64>) {
        std::thread::sleep(Duration::from_millis(self.0.random_range(within_ms)));
    }
}

pub fn until(what: &str, is_so: impl Fn() -> bool) {
    until_some(what, || is_so().then_some(()));
}

pub fn until_some<T>(what: &str, found: impl Fn() -> Option<T>) -> T {
    let end = Instant::now() + SOON;
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(Instant::now() < end, "not within {SOON:?}: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}
