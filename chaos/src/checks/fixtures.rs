//! Fixtures for the tests of the checks: calls, and orders and payments as responses and scans show
//! them.

use std::ops::Range;

use smallvec::smallvec;
use stampede_chaos_history::{
    Consistency, FaultEvent, FaultStage, Invoke, NodeRole, OpId, OrderId, OrderSeen, OrderState,
    Outcome, PaymentName, PaymentOutcome, PaymentSeen, Place, PolicySeen, ProcessEvent,
    ProcessStep, Purpose, Read, ReadAnswer, Receipt, RefundReason, RefundSeen, Request,
    ReversalKind, ReversedAmount, SerialsSeen, SeriesCode, SettlementSeen, StatusSample,
    WriteAnswer, Written,
};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_model::{Answer, Ledger, LoggedCommand, Reply};
use stampede_chaos_proto::admin::ScanHeader;
use stampede_chaos_util::stats::MS;

use super::case::{CommitProgress, log_is_short};
use super::{Case, Evidence, Finding};
use crate::evidence::{
    Answered, CallSummary, Command, Known, Op, RequestKind, Scan, ScanRecords, Shard,
};

pub(crate) const KEY: [u8; 32] = [0; 32];
pub(crate) const SERIES: SeriesCode = *b"A24";
pub(crate) const ORDER: OrderId = [1; 16];
pub(crate) const OTHER_ORDER: OrderId = [2; 16];
pub(crate) const QUANTITY: u32 = 3;
pub(crate) const FIRST_NUMBER: u64 = 1_000;
pub(crate) const AMOUNT_IDR: i64 = 30_000;

pub(crate) fn at(log_index: u64) -> Place {
    Place { log_index, offset: 0 }
}

pub(crate) fn name(payment_id: &str) -> PaymentName {
    PaymentName { gateway: "midtrans".into(), payment_id: payment_id.into() }
}

pub(crate) fn serials() -> SerialsSeen {
    SerialsSeen {
        series: SERIES,
        first_number: FIRST_NUMBER,
        quantity: QUANTITY,
        codes: Default::default(),
    }
}

/// An order in the given state. An issued or voided order was paid by the payment "one", at index
/// 5.
pub(crate) fn order(state: OrderState) -> OrderSeen {
    let was_issued = matches!(state, OrderState::Issued | OrderState::Voided);
    let is_settled = state != OrderState::AwaitingPayment;
    OrderSeen {
        order: ORDER,
        account: "buyer".into(),
        series: SERIES,
        quantity: QUANTITY,
        amount_idr: AMOUNT_IDR,
        state,
        placed: at(2),
        placed_at_ms: 20,
        expires_at_ms: 60_020,
        settled: is_settled.then_some(at(5)),
        settled_at_ms: if is_settled { 50 } else { 0 },
        serials: was_issued.then(serials),
        paid_by: was_issued.then(|| name("one")),
        issued_at_ms: if was_issued { 50 } else { 0 },
        stamped: 0,
        revoked: 0,
    }
}

/// The payment "one".
pub(crate) fn payment(outcome: PaymentOutcome) -> PaymentSeen {
    let payment = name("one");
    let recorded = at(5);
    PaymentSeen {
        payment,
        order: ORDER,
        amount_idr: AMOUNT_IDR,
        outcome,
        recorded,
        recorded_at_ms: 50,
        refund: None,
        fee_idr: 0,
        aliases: Vec::new(),
        reversals: Vec::new(),
        lost_idr: 0,
        method: None,
        open_disputes: Vec::new(),
        failures: Vec::new(),
        paid_links: Vec::new(),
    }
}

/// A full refund of the payment "one", still due.
pub(crate) fn refund(reason: RefundReason) -> RefundSeen {
    RefundSeen {
        payment: name("one"),
        order: ORDER,
        amount_idr: AMOUNT_IDR,
        reason,
        due: at(5),
        due_at_ms: 50,
        settled: None,
        returned_idr: 0,
        payout: None,
    }
}

/// Its time in milliseconds is ten times its index.
pub(crate) fn settlement(reference: &str, log_index: u64) -> SettlementSeen {
    let settled_at_ms = log_index.cast_signed() * 10;
    SettlementSeen { reference: reference.into(), place: at(log_index), settled_at_ms }
}

