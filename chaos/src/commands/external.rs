//! The parts of `run`, `heal` and `doctor` that are about an external cluster.

use std::path::Path;

use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_cluster::live::lease;
use stampede_chaos_cluster::target::{Discovered, Target, block_on};
use stampede_chaos_cluster::{ClusterFile, Health};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::say;

use super::heal::heal_and_print;
use super::plan::{self, Subject};

/// The plan of a run on a cluster without customers, which needs no confirmation.
#[must_use]
pub fn plan_on_test_cluster(scenario: &Scenario, seed: u64, health: &Health) -> String {
    plan::render(scenario, seed, Subject::Test { has_drill_ledgers: health.has_drill_ledgers() })
}

/// A cluster that a drill may have left faults in.
pub struct DrilledCluster {
    file: ClusterFile,
    discovered: Option<Discovered>,
}

impl DrilledCluster {
    /// Returns `None` if neither a file nor a target is given.
    ///
    /// # Errors
    /// The file is invalid, or discovery fails.
    pub fn find(file: Option<&Path>, target: &Target) -> anyhow::Result<Option<Self>> {
        let discovered = target.discover_for_clean_up(&std::env::current_exe()?)?;
        let file = match &discovered {
            Some(found) => {
                Some(ClusterFile::parse_for_clean_up(found.text.clone(), Path::new("."))?)
            }
            None => file.map(ClusterFile::load_for_clean_up).transpose()?,
        };
        Ok(file.map(|file| Self { file, discovered }))
    }

    /// Undoes the faults that the platform shows, and then those of the runs in `folder`. While a
    /// drill holds the lease, it does so only if `is_forced`.
    ///
    /// # Errors
    /// The platform's program fails, or the folder cannot be read.
    pub fn heal(&self, folder: &Path, is_forced: bool) -> anyhow::Result<Exit> {
        if self.report_lease()? && !is_forced {
            say!("nothing was undone; to undo the faults of that drill too, pass --force");
            return Ok(Exit::Inconclusive);
        }
        let mut is_any_left = false;
        for leftover in self.discovered.iter().flat_map(|found| &found.leftovers) {
            match leftover.undo() {
                Ok(()) => say!("healed   {}", leftover.what),
                Err(error) => {
                    is_any_left = true;
                    say!("LEFT     {}: {error:#}", leftover.what);
                }
            }
        }
        let runs_exit = heal_and_print(folder, &self.file.confirmed())?;
        Ok(if is_any_left { Exit::Residue } else { runs_exit })
    }

    /// Lists the running drill and the faults that the platform shows, and changes nothing.
    ///
    /// # Errors
    /// No runtime can be started.
    pub fn examine(&self) -> anyhow::Result<Exit> {
        let is_drilled = self.report_lease()?;
        let leftovers: Vec<_> = self.discovered.iter().flat_map(|found| &found.leftovers).collect();
        leftovers.iter().for_each(|leftover| {
            say!("{:<8} {}", if is_drilled { "active" } else { "LEFT" }, leftover.what)
        });
        Ok(if is_drilled {
            Exit::Inconclusive
        } else if leftovers.is_empty() {
            say!("the platform shows no leftovers");
            Exit::Held
        } else {
            say!("something is left behind: run `stampede-chaos heal` with the same flags");
            Exit::Residue
        })
    }

    /// Prints who holds the lease, and returns whether a drill is known to hold it. An unreadable
    /// lease is only noted, because the very faults that must be undone may keep the cluster from
    /// answering.
    fn report_lease(&self) -> anyhow::Result<bool> {
        let holder = block_on(lease::holder(&self.file))?;
        match &holder {
            Ok(Some(held)) => say!("at work  {held}"),
            Ok(None) => {}
            Err(error) => {
                say!("note     a drill may be running, because the lease cannot be read: {error:#}")
            }
        }
        Ok(matches!(holder, Ok(Some(_))))
    }
}
