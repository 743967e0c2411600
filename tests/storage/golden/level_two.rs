//! Samples of what only feature level 2 stores: a recovery, its receipts, and serial leases.

use stampede::domain::{
    AccountId, Command, LedgerTime, MemoryLedger, PaymentDetails, Place, Quantity, Rupiah, SerialRange, SettlementReference,
    StampNumber, apply,
};
use stampede::storage::audit::{AuditBody, AuditedCommand};
use stampede::storage::digest::EncodedRecord;
use stampede::storage::{CommandBatch, codec};
use stampede::testing::{LeaseChange, LostSale, LostStamping, RecoveryCommand, RecoveryTerms};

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

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let (mut ledger, now, commands) = (MemoryLedger::default(), LedgerTime(1_725_000_000_000), commands());
    let execute = |(log_index, command): (u64, &Command)| {
        let Ok(decision) = apply(&ledger, Place { log_index, offset: 0 }, now, command);
        assert!(!decision.changes.is_empty(), "{decision:?}");
        decision.changes.into_iter().for_each(|change| ledger.absorb(change));
        AuditedCommand { command: command.clone(), reply: decision.reply, expired: Vec::new() }
    };
    let audited = (1..).zip(&commands).map(execute).collect();
    let record =
        audit_record(AuditBody::Commands { batch: CommandBatch::new(now, commands), commands: audited, cluster: None });
    let mut all = vec![("audit of a recovery", codec::encode_audit_record(&record))];
    all.extend(ledger.into_changes().iter().map(|change| ("record after a recovery", EncodedRecord::of(change).value)));
    all
}