pub(crate) fn policy(version: u32, set: Option<Place>) -> PolicySeen {
    PolicySeen { version, void_refund_percent: 60, void_window_ms: 1, set, set_at_ms: 0 }
}

/// The ledger's second order. It belongs to another account, was issued for the payment "three",
/// and is voided.
pub(crate) fn voided_order() -> OrderSeen {
    OrderSeen {
        order: OTHER_ORDER,
        account: "other".into(),
        placed: at(3),
        placed_at_ms: 30,
        expires_at_ms: 60_030,
        settled: Some(at(8)),
        settled_at_ms: 80,
        serials: Some(SerialsSeen {
            first_number: FIRST_NUMBER + u64::from(QUANTITY),
            ..serials()
        }),
        paid_by: Some(name("three")),
        issued_at_ms: 70,
        ..order(OrderState::Voided)
    }
}

/// The second payment for the first order.
pub(crate) fn second_payment() -> PaymentSeen {
    PaymentSeen {
        payment: name("two"),
        recorded: at(6),
        recorded_at_ms: 60,
        ..payment(PaymentOutcome::AlreadyPaid)
    }
}

/// The refund due for the second payment.
pub(crate) fn second_payment_refund() -> RefundSeen {
    RefundSeen {
        payment: name("two"),
        due: at(6),
        due_at_ms: 60,
        payout: Some(ledger().payout_of(&name("two")).into()),
        ..refund(RefundReason::AlreadyPaid)
    }
}

/// The payment of the voided order, three quarters of which were refunded.
pub(crate) fn refunded_payment() -> PaymentSeen {
    let refund = RefundSeen {
        payment: name("three"),
        order: OTHER_ORDER,
        amount_idr: AMOUNT_IDR * 3 / 4,
        due: at(8),
        due_at_ms: 80,
        settled: Some(settlement("back", 9)),
        payout: Some(ledger().payout_of(&name("three")).into()),
        ..refund(RefundReason::Void)
    };
    PaymentSeen {
        payment: name("three"),
        order: OTHER_ORDER,
        recorded: at(7),
        recorded_at_ms: 70,
        refund: Some(refund.into()),
        ..payment(PaymentOutcome::Applied)
    }
}

/// The checker's model with all these records. Each entry's time in milliseconds is ten times its
/// index.
pub(crate) fn ledger() -> Ledger {
    let open = open_series(FIRST_NUMBER, 100);
    let other = Request::PlaceOrder {
        order: OTHER_ORDER,
        account: "other".into(),
        series: SERIES,
        quantity: QUANTITY,
    };
    let pay_other = Request::RecordPayment {
        payment: name("three"),
        order: OTHER_ORDER,
        amount_idr: AMOUNT_IDR,
        details: None,
    };
    let settle = settle("three", AMOUNT_IDR * 3 / 4);
    let void = Request::VoidOrder { order: OTHER_ORDER };
    let mut ledger = Ledger::default();
    for (log_index, request) in [
        (1, open),
        (2, place(QUANTITY)),
        (3, other),
        (5, pay("one")),
        (6, pay("two")),
        (7, pay_other),
        (8, void),
        (9, settle),
    ] {
        let at_ms = i64::try_from(log_index * 10).expect("few");
        let reply = ledger.apply(at(log_index), at_ms, &LoggedCommand::Client(request));
        assert!(!matches!(reply.answer, Answer::Refused { .. }), "{reply:?}");
    }
    ledger
}

pub(crate) fn records(
    orders: &[OrderSeen],
    payments: &[PaymentSeen],
    refunds: &[RefundSeen],
) -> ScanRecords {
    ScanRecords {
        orders: orders.iter().map(|order| (order.order, order.clone())).collect(),
        payments: payments
            .iter()
            .map(|payment| (payment.payment.clone(), payment.clone()))
            .collect(),
        refunds: refunds.iter().map(|refund| (refund.payment.clone(), refund.clone())).collect(),
        ..ScanRecords::default()
    }
}

/// A scan of a node, with a fingerprint that differs from every other node's.
pub(crate) fn scan(node: u16, applied_index: u64) -> Scan {
    let header = ScanHeader { node_id: node.into(), applied_index, ..ScanHeader::default() };
    Scan {
        header,
        series: Vec::new(),
        policies: Vec::new(),
        fingerprint: [u8::try_from(node).expect("few"); 32],
        kept_as: node,
    }
}

