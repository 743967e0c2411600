//! Search for accounts and payments as a person may quote them: in upper or lower case, and an
//! account also without its portal's prefix.
//!
//! Keys keep the case of their ids. So the search extends a key by one character at a time, in both
//! cases, and drops a spelling as soon as no key starts with it. Its cost follows the length of the
//! text and the number of matches. If it reaches a limit, it reports that it is incomplete.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;
use std::mem::take;

use stampede_domain::ledger::payment_ids;
use stampede_domain::{AccountId, Action, Correction, Gateway, PaymentId, PaymentName, Undone};

use super::RocksView;
use super::source::Cursor;
use crate::files::rocks;
use crate::keys::{self, Table};
use crate::{StorageError, limits};

/// One search. All its look-ups share [`limits::SPELLING_SEEKS_MAX`].
pub struct SpellingSearch<'a> {
    view: &'a RocksView,
    /// The most accounts that are listed for one spelling.
    accounts_max: usize,
    /// By table: a cursor and the key of its last seek. A new cursor costs more than a seek.
    cursors: BTreeMap<u8, (Cursor<'a>, Vec<u8>)>,
    seeks: usize,
    is_complete: bool,
}

impl<'a> SpellingSearch<'a> {
    #[must_use]
    pub const fn new(view: &'a RocksView, accounts_max: usize) -> Self {
        Self { view, accounts_max, cursors: BTreeMap::new(), seeks: 0, is_complete: true }
    }

    /// Whether every look-up so far has stayed within its limits.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Returns the first accounts whose id starts with exactly `prefix`. Each costs one seek.
    ///
    /// # Errors
    /// The index could not be read.
    pub fn accounts_starting_with(
        &mut self,
        prefix: &AccountId,
    ) -> Result<Vec<AccountId>, StorageError> {
        self.accounts_at(&[&Table::OrderPages.start()[..], prefix.as_str().as_bytes()].concat())
    }

    /// Returns the accounts whose id starts with `quoted`, either directly or after its first dot,
    /// and those whose id ends with a separator and `quoted`.
    ///
    /// # Errors
    /// An index could not be read.
    pub fn accounts(&mut self, quoted: &AccountId) -> Result<BTreeSet<AccountId>, StorageError> {
        let mut found = BTreeSet::new();
        for prefix in self.portal_prefixes()? {
            for start in self.spellings(&prefix, quoted.as_str())? {
                found.extend(self.accounts_at(&start)?);
            }
        }

        let ending = reversed(quoted);
        for start in self.spellings(&Table::AccountEndings.start(), ending.as_str())? {
            for separator in *b".-_" {
                let accounts = self.accounts_at(&extended(&start, separator))?;
                found.extend(accounts.iter().map(reversed));
            }
        }
        Ok(found)
    }

