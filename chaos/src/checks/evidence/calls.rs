//! Single pass over a history. It joins calls with their responses and sorts them, with the
//! provider's records, into shards. Reads are also sorted by their read index.

use std::path::Path;

use smallvec::SmallVec;
use stampede_chaos_history::{
    HistoryReader, Invoke, OpId, Outcome, PaymentName, Phase, ProviderEvent, ProviderStep, Purpose,
    Read, ReadAnswer, Record, Request, Return, WriteAnswer, Written,
};
use stampede_chaos_util::hash::Map;

use super::Evidence;
use super::call::{Answered, Op};
use super::call_timing::{is_acknowledged, shown_index};
use super::prefetch::ahead;
use super::reads::IndexBuckets;
use super::shard_keys::ShardKeys;
use super::shards::{Listed, Page, Piece};
use super::spill::Sorter;
use crate::limits;

/// The largest accepted gap in op numbers. They are consecutive from 1 unless the history is torn.
const NUMBERS_LOST_MAX: usize = 1 << 20;
/// Records per prefetched batch.
const RECORDS_AT_ONCE: usize = 1_024;
/// Marks an op number that has no call.
const NO_CALL: u32 = u32::MAX;

pub(super) struct Calls<'a> {
    evidence: &'a mut Evidence,
    keys: &'a ShardKeys,
    sorter: &'a mut Sorter<Piece>,
    reads: &'a mut IndexBuckets,
    /// Calls that have no definite response yet.
    open: Map<u32, Op>,
    /// Notifications that were sent and have no recorded response yet, by op.
    notices: Map<u64, ProviderEvent>,
    /// Each call's position in the history, by op number.
    nth_of: Vec<u32>,
    /// Each call's shard, by its position in the history.
    shard_of: Vec<u16>,
    /// The batch, call and quantity of each issue in a batch response.
    batched: Vec<(u64, u32, u32)>,
}

impl<'a> Calls<'a> {
    pub(super) fn new(
        evidence: &'a mut Evidence,
        keys: &'a ShardKeys,
        sorter: &'a mut Sorter<Piece>,
        reads: &'a mut IndexBuckets,
    ) -> Self {
        let (open, notices, nth_of, shard_of, batched) = Default::default();
        Self { evidence, keys, sorter, reads, open, notices, nth_of, shard_of, batched }
    }

    /// Reads up to the first record after `until_ns`. Defects of the history are recorded as gaps
    /// in the evidence.
    pub(super) fn read(mut self, path: &Path, until_ns: u64) {
        let reader = match HistoryReader::open(path) {
            Ok(reader) => reader.take_while(move |record| {
                !record.as_ref().is_ok_and(|record| at_ns(record) > until_ns)
            }),
            Err(cause) => return self.evidence.gaps.push(cause.to_string()),
        };
        std::thread::scope(|scope| {
            for records in ahead(scope, RECORDS_AT_ONCE, reader, |_| 1) {
                self.keys.announce(records.iter().flatten().filter_map(charged));
                for record in records {
                    match record {
                        Ok(record) => self.take(record),
                        Err(cause) => self.evidence.gaps.push(cause.to_string()),
                    }
                }
            }
        });
        self.finish();
    }

    fn take(&mut self, record: Record) {
        self.evidence.last_ns = self.evidence.last_ns.max(at_ns(&record));
        if self.evidence.loss.as_ref().is_some_and(|loss| loss.covers_sample(&record)) {
            return;
        }
        match record {
            Record::Invoke(invoke) => self.open(invoke),
            Record::Return(answer) => self.take_answer(answer, false),
            Record::LateReturn(answer) => self.take_answer(answer, true),
            Record::Provider(event) => self.take_booking(event),
            Record::Fault(event) => self.evidence.faults.push(event),
            Record::Process(event) => self.evidence.processes.push(event),
            Record::Status(sample) => self.evidence.statuses.push(*sample),
            Record::Digest { at_ns, node, log_index, digest } => {
                self.evidence.digests.push((at_ns, node, log_index, digest))
            }
            Record::Phase { at_ns, phase } => self.evidence.phases.push((at_ns, phase)),
            Record::RealTotals(sample) => self.evidence.real_totals.push(*sample),
            Record::Present { first, state, .. } => self.reads.present_states.push((first, state)),
            Record::MachineSync(sync) => self.evidence.machine_syncs.push(sync),
            Record::Footprint { at_ns, node, taken } => {
                self.evidence.footprints.entry(node).or_default().push((at_ns, taken))
            }
        }
    }

