//! Samples of what only feature level 2 stores: a recovery, serial leases, the payout of refunds,
//! document references, seals and quotas.

use stampede_domain::commands::apply;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::portal::command::PortalCommand;
use stampede_domain::portal::name::PortalName;
use stampede_domain::portal::quota::{Limit, QuotaTerms};
use stampede_domain::recovery::{
    LeaseChange, LostSale, LostStamping, RecoveryCommand, RecoveryTerms,
};
use stampede_domain::refund::approval::ManualEntry;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::Channel;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::stamping::StampSource;
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::{
    AccountId, Action, Caller, Command, Credential, DocumentDigest, FeatureLevel, LedgerTime,
    MemoryLedger, PaymentDetails, PaymentReport, Place, Quantity, ReversedAmount, Role, Rupiah,
    SerialRange, SettlementReference, StampNumber,
};
use stampede_storage::audit::{AuditBody, AuditedCommand};
use stampede_storage::digest::EncodedRecord;
use stampede_storage::{CommandBatch, LedgerStore as _, codec};

use super::audit_record;
use crate::audit::in_the_database;
use crate::support::{
    document, entry, new_ledger, open_series, order_id, payment_name, place_order, raise_level,
    record_payment, series_code, stamp_document,
};

fn commands() -> Vec<Command> {
    let series = series_code(0);
    let first = StampNumber::new(5).unwrap();
    let sale = LostSale {
        order: order_id(8),
        account: Some(AccountId::new("portal-1").unwrap()),
        serials: SerialRange { series, first, quantity: Quantity::new(2).unwrap() },
        payment: payment_name(8),
        amount: Rupiah::from_idr(20_141),
        details: PaymentDetails { fee: Rupiah::from_idr(141), ..PaymentDetails::default() },
    };
    let amount = Rupiah::from_idr(22_500);
    let reference = SettlementReference::new("t1").unwrap();
    let stamping = LostStamping {
        order: order_id(8),
        document: document(3),
        series,
        number: first,
        at: LedgerTime(7),
        reference: None,
    };
    let leases = LeaseChange {
        revision: 1,
        target: Some("s3://b/p".into()),
        record: 4,
        ceilings: vec![(series, 90)],
    };
    vec![
        open_series(0),
        Command::new(Action::SkipSerials { series, floor: 40 }),
        RecoveryCommand::Begin(RecoveryTerms {
            holds_traffic: true,
            knows_all_series: true,
            ..RecoveryTerms::default()
        })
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
    let amount = Rupiah::from_idr(7_000);
    let id = |text| SettlementReference::new(text).unwrap();
    let of_2 = |step: RefundStep| step.into_command(payment_name(2));
    let link = Channel::Link(1);
    let admin = Caller::new(Role::Admin, "root", Credential::LocalSocket).unwrap();
    let daily_cap = Rupiah::from_idr(90_000);
    let second_clerk_above = Some(Rupiah::from_idr(80_000));
    let policy = RefundPolicy {
        version: 1,
        midtrans: true,
        payout_links: true,
        daily_cap,
        second_clerk_above,
        ..Default::default()
    };
    let details = PaymentDetails { method: Some(PaymentMethod::Qris), ..PaymentDetails::default() };
    vec![
        open_series(0),
        place_order(2),
        Command::from(PaymentReport { name: payment_name(2), order: order_id(2), amount, details }),
        Command::from(Action::SetRefundPolicy(policy)).given_by(admin),
        of_2(RefundStep::Approve(ManualEntry::Settlement { amount, reference: id("t1") }))
            .given_by(admin),
        of_2(RefundStep::Start { number: 1, channel: Channel::Refund, amount }),
        of_2(RefundStep::Resend { number: 1, sends: 1 }),
        of_2(RefundStep::RecordPayout {
            number: 1,
            paid: PaidOut::Refund(ReversedAmount::Total(amount)),
            reference: id("r1"),
        }),
        of_2(RefundStep::FailTransfer { reference: id("r1") }),
        of_2(RefundStep::Retry),
        of_2(RefundStep::Defer { attempts: 1, obstacle: Obstacle::WindowClosed }),
        of_2(RefundStep::Accept { number: 2, channel: link, amount, reference: id("l1") }),
        of_2(RefundStep::Fail {
            number: 2,
            sends: 1,
            obstacle: Obstacle::LinkFailed,
            reference: Some(id("l1")),
        }),
        of_2(RefundStep::Claim { batch: id("b1") }),
        of_2(RefundStep::Unclaim { batch: id("b1") }),
        of_2(RefundStep::Claim { batch: id("b2") }).given_by(admin),
        of_2(RefundStep::OpenDispute { reference: id("d1") }),
    ]
}

fn document_commands() -> Vec<Command> {
    let series = series_code(0);
    let order = order_id(2);
    let document = document(7);
    let reference = |text| DocumentRef::new(text).unwrap();
    let number = |number| StampNumber::new(number).unwrap();
    let stamp = |source, text| {
        Command::from(Action::StampDocument { source, document, reference: Some(reference(text)) })
    };
    let sealed = |byte| SealedFile {
        series,
        number: number(1),
        document,
        file: DocumentDigest::from_bytes([byte; 32]),
    };
    let lost = LostStamping {
        order,
        document,
        series,
        number: number(2),
        at: LedgerTime(7),
        reference: Some(reference("c")),
    };
    vec![
        open_series(0),
        place_order(2),
        record_payment(2, 2, 30_000),
        stamp(StampSource::Order(order), "INV/2024:7"),
        stamp(StampSource::Account(AccountId::new("portal-1").unwrap()), "b"),
        Command::from(Action::RecordSeal(sealed(8)))
            .given_by(Caller::new(Role::Sealer, "s1", Credential::ApiKey).unwrap()),
        Command::new(Action::SkipSerials { series, floor: 40 }),
        RecoveryCommand::Begin(RecoveryTerms::default()).into(),
        RecoveryCommand::RestoreStamping(lost).into(),
        RecoveryCommand::RestoreSeal(sealed(9)).into(),
    ]
}

fn quota_commands() -> Vec<Command> {
    let set = |portal, of_portal, account| {
        Command::from(PortalCommand::SetQuota {
            portal,
            terms: QuotaTerms { version: 1, portal: of_portal, account },
        })
    };
    vec![
        open_series(0),
        set(None, Limit::Stamps(500), Limit::Inherited),
        set(PortalName::new("shop").ok(), Limit::Unlimited, Limit::Stamps(0)),
        place_order(2),
    ]
}

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let recovery = encodings_of(commands(), "audit of a recovery", "record after a recovery");
    let payouts = encodings_of(refund_commands(), "audit of payouts", "record after payouts");
    let seals = encodings_of(document_commands(), "audit of seals", "record after seals");
    let endpoints =
        encodings_of(super::endpoints::commands(), "audit of an endpoint", "record of an endpoint");
    [
        recovery,
        payouts,
        seals,
        encodings_of(quota_commands(), "audit of quotas", "record after quotas"),
        endpoints,
    ]
    .concat()
}

