//! Checks of index rows against the records. An apply runs them before it publishes its result.
//!
//! A check runs only after a repeated request, a refusal or a surplus payment. A check must fail
//! only if a rebuild would correct the row. Any other failure would persist after the rebuild, and
//! would stop every node.

use stampede_base::planted::{self, DiskBug};
use stampede_domain::{
    AccountId, DocumentDigest, Order, OrderId, Payment, PaymentId, PaymentName, Stamping,
};

use super::accounts::{self, AccountIndex};
use crate::codec::corrupt;
use crate::keys::Key;
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view;
use crate::{StorageError, limits};

pub(in crate::ledger) fn is_enabled() -> bool {
    !DiskBug::SkipIndexCheck.is_active() && !planted::disables_repair()
}

pub(in crate::ledger) fn require(holds: bool, index: &str) -> Result<(), StorageError> {
    if holds || !is_enabled() {
        return Ok(());
    }
    Err(corrupt(index, "a row is missing, or differs from its record"))
}

pub(in crate::ledger) fn found_alias(
    records: &Records<'_, impl ReadSource>,
    alias: &PaymentName,
    id: &PaymentId,
) -> Result<(), StorageError> {
    let payment = records.get::<Payment>(&alias.with_id(id.clone()))?;
    require(payment.is_some_and(|it| it.aliases.contains(&alias.payment_id)), "alias index")
}

/// Checks that every alias of the payment that paid `order` is indexed. If an alias were lost, a
/// repeat of that payment would look like a second payment, and would be refunded.
pub(super) fn unapplied_payment(
    records: &Records<'_, impl ReadSource>,
    order: OrderId,
) -> Result<(), StorageError> {
    let order = records.get::<Order>(&order)?;
    let Some(issue) = order.as_ref().and_then(Order::issue) else { return Ok(()) };
    let Some(payment) = records.get::<Payment>(&issue.paid_by)? else { return Ok(()) };
    for alias in payment.alias_names() {
        require(view::alias(records, &alias)?.is_some(), "alias index")?;
    }
    Ok(())
}

pub(in crate::ledger) fn found_stamping(
    records: &Records<'_, impl ReadSource>,
    account: &AccountId,
    key: DocumentDigest,
    stamping: &Stamping,
) -> Result<(), StorageError> {
    let is_own = records.get::<Order>(&stamping.order)?.is_some_and(|it| it.account == *account);
    let has_key = stamping.account_keys().any(|known| known == key);
    require(is_own && has_key, "index of stampings by account")
}

/// Checks that a stamping that was overwritten has its index row. If the row were lost, a repeated
/// request would use another stamp and overwrite the first stamping.
pub(super) fn replaced_stamping(
    records: &Records<'_, impl ReadSource>,
    before: &Stamping,
) -> Result<(), StorageError> {
    let order = records.get::<Order>(&before.order)?.ok_or_else(super::stamping_without_order)?;
    let head = Key::account_stamping(&order.account, before.document, None);
    let row = records.read(head, |_| Ok(()))?;
    require(row.is_some(), "index of stampings by account")
}

/// Confirms that an account has no unused stamps, after the index has shown none. It reads only the
/// account's newest orders, because the oldest stamps are used first. The check also fails if the
/// account has a page of orders but has lost its row.
pub(in crate::ledger) fn empty_balance(
    records: &Records<'_, impl ReadSource>,
    account: &AccountId,
) -> Result<(), StorageError> {
    let mut orders = AccountIndex::new(records, account).newest_orders(None)?;
    for _ in 0..limits::EMPTY_BALANCE_ORDERS_CHECKED {
        let Some(placed) = orders.next_order()? else { break };
        let order = records.get::<Order>(&placed.order)?;
        require(order.is_none_or(|it| it.unused_stamps() == 0), accounts::NAME)?;
    }
    Ok(())
}
