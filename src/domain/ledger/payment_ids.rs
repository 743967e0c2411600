//! Look-up of a payment by any of its ids.
//!
//! A payment has the name under which it was recorded, and aliases. Xendit also spells each id in
//! two ways: its notifications put a prefix before a UUID, and its reports leave the prefix out.
//! These rules decide log entries from feature level 1 on, so a change needs a new level.

use std::iter::once;

use super::LedgerView;
use crate::domain::names::{OrderId, PaymentId, PaymentName};
use crate::domain::payment::Payment;

const XENDIT_PREFIXES: [&str; 6] = ["ewc_", "qrpy_", "plc_", "py-", "pymt-", "pr-"];

/// Returns the other ways in which the gateway writes the id of `name`.
#[must_use]
pub fn other_spellings(name: &PaymentName) -> Vec<PaymentName> {
    if name.gateway.as_str() != "xendit" {
        return Vec::new();
    }
    let id = name.payment_id.as_str();
    let is_uuid = |text: &&str| OrderId::parse(text).is_ok();
    let named = |text: &str| name.with_id(PaymentId::new(text).expect("a UUID with a short prefix is a valid id"));
    if is_uuid(&id) {
        return XENDIT_PREFIXES.iter().map(|prefix| named(&[prefix, id].concat())).collect();
    }
    XENDIT_PREFIXES.iter().filter_map(|prefix| id.strip_prefix(prefix)).filter(is_uuid).map(named).collect()
}

/// Returns the payment that was recorded under `name`, in any spelling.
///
/// # Errors
/// The view could not be read.
pub fn recorded_as<V: LedgerView>(view: &V, name: &PaymentName) -> Result<Option<Payment>, V::Error> {
    once(name).chain(&other_spellings(name)).find_map(|name| view.payment(name).transpose()).transpose()
}

/// Returns the payment that has `name` as its name or as an alias, in any spelling.
///
/// # Errors
/// The view could not be read.
pub fn find<V: LedgerView>(view: &V, name: &PaymentName) -> Result<Option<Payment>, V::Error> {
    if let Some(payment) = recorded_as(view, name)? {
        return Ok(Some(payment));
    }
    let aliased = once(name).chain(&other_spellings(name)).find_map(|name| view.alias(name).transpose()).transpose()?;
    aliased.map_or(Ok(None), |id| view.payment(&name.with_id(id)))
}
