//! Build information: the source revision and the enabled drill features.
//!
//! A build with planted bugs identifies itself prominently.

use crate::planted;

/// Source revision of this build, or `unknown`. `.cargo/revision.rs` finds it.
pub const REVISION: &str = env!("BUILD_REVISION");

/// Lists the features that make this binary behave differently from a release. Empty in a release.
pub fn features() -> Vec<String> {
    let all = [
        (cfg!(feature = "drill-controls"), "DRILL-CONTROLS"),
        (cfg!(feature = "planted-bugs"), "PLANTED-BUGS"),
    ];
    let features = all.into_iter().filter(|(is_on, _)| *is_on).map(|(_, name)| name.to_owned());
    features.chain(planted::chosen().map(|number| format!("PLANTED-BUG-{number}"))).collect()
}
