//! Samples of what only feature level 1 stores: the level, restores, key rotations, callers,
//! keys, fees, reversals, corrections, drill ledgers and stamping from an account.

use stampede_domain::access::{AccessChange, AccessState, RevokedCertificate};
use stampede_domain::caller::{Caller, Credential, Role, ShortText};
use stampede_domain::cluster::{ClusterCommand, ClusterOutcome, ClusterState};
use stampede_domain::serial_keys::KeyRotation;
use stampede_domain::series::{SerialGap, SeriesTerms};
use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Change, Command, Correction, CorrectionReason, DrillId, FeatureLevel,
    LedgerTime, LedgerView, MemoryLedger, Order, Outcome, Payment, PaymentDetails, PaymentReport,
    Place, Refund, Refusal, Reply, ReversalKind, ReversedAmount, Rupiah, Series,
    SettlementReference, StampNumber, Totals, apply,
};
use stampede_storage::audit::{AuditBody, AuditRecord, AuditedCommand};
use stampede_storage::codec::Encoding;
use stampede_storage::digest::EncodedRecord;
use stampede_storage::{CommandBatch, LedgerMeta, codec};
use strum::IntoEnumIterator;

use super::{audit_record, meta, place, series, totals};
use crate::support::{
    cancel_order, document, open_series, order_id, payment_name, place_order, record_payment,
    series_code, settle_refund,
};

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let mut all = vec![
        ("meta at level 1", codec::encode_meta(&raised_meta())),
        ("audit raise level", codec::encode_audit_record(&audit_record(raise_level()))),
        ("series with a gap", series_with_gap().encode()),
        ("totals after a restore", restored_totals().encode()),
        ("audit restore", codec::encode_audit_record(&audit_record(restore()))),
        ("totals after a key rotation", rotated_totals().encode()),
        ("audit key rotation", codec::encode_audit_record(&audit_record(rotation()))),
    ];
    all.extend(
        access_records()
            .iter()
            .map(|record| ("audit with a caller", codec::encode_audit_record(record))),
    );
    all.push(("meta with keys", codec::encode_meta(&meta_with_keys())));
    let (ledger, record) = undone();
    all.push(("audit of reversals and corrections", codec::encode_audit_record(&record)));
    all.extend(
        ledger
            .into_changes()
            .iter()
            .map(|change| ("record after them", EncodedRecord::of(change).value)),
    );
    all.push(("audit of a drill", codec::encode_audit_record(&of_drill())));
    let in_drill = Change::Series(series()).in_drill(DrillId::new(7).unwrap());
    all.push(("key of a drill's series", EncodedRecord::of(&in_drill).key));
    all.push(("audit of a stamp from an account", codec::encode_audit_record(&from_account())));
    all
}

fn from_account() -> AuditRecord {
    let command = Command::new(Action::StampDocument {
        source: StampSource::Account(AccountId::new("portal-1").unwrap()),
        document: document(9),
        reference: None,
    });
    let number = StampNumber::new(1_040).unwrap();
    let outcomes = [
        Outcome::Refused(Refusal::BalanceExhausted),
        Outcome::StampedFromAccount { order: order_id(2), series: series_code(1), number },
    ];
    let audited = |outcome| AuditedCommand {
        command: command.clone(),
        reply: Reply { place: place(12), replayed: false, outcome },
        expired: Vec::new(),
    };
    let batch = CommandBatch::new(LedgerTime(1_725_000_000_000), vec![command.clone(); 2]);
    audit_record(AuditBody::Commands {
        batch,
        commands: outcomes.map(audited).into(),
        cluster: None,
    })
}

#[test]
fn stamp_from_an_account_round_trips() {
    assert_eq!(
        codec::decode_audit_record(&codec::encode_audit_record(&from_account())).unwrap(),
        from_account()
    );
}

fn of_drill() -> AuditRecord {
    let caller = Caller::new(Role::Drill, "weekly", Credential::Certificate).unwrap();
    let command = open_series(0).in_drill(DrillId::new(7)).given_by(caller);
    let batch = CommandBatch::new(LedgerTime(1_725_000_000_000), vec![command.clone()]);
    let reply = Reply { place: place(12), replayed: false, outcome: Outcome::SeriesOpened };
    audit_record(AuditBody::Commands {
        batch,
        commands: vec![AuditedCommand { command, reply, expired: Vec::new() }],
        cluster: None,
    })
}

#[test]
fn command_of_a_drill_round_trips() {
    assert_eq!(
        codec::decode_audit_record(&codec::encode_audit_record(&of_drill())).unwrap(),
        of_drill()
    );
}

