//! Binary encoding of history records. A call and its response take 64 to 128 bytes together.
//! Trailing bytes after a record are an error.

use prost::Message;
use stampede_chaos_proto::admin::{
    RecoveryCommand, RefundCommand, RefundPolicy, SetQuotaRequest, recovery_command,
};
use stampede_chaos_proto::v1::{PresentState, RefundPayer, RefundState, SeriesState};

use super::accounts::{
    DocumentCall, EventSeen, Query, Report, SalesSeen, SeriesSeen, StampSeen, StockSeen,
};
use super::cluster::{
    Appended, FaultEvent, FaultStage, Footprint, NodeRole, Phase, ProcessEvent, ProcessStep,
    StatusSample,
};
use super::coded::{Coded, Decoded, Malformed, get_bytes, take_optional_group};
use super::lists::{OrderList, PaymentList, PaymentState, Period};
use super::live::RealTotals;
use super::observed::{
    CodesSeen, LedgerTotals, OrderSeen, OrderState, PaymentOutcome, PaymentSeen, PolicySeen,
    RefundReason, RefundSeen, SerialsSeen, SettlementSeen, StampingSeen,
};
use super::payments::{
    CorrectionSeen, PaymentDetails, PaymentReversed, ReversalEffect, ReversalKind, ReversalSeen,
    ReversedAmount,
};
use super::record::{
    Consistency, Invoke, MachineSync, OpId, OrderId, Outcome, PaymentName, Place, ProviderEvent,
    ProviderStep, Purpose, Read, ReadAnswer, Receipt, Record, Request, Return, WriteAnswer,
    Written,
};
use super::refunds::{AttemptSeen, FailureSeen, PartSeen, PayoutSeen, RefundStep, TransferFailed};
use super::wire::json::{record_enum, record_struct};

pub(crate) fn encode(record: &Record, out: &mut Vec<u8>) {
    record.put(out);
}

pub(crate) fn decode(mut bytes: &[u8]) -> Decoded<Record> {
    let record = Record::get(&mut bytes)?;
    if bytes.is_empty() { Ok(record) } else { Err(Malformed("the end of the record")) }
}

/// The payment and the order of a `RecordPayment` call, or `None` for any other record.
pub(crate) fn recorded_payment(mut bytes: &[u8]) -> Decoded<Option<(PaymentName, OrderId)>> {
    let input = &mut bytes;
    if u8::get(input)? != INVOKE {
        return Ok(None);
    }
    // Skip the fields before the request: op, times, session, node, purpose, transport and batch.
    let _: (OpId, u64, u64) = (Coded::get(input)?, Coded::get(input)?, Coded::get(input)?);
    let _: (u32, u16, Purpose) = Coded::get(input)?;
    if take_optional_group(input) {
        bool::get(input)?;
    }
    u64::get(input)?;
    if u8::get(input)? != RECORD_PAYMENT {
        return Ok(None);
    }
    Ok(Some((Coded::get(input)?, Coded::get(input)?)))
}

/// These tags must match `Record::Invoke` and `Request::RecordPayment` in the tables below.
const INVOKE: u8 = 1;
const RECORD_PAYMENT: u8 = 3;

impl Coded for OpId {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        u64::get(input).map(Self)
    }
}

/// In older histories the record ends before this field.
impl Coded for Appended {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        if input.is_empty() { Ok(Self::default()) } else { u64::get(input).map(Self) }
    }
}

