//! Derivation of the portals' events from an audit record.
//!
//! The ledger's event says what happened, and a look-up in the ledger says whose order it was. The
//! look-ups use only facts that already held at the event's position, so an event comes out the
//! same whenever it is derived.
//!
//! The state that a refund had at that position cannot be looked up later, so events do not include
//! it. Instead, every command that can leave a refund in need of a destination produces an event,
//! and the portal then reads the refund's current state.

use std::iter::once;

use stampede_domain::event::{Transfer, UsedStamp};
use stampede_domain::ledger::payment_ids;
use stampede_domain::payment::{Correction, Payment};
use stampede_domain::recovery::SaleEffects;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::Remedy;
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{
    AccountId, Action, DrillId, Event, LedgerTime, LedgerView as _, Order, OrderId, PaymentId,
    PaymentName, PaymentOutcome, Place, ReversedPayment, Rupiah, Undone,
};
use stampede_proto::v1;
use stampede_storage::audit::{AuditHash, AuditRecord, AuditedCommand};
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{RocksView, StorageError};

use super::types::{
    DOCUMENT_STAMPED, LEDGER_RESTORED, ORDER_CANCELLED, ORDER_EXPIRED, ORDER_PAID, ORDER_VOIDED,
    REFUND_DUE, REFUND_PAID, REFUND_UPDATED, REFUNDS_RELEASED, STAMPS_VOIDED, generation,
};
use crate::wire;

#[derive(Debug)]
pub struct PortalEvent {
    /// `None` if the order was not known at the event's position.
    pub account: Option<AccountId>,
    pub message: v1::Event,
}

impl PortalEvent {
    /// Whether this event concerns the whole ledger. Such an event has no account, and goes to
    /// every portal.
    pub fn is_for_all(&self) -> bool {
        [LEDGER_RESTORED, REFUNDS_RELEASED].contains(&self.message.r#type.as_str())
    }
}

/// An event before its order is looked up.
struct Fact {
    kind: &'static str,
    order: Option<OrderId>,
    /// `None` if the command names no payment, as for a void. An event that needs a payment then
    /// names the payment that paid for the order.
    payment: Option<PaymentName>,
    amount: Rupiah,
    document: Option<v1::StampedDocument>,
    stamps_voided: u32,
}

impl Fact {
    const fn new(kind: &'static str) -> Self {
        Self {
            kind,
            order: None,
            payment: None,
            amount: Rupiah::ZERO,
            document: None,
            stamps_voided: 0,
        }
    }

    fn about(kind: &'static str, order: OrderId) -> Self {
        Self { order: Some(order), ..Self::new(kind) }
    }

    fn refund_updated(order: OrderId, payment: &PaymentName) -> Self {
        Self::money(REFUND_UPDATED, order, payment, Rupiah::ZERO)
    }

    fn partly_voided(order: OrderId, stamps_voided: u32) -> Self {
        Self { stamps_voided, ..Self::about(STAMPS_VOIDED, order) }
    }

    fn money(kind: &'static str, order: OrderId, payment: &PaymentName, amount: Rupiah) -> Self {
        Self { payment: Some(payment.clone()), amount, ..Self::about(kind, order) }
    }

    fn payment(
        order: OrderId,
        payment: &PaymentName,
        amount: Rupiah,
        outcome: &PaymentOutcome,
    ) -> Self {
        let is_applied = matches!(outcome, PaymentOutcome::Applied(_));
        let kind = if is_applied { ORDER_PAID } else { REFUND_DUE };
        Self::money(kind, order, payment, amount)
    }

    fn stamped(stamp: UsedStamp<'_>) -> Self {
        let document = v1::StampedDocument {
            document_sha256: stamp.document.as_bytes().to_vec(),
            document_ref: DocumentRef::text_of(stamp.reference.copied()),
            series_code: stamp.series.to_string(),
            number: stamp.number.get(),
        };
        Self { document: Some(document), ..Self::about(DOCUMENT_STAMPED, stamp.order) }
    }

