//! Test support: shorthand for ids and commands, and a ledger that executes them.

use stampede_domain::series::SeriesTerms;
use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Caller, Command, CorrectionReason, Credential, DocumentDigest, FeatureLevel,
    Gateway, LedgerTime, LedgerView, MemoryLedger, OrderId, Outcome, PaymentDetails, PaymentId,
    PaymentName, PaymentReport, Place, PolicyTerms, Quantity, Refusal, Reply, ReversalKind,
    ReversedAmount, Role, Rupiah, SeriesCode, SettlementReference, StampNumber, apply, clamp_time,
};

pub(crate) const FACE_VALUE_IDR: u64 = 10_000;
pub(crate) const PAYMENT_WINDOW_MS: u64 = 1_000;
/// The payment window and the shortest grace period.
pub(crate) const RESERVED_MS: u64 = PAYMENT_WINDOW_MS + 2_000;

pub(crate) fn order_id(number: u8) -> OrderId {
    OrderId::from_bytes([number; 16])
}

pub(crate) fn series_code(code: &str) -> SeriesCode {
    SeriesCode::new(code).expect("valid")
}

pub(crate) fn stamp(number: u64) -> StampNumber {
    StampNumber::new(number).expect("valid")
}

pub(crate) fn quantity(stamps: u32) -> Quantity {
    Quantity::new(stamps).expect("valid")
}

pub(crate) fn payment_name(id: &str) -> PaymentName {
    PaymentName {
        gateway: Gateway::new("midtrans").expect("valid"),
        payment_id: PaymentId::new(id).expect("valid"),
    }
}

pub(crate) fn terms(code: &str, first_number: u64, capacity: u64) -> SeriesTerms {
    terms_with_key(code, first_number, capacity, 7)
}

fn terms_with_key(code: &str, first_number: u64, capacity: u64, key: u8) -> SeriesTerms {
    SeriesTerms::new(
        series_code(code),
        stamp(first_number),
        capacity,
        FACE_VALUE_IDR,
        PAYMENT_WINDOW_MS,
        [key; 8],
    )
    .expect("valid")
}

pub(crate) fn open(code: &str, first_number: u64, capacity: u64) -> Command {
    Action::OpenSeries(terms(code, first_number, capacity)).into()
}

/// Opens a series with the key whose check repeats this byte. [`open`] uses 7.
pub(crate) fn open_with_key(code: &str, key: u8) -> Command {
    Action::OpenSeries(terms_with_key(code, 100, 10, key)).into()
}

pub(crate) fn rotate(from: u8, to: u8) -> Command {
    Action::RotateSerialKey { from: [from; 8], to: [to; 8] }.into()
}

pub(crate) fn place(order: u8, account: &str, series: &str, stamps: u32) -> Command {
    Action::PlaceOrder {
        order: order_id(order),
        account: AccountId::new(account).expect("valid"),
        series: series_code(series),
        quantity: quantity(stamps),
    }
    .into()
}

pub(crate) fn pay(payment: &str, order: u8, amount_idr: u64) -> Command {
    pay_through("midtrans", payment, order, amount_idr)
}

pub(crate) fn pay_through(gateway: &str, payment: &str, order: u8, amount_idr: u64) -> Command {
    let gateway = Gateway::new(gateway).expect("valid");
    let payment = PaymentName { gateway, ..payment_name(payment) };
    PaymentReport::new(payment, order_id(order), Rupiah::from_idr(amount_idr)).into()
}

pub(crate) fn report_of(command: &Command) -> PaymentReport {
    let Action::RecordPayment(report) = &command.action else { panic!("not a payment") };
    report.clone()
}

/// Adds a fee and further ids to a `RecordPayment`. An id that begins with `!` is exclusive.
pub(crate) fn with_details(command: Command, fee_idr: u64, ids: &[&str]) -> Command {
    let id = |text: &str| PaymentId::new(text).expect("valid");
    let details = PaymentDetails {
        fee: Rupiah::from_idr(fee_idr),
        other_ids: ids.iter().filter(|text| !text.starts_with('!')).map(|text| id(text)).collect(),
        exclusive_id: ids.iter().find_map(|text| text.strip_prefix('!')).map(id),
        method: None,
    };
    PaymentReport { details, ..report_of(&command) }.into()
}

