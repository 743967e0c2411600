//! Samples of what only feature level 2 stores: a recovery, serial leases, and the payout of refunds.

use stampede::domain::{
    AccountId, Caller, Command, Credential, LedgerTime, MemoryLedger, PaymentDetails, Place, Quantity, ReversedAmount, Role,
    Rupiah, SerialRange, SettlementReference, StampNumber, apply,
};
use stampede::storage::audit::{AuditBody, AuditedCommand};
use stampede::storage::digest::EncodedRecord;
use stampede::storage::{CommandBatch, codec};
use stampede::testing::{
    Channel, LeaseChange, LostSale, LostStamping, ManualEntry, Obstacle, PaidOut, PaymentMethod, RecoveryCommand,
    RecoveryTerms, RefundCommand, RefundPolicy, RefundStep, StepOf as _,
};

use super::audit_record;
use crate::support::{document, open_series, order_id, payment_name, place_order, record_payment, series_code, stamp_document};

fn commands() -> Vec<Command> {
    let (series, first) = (series_code(0), StampNumber::new(5).unwrap());
    let sale = LostSale {
        order: order_id(8),
        account: Some(AccountId::new("portal-1").unwrap()),
        serials: SerialRange { series, first, quantity: Quantity::new(2).unwrap() },
        payment: payment_name(8),
        amount: Rupiah::from_idr(20_141),
        details: PaymentDetails { fee: Rupiah::from_idr(141), ..PaymentDetails::default() },
    };
    let (amount, reference) = (Rupiah::from_idr(22_500), SettlementReference::new("t1").unwrap());
    let stamping = LostStamping { order: order_id(8), document: document(3), series, number: first, at: LedgerTime(7) };
    let leases = LeaseChange { revision: 1, target: Some("s3://b/p".into()), record: 4, ceilings: vec![(series, 90)] };
    vec![
        open_series(0),
        Command::SkipSerials { series, floor: 40 },
        RecoveryCommand::Begin(RecoveryTerms { holds_traffic: true, knows_all_series: true, ..RecoveryTerms::default() })
            .into(),
        RecoveryCommand::SetLeases(leases).into(),
        RecoveryCommand::Resume.into(),
        RecoveryCommand::RestoreSale(sale).into(),
        stamp_document(8, 3),
        RecoveryCommand::RestoreStamping(stamping).into(),
        record_payment(2, 2, 30_000),
        place_order(2),
        RecoveryCommand::ReapplyPayment { payment: payment_name(2) }.into(),
        RecoveryCommand::RecordLostPayout { payment: payment_name(2), amount, reference }.into(),
        RecoveryCommand::Finish.into(),
    ]
}

fn refund_commands() -> Vec<Command> {
    let (amount, id) = (Rupiah::from_idr(7_000), |text| SettlementReference::new(text).unwrap());
    let (of_2, link) = (|step: RefundStep| step.of(payment_name(2)), Channel::Link(1));
    let admin = Caller::new(Role::Admin, "root", Credential::LocalSocket).unwrap();
    let (daily_cap, second_clerk_above) = (Rupiah::from_idr(90_000), Some(Rupiah::from_idr(80_000)));
    let policy =
        RefundPolicy { version: 1, midtrans: true, payout_links: true, daily_cap, second_clerk_above, ..Default::default() };
    let details = PaymentDetails { method: Some(PaymentMethod::Qris), ..PaymentDetails::default() };
    vec![
        open_series(0),
        place_order(2),
        Command::record_payment(payment_name(2), order_id(2), amount, details),
        Command::from(RefundCommand::SetPolicy(policy)).given_by(admin),
        of_2(RefundStep::Approve(ManualEntry::Settlement { amount, reference: id("t1") })).given_by(admin),
        of_2(RefundStep::Start { number: 1, channel: Channel::Refund, amount }),
        of_2(RefundStep::Resend { number: 1, sends: 1 }),
        of_2(RefundStep::RecordPayout { number: 1, paid: PaidOut::Refund(ReversedAmount::Total(amount)), reference: id("r1") }),
        of_2(RefundStep::FailTransfer { reference: id("r1") }),
        of_2(RefundStep::Retry),
        of_2(RefundStep::Defer { attempts: 1, obstacle: Obstacle::WindowClosed }),
        of_2(RefundStep::Accept { number: 2, channel: link, amount, reference: id("l1") }),
        of_2(RefundStep::Fail { number: 2, sends: 1, obstacle: Obstacle::LinkFailed, reference: Some(id("l1")) }),
        of_2(RefundStep::Claim { batch: id("b1") }),
        of_2(RefundStep::Unclaim { batch: id("b1") }),
        of_2(RefundStep::Claim { batch: id("b2") }).given_by(admin),
        of_2(RefundStep::OpenDispute { reference: id("d1") }),
    ]
}

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let recovery = encodings_of(commands(), "audit of a recovery", "record after a recovery");
    [recovery, encodings_of(refund_commands(), "audit of payouts", "record after payouts")].concat()
}

fn encodings_of(commands: Vec<Command>, audit: &'static str, stored: &'static str) -> Vec<(&'static str, Vec<u8>)> {
    let (mut ledger, now) = (MemoryLedger::default(), LedgerTime(1_725_000_000_000));
    let execute = |(log_index, command): (u64, &Command)| {
        let Ok(decision) = apply(&ledger, Place { log_index, offset: 0 }, now, command);
        assert!(!decision.changes.is_empty(), "{decision:?}");
        decision.changes.into_iter().for_each(|change| ledger.absorb(change));
        AuditedCommand { command: command.clone(), reply: decision.reply, expired: Vec::new() }
    };
    let audited = (1..).zip(&commands).map(execute).collect();
    let record =
        audit_record(AuditBody::Commands { batch: CommandBatch::new(now, commands), commands: audited, cluster: None });
    let mut all = vec![(audit, codec::encode_audit_record(&record))];
    all.extend(ledger.into_changes().iter().map(|change| (stored, EncodedRecord::of(change).value)));
    all
}
