//! Planted bugs of a restore; see [`stampede_base::planted`].

use stampede_backup::leases::Chain;
use stampede_base::planted::RestoreBug;
use stampede_domain::series::SeriesTerms;

/// Bug 39: takes the floors of the first restore as the ceilings, as if nothing was leased since.
pub(crate) fn rewind_ceilings(
    mut ceilings: Vec<(SeriesTerms, u64)>,
    chain: &Chain,
) -> Vec<(SeriesTerms, u64)> {
    if RestoreBug::IgnoreEarlierRestore.is_active()
        && let Some(first) = chain.restores().first()
    {
        ceilings.retain_mut(|(terms, ceiling)| {
            first.floors.get(terms.code().as_str()).map(|floor| *ceiling = *floor).is_some()
        });
    }
    ceilings
}

/// Bug 41: ignores the serial lease's ceiling.
pub(crate) fn drop_ceiling(ceiling: u64) -> u64 {
    if RestoreBug::RestoreBelowCeiling.is_active() { 0 } else { ceiling }
}