    /// Sorts a record of the provider into the shards. A `NoticeSent` is held back, and dropped
    /// when its `NoticeAnswered` arrives, because the answer implies that the notification was
    /// sent.
    fn take_booking(&mut self, event: ProviderEvent) {
        let to_sort = match event.step {
            ProviderStep::NoticeSent { op, .. } => self.notices.insert(op.0, event),
            ProviderStep::NoticeAnswered { op, .. } => {
                if let Some(other) = self
                    .notices
                    .remove(&op.0)
                    .filter(|sent| (&sent.payment, sent.order) != (&event.payment, event.order))
                {
                    self.book(other);
                }
                Some(event)
            }
            _ => Some(event),
        };
        if let Some(event) = to_sort {
            self.book(event);
        }
    }

    fn book(&mut self, event: ProviderEvent) {
        self.sorter.put(self.keys.of_event(&event), &Piece::Provider(event));
    }

    fn open(&mut self, invoke: Invoke) {
        let OpId(id) = invoke.op;
        let Some(at) = self.number(id) else {
            return self
                .evidence
                .gaps
                .push(format!("op {id} is numbered far beyond the calls before it"));
        };
        if self.nth_of[at] != NO_CALL {
            self.evidence.gaps.push(format!("op {id} was called twice: a bug in the drill tool"));
        }
        if let Request::OpenSeries { series, first_number, capacity, .. }
        | Request::OpenSeriesWithFloor { series, first_number, capacity, .. } = invoke.request
        {
            self.evidence.series.entry(series).or_insert((first_number, capacity));
        }
        // A receipt that is sent as a duplicate is for a write that the cluster still has, so it
        // puts nothing back.
        if let (Some(loss), Request::RedeemReceipt { .. }) =
            (&mut self.evidence.loss, &invoke.request)
            && invoke.purpose != Purpose::Duplicate
        {
            loss.note_receipt();
        }
        match invoke.request {
            Request::PlaceOrder { .. } => self.evidence.placings += 1,
            Request::RecordPayment { .. } => self.evidence.payments += 1,
            _ => {}
        }
        let nth = u32::try_from(self.shard_of.len()).expect("fewer calls than numbers");
        self.nth_of[at] = nth;
        self.shard_of.push(0);
        self.open.insert(nth, Op { nth, invoke, answers: SmallVec::new() });
    }

    /// The index of an op in `nth_of`, or `None` if the number is implausible.
    fn number(&mut self, id: u64) -> Option<usize> {
        let at = usize::try_from(u32::try_from(id).ok()?).ok()?;
        if at >= self.nth_of.len() + NUMBERS_LOST_MAX {
            return None;
        }
        if at >= self.nth_of.len() {
            self.nth_of.resize(at + 1, NO_CALL);
        }
        Some(at)
    }

    fn take_answer(&mut self, answer: Return, is_late: bool) {
        let OpId(id) = answer.op;
        let nth = usize::try_from(id)
            .ok()
            .and_then(|at| self.nth_of.get(at))
            .copied()
            .filter(|nth| *nth != NO_CALL);
        let Some(nth) = nth else {
            self.evidence.lacks_calls = true;
            self.evidence
                .gaps
                .push(format!("op {id} was answered but never called: the history lacks a record"));
            return;
        };
        let mut answer = Answered { at_ns: answer.at_ns, outcome: answer.outcome, is_late };
        if let (Some(loss), Some(op)) = (&mut self.evidence.loss, self.open.get(&nth)) {
            loss.withdraw_if_lost(&op.invoke, &mut answer);
        }
        self.evidence.show(&answer);
        let Some(op) = self.open.get_mut(&nth) else {
            self.evidence.gaps.push(format!("op {id} was answered twice: a bug in the drill tool"));
            return self.sorter.put(self.shard_of[nth as usize].into(), &Piece::Late(nth, answer));
        };
        // A call has at most one return and one late response, in either order.
        if op.answers.iter().any(|before| before.is_late == is_late) {
            self.evidence.gaps.push(format!("op {id} was answered twice: a bug in the drill tool"));
        }
        op.answers.push(answer);
        // A late response may still follow an unknown outcome.
        if op.known().is_some() && op.answers.iter().any(|answer| !answer.is_late) {
            let op = self.open.remove(&nth).expect("found above");
            self.close(op);
        }
    }

    fn close(&mut self, mut op: Op) {
        if op.invoke.purpose == Purpose::FreshWrite
            && let Some(answer) = op.known().filter(|answer| is_acknowledged(&answer.outcome))
        {
            let first_ns = self.evidence.fresh_write_ns.get_or_insert(answer.at_ns);
            *first_ns = answer.at_ns.min(*first_ns);
        }
        for answer in &op.answers {
            match &answer.outcome {
                Outcome::Read(read) => {
                    self.reads.put(&op, read);
                    self.split_page(op.id(), read);
                }
                Outcome::Written(Written {
                    answer: WriteAnswer::Recorded { serials: Some(serials), .. },
                    ..
                }) if op.invoke.batch != 0 => {
                    self.batched.push((op.invoke.batch, op.nth, serials.quantity));
                }
                Outcome::Written(_)
                | Outcome::Refused { .. }
                | Outcome::NotDone { .. }
                | Outcome::Unknown { .. } => {}
            }
        }
        op.invoke.request.use_first_id();
        let shard = self
            .keys
            .of_call(&op.invoke.request)
            .or_else(|| self.shard_of_answer(&op))
            .unwrap_or(0);
        self.shard_of[op.nth as usize] =
            u16::try_from(shard).expect("the number of shards is bounded");
        self.sorter.put(shard, &Piece::Call(op));
    }