/// `fold` is a hash, which is rarely a small number, so eight fixed bytes are shorter than a
/// variable-length integer.
impl Coded for CodesSeen {
    fn put(&self, out: &mut Vec<u8>) {
        self.count.put(out);
        self.fold.to_le_bytes().put(out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        Ok(Self { count: u32::get(input)?, fold: u64::from_le_bytes(Coded::get(input)?) })
    }
}

/// Encoded as its protocol message.
impl Coded for RefundStep {
    fn put(&self, out: &mut Vec<u8>) {
        let command = RefundCommand { command: Some(self.clone()), ..RefundCommand::default() };
        command.encode_to_vec().put(out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let message = RefundCommand::decode(get_bytes(input)?);
        message.ok().and_then(|message| message.command).ok_or(Malformed("a step of a payout"))
    }
}

impl Coded for recovery_command::Command {
    fn put(&self, out: &mut Vec<u8>) {
        RecoveryCommand { command: Some(self.clone()) }.encode_to_vec().put(out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let message = RecoveryCommand::decode(Vec::<u8>::get(input)?.as_slice());
        message.ok().and_then(|message| message.command).ok_or(Malformed("a command of a recovery"))
    }
}

/// Encodes these types as the protocol does.
macro_rules! coded_message {
    ($($name:ident),*) => {$(
        impl Coded for $name {
            fn put(&self, out: &mut Vec<u8>) {
                self.encode_to_vec().put(out);
            }

            fn get(input: &mut &[u8]) -> Decoded<Self> {
                Self::decode(get_bytes(input)?).map_err(|_| Malformed(stringify!($name)))
            }
        }
    )*};
}
coded_message!(PresentState, SetQuotaRequest);

record_struct! {
    Place { log_index, offset }
    PaymentName { gateway, payment_id }
    Invoke { op, at_ns, intended_ns, session, node, purpose, [through_rest] batch, request }
    Return { op, at_ns, outcome }
    Receipt { place, replayed, term }
    Written { receipt, answer }
    Read { read_index, ledger_time_ms, answer }
    OrderSeen {
        order, account, series, quantity, amount_idr, state, placed, placed_at_ms, expires_at_ms, settled, settled_at_ms, serials, paid_by,
        issued_at_ms, [revoked] stamped
    }
    PaymentSeen {
        payment, order, [method, open_disputes, failures, paid_links] amount_idr, outcome, recorded,
        [fee_idr, aliases, reversals, lost_idr] recorded_at_ms, refund
    }
    RefundSeen { payment, order, [payout] amount_idr, reason, due, [returned_idr] due_at_ms, settled }
    PayoutSeen { state, payer, obstacle, method, attempt, claim, parts }
    AttemptSeen { number, link, amount_idr, state, reference, started_at_ms, sends, sent_at_ms }
    PartSeen { reference, amount_idr, place, settled_at_ms }
    FailureSeen { reference, reversal, amount_idr, made_due_idr, newly_owed_idr, place, failed_at_ms }
    TransferFailed { payment, order, failure }
    RefundPolicy { version, midtrans, xendit, payout_links, dry_run, daily_cap_idr, second_clerk_above_idr }
    PaymentDetails { [method] fee_idr, other_ids, exclusive_id }
    ReversalSeen { reference, effect, settles_refund, voids_order, place, reversed_at_ms }
    ReversalEffect { kind, amount_idr, refund_part_idr, stamps_voided, loss_idr }
    PaymentReversed { payment, order, reversal }
    CorrectionSeen {
        payment, entry, outcome, order, amount_idr, reason, stamps_voided, voids_order, loss_idr, place, corrected_at_ms
    }
    SettlementSeen { reference, place, settled_at_ms }
    StampingSeen { series, number, place, stamped_at_ms }
    PolicySeen { version, void_refund_percent, void_window_ms, set, set_at_ms }
    SerialsSeen { series, first_number, quantity, codes }
    OrderList { states, account, placed, page_size, page_token, after, as_of }
    PaymentList { states, gateway, recorded, page_size, page_token, after, as_of }
    StockSeen { series, free, face_value_idr, payment_window_ms }
    SalesSeen { orders, stamps, value_idr, void_stamps }
    SeriesSeen { series, capacity, issued, voided, reserved }
    StampSeen { order, series, number, code, document, reference, stamped_at_ms, files }
    EventSeen { kind, time_ms, place, account, order, payment, amount_idr, stamping }
    Period { from_ms, until_ms }
    MachineSync { at_ns, took_ns }
    Footprint { pid, resident_bytes, resident_bytes_max, descriptors, log_bytes, ledger_bytes }
    FaultEvent { at_ns, fault, stage, kind, node, role, term }
    ProcessEvent { at_ns, node, step }
    ProviderEvent { at_ns, payment, order, amount_idr, step }
    StatusSample {
        at_ns, node, role, term, voted_for, leader, last_log_index, committed_index, applied_index, snapshot_index, purged_index, digest,
        totals, member, installed_index, uptime_ms, repair
    }
    RealTotals { at_ns, node, log_index, totals }
    LedgerTotals {
        orders_awaiting_payment, orders_issued, orders_cancelled, orders_expired, serials_issued, payments_applied, payments_refund_due,
        received_idr, issued_value_idr, refund_due_idr, orders_voided, serials_voided, stampings, refunds_due, refunds_settled, held_idr,
        refunded_idr, [fees_idr, reversed_idr, lost_idr, reversals, corrections] policy_version
    }
}

record_enum! {
    Record {
        1 Invoke(invoke), 2 Return(answer), 3 LateReturn(answer), 4 Fault(event), 5 Process(event), 6 Provider(event), 7 Status(sample),
        8 Digest { at_ns, node, log_index, digest }, 9 Phase { at_ns, phase }, 10 MachineSync(sync),
        11 Footprint { at_ns, node, taken }, 12 RealTotals(sample), 13 Present { at_ns, first, state },
    }
    Purpose { 1 Traffic, 2 Retry, 3 Duplicate, 4 Conflict, 5 Ask, 6 FreshWrite, 7 Forged, 8 Mistake, 9 Indirect }
    Consistency { 1 Linearizable, 2 Stale }
    Request {
        1 OpenSeries { series, first_number, capacity, face_value_idr, payment_window_ms },
        2 PlaceOrder { order, account, series, quantity },
        3 RecordPayment { payment, order, [details] amount_idr },
        4 CancelOrder { order },
        5 GetOrder { order, consistency },
        6 GetPayment { payment, consistency },
        7 VerifySerial { code, consistency, document },
        8 VoidOrder { order },
        9 StampDocument { order, document },
        10 SettleRefund { payment, amount_idr, reference },
        11 SetPolicy { version, void_refund_percent, void_window_ms },
        12 GetPolicy,
        13 ListRefundsDue { page_size, page_token, after },
        14 ListOrders(list),
        15 ListPayments(list),
        16 OpenSeriesWithFloor { series, first_number, capacity, face_value_idr, payment_window_ms, floor },
        17 ReversePayment { payment, reference, kind, amount },
        18 CorrectEntry { payment, entry, reason },
        19 VoidForSellerFault { order },
        20 RedeemReceipt { order, stamping, account, receipt },
        21 SetRefundPolicy(policy),
        22 Refund { payment, [read_index] step },
        23 Document(call),
        24 Query(query),
        25 RotateSerialKey { from, to },
        26 SetSeriesState { series, state, version },
    }
    DocumentCall {
        1 StampFromAccount { account, document, reference }, 2 StampDocument { order, document, reference },
        3 RecordSeal { code, document, file },
    }
    Query {
        1 GetBalance { account, consistency }, 2 GetStock { consistency },
        3 ListAccountOrders { account, states, page_size, page_token, after },
        4 ListAccountStamps { account, document, reference, page_size, page_token, after },
        5 CheckStamp { code, document, order }, 6 GetStampQr { code }, 7 ListEvents { start_time_ms, page_size },
        8 ListSeries, 9 GetRefundPolicy, 10 ListRefunds { [account] page_size },
        11 ListNewestOrders { account, page_size, page_token, after },
        12 ListNewestPayments { page_size, page_token, after }, 13 ListNewestRefunds { page_size }, 14 GetAccount { account },
        15 ListUsedStamps { account, page_size }, 16 Find { prefix }, 17 Search { order }, 18 GetMoney, 19 GetSales,
        20 FilterPayments { amount_idr, only_contested, page_size }, 21 GetDisputes, 22 GetOrderHistory { order },
    }
    Report {
        1 Balance { unused, series }, 2 Stock { series }, 3 Stamps { stamps, next_page_token }, 4 Qr { url, is_png },
        5 Events { events, has_more }, 6 Series { series }, 7 RefundPolicy { policy }, 8 Refunds { refunds, next_page_token },
        9 Orders { orders, next_page_token }, 10 Payments { payments, next_page_token }, 11 Accounts { accounts },
        12 Money { totals, due_idr, series, free, oldest_due }, 13 Sales { all }, 14 Disputes { open, charged_back },
        15 OrderHistory { placed, refusals, is_incomplete },
    }
    Outcome {
        1 Written(written), 2 Read(read), 3 Refused { reason, field, place, term }, 4 NotDone { reason }, 5 Unknown { why },
    }
    WriteAnswer {
        1 SeriesOpened, 2 Placed { amount_idr, expires_at_ms }, 3 Recorded { outcome, serials }, 4 Cancelled, 5 Voided { refund_idr },
        6 Stamped { series, number, code }, 7 RefundSettled, 8 PolicySet, 9 Noticed { outcome },
        10 Reversed(reversed), 11 ReversalNoticed(effect), 12 Corrected(correction), 13 Redeemed { order, code },
        14 StepTaken, 15 Claimed { amount_idr }, 16 TransferFailed(failed), 17 StampUsed { order, series, number, code },
        18 SealRecorded,
    }
    ReadAnswer {
        1 Absent, 2 Order(order), 3 Payment(payment), 4 SerialForged, 5 SerialUnknown, 6 SerialIssued { order, issued_at_ms },
        7 SerialStamped { order, issued_at_ms, stamped_at_ms, document_matches }, 8 SerialVoided { order, issued_at_ms, voided_at_ms },
        9 Policy(policy), 10 RefundsDue { refunds, next_page_token },
        11 Orders { orders, next_page_token }, 12 Payments { payments, next_page_token }, 13 SerialInGap,
        14 SerialUnconfirmed { order, issued_at_ms }, 15 Report(report),
    }
    OrderState { 1 AwaitingPayment, 2 Issued, 3 Cancelled, 4 Expired, 5 Voided }
    PaymentOutcome { 1 Applied, 2 OrderUnknown, 3 OrderCancelled, 4 AlreadyPaid, 5 WrongAmount, 6 NoStock, 7 OrderVoided }
    RefundReason {
        1 OrderUnknown, 2 OrderCancelled, 3 OrderVoided, 4 AlreadyPaid, 5 WrongAmount, 6 NoStock, 7 Void, 8 SellerFault,
        9 ReversalUndone,
    }
    RefundState { 0 Unspecified, 1 Due, 2 NeedsDestination, 3 InFlight, 4 Paid, 5 Bounced }
    RefundPayer { 0 Unspecified, 1 Nobody, 2 Automatic, 3 Portal, 4 Clerk }
    SeriesState { 0 Unspecified, 1 OnSale, 2 Paused, 3 Closed }
    ReversalKind { 1 Refund, 2 Chargeback }
    ReversedAmount { 1 Part(idr), 2 Total(idr), 3 Rest }
    PaymentState { 1 Applied, 2 RefundDue, 3 Refunded, 4 Reversed }
    FaultStage { 1 Planned, 2 Injected, 3 Effective, 4 Healed }
    NodeRole { 0 Unknown, 1 Uninitialized, 2 Learner, 3 Follower, 4 Candidate, 5 Leader, 6 Shutdown }
    ProcessStep { 1 Started { pid }, 2 Ready, 3 Exited { code, signal } }
    ProviderStep {
        1 ChargeAccepted, 2 NoticeSent { nth, op }, 3 NoticeAnswered { nth, op, accepted }, 4 PaidOut { reference },
        5 FeeAdded, 6 Returned { reference, kind }, 7 NoticeLost,
        8 TransferAsked { key }, 9 TransferAccepted { key, reference, is_link }, 10 TransferPaid { reference },
        11 TransferFailed { reference }, 12 TransferNotified { reference }, 13 Mishap { kind },
        14 LinkClaimed { reference, disbursement, address }, 15 AddressCorrected { address },
    }
    Phase { 1 WarmUp, 2 Faults, 3 Heal, 4 Ask, 5 Drain, 6 Scan, 7 End }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::repair::{ListedRepair, RepairSample};

    fn a_paid_order() -> [Record; 2] {
        let payment =
            PaymentName { gateway: "midtrans".into(), payment_id: "pay-0000000123".into() };
        let op = OpId(123_456);
        let invoke = Invoke {
            op,
            at_ns: 31_000_000_000,
            intended_ns: 30_999_000_000,
            session: 77,
            node: 2,
            purpose: Purpose::Traffic,
            through_rest: false,
            batch: 0,
            request: Request::RecordPayment {
                payment,
                order: [7; 16],
                amount_idr: 20_000,
                details: None,
            },
        };
        let serials = SerialsSeen {
            series: *b"A24",
            first_number: 240_001,
            quantity: 2,
            codes: CodesSeen::of(["one", "two"]),
        };
        let receipt =
            Receipt { place: Place { log_index: 40_321, offset: 17 }, replayed: false, term: 9 };
        let answer =
            WriteAnswer::Recorded { outcome: PaymentOutcome::Applied, serials: Some(serials) };
        let outcome = Outcome::Written(Written { receipt, answer });
        [Record::Invoke(invoke), Record::Return(Return { op, at_ns: 31_004_000_000, outcome })]
    }

    fn a_page_of_refunds() -> Outcome {
        let due = Place { log_index: 7, offset: 1 };
        let refund = |settled| RefundSeen {
            payment: PaymentName { gateway: "xendit".into(), payment_id: "pay-1".into() },
            order: [3; 16],
            amount_idr: 7_500,
            reason: RefundReason::Void,
            due,
            due_at_ms: 1,
            returned_idr: 2_500,
            payout: Some(Box::new(PayoutSeen {
                claim: Some(("b".into(), 7_500, 3)),
                ..PayoutSeen::default()
            })),
            settled,
        };
        let settled = SettlementSeen { reference: "back-1".into(), place: due, settled_at_ms: 2 };
        let answer = ReadAnswer::RefundsDue {
            refunds: vec![refund(None), refund(Some(settled))],
            next_page_token: "x".into(),
        };
        Outcome::Read(Read { read_index: Some(8), ledger_time_ms: 3, answer })
    }

    fn encoded(record: &Record) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode(record, &mut bytes);
        bytes
    }