/// A ledger with every field of fees, reversals and corrections, and the commands that made it.
fn undone() -> (MemoryLedger, AuditRecord) {
    let idr = Rupiah::from_idr;
    let at = |offset| Place { log_index: 12, offset };
    let details = PaymentDetails {
        fee: idr(141),
        other_ids: vec![payment_name(8).payment_id],
        exclusive_id: Some(payment_name(9).payment_id),
        method: None,
    };
    let reverse = |payment, reference, kind, amount| {
        Command::new(Action::ReversePayment {
            payment: payment_name(payment),
            reference: SettlementReference::new(reference).unwrap(),
            kind,
            amount,
        })
    };
    let correct = |offset| {
        Command::new(Action::CorrectEntry {
            payment: payment_name(2),
            entry: at(offset),
            reason: CorrectionReason::new("salah ketik").unwrap(),
        })
    };
    let commands = vec![
        open_series(0),
        place_order(2),
        place_order(4),
        Command::from(PaymentReport {
            name: payment_name(1),
            order: order_id(2),
            amount: idr(30_141),
            details,
        }),
        record_payment(2, 2, 5),
        settle_refund(2, 5),
        correct(5),
        correct(4),
        reverse(8, "c1", ReversalKind::Chargeback, ReversedAmount::Part(idr(15_000))),
        record_payment(3, 4, 50_000),
        Command::new(Action::VoidOrder {
            order: order_id(4),
            paid_by: None,
            is_seller_fault: true,
        }),
        reverse(3, "r1", ReversalKind::Refund, ReversedAmount::Total(idr(7))),
        reverse(3, "r2", ReversalKind::Refund, ReversedAmount::Whole),
    ];
    let mut ledger = MemoryLedger::default();
    let now = LedgerTime(1_725_000_000_000);
    let execute = |(offset, command): (u32, &Command)| {
        let Ok(decision) = apply(&ledger, FeatureLevel::ONE, at(offset), now, command);
        assert!(!decision.changes.is_empty(), "{decision:?}");
        decision.changes.into_iter().for_each(|change| ledger.absorb(change));
        AuditedCommand { command: command.clone(), reply: decision.reply, expired: Vec::new() }
    };
    let audited = (0..).zip(&commands).map(execute).collect();
    (
        ledger,
        audit_record(AuditBody::Commands {
            batch: CommandBatch::new(now, commands),
            commands: audited,
            cluster: None,
        }),
    )
}

#[test]
fn reversals_and_corrections_round_trip() {
    let (ledger, record) = undone();
    assert_eq!(codec::decode_audit_record(&codec::encode_audit_record(&record)).unwrap(), record);
    assert_eq!(ledger.totals().map(|totals| (totals.reversals, totals.corrections)), Ok((3, 2)));
    for change in ledger.into_changes() {
        let bytes = EncodedRecord::of(&change).value;
        let decoded = match &change {
            Change::Order(_) => Order::decode(&bytes).map(Change::Order),
            Change::Payment(_) => Payment::decode(&bytes).map(Change::Payment),
            Change::Refund(_) => Refund::decode(&bytes).map(Box::new).map(Change::Refund),
            Change::Totals(_) => Totals::decode(&bytes).map(Box::new).map(Change::Totals),
            Change::Correction(_) => {
                Correction::decode(&bytes).map(Box::new).map(Change::Correction)
            }
            _ => continue,
        };
        assert_eq!(decoded.unwrap(), change);
    }
}

const GAP: SerialGap = SerialGap { first: 1_043, end: 1_500 };

pub(super) fn series_with_gap() -> Series {
    Series { gaps: vec![GAP], ..series() }
}

pub(super) fn restored_totals() -> Totals {
    Totals { restored_at_index: 12, ..totals() }
}

pub(super) fn rotated_totals() -> Totals {
    Totals {
        key_rotations: vec![KeyRotation { from: [1; 8], to: [2; 8], place: place(12) }],
        ..totals()
    }
}

pub(super) fn rotation() -> AuditBody {
    let command = Command::new(Action::RotateSerialKey { from: [1; 8], to: [2; 8] });
    let batch = CommandBatch::new(LedgerTime(1_725_000_000_000), vec![command.clone()]);
    let reply = Reply { place: place(12), replayed: false, outcome: Outcome::SerialKeyRotated };
    AuditBody::Commands {
        batch,
        commands: vec![AuditedCommand { command, reply, expired: Vec::new() }],
        cluster: None,
    }
}