impl Finding {
    /// Counts checks, violations and inconclusive reasons.
    pub(crate) fn counts(&self) -> (u64, u64, usize) {
        (self.checked, self.violations, self.inconclusive.len())
    }

    /// Counts violations and inconclusive reasons.
    pub(crate) fn problems(&self) -> (u64, usize) {
        (self.violations, self.inconclusive.len())
    }

    pub(crate) fn texts(&self) -> Vec<String> {
        self.shown.iter().map(|shown| shown.text.clone()).collect()
    }

    /// The reasons why it is inconclusive.
    pub(crate) fn reasons(&self) -> Vec<String> {
        self.inconclusive.iter().map(|doubt| doubt.text.clone()).collect()
    }
}

/// Runs a part of a check on an empty finding.
pub(crate) fn found_by(check: impl FnOnce(&mut Finding)) -> Finding {
    let mut finding = Finding::default();
    check(&mut finding);
    finding
}

/// Runs a check on one shard.
pub(crate) fn run_check(
    evidence: &Evidence,
    shard: &Shard,
    check: impl Fn(&Case) -> Finding,
) -> Finding {
    with_case(evidence, shard, check).conclude()
}

/// Runs a check on calls, without any other evidence.
pub(crate) fn check_calls(ops: Vec<Op>, check: impl Fn(&Case) -> Finding) -> Finding {
    run_check(&Evidence::default(), &shard_with(ops), check)
}

pub(crate) fn with_case<T>(evidence: &Evidence, shard: &Shard, look: impl Fn(&Case) -> T) -> T {
    let reach = CommitProgress::of(&evidence.shown);
    let codes = SerialCodes::new(KEY);
    look(&Case::new(evidence, &reach, log_is_short(evidence), &codes, shard))
}

pub(crate) fn shard_with(ops: Vec<Op>) -> Shard {
    let mut shard = Shard::default();
    shard.ops = ops;
    shard
}

pub(crate) fn pay(payment_id: &str) -> Request {
    Request::RecordPayment {
        payment: name(payment_id),
        order: ORDER,
        amount_idr: AMOUNT_IDR,
        details: None,
    }
}

pub(crate) fn place(quantity: u32) -> Request {
    Request::PlaceOrder { order: ORDER, account: "buyer".into(), series: SERIES, quantity }
}

pub(crate) fn open_series(first_number: u64, capacity: u64) -> Request {
    Request::OpenSeries {
        series: SERIES,
        first_number,
        capacity,
        face_value_idr: AMOUNT_IDR / i64::from(QUANTITY),
        payment_window_ms: 60_000,
    }
}

pub(crate) fn settle(payment_id: &str, amount_idr: i64) -> Request {
    Request::SettleRefund { payment: name(payment_id), amount_idr, reference: "back".into() }
}

/// The reversal "r" of the payment "one".
pub(crate) fn reverse(kind: ReversalKind, amount: ReversedAmount) -> Request {
    Request::ReversePayment { payment: name("one"), reference: "r".into(), kind, amount }
}

pub(crate) fn get_payment() -> Request {
    Request::GetPayment { payment: name("one"), consistency: Consistency::Linearizable }
}

pub(crate) fn verify(code: &str, document: Option<[u8; 32]>) -> Request {
    Request::VerifySerial { code: code.into(), consistency: Consistency::Linearizable, document }
}

/// A command's first execution.
pub(crate) fn logged(log_index: u64, request: Request, answer: Answer) -> Command {
    let place = at(log_index);
    Command { place, request, reply: Reply { place, replayed: false, answer } }
}

pub(crate) fn call(op: u64, [at_ns, ended_ns]: [u64; 2], request: Request, outcome: Outcome) -> Op {
    let purpose = Purpose::Traffic;
    let invoke = Invoke::unary(OpId(op), at_ns, purpose, request);
    let nth = u32::try_from(op).expect("few");
    Op { nth, invoke, answers: smallvec![Answered { at_ns: ended_ns, outcome, is_late: false }] }
}

