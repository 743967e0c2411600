//! Faults that the product does not promise to survive (`docs/concepts/disk-faults.md`).

use stampede_chaos_scenario::FaultKind;

/// Returns a note if `kinds` has a fault that the product does not promise to survive. The note
/// names the first such fault, and the setting that protects against it.
#[must_use]
pub fn outside_promise(
    kinds: impl IntoIterator<Item = FaultKind>,
    distrusts_restarts: bool,
) -> Option<String> {
    if distrusts_restarts {
        return None;
    }
    // An old copy of a disk looks intact, and during an outage no running peer can detect it.
    let kind = kinds.into_iter().find(|kind| kind.reverts_disk() && kind.is_in_outage())?;
    Some(format!(
        "{} is outside the promise, and can fork the history, unless the scenario sets \
         `cluster.config.repair.distrust_restarts = true`",
        kind.name()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_old_disk_in_an_outage_needs_the_setting() {
        for kind in FaultKind::ALL {
            let is_outside = outside_promise([kind], false).is_some();
            assert_eq!(is_outside, kind == FaultKind::OldDiskInOutage, "{}", kind.name());
        }
        assert_eq!(outside_promise(FaultKind::ALL, true), None);
    }
}