pub(super) fn restore() -> AuditBody {
    let terms =
        SeriesTerms::new(series_code(2), StampNumber::new(0).unwrap(), 9, 10_000, 900_000, [1; 8])
            .unwrap();
    let executed = [
        (
            Command::new(Action::RecordRestore { old_cluster: [5; 16], at_ms: 1_725_000_000_001 }),
            Outcome::RestoreRecorded,
        ),
        (
            Command::new(Action::SkipSerials { series: series_code(1), floor: GAP.end }),
            Outcome::SerialsSkipped(GAP),
        ),
        (
            Command::new(Action::OpenSeries(terms.with_floor(Some(0)).unwrap())),
            Outcome::SeriesOpened,
        ),
    ];
    let batch = CommandBatch::new(
        LedgerTime(1_725_000_000_000),
        executed.iter().map(|(command, _)| command.clone()).collect(),
    );
    let audited = |(command, outcome)| AuditedCommand {
        command,
        reply: Reply { place: place(12), replayed: false, outcome },
        expired: Vec::new(),
    };
    AuditBody::Commands { batch, commands: executed.map(audited).into(), cluster: None }
}

fn portal() -> Caller {
    Caller::new(Role::Portal, "shop", Credential::ApiKey)
        .unwrap()
        .with_accounts(Some("web-"))
        .unwrap()
}

fn attributed() -> AuditBody {
    let roles = Role::iter().filter(|role| role.level() == FeatureLevel::ONE);
    let callers = roles.zip(Credential::iter().cycle());
    let callers = callers
        .map(|(role, credential)| Caller::new(role, "any", credential).unwrap())
        .chain([portal()]);
    let given: Vec<_> = callers.map(|caller| cancel_order(1).given_by(caller)).collect();
    let reply = Reply {
        place: place(12),
        replayed: false,
        outcome: Outcome::Refused(Refusal::NotPermitted),
    };
    let commands = given.iter().map(|command| AuditedCommand {
        command: command.clone(),
        reply: reply.clone(),
        expired: Vec::new(),
    });
    AuditBody::Commands {
        commands: commands.collect(),
        batch: CommandBatch::new(LedgerTime(1_725_000_000_000), given),
        cluster: None,
    }
}

fn access_changes() -> [AccessChange; 3] {
    let revoked = RevokedCertificate { holder: portal(), expires_at: LedgerTime(9) };
    [
        AccessChange::CreateKey { id: [1; 8], secret: [2; 32], holder: portal() },
        AccessChange::RevokeKey { id: [1; 8] },
        AccessChange::RevokeCertificate { public_key: [3; 32], revoked },
    ]
}

fn access_records() -> Vec<AuditRecord> {
    let changes = access_changes()
        .map(|change| ClusterCommand::ChangeAccess { change, caller: Some(portal()) });
    let request = ClusterCommand::RecordRequest {
        request: ShortText::new("remove member 3").unwrap(),
        caller: portal(),
    };
    let body = |command| {
        let batch = CommandBatch::of_cluster(LedgerTime(1_725_000_000_000), command);
        AuditBody::Commands { batch, commands: Vec::new(), cluster: Some(ClusterOutcome::Done) }
    };
    changes.into_iter().chain([request]).map(body).chain([attributed()]).map(audit_record).collect()
}

fn meta_with_keys() -> LedgerMeta {
    let mut access = AccessState::default();
    access_changes().into_iter().for_each(|change| access.apply(change, LedgerTime(7)).unwrap());
    LedgerMeta {
        cluster: ClusterState { access: access.into(), ..raised_meta().cluster },
        ..meta()
    }
}

#[test]
fn callers_and_keys_round_trip() {
    for record in access_records() {
        assert_eq!(
            codec::decode_audit_record(&codec::encode_audit_record(&record)).unwrap(),
            record
        );
    }
    assert_eq!(
        codec::decode_meta(&codec::encode_meta(&meta_with_keys())).unwrap(),
        meta_with_keys()
    );
}

pub(super) fn raised_meta() -> LedgerMeta {
    LedgerMeta {
        cluster: ClusterState { level: FeatureLevel::ONE, ..ClusterState::default() },
        ..meta()
    }
}

pub(super) fn raise_level() -> AuditBody {
    let level = FeatureLevel::ONE;
    let batch = CommandBatch::of_cluster(
        LedgerTime(1_725_000_000_000),
        ClusterCommand::RaiseLevel { level },
    );
    AuditBody::Commands {
        batch,
        commands: Vec::new(),
        cluster: Some(ClusterOutcome::LevelRaised { level }),
    }
}
