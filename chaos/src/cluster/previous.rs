//! The previous release: an upgrade drill starts from it, and no drill accepts an older one.

use anyhow::{bail, ensure};
use stampede_chaos_history::Release;

use super::{Binaries, node_version};

pub(crate) const PREVIOUS_RELEASE: Release = Release::new(0, 6);
/// The feature level of the previous release. Below it, a node refuses clients' writes.
pub(crate) const PREVIOUS_LEVEL: u32 = 5;

impl Binaries {
    /// The version text of the program from which an upgrade starts, if one was given.
    pub async fn previous_version(&self) -> Option<String> {
        let previous = Self::sound(self.previous.clone()?, self.tool.clone());
        Some(node_version(&previous).await)
    }

    /// Checks that no program is older than the previous release. A node program that prints no
    /// version passes, because its start reports the cause.
    ///
    /// # Errors
    /// A program is too old, or the previous program does not print its version.
    pub async fn check_releases(&self) -> anyhow::Result<()> {
        ensure_recent("--node-binary", &node_version(self).await)?;

        let Some(version) = self.previous_version().await else { return Ok(()) };
        ensure!(
            Release::parse(&version).is_some(),
            "the version of --previous-binary is {version}; pass a stampede {PREVIOUS_RELEASE} \
             that runs on this machine"
        );
        ensure_recent("--previous-binary", &version)
    }
}

/// Returns the release of a version text, if it is older than the previous release.
pub(crate) fn outdated_release(version: &str) -> Option<Release> {
    Release::parse(version).filter(|release| *release < PREVIOUS_RELEASE)
}

fn ensure_recent(flag: &str, version: &str) -> anyhow::Result<()> {
    if let Some(release) = outdated_release(version) {
        bail!(
            "{flag} is of release {release}, but this tool drills only {PREVIOUS_RELEASE} and \
             later; pass a later program, or use the stampede-chaos of that release"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn previous_release_is_the_one_before_this_tool() {
        let major = env!("CARGO_PKG_VERSION_MAJOR").parse().unwrap();
        let minor: u32 = env!("CARGO_PKG_VERSION_MINOR").parse().unwrap();
        assert_eq!(PREVIOUS_RELEASE, Release::new(major, minor - 1), "raise PREVIOUS_LEVEL too");
    }
}