    fn voided(order: OrderId, refund: Rupiah) -> Vec<Self> {
        let due = (refund > Rupiah::ZERO)
            .then(|| Self { amount: refund, ..Self::about(REFUND_DUE, order) });
        once(Self::about(ORDER_VOIDED, order)).chain(due).collect()
    }
}

/// Returns the events of one record in a drill's ledger or the real one. `view` shows that ledger,
/// at the record's index or any later one.
pub(super) fn events_in_record(
    view: &RocksView,
    drill: Option<DrillId>,
    record: &AuditRecord,
    hash: AuditHash,
) -> Result<Vec<PortalEvent>, StorageError> {
    let mut events = Vec::new();
    for (offset, audited) in (0..).zip(record.body.commands()) {
        let place = Place { log_index: record.position.index, offset };
        let Some(happened) = audited.event(drill) else { continue };
        for (sequence, fact) in (1..).zip(facts(view, happened, audited, place)?) {
            events.push(event(view, fact, hash, place, sequence, record.ledger_time)?);
        }
    }
    // A stored cursor identifies an event by its number within the entry. Types that a later
    // release added go last, so that the older events keep their numbers.
    events.sort_by_key(|event| generation(&event.message.r#type));
    Ok(events)
}

/// A recovery has the same events as the ordinary commands that it replaces.
fn facts(
    view: &RocksView,
    event: Event<'_>,
    audited: &AuditedCommand,
    place: Place,
) -> Result<Vec<Fact>, StorageError> {
    Ok(match event {
        Event::OrderCancelled(order) => vec![Fact::about(ORDER_CANCELLED, order)],
        Event::OrderVoided { order, refund } => Fact::voided(order, refund),
        Event::OrdersExpired => {
            audited.expired.iter().map(|order| Fact::about(ORDER_EXPIRED, *order)).collect()
        }

        Event::PaymentRecorded { report, outcome } => {
            vec![Fact::payment(report.order, &report.name, report.amount, outcome)]
        }
        Event::PaymentReversed(payment) => reversed(payment),
        Event::EntryCorrected(correction) => corrected(correction).into_iter().collect(),

        Event::RefundSettled(Transfer { payment, amount, .. }) => {
            let takes_aliases = !matches!(audited.command.action, Action::SettleRefund { .. });
            let present = if takes_aliases {
                payment_ids::find(view, payment)?
            } else {
                view.get::<Payment>(payment)?
            };
            vec![Fact { amount, ..about_payment(view, REFUND_PAID, payment, present, place)? }]
        }
        Event::TransferFailed(failed) if failed.failure.made_due > Rupiah::ZERO => {
            vec![Fact::money(REFUND_DUE, failed.order, &failed.payment, failed.failure.made_due)]
        }
        // No money fell due, but the command may have ended a dispute that was blocking the refund.
        Event::TransferFailed(failed) => vec![Fact::refund_updated(failed.order, &failed.payment)],
        Event::RefundStepTaken(command) if may_need_destination(&command.step) => {
            let present = payment_ids::find(view, &command.payment)?;
            vec![about_payment(view, REFUND_UPDATED, &command.payment, present, place)?]
        }
        Event::RefundPolicySet(policy) if policy.payout_links && !policy.is_dry_run => {
            vec![Fact::new(REFUNDS_RELEASED)]
        }

        Event::DocumentStamped(stamp) | Event::StampingRestored { stamp, .. } => {
            vec![Fact::stamped(stamp)]
        }

        Event::RestoreRecorded { .. } => vec![Fact::new(LEDGER_RESTORED)],
        Event::RecoveryFinished => vec![Fact::new(REFUNDS_RELEASED)],
        Event::SaleRestored { effects, .. } | Event::PaymentReapplied(effects) => {
            restored_sale(effects)
        }
        Event::VoidRestored { order, transfer: Transfer { amount, .. } } => {
            let paid = Fact { amount, ..Fact::about(REFUND_PAID, order) };
            Fact::voided(order, amount).into_iter().chain([paid]).collect()
        }

        Event::SeriesOpened(_)
        | Event::SeriesStateSet(_)
        | Event::SerialsSkipped { .. }
        | Event::SerialKeyRotated { .. }
        | Event::OrderPlaced { .. }
        | Event::PolicySet(_)
        | Event::EntryAllowed { .. }
        | Event::RefundStepTaken(_)
        | Event::RefundPolicySet(_)
        | Event::SealRecorded(_)
        | Event::PortalUpdated
        | Event::RecoveryBegun(_)
        | Event::TrafficResumed
        | Event::LeasesSet(_) => Vec::new(),
    })
}

fn reversed(ReversedPayment { payment, order, reversal }: &ReversedPayment) -> Vec<Fact> {
    let mut facts = Vec::new();
    if reversal.stamps_voided > 0 && !reversal.voids_order {
        facts.push(Fact::partly_voided(*order, reversal.stamps_voided));
    }
    if reversal.refund_part > Rupiah::ZERO && !reversal.settles_refund {
        facts.push(Fact::refund_updated(*order, payment));
    }
    if reversal.voids_order {
        facts.push(Fact::about(ORDER_VOIDED, *order));
    }
    if reversal.settles_refund {
        facts.push(Fact::money(REFUND_PAID, *order, payment, reversal.refund_part));
    }
    facts
}

fn corrected(correction: &Correction) -> Option<Fact> {
    let Correction { order, payment, .. } = correction;
    match correction.undone {
        Undone::Settlement => {
            return Some(Fact::money(REFUND_DUE, *order, payment, correction.amount));
        }
        // The refund stays settled, so nothing changes for the portal.
        Undone::SecondTransfer => return None,
        Undone::Payment(_) => {}
    }

    if correction.voids_order {
        return Some(Fact::about(ORDER_VOIDED, *order));
    }
    if correction.stamps_voided > 0 {
        return Some(Fact::partly_voided(*order, correction.stamps_voided));
    }
    // No stamp was voided. If there is a loss, all stamps were already used, so nothing changes for
    // the portal. Otherwise the correction removed the refund.
    (correction.loss == Rupiah::ZERO).then(|| Fact::refund_updated(*order, payment))
}

/// Whether this step can leave a refund waiting for its portal to supply a destination.
fn may_need_destination(step: &RefundStep) -> bool {
    match step {
        RefundStep::Defer { obstacle, .. } => obstacle.remedy() == Remedy::Destination,
        RefundStep::Unclaim { .. }
        | RefundStep::Fail { .. }
        | RefundStep::FailTransfer { .. }
        | RefundStep::RecordPayout { .. } => true,
        RefundStep::Approve(_)
        | RefundStep::Claim { .. }
        | RefundStep::Retry
        | RefundStep::Abandon { .. }
        | RefundStep::OpenDispute { .. }
        | RefundStep::Start { .. }
        | RefundStep::Resend { .. }
        | RefundStep::Accept { .. }
        | RefundStep::Note { .. } => false,
    }
}

fn restored_sale(sale: &SaleEffects) -> Vec<Fact> {
    let SaleEffects { order, placed, recorded, .. } = sale;
    let recorded = recorded
        .as_ref()
        .map(|(payment, amount, _, outcome)| Fact::payment(*order, payment, *amount, outcome));
    let is_unpaid =
        placed.is_some() && recorded.as_ref().is_none_or(|fact| fact.kind != ORDER_PAID);
    let expired = is_unpaid.then(|| Fact::about(ORDER_EXPIRED, *order));
    let removed = sale.corrected.as_ref().and_then(corrected);
    [expired, removed, recorded].into_iter().flatten().collect()
}

/// Builds an event about the payment `name`. It looks up the payment's order and recorded name,
/// because the outcome has neither. `present` is the payment that `name` refers to in `view`.
fn about_payment(
    view: &RocksView,
    kind: &'static str,
    name: &PaymentName,
    present: Option<Payment>,
    place: Place,
) -> Result<Fact, StorageError> {
    let found = match present.filter(|payment| payment.recorded < place) {
        Some(payment) => Some((payment.name, payment.order)),
        None => removed_payment(view, name, place)?
            .map(|correction| (correction.payment, correction.order)),
    };
    let (name, order) =
        found.map_or_else(|| (name.clone(), None), |(name, order)| (name, Some(order)));
    Ok(Fact { order, payment: Some(name), ..Fact::new(kind) })
}

/// Finds the payment that had `name` at `place` but has been removed since, and returns the
/// correction that removed it.
fn removed_payment(
    view: &RocksView,
    name: &PaymentName,
    place: Place,
) -> Result<Option<Correction>, StorageError> {
    let mut removed = view.payments_removed_since(place)?;
    removed.retain(|correction| correction.payment.gateway == name.gateway);
    if let Some(own) = removed.iter().find(|correction| correction.payment == *name) {
        return Ok(Some(own.clone()));
    }
    // `name` may be an alternative id. Such an id belongs to the first payment that was reported
    // with it.
    for correction in removed {
        let mut ids =
            once(correction.payment.payment_id.clone()).chain(further_ids(view, correction.entry)?);
        if ids.any(|id| payment_ids::is_spelling_of(name, &id)) {
            return Ok(Some(correction));
        }
    }
    Ok(None)
}

/// Returns the alternative ids of the payment that was recorded at `entry`.
fn further_ids(view: &RocksView, entry: Place) -> Result<Vec<PaymentId>, StorageError> {
    let record =
        view.audit_record(entry.log_index)?.as_deref().map(decode_audit_record).transpose()?;
    let audited =
        record.as_ref().and_then(|record| record.body.commands().get(entry.offset as usize));
    let event = audited.and_then(|audited| audited.event(audited.command.drill));

    // If a recovery recorded this payment a second time, read the ids from the command that first
    // recorded it.
    if let Some(Event::SaleRestored { effects, .. } | Event::PaymentReapplied(effects)) = event
        && let Some(first) = &effects.corrected
    {
        return further_ids(view, first.entry);
    }
    let details = if let Some(Event::SaleRestored { sale, .. }) = event {
        &sale.details
    } else if let Some(Event::PaymentRecorded { report, .. }) = event {
        &report.details
    } else {
        return Ok(Vec::new());
    };
    Ok(details.further_ids().cloned().collect())
}

fn event(
    view: &RocksView,
    fact: Fact,
    record: AuditHash,
    place: Place,
    sequence: u32,
    now: LedgerTime,
) -> Result<PortalEvent, StorageError> {
    // Ignore an order that was placed after this event, as happens when its payment came first. The
    // positions may be equal, because a recovery places and pays an order in one command.
    let order = fact
        .order
        .map(|id| view.get::<Order>(&id))
        .transpose()?
        .flatten()
        .filter(|order| order.placed <= place);
    let has_payment = ![ORDER_EXPIRED, ORDER_CANCELLED, DOCUMENT_STAMPED].contains(&fact.kind);
    let paid_by =
        || order.as_ref().filter(|_| has_payment)?.issue().map(|issue| issue.paid_by.clone());
    let payment = fact.payment.or_else(paid_by);
    let account = order.map(|order| order.account);
    let order_id = fact.order.map(|id| id.to_string()).unwrap_or_default();
    // The id is unique: the record's hash covers the whole history, and a command has at most one
    // event of each type for each order.
    let mut id = blake3::Hasher::new_keyed(record.as_bytes());
    id.update(&place.offset.to_be_bytes()).update(fact.kind.as_bytes()).update(order_id.as_bytes());
    let message = v1::Event {
        id: format!("evt_{}", &id.finalize().to_hex()[..32]),
        r#type: fact.kind.to_owned(),
        time_ms: wire::ms(now.0),
        position: Some(wire::position(place)),
        account_id: account.as_ref().map(ToString::to_string).unwrap_or_default(),
        order_id,
        payment: payment.as_ref().map(wire::payment_name),
        amount_idr: wire::idr(fact.amount),
        document: fact.document,
        sequence,
        stamps_voided: fact.stamps_voided,
    };
    Ok(PortalEvent { account, message })
}