    #[test]
    fn records_round_trip() {
        let status = StatusSample {
            digest: "ab".into(),
            totals: Some(LedgerTotals { received_idr: -1, ..Default::default() }),
            member: Appended(5),
            installed_index: Appended(300),
            ..Default::default()
        };
        let exited = ProcessStep::Exited { code: None, signal: Some(9) };
        let mut records = a_paid_order().to_vec();
        let listed = vec![ListedRepair {
            number: 2,
            started_at_ms: 5,
            cause: "old_copy".into(),
            is_finished: false,
        }];
        let repair = RepairSample {
            cause: "old_copy".into(),
            waits_for: vec![3],
            is_history_lost: true,
            listed,
            fork: Some((1, 2, 9)),
            is_logged: true,
        };
        records.push(Record::Status(Box::new(StatusSample { repair, ..status.clone() })));
        records.push(Record::Status(Box::new(status)));
        records.push(Record::Process(ProcessEvent { at_ns: u64::MAX, node: 3, step: exited }));
        records.push(Record::MachineSync(MachineSync { at_ns: 7, took_ns: 250_000 }));
        let taken = Footprint {
            pid: 1,
            resident_bytes: 2,
            resident_bytes_max: 6,
            descriptors: 3,
            log_bytes: 4,
            ledger_bytes: 5,
        };
        records.push(Record::Footprint { at_ns: 8, node: 2, taken });
        let state = PresentState { read_index: 9, ..PresentState::default() };
        records.push(Record::Present { at_ns: 8, first: Place { log_index: 7, offset: 1 }, state });
        records.push(Record::Return(Return {
            op: OpId(9),
            at_ns: 5,
            outcome: a_page_of_refunds(),
        }));
        for record in records {
            assert_eq!(decode(&encoded(&record)), Ok(record));
        }
    }