/// The summary of a call with the given send and response times.
pub(crate) fn summary(asked: RequestKind, known: Known, times_ms: [u64; 2]) -> CallSummary {
    let op = call(1, times_ms.map(|at_ms| at_ms * MS), place(3), placed_at(0));
    CallSummary { asked, known, ..CallSummary::of(&op) }
}

/// The response to a first execution at `log_index`, in term 1.
pub(crate) fn written(log_index: u64, answer: WriteAnswer) -> Outcome {
    Outcome::Written(Written {
        receipt: Receipt { place: at(log_index), replayed: false, term: 1 },
        answer,
    })
}

pub(crate) fn placed_at(log_index: u64) -> Outcome {
    written(log_index, WriteAnswer::Placed { amount_idr: AMOUNT_IDR, expires_at_ms: 60_020 })
}

/// The call that reports the payment "one", which issues the order's stamps.
pub(crate) fn paid_at(log_index: u64) -> Op {
    let answer = WriteAnswer::Recorded { outcome: PaymentOutcome::Applied, serials: None };
    call(1, [1, 2], pay("one"), written(log_index, answer))
}

/// Calls that are numbered from 1, and take place at the time of their number.
pub(crate) fn calls(called: &[(Request, Outcome)]) -> Vec<Op> {
    let numbered = (1..).zip(called.iter().cloned());
    numbered.map(|(op, (request, outcome))| call(op, [op, op], request, outcome)).collect()
}

pub(crate) fn read(answer: ReadAnswer) -> Outcome {
    Outcome::Read(Read { read_index: Some(9), ledger_time_ms: 90, answer })
}

pub(crate) fn refused(reason: &str) -> Outcome {
    Outcome::Refused { reason: reason.into(), field: "".into(), place: Some(at(9)), term: 1 }
}

pub(crate) fn unknown() -> Outcome {
    Outcome::Unknown { why: "deadline".into() }
}

pub(crate) fn not_done(reason: &str) -> Outcome {
    Outcome::NotDone { reason: reason.into() }
}

/// Three nodes that are ready from the start.
pub(crate) fn three_nodes() -> Evidence {
    let processes = [1, 2, 3].map(|node| ready(node, 0)).to_vec();
    let mut evidence = Evidence { processes, ..Evidence::default() };
    evidence.facts.nodes = vec![1, 2, 3];
    evidence
}

pub(crate) fn status(node: u16, at_ns: u64) -> StatusSample {
    StatusSample { at_ns, node, ..StatusSample::default() }
}

pub(crate) fn ready(node: u16, at_ns: u64) -> ProcessEvent {
    ProcessEvent { at_ns, node, step: ProcessStep::Ready }
}

pub(crate) fn started(node: u16, at_ns: u64) -> ProcessEvent {
    ProcessEvent { at_ns, node, step: ProcessStep::Started { pid: 7 } }
}

pub(crate) fn exited(
    node: u16,
    at_ns: u64,
    code: Option<i32>,
    signal: Option<i32>,
) -> ProcessEvent {
    ProcessEvent { at_ns, node, step: ProcessStep::Exited { code, signal } }
}

/// One stage of a fault that found its node leading in term 1.
pub(crate) fn stage(
    fault: u32,
    kind: &str,
    node: u16,
    stage: FaultStage,
    at_ns: u64,
) -> FaultEvent {
    FaultEvent { at_ns, fault, stage, kind: kind.into(), node, role: NodeRole::Leader, term: 1 }
}

/// A fault that takes effect at once, and is healed.
pub(crate) fn fault(number: u32, kind: &str, node: u16, time: Range<u64>) -> [FaultEvent; 3] {
    [
        stage(number, kind, node, FaultStage::Injected, time.start),
        stage(number, kind, node, FaultStage::Effective, time.start),
        stage(number, kind, node, FaultStage::Healed, time.end),
    ]
}

/// New orders at a steady rate, which succeed at once.
pub(crate) fn orders(time: Range<u64>, per_s: usize) -> Vec<CallSummary> {
    let placed = written(5, WriteAnswer::Placed { amount_idr: 1, expires_at_ms: 1 });
    let order = |at_ns| CallSummary::of(&call(1, [at_ns; 2], place(1), placed.clone()));
    time.step_by(1_000_000_000 / per_s).map(order).collect()
}