/// Every later release must find the same stampings. The derived keys are the marker
/// `stampref`, and then bytes 8 to 31 of BLAKE3 in its key derivation mode.
#[tokio::test]
async fn keys_of_references_and_seals_are_frozen() {
    let (dir, ledger) = new_ledger();
    let commands = document_commands();
    ledger.apply(vec![raise_level(0, FeatureLevel(2)), entry(1, 1, commands)]).await.unwrap();
    drop(ledger);
    let of_reference = "7374616d70726566cdcab7f72689ef46157133e27003b424f8b2cbfcfbf9758f";
    let of_stamping = "7374616d707265662af427e1b58410f334fe84f7a89cd45830e6788b9558e0c4";
    let of_order = "7374616d70726566fedba6f9097b7c3121a6a6a0218af46c2e3a4f83deaa50a2";
    let order = hex::encode(order_id(2).as_bytes());
    let account = hex::encode("portal-1/");
    let series = hex::encode("A00");
    let place = "000000000000000100000003";
    let document = "07".repeat(32);
    in_the_database(dir.path(), |database| {
        let value_of =
            |key: String| database.get(hex::decode(key).unwrap()).unwrap().map(hex::encode);
        assert!(value_of(format!("06{order}{of_stamping}")).is_some());
        assert_eq!(value_of(format!("0b{series}0000000000000000")).unwrap(), of_stamping);
        for key in [of_reference, of_order, &document] {
            assert_eq!(
                value_of(format!("1b{account}{key}")).unwrap(),
                format!("{place}{order}{of_stamping}")
            );
        }
        assert!(value_of(format!("17{series}0000000000000001")).is_some());
    });
}

fn encodings_of(
    commands: Vec<Command>,
    audit: &'static str,
    stored: &'static str,
) -> Vec<(&'static str, Vec<u8>)> {
    let mut ledger = MemoryLedger::default();
    let now = LedgerTime(1_725_000_000_000);
    let execute = |(log_index, command): (u64, &Command)| {
        let Ok(decision) =
            apply(&ledger, FeatureLevel::FOUR, Place { log_index, offset: 0 }, now, command);
        assert!(!decision.changes.is_empty(), "{decision:?}");
        decision.changes.into_iter().for_each(|change| ledger.absorb(change));
        AuditedCommand { command: command.clone(), reply: decision.reply, expired: Vec::new() }
    };
    let audited = (1..).zip(&commands).map(execute).collect();
    let record = audit_record(AuditBody::Commands {
        batch: CommandBatch::new(now, commands),
        commands: audited,
        cluster: None,
    });
    assert_eq!(
        codec::decode_audit_record(&codec::encode_audit_record(&record)).as_ref(),
        Ok(&record)
    );
    let mut all = vec![(audit, codec::encode_audit_record(&record))];
    all.extend(
        ledger.into_changes().iter().map(|change| (stored, EncodedRecord::of(change).value)),
    );
    all
}
