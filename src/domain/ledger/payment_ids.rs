//! Look-up of a payment by any of its ids.
//!
//! A payment has the name under which it was recorded, and aliases. Xendit also spells each id in
//! two ways: its notifications put a prefix before a UUID, and its reports leave the prefix out.
//! These rules decide log entries from feature level 1 on, so a change needs a new level.

use std::iter::once;

use stampede_base::planted::RepeatBug;

use super::LedgerView;
use crate::limits;
use crate::names::{OrderId, PaymentId, PaymentName};
use crate::payment::clerk_record::{ClerkRecord, CorrectedEntry};
use crate::payment::{Payment, PaymentDetails};

/// A look-up of a bare UUID tries each of these prefixes. It thereby also finds payments from
/// before feature level 1, which have no aliases.
const XENDIT_PREFIXES: [&str; 6] = ["ewc_", "qrpy_", "plc_", "py-", "pymt-", "pr-"];
const UUID_CHARS: usize = 36;

/// Splits one of Xendit's ids into its prefix, which may be empty, and its UUID.
fn split<'a>(name: &PaymentName, id: &'a PaymentId) -> Option<(&'a str, &'a str)> {
    if name.gateway.as_str() != "xendit" {
        return None;
    }
    let id = id.as_str();
    let (prefix, uuid) = id.split_at(id.len().checked_sub(UUID_CHARS)?);
    let letters = prefix.strip_suffix(['_', '-']);
    let is_prefix = letters.is_some_and(|letters| {
        (1..=5).contains(&letters.len()) && letters.bytes().all(|b| b.is_ascii_lowercase())
    });
    OrderId::parse(uuid).ok().filter(|_| is_prefix || prefix.is_empty())?;
    Some((prefix, uuid))
}

fn valid_id(spelling: &str) -> PaymentId {
    PaymentId::new(spelling).expect("a UUID is valid, with or without a short prefix")
}

/// Returns the bare UUID of a Xendit `id` whose prefix is not a known one. The payment needs that
/// UUID as an alias, because a look-up tries only the known prefixes.
#[must_use]
pub fn implied_alias(name: &PaymentName, id: &PaymentId) -> Option<PaymentId> {
    split(name, id)
        .filter(|(prefix, _)| !prefix.is_empty() && !XENDIT_PREFIXES.contains(prefix))
        .map(|(_, uuid)| valid_id(uuid))
}

impl Payment {
    /// Returns the details that would record this payment again with the same fee and aliases.
    pub fn details(&self) -> PaymentDetails {
        let ids = || once(&self.name.payment_id).chain(&self.aliases);
        let is_implied = |alias: &PaymentId| {
            ids().any(|id| implied_alias(&self.name, id).as_ref() == Some(alias))
        };
        let mut other_ids: Vec<_> =
            self.aliases.iter().filter(|alias| !is_implied(alias)).cloned().collect();
        // If `other_ids` cannot hold all aliases, pass the first one as the exclusive id. That id
        // is recorded first, so the aliases keep their order.
        let exclusive_id =
            (other_ids.len() > limits::PAYMENT_OTHER_IDS_MAX).then(|| other_ids.remove(0));
        other_ids.truncate(limits::PAYMENT_OTHER_IDS_MAX);
        PaymentDetails { fee: self.fee, other_ids, exclusive_id, method: self.method }
    }
}

impl ClerkRecord {
    /// Returns the corrected entries for which this is the record of the payment's own id. The
    /// records of its aliases have copies.
    pub fn own_entries(&self) -> impl Iterator<Item = &CorrectedEntry> {
        self.corrected.iter().filter(|entry| {
            without_prefix(&self.payment.with_id(entry.payment_id.clone())) == self.payment
        })
    }
}

/// Returns the other ways in which the gateway writes the id of `name`.
pub fn other_spellings(name: &PaymentName) -> Vec<PaymentName> {
    let spelled = |spelling: &str| name.with_id(valid_id(spelling));
    match split(name, &name.payment_id) {
        Some(("", uuid)) => XENDIT_PREFIXES.map(|prefix| spelled(&[prefix, uuid].concat())).into(),
        Some((_, uuid)) => vec![spelled(uuid)],
        None => Vec::new(),
    }
}

/// Returns the spelling that all spellings of `name` have in common.
pub(crate) fn without_prefix(name: &PaymentName) -> PaymentName {
    match split(name, &name.payment_id) {
        Some((_, uuid)) => name.with_id(valid_id(uuid)),
        None => name.clone(),
    }
}

/// Whether a look-up of `name` finds a payment that has the id `id`.
pub fn is_spelling_of(name: &PaymentName, id: &PaymentId) -> bool {
    let implied = implied_alias(name, id);
    once(name)
        .chain(&other_spellings(name))
        .any(|name| name.payment_id == *id || Some(&name.payment_id) == implied.as_ref())
}

/// Returns the payment that was recorded under `name`, in any spelling.
///
/// # Errors
/// The view could not be read.
pub(crate) fn recorded_as<V: LedgerView>(
    view: &V,
    name: &PaymentName,
) -> Result<Option<Payment>, V::Error> {
    first_found(name, &other_spellings(name), |name| view.get::<Payment>(name))
}

/// Returns the payment that has `name` as its name or as an alias, in any spelling.
///
/// # Errors
/// The view could not be read.
pub fn find<V: LedgerView>(view: &V, name: &PaymentName) -> Result<Option<Payment>, V::Error> {
    let others = other_spellings(name);
    if let Some(payment) = first_found(name, &others, |name| view.get::<Payment>(name))? {
        return Ok(Some(payment));
    }
    let aliased = first_found(name, &others, |name| view.alias(name))?;
    aliased
        .filter(|_| !RepeatBug::IgnoreSecondId.is_active())
        .map_or(Ok(None), |id| view.get::<Payment>(&name.with_id(id)))
}

fn first_found<T, E>(
    name: &PaymentName,
    others: &[PaymentName],
    look_up: impl Fn(&PaymentName) -> Result<Option<T>, E>,
) -> Result<Option<T>, E> {
    once(name).chain(others).find_map(|name| look_up(name).transpose()).transpose()
}
