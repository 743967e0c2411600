//! A scenario under construction. A change is accepted only if the scenario can still run.
//!
//! Validation already knows which settings exclude each other, so no rule is repeated here.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_scenario::{Scenario, merge, validate};
use toml::Table;

use crate::doctor::Host;

/// A separate random stream, because the run draws its buyers and targets from the same seed.
const DRAFT_STREAM: u64 = u64::MAX / 3;

pub(super) struct Draft<'a> {
    pub(super) scenario: Scenario,
    /// The names of the features that were added to the scenario.
    pub(super) features: Vec<&'static str>,
    pub(super) rng: ChaCha8Rng,
    host: &'a Host,
}

impl<'a> Draft<'a> {
    pub(super) fn new(scenario: Scenario, seed: u64, host: &'a Host) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(DRAFT_STREAM);
        Self { scenario, features: Vec::new(), rng, host }
    }

    pub(super) fn chance(&mut self, percent: u32) -> bool {
        self.rng.random_range(0..100_u32) < percent
    }

    pub(super) fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        *values.choose(&mut self.rng).expect("every choice has a value")
    }

    /// Applies `change` if the result is valid and the host can run it. Returns whether it did.
    pub(super) fn try_change(&mut self, change: impl FnOnce(&mut Scenario)) -> bool {
        let mut changed = self.scenario.clone();
        change(&mut changed);
        let can_run = self.host.can_run(&changed) && validate(&changed).is_ok();
        if can_run {
            self.scenario = changed;
        }
        can_run
    }

    /// Tries to add a feature in `percent` of the seeds. Returns whether it did.
    pub(super) fn offer(
        &mut self,
        name: &'static str,
        percent: u32,
        add: impl FnOnce(&mut Scenario),
    ) -> bool {
        let is_added = self.chance(percent) && self.try_change(add);
        if is_added {
            self.features.push(name);
        }
        is_added
    }
}

/// Sets the Raft profile of `stampede generate cluster`, with election timeouts of 500 to 700 ms.
pub(super) fn use_deployed_profile(scenario: &mut Scenario) {
    configure(scenario, "raft", "profile", "zone");
}

/// Sets one key of the nodes' configuration.
pub(super) fn configure(
    scenario: &mut Scenario,
    section: &str,
    key: &str,
    value: impl Into<toml::Value>,
) {
    let mut keys = Table::new();
    keys.insert(key.to_owned(), value.into());
    let mut sections = Table::new();
    sections.insert(section.to_owned(), keys.into());
    merge(&mut scenario.cluster.config, &sections);
}
