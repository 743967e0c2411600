//! Build information: the source revision and the enabled drill features.
//!
//! A build with planted bugs identifies itself prominently.

use std::sync::OnceLock;

use crate::planted;

static REVISION: OnceLock<&str> = OnceLock::new();

/// Records the source revision when the program starts. Only the top crate knows the revision at
/// compile time, so that a new commit does not recompile the other crates.
pub fn set_revision(revision: &'static str) {
    REVISION.get_or_init(|| revision);
}

/// Returns the source revision of this program, or `unknown`.
pub fn revision() -> &'static str {
    REVISION.get().unwrap_or(&"unknown")
}

/// Lists the features that make this binary behave differently from a release. Empty in a release.
pub fn features() -> Vec<String> {
    let all = [
        (cfg!(feature = "drill-controls"), "DRILL-CONTROLS"),
        (cfg!(feature = "planted-bugs"), "PLANTED-BUGS"),
    ];
    let features = all.into_iter().filter(|(is_on, _)| *is_on).map(|(_, name)| name.to_owned());
    features.chain(planted::chosen().map(|number| format!("PLANTED-BUG-{number}"))).collect()
}