    /// The shard of a `VerifySerial` call: that of the order which holds the serial.
    fn shard_of_answer(&self, op: &Op) -> Option<usize> {
        let Outcome::Read(read) = &op.known()?.outcome else { return None };
        match read.answer {
            ReadAnswer::SerialIssued { order, .. }
            | ReadAnswer::SerialUnconfirmed { order, .. }
            | ReadAnswer::SerialStamped { order, .. }
            | ReadAnswer::SerialVoided { order, .. } => Some(self.keys.of_order(order)),
            _ => None,
        }
    }

    /// Sends each record on a page of a list to the shard of its order.
    fn split_page(&mut self, op: u64, read: &Read) {
        let piece = |shown| Piece::Listed(Listed { op, index: read.read_index, shown });
        match &read.answer {
            ReadAnswer::Orders { orders, .. } => {
                for order in orders {
                    self.sorter
                        .put(self.keys.of_order(order.order), &piece(Page::Order(order.clone())));
                }
            }
            ReadAnswer::Payments { payments, .. } => {
                for payment in payments {
                    let shard = self.keys.of_payment(&payment.payment, Some(payment.order));
                    self.sorter.put(shard, &piece(Page::Payment(payment.clone())));
                }
            }
            ReadAnswer::RefundsDue { refunds, .. } => {
                for refund in refunds {
                    let shard = self.keys.of_payment(&refund.payment, Some(refund.order));
                    self.sorter.put(shard, &piece(Page::Refund(refund.clone())));
                }
            }
            _ => {}
        }
    }

    fn finish(mut self) {
        self.evidence.history_is_cut = self.evidence.phase_start(Phase::End).is_none();
        let mut left: Vec<Op> = std::mem::take(&mut self.open).into_values().collect();
        left.sort_unstable_by_key(|op| op.nth);
        for op in left {
            // Every sender records a response or a timeout before the tool exits. So if the run
            // finished, a call without a return means that a record is missing.
            if !self.evidence.history_is_cut && op.answers.iter().all(|answer| answer.is_late) {
                self.evidence
                    .gaps
                    .push(format!("op {} has no return: the history lacks a record", op.id()));
            }
            self.close(op);
        }
        for sent in std::mem::take(&mut self.notices).into_values() {
            self.book(sent);
        }
        self.evidence.calls = self.shard_of.len();
        self.evidence.statuses.sort_by_key(|sample| sample.at_ns);
        self.evidence.beyond_the_codes = beyond_the_codes(self.batched);
    }
}

/// Returns the batched calls whose codes did not fit in the response. A response lists codes in the
/// order of its commands, and has either all codes of an issue or none.
fn beyond_the_codes(mut batched: Vec<(u64, u32, u32)>) -> stampede_chaos_util::hash::Set<u32> {
    batched.sort_unstable();
    let mut beyond = stampede_chaos_util::hash::Set::default();
    for batch in batched.chunk_by(|one, two| one.0 == two.0) {
        let mut room = limits::RESPONSE_CODES_MAX;
        for (_, nth, quantity) in batch {
            match room.checked_sub(*quantity) {
                Some(left) => room = left,
                None => {
                    beyond.insert(*nth);
                }
            }
        }
    }
    beyond
}

impl Evidence {
    /// Records the log index that a response shows to be committed.
    fn show(&mut self, answer: &Answered) {
        if let Some(index) = shown_index(&answer.outcome) {
            let earliest = self.shown.entry(index).or_insert(answer.at_ns);
            *earliest = answer.at_ns.min(*earliest);
        }
    }
}

fn charged(record: &Record) -> Option<&PaymentName> {
    match record {
        Record::Provider(ProviderEvent { payment, step: ProviderStep::ChargeAccepted, .. }) => {
            Some(payment)
        }
        _ => None,
    }
}

fn at_ns(record: &Record) -> u64 {
    match record {
        Record::Invoke(invoke) => invoke.at_ns,
        Record::Return(answer) | Record::LateReturn(answer) => answer.at_ns,
        Record::Fault(event) => event.at_ns,
        Record::Process(event) => event.at_ns,
        Record::Provider(event) => event.at_ns,
        Record::Status(sample) => sample.at_ns,
        Record::RealTotals(sample) => sample.at_ns,
        Record::Digest { at_ns, .. }
        | Record::Phase { at_ns, .. }
        | Record::Footprint { at_ns, .. }
        | Record::Present { at_ns, .. } => *at_ns,
        Record::MachineSync(sync) => sync.at_ns,
    }
}
