//! Programs of earlier releases: their feature levels, and the settings that they know.

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use anyhow::Context;
use stampede_chaos_scenario::Scenario;
use toml::{Table, Value};

use super::local::LocalProcess;
use super::{Binaries, node_version};

/// The prefix of each earlier release's version text. The array index is the release's feature
/// level. Later releases know every setting and scenario table, so they count as the current one.
const RELEASES: [&str; 3] = ["version 0.1.", "version 0.2.", "version 0.3."];

#[derive(Debug, Clone, Copy)]
pub(crate) struct Previous {
    /// The feature level of the earlier release. If the new program stands in for a release, it is
    /// limited to this level.
    pub(crate) level: u32,
    is_release: bool,
    /// The main program is an earlier release, and the scenario has refunds.
    node_lacks_status_lag: bool,
}

impl Previous {
    pub(crate) async fn find(binaries: &Binaries, scenario: &Scenario) -> anyhow::Result<Self> {
        let released = previous_level(binaries).await?;
        let level = released.unwrap_or_else(|| scenario.level_before_upgrade());
        let node_lacks_status_lag =
            scenario.refunds.is_some() && node_level(binaries).await.is_some();
        Ok(Self { level, is_release: released.is_some(), node_lacks_status_lag })
    }
}

/// The feature level of the previous program, or `None` if that program is not an earlier release.
///
/// # Errors
/// The program does not print its version.
pub async fn previous_level(binaries: &Binaries) -> anyhow::Result<Option<u32>> {
    let Some(program) = &binaries.previous else { return Ok(None) };
    let version = node_version(&Binaries::sound(program.clone(), binaries.tool.clone())).await;
    anyhow::ensure!(
        version.starts_with("version "),
        "the version of {} is {version}; pass a stampede that runs here as --previous-binary",
        program.display()
    );
    Ok(release_level(&version))
}

/// The feature level of the main program, or `None` if that program is not an earlier release.
pub async fn node_level(binaries: &Binaries) -> Option<u32> {
    release_level(&node_version(binaries).await)
}

fn release_level(version: &str) -> Option<u32> {
    let mut levels = (0..).zip(RELEASES);
    levels.find(|(_, start)| version.starts_with(start)).map(|(level, _)| level)
}

impl LocalProcess {
    /// The configuration file for the next start. An earlier release refuses unknown keys, so it
    /// gets a copy without `refunds.status_lag`, which the tool adds.
    pub(crate) fn config_for_program(&self) -> anyhow::Result<PathBuf> {
        let path = &self.files.config;
        let starts_release =
            self.previous.is_release && self.has_previous_program.load(Ordering::Relaxed);
        if !(starts_release || self.previous.node_lacks_status_lag) {
            return Ok(path.clone());
        }
        let text =
            std::fs::read_to_string(path).with_context(|| format!("reading {}", path.display()))?;
        let Some(settings) = without_status_lag(&text) else { return Ok(path.clone()) };
        let copy = path.with_file_name("previous.toml");
        std::fs::write(&copy, settings.to_string())
            .with_context(|| format!("writing {}", copy.display()))?;
        Ok(copy)
    }
}

/// Returns `None` if there is nothing to remove. The node itself reports a malformed file.
fn without_status_lag(text: &str) -> Option<Table> {
    let mut settings: Table = toml::from_str(text).ok()?;
    settings.get_mut("refunds").and_then(Value::as_table_mut)?.remove("status_lag")?;
    Some(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_gets_every_setting_but_the_status_lag() {
        let left = without_status_lag("refunds = { status_lag = '1s', per_second = 5 }");
        assert_eq!(left, Some(toml::toml! { refunds.per_second = 5 }));
        assert_eq!(without_status_lag("node.id = 1"), None);
    }
}
