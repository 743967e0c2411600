//! Derivation of the portals' events from an audit record.
//!
//! The audit record says what happened, and a look-up in the ledger says whose order it was. The
//! look-ups use only facts that already held at the event's position, so an event comes out the
//! same whenever it is derived.
//!
//! The state that a refund had at that position cannot be looked up later, so events do not include
//! it. Instead, every command that can leave a refund in need of a destination produces an event,
//! and the portal then reads the refund's current state.

use std::iter::once;

use stampede_domain::description::Effect;
use stampede_domain::ledger::payment_ids;
use stampede_domain::payment::{Correction, Payment};
use stampede_domain::recovery::{LostStamping, RecoveryCommand, RecoveryOutcome, SaleEffects};
use stampede_domain::refund::command::{RefundOutcome, RefundStep};
use stampede_domain::refund::obstacle::Remedy;
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{
    AccountId, Action, DrillId, LedgerTime, LedgerView as _, Order, OrderId, Outcome,
    PaymentDetails, PaymentId, PaymentName, PaymentOutcome, Place, ReversedPayment, Rupiah, Undone,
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
pub struct Event {
    /// `None` if the order was not known at the event's position.
    pub account: Option<AccountId>,
    pub message: v1::Event,
}

impl Event {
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
    stamping: Option<LostStamping>,
    stamps_voided: u32,
}

impl Fact {
    const fn new(kind: &'static str) -> Self {
        Self {
            kind,
            order: None,
            payment: None,
            amount: Rupiah::ZERO,
            stamping: None,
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

    fn stamped(stamping: LostStamping) -> Self {
        Self { stamping: Some(stamping), ..Self::about(DOCUMENT_STAMPED, stamping.order) }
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
) -> Result<Vec<Event>, StorageError> {
    let mut events = Vec::new();
    for (offset, audited) in (0..).zip(record.body.commands()) {
        let place = Place { log_index: record.position.index, offset };
        if audited.command.drill == drill && !audited.reply.replayed {
            for (sequence, fact) in (1..).zip(facts(view, audited, place, record.ledger_time)?) {
                events.push(event(view, fact, hash, place, sequence, record.ledger_time)?);
            }
        }
    }
    // A stored cursor identifies an event by its number within the entry. Types that a later
    // release added go last, so that the older events keep their numbers.
    events.sort_by_key(|event| generation(&event.message.r#type));
    Ok(events)
}

fn facts(
    view: &RocksView,
    audited: &AuditedCommand,
    place: Place,
    now: LedgerTime,
) -> Result<Vec<Fact>, StorageError> {
    let command = &audited.command.action;
    Ok(match &audited.reply.outcome {
        Outcome::PaymentRecorded(outcome) => {
            let Action::RecordPayment(report) = command else {
                return Ok(Vec::new());
            };
            vec![Fact::payment(report.order, &report.name, report.amount, outcome)]
        }
        Outcome::OrdersExpired { .. } => {
            audited.expired.iter().map(|order| Fact::about(ORDER_EXPIRED, *order)).collect()
        }
        Outcome::OrderVoided { refund } => {
            command.describe().order.map(|order| Fact::voided(order, *refund)).unwrap_or_default()
        }
        outcome @ (Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. }) => {
            LostStamping::made_by(command, outcome, now).map(Fact::stamped).into_iter().collect()
        }
        Outcome::OrderCancelled => {
            let Action::CancelOrder { order } = command else { return Ok(Vec::new()) };
            vec![Fact::about(ORDER_CANCELLED, *order)]
        }
        Outcome::RefundSettled => settled(view, command, place)?.into_iter().collect(),
        Outcome::PaymentReversed(payment) => reversed(payment),
        Outcome::EntryCorrected(correction) => corrected(correction).into_iter().collect(),
        Outcome::Refund(outcome) => match &**outcome {
            RefundOutcome::TransferFailed(failed) if failed.failure.made_due > Rupiah::ZERO => {
                vec![Fact::money(
                    REFUND_DUE,
                    failed.order,
                    &failed.payment,
                    failed.failure.made_due,
                )]
            }
            // No money fell due, but the command may have ended a dispute that was blocking the
            // refund.
            RefundOutcome::TransferFailed(failed) => {
                vec![Fact::refund_updated(failed.order, &failed.payment)]
            }
            RefundOutcome::Done => refund_step(view, command, place)?.into_iter().collect(),
        },
        Outcome::Recovery(outcome) => {
            let Action::Recovery(command) = command else { return Ok(Vec::new()) };
            recovered(command, outcome)
        }
        Outcome::RestoreRecorded => vec![Fact::new(LEDGER_RESTORED)],
        Outcome::SeriesOpened
        | Outcome::OrderPlaced { .. }
        | Outcome::PolicySet
        | Outcome::SerialsSkipped(_)
        | Outcome::SeriesStateSet
        | Outcome::SerialKeyRotated
        | Outcome::SealRecorded { .. }
        | Outcome::PortalUpdated
        | Outcome::Refused(_) => Vec::new(),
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

/// Returns the event of a refund command that moved no money.
fn refund_step(
    view: &RocksView,
    command: &Action,
    place: Place,
) -> Result<Option<Fact>, StorageError> {
    if let Action::SetRefundPolicy(policy) = command {
        let allows_links = policy.payout_links && !policy.is_dry_run;
        return Ok(allows_links.then(|| Fact::new(REFUNDS_RELEASED)));
    }
    let Action::Refund(command) = command else { return Ok(None) };
    if !may_need_destination(&command.step) {
        return Ok(None);
    }
    let present = payment_ids::find(view, &command.payment)?;
    about_payment(view, REFUND_UPDATED, &command.payment, present, place).map(Some)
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

/// Returns the events of a recovery command, which are the same as for the ordinary commands that
/// it replaces.
fn recovered(command: &RecoveryCommand, outcome: &RecoveryOutcome) -> Vec<Fact> {
    match command {
        RecoveryCommand::RestoreSale(_) | RecoveryCommand::ReapplyPayment { .. } => {
            let RecoveryOutcome::Sold(sale) = outcome else { return Vec::new() };
            let SaleEffects { order, placed, recorded, .. } = sale;
            let recorded = recorded.as_ref().map(|(payment, amount, _, outcome)| {
                Fact::payment(*order, payment, *amount, outcome)
            });
            let is_unpaid =
                placed.is_some() && recorded.as_ref().is_none_or(|fact| fact.kind != ORDER_PAID);
            let expired = is_unpaid.then(|| Fact::about(ORDER_EXPIRED, *order));
            let removed = sale.corrected.as_ref().and_then(corrected);
            [expired, removed, recorded].into_iter().flatten().collect()
        }
        RecoveryCommand::RestoreStamping(stamping) => vec![Fact::stamped(*stamping)],
        RecoveryCommand::RecordLostPayout { amount, .. } => {
            let RecoveryOutcome::VoidedAndSettled { order } = outcome else { return Vec::new() };
            let paid = Fact { amount: *amount, ..Fact::about(REFUND_PAID, *order) };
            Fact::voided(*order, *amount).into_iter().chain([paid]).collect()
        }
        RecoveryCommand::Finish => vec![Fact::new(REFUNDS_RELEASED)],
        RecoveryCommand::Begin(_)
        | RecoveryCommand::Resume
        | RecoveryCommand::RestoreSeal(_)
        | RecoveryCommand::SetLeases(_) => Vec::new(),
    }
}

fn settled(view: &RocksView, command: &Action, place: Place) -> Result<Option<Fact>, StorageError> {
    let Some((name, amount, _)) = command.as_settlement() else { return Ok(None) };
    let takes_aliases = !matches!(command, Action::SettleRefund { .. });
    let present =
        if takes_aliases { payment_ids::find(view, name)? } else { view.get::<Payment>(name)? };
    let paid = about_payment(view, REFUND_PAID, name, present, place)?;
    Ok(Some(Fact { amount, ..paid }))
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
    let Some(audited) =
        record.as_ref().and_then(|record| record.body.commands().get(entry.offset as usize))
    else {
        return Ok(Vec::new());
    };
    // If a recovery recorded this payment a second time, read the ids from the command that first
    // recorded it.
    if let Outcome::Recovery(outcome) = &audited.reply.outcome
        && let RecoveryOutcome::Sold(SaleEffects { corrected: Some(first), .. }) = &**outcome
    {
        return further_ids(view, first.entry);
    }
    let command = &audited.command.action;
    let details = match command.describe().effect {
        Effect::Payment(report) => Some(&report.details),
        Effect::RestoredSale(sale) => Some(&sale.details),
        _ => None,
    };
    Ok(details.into_iter().flat_map(PaymentDetails::further_ids).cloned().collect())
}

fn event(
    view: &RocksView,
    fact: Fact,
    record: AuditHash,
    place: Place,
    sequence: u32,
    now: LedgerTime,
) -> Result<Event, StorageError> {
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
        document: fact.stamping.map(|stamping| v1::StampedDocument {
            document_sha256: stamping.document.as_bytes().to_vec(),
            document_ref: DocumentRef::text_of(stamping.reference),
            series_code: stamping.series.to_string(),
            number: stamping.number.get(),
        }),
        sequence,
        stamps_voided: fact.stamps_voided,
    };
    Ok(Event { account, message })
}