/// A reference that begins with `c` is that of a chargeback.
pub(crate) fn reverse(payment: &str, reference: &str, amount: ReversedAmount) -> Command {
    let kind =
        if reference.starts_with('c') { ReversalKind::Chargeback } else { ReversalKind::Refund };
    Action::ReversePayment {
        payment: payment_name(payment),
        reference: SettlementReference::new(reference).expect("valid"),
        kind,
        amount,
    }
    .into()
}

pub(crate) fn correct(payment: &str, log_index: u64) -> Command {
    let reason = CorrectionReason::new("mistyped").expect("valid");
    Action::CorrectEntry { payment: payment_name(payment), entry: first_of(log_index), reason }
        .into()
}

pub(crate) fn void_for_seller(order: u8) -> Command {
    Action::VoidOrder { order: order_id(order), paid_by: None, is_seller_fault: true }.into()
}

pub(crate) fn cancel(order: u8) -> Command {
    Action::CancelOrder { order: order_id(order) }.into()
}

pub(crate) fn void(order: u8) -> Command {
    Action::VoidOrder { order: order_id(order), paid_by: None, is_seller_fault: false }.into()
}

pub(crate) fn document(number: u8) -> DocumentDigest {
    DocumentDigest::from_bytes([number; 32])
}

pub(crate) fn stamp_document(order: u8, number: u8) -> Command {
    Action::StampDocument {
        source: StampSource::Order(order_id(order)),
        document: document(number),
        reference: None,
    }
    .into()
}

pub(crate) fn stamp_from(account: &str, number: u8) -> Command {
    Action::StampDocument {
        source: StampSource::Account(AccountId::new(account).expect("valid")),
        document: document(number),
        reference: None,
    }
    .into()
}

pub(crate) fn settle(payment: &str, amount_idr: u64, reference: &str) -> Command {
    let reference = SettlementReference::new(reference).expect("valid");
    Action::SettleRefund {
        payment: payment_name(payment),
        amount: Rupiah::from_idr(amount_idr),
        reference,
    }
    .into()
}

pub(crate) fn set_policy(version: u32, void_refund_percent: u32, void_window_ms: i64) -> Command {
    Action::SetPolicy(
        PolicyTerms::new(version, void_refund_percent, void_window_ms).expect("valid"),
    )
    .into()
}

pub(crate) fn expire(limit: u32) -> Command {
    Action::ExpireOrders { limit }.into()
}

pub(crate) fn by(role: Role, name: &str, command: Command) -> Command {
    command.given_by(Caller::new(role, name, Credential::ApiKey).expect("valid"))
}

pub(crate) const fn part(amount_idr: u64) -> ReversedAmount {
    ReversedAmount::Part(Rupiah::from_idr(amount_idr))
}

/// The place of an entry's first command.
pub(crate) const fn first_of(log_index: u64) -> Place {
    Place { log_index, offset: 0 }
}

pub(crate) const fn replay_of(log_index: u64, outcome: Outcome) -> Reply {
    Reply { place: first_of(log_index), replayed: true, outcome }
}

pub(crate) fn stamped_from(order: u8, number: u64) -> Outcome {
    Outcome::StampedFromAccount {
        order: order_id(order),
        series: series_code("A24"),
        number: stamp(number),
    }
}

/// Executes one command as an entry of its own, as storage does: clock first.
pub(crate) fn execute(
    ledger: &mut MemoryLedger,
    log_index: u64,
    proposed_at: u64,
    command: &Command,
) -> Reply {
    let Ok((now, clock)) = clamp_time(ledger, LedgerTime(proposed_at));
    clock.into_iter().for_each(|change| ledger.absorb(change));
    let Ok(decision) = apply(ledger, FeatureLevel::LATEST, first_of(log_index), now, command);
    decision.changes.into_iter().for_each(|change| ledger.absorb(change));
    decision.reply
}

/// Returns the outcome that a later entry would have at `level`, and changes nothing.
pub(crate) fn outcome_at(ledger: &MemoryLedger, level: FeatureLevel, command: &Command) -> Outcome {
    let Ok(decision) = apply(ledger, level, first_of(99), LedgerTime(1), command);
    decision.reply.outcome
}

#[track_caller]
pub(crate) fn assert_level_too_low(ledger: &MemoryLedger, level: FeatureLevel, command: &Command) {
    let outcome = outcome_at(ledger, level, command);
    assert_eq!(outcome, Outcome::Refused(Refusal::LevelTooLow), "{command:?}");
}

pub(crate) fn ledger_time(ledger: &MemoryLedger) -> u64 {
    let Ok(totals) = ledger.totals();
    totals.ledger_time.0
}