    /// Returns the payments that have `quoted` as one of their ids, or had it before a correction.
    /// Of several payments that were reported with one id, it may find only the first.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn payments(
        &mut self,
        gateway: Option<&Gateway>,
        quoted: &PaymentId,
    ) -> Result<BTreeSet<PaymentName>, StorageError> {
        let gateways = match gateway {
            Some(gateway) => vec![gateway.clone()],
            None => self.view.gateways(limits::SPELLING_PREFIXES_MAX)?,
        };
        self.is_complete &= gateways.len() < limits::SPELLING_PREFIXES_MAX;

        let quoted = lower_case(quoted);
        let mut found = self.removed_payments(gateway, &quoted)?;
        for gateway in gateways {
            let name = PaymentName { gateway, payment_id: quoted.clone() };
            let others = payment_ids::other_spellings(&name);
            for form in once(&name).chain(&others) {
                for spelled in self.stored_spellings(form)? {
                    let payment = payment_ids::find(self.view, &spelled)?;
                    found.extend(payment.map(|payment| payment.name));
                }
            }
        }
        Ok(found)
    }

    /// Returns the spellings of `name` with which the name or an alias of a payment starts.
    fn stored_spellings(&mut self, name: &PaymentName) -> Result<Vec<PaymentName>, StorageError> {
        let mut found = Vec::new();
        for table in [Table::Payments, Table::Aliases] {
            let prefix = [&table.start()[..], name.gateway.as_str().as_bytes(), b"/"].concat();
            for key in self.spellings(&prefix, name.payment_id.as_str())? {
                let id = PaymentId::new(&String::from_utf8_lossy(&key[prefix.len()..]));
                found.push(name.with_id(id.expect("an id is valid in any case")));
            }
        }
        Ok(found)
    }

    /// Returns the matching payments that a correction has removed. Only the audit trail has all
    /// their ids. `quoted` must be in lower case.
    fn removed_payments(
        &mut self,
        gateway: Option<&Gateway>,
        quoted: &PaymentId,
    ) -> Result<BTreeSet<PaymentName>, StorageError> {
        let removals = self.view.corrections_page(limits::SPELLING_REMOVALS_MAX, |correction| {
            matches!(correction.undone, Undone::Payment(_))
                && gateway.is_none_or(|gateway| *gateway == correction.payment.gateway)
        })?;
        self.is_complete &= removals.next.is_none();

        let mut found = BTreeSet::new();
        for Correction { entry, payment, .. } in removals.records {
            let recorded = self.view.trail_command(entry)?;
            let mut ids = vec![&payment.payment_id];
            if let Some(Action::RecordPayment(report)) = recorded.command.real_action() {
                ids.extend(report.details.further_ids());
            }
            let name = payment.with_id(quoted.clone());
            if ids.into_iter().any(|id| payment_ids::is_spelling_of(&name, &lower_case(id))) {
                found.insert(payment);
            }
        }
        Ok(found)
    }

    /// Returns the start of the index by account, and each start of its keys that ends with an id's
    /// first dot. Each costs one seek, and so does each account without a dot.
    fn portal_prefixes(&mut self) -> Result<Vec<Vec<u8>>, StorageError> {
        let table = Table::OrderPages.start();
        let mut found = vec![table.to_vec()];
        let mut from = table.to_vec();
        for _ in 0..limits::SPELLING_PREFIXES_MAX {
            let Some(account) = self.first_account(&table, &from)? else { return Ok(found) };
            if let Some((portal, _)) = account.as_str().split_once('.') {
                let prefix = [&table[..], portal.as_bytes(), b"."].concat();
                from = extended(&prefix, u8::MAX);
                found.push(prefix);
            } else {
                from = after_account(Table::OrderPages as u8, &account);
            }
        }
        self.is_complete = false;
        Ok(found)
    }

    /// Returns the accounts whose keys begin with `start`.
    fn accounts_at(&mut self, start: &[u8]) -> Result<Vec<AccountId>, StorageError> {
        let mut found = Vec::new();
        let mut from = start.to_vec();
        while let Some(account) = self.first_account(start, &from)? {
            if found.len() == self.accounts_max {
                self.is_complete = false;
                break;
            }
            from = after_account(start[0], &account);
            found.push(account);
        }
        Ok(found)
    }

    /// Returns each start of a key that consists of `prefix` and then `text` in any case.
    fn spellings(&mut self, prefix: &[u8], text: &str) -> Result<Vec<Vec<u8>>, StorageError> {
        let mut found = vec![prefix.to_vec()];
        for byte in text.bytes() {
            for start in take(&mut found) {
                for case in BTreeSet::from([byte.to_ascii_lowercase(), byte.to_ascii_uppercase()]) {
                    let longer = extended(&start, case);
                    if self.first_key(&longer, &longer)?.is_some() {
                        found.push(longer);
                    }
                }
            }
        }
        Ok(found)
    }

    fn first_account(
        &mut self,
        prefix: &[u8],
        from: &[u8],
    ) -> Result<Option<AccountId>, StorageError> {
        let Some(key) = self.first_key(prefix, from)? else { return Ok(None) };
        let (account, _) = keys::decode_account(&key)?;
        Ok(Some(account))
    }

    /// Returns the first key with `prefix` at or after `from`. Finds nothing once the seeks are
    /// spent.
    fn first_key(&mut self, prefix: &[u8], from: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        if self.seeks == limits::SPELLING_SEEKS_MAX {
            self.is_complete = false;
            return Ok(None);
        }
        self.seeks += 1;

        let view = self.view;
        let table = prefix[0];
        let (cursor, sought) = self
            .cursors
            .entry(table)
            .or_insert_with(|| (view.records().range([table], [table + 1]), vec![table + 1]));
        // No key lies between the last seek's key and the cursor.
        let is_there = sought.as_slice() <= from && cursor.key().is_none_or(|key| from <= key);
        if !is_there {
            cursor.seek(from);
            *sought = from.to_vec();
        }
        cursor.status().map_err(rocks("search the ledger"))?;
        Ok(cursor.key().filter(|key| key.starts_with(prefix)).map(<[u8]>::to_vec))
    }
}

fn extended(start: &[u8], byte: u8) -> Vec<u8> {
    let mut longer = start.to_vec();
    longer.push(byte);
    longer
}

/// Returns the lowest key above all keys of an account in the table with this tag.
fn after_account(tag: u8, account: &AccountId) -> Vec<u8> {
    [&[tag][..], account.as_str().as_bytes(), &[b'/' + 1]].concat()
}

fn reversed(account: &AccountId) -> AccountId {
    let text: String = account.as_str().chars().rev().collect();
    AccountId::new(&text).expect("an id's characters are valid in any order")
}

fn lower_case(id: &PaymentId) -> PaymentId {
    PaymentId::new(&id.as_str().to_ascii_lowercase()).expect("an id is valid in any case")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::read_count::CURSORS_CREATED;
    use crate::{LedgerStore as _, MemoryBudget, RocksLedger, count_reads};

    #[tokio::test]
    async fn search_keeps_one_cursor_for_each_table_and_repeats_no_seek() {
        let dir = tempfile::tempdir().unwrap();
        let [ledger, snapshots] = ["ledger", "snapshots"].map(|name| dir.path().join(name));
        let ledger = RocksLedger::open(&ledger, &snapshots, MemoryBudget::default()).unwrap();
        let view = ledger.view();
        let quoted = AccountId::new("buyer").unwrap();

        CURSORS_CREATED.set(0);
        let (found, reads) = count_reads(|| SpellingSearch::new(&view, 1).accounts(&quoted));
        assert_eq!(found.unwrap(), BTreeSet::new());
        assert_eq!((CURSORS_CREATED.get(), reads), (2, 2), "one in each index of accounts");
    }
}