    #[test]
    fn optional_fields_round_trip_and_take_no_room_by_default() {
        let [Record::Invoke(plain), _] = a_paid_order() else { unreachable!() };
        let mut detailed = plain.clone();
        let Request::RecordPayment { details, .. } = &mut detailed.request else { unreachable!() };
        *details = PaymentDetails {
            fee_idr: 4_440,
            other_ids: vec!["p-2".into()],
            exclusive_id: None,
            method: Some("qris".into()),
        }
        .stated();
        let [plain, detailed] = [plain, detailed].map(Record::Invoke);
        assert!(encoded(&plain).ends_with(&[7, 7, 0xc0, 0xb8, 2]), "the amount follows the order");
        assert_eq!(decode(&encoded(&detailed)), Ok(detailed));
    }

    #[test]
    fn payment_is_found_in_a_call_through_either_protocol() {
        let [Record::Invoke(grpc), _] = a_paid_order() else { unreachable!() };
        let Request::RecordPayment { payment, order, .. } = grpc.request.clone() else {
            unreachable!()
        };
        for record in [Invoke { through_rest: true, ..grpc.clone() }, grpc].map(Record::Invoke) {
            assert_eq!(recorded_payment(&encoded(&record)), Ok(Some((payment.clone(), order))));
            assert_eq!(decode(&encoded(&record)), Ok(record));
        }
    }

    #[test]
    fn call_and_response_fit_in_128_bytes() {
        let bytes: usize = a_paid_order()
            .iter()
            .map(|record| encoded(record).len() + super::super::writer::FRAME_BYTES)
            .sum();
        assert!((64..=128).contains(&bytes), "{bytes} bytes");
    }

    #[test]
    fn old_status_sample_uses_the_node_number_as_member_id() {
        let sample = StatusSample { node: 3, member: Appended(5), ..StatusSample::default() };
        let bytes = encoded(&Record::Status(Box::new(sample)));
        let members = [&bytes[..], &bytes[..bytes.len() - 3]].map(|bytes| match decode(bytes) {
            Ok(Record::Status(sample)) => sample.member(),
            other => panic!("{other:?}"),
        });
        assert_eq!(members, [5, 3]);
    }

    #[test]
    fn truncated_or_padded_record_is_malformed() {
        for record in a_paid_order() {
            let bytes = encoded(&record);
            for length in 0..bytes.len() {
                assert!(decode(&bytes[..length]).is_err(), "{length} of {} bytes", bytes.len());
            }
            assert!(decode(&[bytes.as_slice(), &[0]].concat()).is_err());
        }
    }
}
