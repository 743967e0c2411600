//! The `[alerts]` table: what a scenario expects of the alerts in a Prometheus.

use std::collections::BTreeSet;

use anyhow::bail;
use serde::{Deserialize, Serialize};

use super::Span;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Alerts {
    /// Alerts that must fire after the first fault, and then clear.
    pub fire: BTreeSet<String>,
    /// Alerts that must not fire. `"*"` stands for every alert that is not in `fire`.
    pub quiet: BTreeSet<String>,
    /// Alerts that stop the run if they fire.
    pub abort: BTreeSet<String>,
    /// How long the run waits at its end for the alerts in `fire` to fire and clear.
    pub wait: Span,
}

impl Default for Alerts {
    fn default() -> Self {
        Self {
            fire: BTreeSet::new(),
            quiet: BTreeSet::new(),
            abort: BTreeSet::new(),
            wait: Span::from_millis(120_000),
        }
    }
}

impl Alerts {
    pub const OTHERS: &str = "*";

    /// Every alert that the table names.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.fire
            .iter()
            .chain(self.quiet.iter().filter(|name| *name != Self::OTHERS))
            .chain(&self.abort)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.fire.is_empty() && self.quiet.is_empty() && self.abort.is_empty()
    }

    /// # Errors
    /// An alert is listed in `fire`, and also in `quiet` or `abort`.
    pub fn check(&self) -> anyhow::Result<()> {
        for (key, names) in [("quiet", &self.quiet), ("abort", &self.abort)] {
            if let Some(name) = self.fire.intersection(names).next() {
                bail!("{name} is in both alerts.fire and alerts.{key}: remove one");
            }
        }
        Ok(())
    }
}
