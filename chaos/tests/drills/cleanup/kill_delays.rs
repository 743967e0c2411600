//! Random delays before the tool is killed, drawn from a seed that is printed.

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Source of the random delays.
pub struct KillDelays(ChaCha8Rng);

impl KillDelays {
    pub fn from_printed_seed() -> Self {
        let seed: u64 = std::env::var("DRILL_KILL_SEED")
            .map_or_else(|_| RandomState::new().hash_one(0), |seed| seed.parse().unwrap());
        eprintln!("to repeat these kill times: DRILL_KILL_SEED={seed}");
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    pub fn wait(&mut self, within_ms: Range<u64>) {
        std::thread::sleep(Duration::from_millis(self.0.random_range(within_ms)));
    }
}
