//! Search for an account as a buyer quotes it: in any case, and without its portal's prefix.
//!
//! The index of accounts finds most at once, however old they are. It cannot find one whose prefix
//! does not end in a dot, so the search of the audit trail also tests each order's account.

use std::collections::BTreeSet;

use stampede_domain::AccountId;
use stampede_storage::{RocksView, StorageError};

use crate::limits;

/// Whether `quoted` is the whole id, or its end after a separator, in any case.
pub(super) fn is_quoted_as(account: &AccountId, quoted: &AccountId) -> bool {
    let id = account.as_str();
    let Some(start) = id.len().checked_sub(quoted.as_str().len()) else { return false };
    // Ids are ASCII, so they can be split anywhere.
    let (prefix, rest) = id.split_at(start);
    let is_whole_part = prefix.is_empty() || prefix.ends_with(['.', '-', '_']);
    is_whole_part && rest.eq_ignore_ascii_case(quoted.as_str())
}

/// Returns accounts whose id starts with `quoted` in any case, with or without a portal's prefix.
///
/// It extends each prefix by one character at a time, and follows only the spellings with which
/// some id starts.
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
            // With the prefix, it may be longer than any id.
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
