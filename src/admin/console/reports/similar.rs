//! Search for an account as a buyer may quote it: in upper or lower case, and without its portal's
//! prefix.
//!
//! The index of accounts finds most accounts quickly, however old they are. It misses an account
//! whose prefix does not end in a dot, so the search of the audit trail also tests each order's
//! account.

use std::collections::BTreeSet;

use stampede_domain::AccountId;
use stampede_storage::{RocksView, StorageError};

use crate::limits;

/// Whether `quoted` equals the whole id, or the part of the id after a separator, ignoring case.
pub(super) fn is_quoted_as(account: &AccountId, quoted: &AccountId) -> bool {
    let id = account.as_str();
    let Some(start) = id.len().checked_sub(quoted.as_str().len()) else { return false };
    // Ids are ASCII, so they can be split anywhere.
    let (prefix, rest) = id.split_at(start);
    let is_whole_part = prefix.is_empty() || prefix.ends_with(['.', '-', '_']);
    is_whole_part && rest.eq_ignore_ascii_case(quoted.as_str())
}

/// Returns accounts whose id starts with `quoted`, either directly or after a portal's prefix. The
/// comparison ignores case.
///
/// The search extends each prefix by one character at a time, in upper and in lower case. It drops
/// a spelling as soon as no id starts with it.
pub(super) fn in_index(
    view: &RocksView,
    quoted: &AccountId,
) -> Result<BTreeSet<AccountId>, StorageError> {
    let mut prefixes = view.account_prefixes(limits::SEARCH_PREFIX_SEEKS_MAX)?;
    prefixes.push(String::new());
    let mut pending: Vec<(String, &str)> =
        prefixes.into_iter().map(|prefix| (prefix, quoted.as_str())).collect();
    let mut found = BTreeSet::new();
    let mut seeks = 0;
    while seeks < limits::SEARCH_SPELLING_SEEKS_MAX
        && let Some((start, unmatched)) = pending.pop()
    {
        let Some((next, rest)) = unmatched.split_at_checked(1) else { continue };
        for character in BTreeSet::from([next.to_ascii_lowercase(), next.to_ascii_uppercase()]) {
            let longer = format!("{start}{character}");
            // The prefix and the quoted text together may be too long for an account id.
            let Ok(spelling) = AccountId::new(&longer) else { continue };
            let wanted = if rest.is_empty() { limits::SEARCH_MATCHES_MAX + 1 } else { 1 };
            let accounts = view.accounts_starting_with(&spelling, wanted)?;
            seeks += accounts.len().max(1);
            if rest.is_empty() {
                found.extend(accounts);
            } else if !accounts.is_empty() {
                pending.push((longer, rest));
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_id_is_a_whole_last_part_in_any_case() {
        let quoted = AccountId::new("U121").unwrap();
        let matches = |id: &str| is_quoted_as(&AccountId::new(id).unwrap(), &quoted);
        assert_eq!(["u121", "kantorpos.u121", "kp-U121"].map(matches), [true; 3]);
        assert_eq!(["121", "kantorpos.menu121", "kantorpos.u1210"].map(matches), [false; 3]);
    }
}
