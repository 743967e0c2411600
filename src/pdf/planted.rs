//! Planted bugs of the label; see [`stampede_base::planted`].

use stampede_base::planted::SilentBug;

/// Bug 58: prints each 1 as a 7.
pub(crate) fn misprint(code: &str) -> String {
    if SilentBug::MisprintLabel.is_active() { code.replace('1', "7") } else { code.to_owned() }
}
