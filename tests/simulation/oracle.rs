//! The oracle: records the responses that clients received, and checks the ledger against them.
//!
//! A call without a response is *unknown*: it may have taken effect or may yet, and nothing is
//! concluded from it. Every other response is a promise:
//! - An acknowledged command is permanently on every replica.
//! - Repeating a command gives the same response.
//! - A command that was refused or not done had no effect.
//! - A serial number belongs to the same order wherever it is seen.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard};

use stampede_domain::invariants::Tables as _;
use stampede_domain::series::{SeriesState, StateChange};
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::stamping::{Seals, StampSource};
use stampede_domain::{
    AccountId, Action, Command, Correction, DocumentDigest, LedgerView, MemoryLedger, Order,
    OrderId, OrderState, Outcome, Payment, PaymentName, PaymentOutcome, PaymentReport, Place,
    Policy, Refund, Reply, SerialRange, Series, SeriesCode, SettlementReference, StampNumber,
    Stamping, Undone,
};

use crate::world::World;

/// The result of a call, as its caller saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Replied(Reply),
    /// The node stated that the call had no effect, and never will.
    NotDone,
    Unknown,
}

/// The idempotency key of a command. The same key with the same body is the same request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Id {
    Series(SeriesCode),
    Order(OrderId),
    Payment(PaymentName),
    Cancel(OrderId),
    Void(OrderId),
    Stamp(OrderId, DocumentDigest),
    AccountStamp(AccountId, DocumentDigest),
    /// The workload gives no two accounts the same reference.
    Reference(String),
    /// A stamp, and a sealed file.
    Seal(SeriesCode, StampNumber, DocumentDigest),
    Settle(PaymentName),
    Policy(u32),
    Reverse(PaymentName, SettlementReference),
    Correct(Place),
    SellerVoid(OrderId),
    /// The attempts of an entry that was corrected, which frees its id.
    Corrected(Place),
}

impl Id {
    /// Returns `None` for a command that clients do not send, and for a change of a series' state,
    /// whose repeat is refused once a later change has replaced it.
    fn of(command: &Command) -> Option<Self> {
        match &command.action {
            Action::OpenSeries(terms) => Some(Self::Series(terms.code())),
            Action::PlaceOrder { order, .. } => Some(Self::Order(*order)),
            Action::RecordPayment(report) => Some(Self::Payment(report.name.clone())),
            Action::ReversePayment { payment, reference, .. } => {
                Some(Self::Reverse(payment.clone(), reference.clone()))
            }
            Action::CorrectEntry { entry, .. } => Some(Self::Correct(*entry)),
            Action::VoidOrder { order, is_seller_fault: true, .. } => {
                Some(Self::SellerVoid(*order))
            }
            Action::CancelOrder { order } => Some(Self::Cancel(*order)),
            Action::VoidOrder { order, is_seller_fault: false, .. } => Some(Self::Void(*order)),
            Action::StampDocument { source, document, reference } => {
                Some(match (source, reference) {
                    (_, Some(reference)) => Self::Reference(reference.to_string()),
                    (StampSource::Order(order), None) => Self::Stamp(*order, *document),
                    (StampSource::Account(account), None) => {
                        Self::AccountStamp(account.clone(), *document)
                    }
                })
            }
            Action::RecordSeal(sealed) => {
                Some(Self::Seal(sealed.series, sealed.number, sealed.file))
            }
            Action::SettleRefund { payment, .. } => Some(Self::Settle(payment.clone())),
            Action::SetPolicy(terms) => Some(Self::Policy(terms.version())),
            Action::ExpireOrders { .. }
            | Action::HoldOrders { .. }
            | Action::SetRefundPolicy(_)
            | Action::Recovery(_)
            | Action::Portal(_)
            | Action::Refund(_)
            | Action::AllowEntry { .. }
            | Action::RecordRestore { .. }
            | Action::SkipSerials { .. }
            | Action::SetSeriesState(_)
            | Action::RotateSerialKey { .. } => None,
        }
    }
}

/// All attempts of one id.
#[derive(Debug, Default)]
struct Attempts {
    /// Bodies that may have taken effect: acknowledged, unknown or still in flight.
    possible: Vec<Command>,
    /// The acknowledged body, with its place and outcome.
    acknowledged: Option<(Command, Place, Outcome)>,
    refused: Vec<(Command, Place)>,
    in_flight: usize,
}

#[derive(Default)]
struct State {
    attempts: BTreeMap<Id, Attempts>,
    /// Every serial number that appeared in a response.
    holders: BTreeMap<(SeriesCode, u64), OrderId>,
    /// Every stamp and document that a response paired.
    documents: BTreeMap<(SeriesCode, StampNumber), DocumentDigest>,
    /// Orders whose payment was acknowledged with serial numbers, and the place of that payment.
    issued: BTreeMap<OrderId, Place>,
    /// The acknowledged changes of the state of a series.
    series_states: BTreeMap<Place, StateChange>,
    /// The highest place in any response so far.
    latest: Option<Place>,
    /// The highest index of any linearizable read so far.
    read_index: u64,
}

/// Captured when a call starts: the oldest state that the call may observe.
#[derive(Debug, Clone, Copy)]
pub struct LowerBound {
    latest: Option<Place>,
    read_index: u64,
}

/// Cheap to clone: clones share the recorded responses.
#[derive(Clone)]
pub struct Oracle {
    world: World,
    state: Arc<Mutex<State>>,
}

impl Oracle {
    pub fn new(world: World) -> Self {
        Self { world, state: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is not poisoned")
    }

    /// Records the start of a call.
    pub fn invoke(&self, commands: &[Command]) -> LowerBound {
        let mut state = self.lock();
        for command in commands {
            if let Some(id) = Id::of(command) {
                state.attempts.entry(id).or_default().in_flight += 1;
            }
        }
        LowerBound { latest: state.latest, read_index: state.read_index }
    }

    /// Records the result of a call.
    pub fn answered(&self, floor: LowerBound, command: &Command, answer: &Answer) {
        if let (Action::SetSeriesState(change), Answer::Replied(reply)) = (&command.action, answer)
            && reply.outcome == Outcome::SeriesStateSet
        {
            self.lock().series_states.insert(reply.place, *change);
        }
        let Some(id) = Id::of(command) else { return };
        let mut found = Vec::new();
        let mut state = self.lock();
        let latest = state.latest;
        let attempts = state.attempts.get_mut(&id).expect("invoked before");
        attempts.in_flight -= 1;
        match answer {
            Answer::NotDone => {}
            Answer::Unknown => attempts.remember(command),
            Answer::Replied(reply) => {
                found.extend(attempts.replied(command, reply));
                // A new execution is ordered after every command that was acknowledged before the
                // call started.
                if !reply.replayed && floor.latest.is_some_and(|floor| reply.place <= floor) {
                    found.push((
                        "OutOfOrder",
                        format!("{command:?} is at {}, floor {:?}", reply.place, floor.latest),
                    ));
                }
                state.latest = latest.max(Some(reply.place));
                if let Outcome::PaymentRecorded(PaymentOutcome::Applied(range)) = &reply.outcome
                    && let Action::RecordPayment(PaymentReport { order, .. }) = &command.action
                {
                    state.issued.insert(*order, reply.place);
                    found.extend(state.sighted(*order, *range));
                }
                if let Outcome::EntryCorrected(correction) = &reply.outcome
                    && correction.undone != Undone::SecondTransfer
                    && !state.attempts.contains_key(&Id::Corrected(correction.entry))
                {
                    let freed = if correction.undone == Undone::Settlement {
                        Id::Settle
                    } else {
                        Id::Payment
                    };
                    let attempts = state
                        .attempts
                        .remove(&freed(correction.payment.clone()))
                        .expect("it was acknowledged");
                    state.attempts.insert(Id::Corrected(correction.entry), attempts);
                }
                if let (
                    Action::StampDocument {
                        source: StampSource::Order(order),
                        document,
                        reference: None,
                    },
                    Outcome::DocumentStamped { series, number },
                )
                | (
                    Action::StampDocument {
                        source: StampSource::Account(_),
                        document,
                        reference: None,
                    },
                    Outcome::StampedFromAccount { order, series, number },
                ) = (&command.action, &reply.outcome)
                {
                    found.extend(state.stamped(*order, *series, *number, *document));
                }
            }
        }
        drop(state);
        self.report(found);
    }

    /// Checks a linearizable read of an order, which was served at `index`.
    pub fn read(&self, floor: LowerBound, index: u64, id: OrderId, order: Option<&Order>) {
        let mut found = Vec::new();
        let mut state = self.lock();
        let least = floor.read_index.max(floor.latest.map_or(0, |place| place.log_index));
        if index < least {
            found.push((
                "StaleRead",
                format!("a read of {id} is good for {index}, not for {least}"),
            ));
        }
        state.read_index = state.read_index.max(index);
        // The read must reflect every command that was acknowledged at or before `index`.
        let shows = |place: &Place| place.log_index <= index;
        let done = |id: &Id| {
            state
                .attempts
                .get(id)
                .and_then(|attempts| attempts.acknowledged.as_ref())
                .map(|(_, place, _)| place)
        };
        let state_seen = order.map(|order| &order.state);
        let must = [
            ("placed", done(&Id::Order(id)), state_seen.is_some()),
            (
                "cancelled",
                done(&Id::Cancel(id)),
                matches!(state_seen, Some(OrderState::Cancelled { .. })),
            ),
            ("voided", done(&Id::Void(id)), matches!(state_seen, Some(OrderState::Voided { .. }))),
            ("issued", state.issued.get(&id), order.is_some_and(|order| order.issue().is_some())),
        ];
        for (what, place, is_seen) in must {
            if place.is_some_and(shows) && !is_seen {
                found.push((
                    "StaleRead",
                    format!(
                        "order {id} was {what} at {place:?}, a read of {index} shows \
                         {state_seen:?}"
                    ),
                ));
            }
        }
        if let Some(range) = order.and_then(Order::serials) {
            found.extend(state.sighted(id, range));
        }
        drop(state);
        self.report(found);
    }

    /// Checks a replica's whole ledger, once nothing is in flight.
    pub fn final_scan(&self, node_id: u64, ledger: &MemoryLedger) {
        let mut found = Vec::new();
        let mut state = self.lock();
        for order in ledger.all::<Order>() {
            if let Some(range) = order.serials() {
                found.extend(state.sighted(order.id, range));
            }
            if !state.could_be(&Id::Order(order.id), |body| is_body_of_order(body, order)) {
                found.push(phantom("PhantomOrder", node_id, "placed", order));
            }
            if matches!(order.state, OrderState::Cancelled { .. })
                && !state.could_be_sent(&Id::Cancel(order.id))
            {
                found.push(phantom("PhantomCancel", node_id, "cancelled", order));
            }
        }
        for payment in ledger.all::<Payment>() {
            if !state.could_be(&Id::Payment(payment.name.clone()), |body| {
                is_body_of_payment(body, payment)
            }) {
                found.push(phantom("PhantomPayment", node_id, "sent", payment));
            }
        }
        found.extend(state.phantoms_after_issue(node_id, ledger));
        found.extend(state.wrong_series_states(node_id, ledger));
        for (id, attempts) in &state.attempts {
            if let Some((command, place, outcome)) = &attempts.acknowledged
                && let Err(why) = is_kept(ledger, command, *place, outcome)
            {
                found.push((
                    "AcknowledgedLost",
                    format!("n{node_id}: {id:?} at {place} was acknowledged: {why}"),
                ));
            }
        }
        drop(state);
        self.report(found);
    }

    /// Counts the acknowledged commands.
    pub fn acknowledged(&self) -> usize {
        self.lock().attempts.values().filter(|attempts| attempts.acknowledged.is_some()).count()
    }

    /// Number of calls that have not returned yet.
    pub fn in_flight(&self) -> usize {
        self.lock().attempts.values().map(|attempts| attempts.in_flight).sum()
    }

    /// Returns one body for each id that may have taken effect. Resubmitting it resolves the
    /// outcome.
    pub fn unknowns(&self) -> Vec<Command> {
        let state = self.lock();
        let unknown = state.attempts.values().filter(|attempts| attempts.acknowledged.is_none());
        unknown.flat_map(|attempts| attempts.possible.first().cloned()).collect()
    }

    fn report(&self, found: Vec<Found>) {
        for (name, detail) in found {
            self.world.violate(name, detail);
        }
    }
}

type Found = (&'static str, String);

/// Describes a record that no request explains.
fn phantom(name: &'static str, node_id: u64, done: &str, record: &impl Debug) -> Found {
    (name, format!("n{node_id}: no client can have {done} {record:?}"))
}

impl Attempts {
    fn remember(&mut self, command: &Command) {
        if !self.possible.contains(command) {
            self.possible.push(command.clone());
        }
    }

    fn replied(&mut self, command: &Command, reply: &Reply) -> Option<Found> {
        if let Outcome::Refused(refusal) = reply.outcome {
            self.refused.push((command.clone(), reply.place));
            let (body, place, _) = self.acknowledged.as_ref()?;
            // A refusal that precedes the execution was correct at the time, whichever response
            // arrived first.
            return (body == command && *place < reply.place).then(|| {
                (
                    "AnswerChanged",
                    format!(
                        "{command:?} was done at {place}, refused at {}: {refusal:?}",
                        reply.place
                    ),
                )
            });
        }
        self.remember(command);
        match &self.acknowledged {
            None => {
                self.acknowledged = Some((command.clone(), reply.place, reply.outcome.clone()));
                let refused = self
                    .refused
                    .iter()
                    .find(|(body, place)| body == command && *place > reply.place)?;
                Some((
                    "AnswerChanged",
                    format!("{command:?} was done at {}, refused at {}", reply.place, refused.1),
                ))
            }
            Some((body, ..)) if body != command => {
                Some(("IdReusedAccepted", format!("{command:?} was accepted, and so was {body:?}")))
            }
            Some((_, place, outcome)) if (*place, outcome) != (reply.place, &reply.outcome) => {
                Some((
                    "AnswerChanged",
                    format!("{command:?} was answered {outcome:?} at {place}, then {reply:?}"),
                ))
            }
            Some(_) => None,
        }
    }
}

impl State {
    /// Checks that each acknowledged state is kept or replaced, and that a series took no order
    /// while it is known to have been stopped.
    fn wrong_series_states(&self, node_id: u64, ledger: &MemoryLedger) -> Vec<Found> {
        let mut found = Vec::new();
        for (place, change) in &self.series_states {
            let setting = ledger.peek::<Series>(&change.series).and_then(|series| series.setting);
            let is_latest =
                setting.is_some_and(|it| (it.place, it.state) == (*place, change.state));
            let is_replaced =
                change.state != SeriesState::Closed && setting.is_some_and(|it| it.place > *place);
            if !is_latest && !is_replaced {
                let detail = format!("n{node_id}: {change:?} at {place} is stored as {setting:?}");
                found.push(("AcknowledgedLost", detail));
            }

            let next = self.series_states.iter().find(|(_, next)| {
                (next.series, next.version) == (change.series, change.version + 1)
            });
            let is_while_stopped = |order: &&Order| {
                let is_in_force = is_latest || next.is_some_and(|(end, _)| order.placed < *end);
                let is_later = order.series == change.series && order.placed > *place;
                change.state != SeriesState::OnSale && is_later && is_in_force
            };
            if let Some(order) = ledger.all::<Order>().find(is_while_stopped) {
                let detail = format!("n{node_id}: {order:?} follows {change:?} at {place}");
                found.push(("OrderOfStoppedSeries", detail));
            }
        }
        found
    }

    fn sighted(&mut self, order: OrderId, range: SerialRange) -> Option<Found> {
        for number in range.numbers() {
            let holder = *self.holders.entry((range.series, number)).or_insert(order);
            if holder != order {
                let detail = format!(
                    "{} {number} belongs to order {holder} and to order {order}",
                    range.series
                );
                return Some(("DuplicateSerial", detail));
            }
        }
        None
    }

    /// Checks that a stamp belongs to its order, and is on only one document.
    fn stamped(
        &mut self,
        order: OrderId,
        series: SeriesCode,
        number: StampNumber,
        document: DocumentDigest,
    ) -> Vec<Found> {
        let first = *self.documents.entry((series, number)).or_insert(document);
        let holder = *self.holders.entry((series, number.get())).or_insert(order);
        let mut found = Vec::new();
        if first != document {
            found.push((
                "StampUsedTwice",
                format!("{series} {} is on {first} and on {document}", number.get()),
            ));
        }
        if holder != order {
            let detail = format!(
                "{series} {} of order {holder} was put on a document of order {order}",
                number.get()
            );
            found.push(("DuplicateSerial", detail));
        }
        found
    }

    /// Finds the entries after an issue that no client can have requested.
    fn phantoms_after_issue(&mut self, node_id: u64, ledger: &MemoryLedger) -> Vec<Found> {
        let mut found = Vec::new();
        for order in ledger.all::<Order>() {
            // The domain's invariants tie revoked stamps to reversals and corrections.
            let is_requested =
                [Id::Void, Id::SellerVoid].iter().any(|id| self.could_be_sent(&id(order.id)));
            if matches!(order.state, OrderState::Voided { .. })
                && !is_requested
                && order.revoked_stamps() < order.quantity.get()
            {
                found.push(phantom("PhantomVoid", node_id, "voided", order));
            }
        }
        for stamping in ledger.all::<Stamping>() {
            let by_account = ledger
                .peek::<Order>(&stamping.order)
                .map(|order| Id::AccountStamp(order.account.clone(), stamping.document));
            let is_requested = match stamping.reference {
                Some(it) => self.could_be(&Id::Reference(it.to_string()), |body| {
                    is_body_of_stamping(body, ledger, stamping)
                }),
                None => by_account
                    .iter()
                    .chain([&Id::Stamp(stamping.order, stamping.document)])
                    .any(|id| self.could_be_sent(id)),
            };
            if !is_requested {
                found.push(phantom("PhantomStamp", node_id, "asked for", stamping));
            }
            found.extend(self.stamped(
                stamping.order,
                stamping.series,
                stamping.number,
                stamping.document,
            ));
        }
        for seals in ledger.rows::<Seals>().flatten() {
            if !seals
                .files
                .iter()
                .all(|seal| self.could_be_sent(&Id::Seal(seals.series, seals.number, seal.file)))
            {
                found.push(phantom("PhantomSeal", node_id, "recorded all of", &seals));
            }
        }
        for refund in ledger.all::<Refund>() {
            let Some(settled) = &refund.settled else { continue };
            let is_body = |command: &Command| {
                matches!(&command.action, Action::SettleRefund { amount, reference, .. }
                if (*amount, reference) == (refund.amount, &settled.reference))
            };
            let is_by_reversal =
                self.could_be_sent(&Id::Reverse(refund.payment.clone(), settled.reference.clone()));
            if !is_by_reversal && !self.could_be(&Id::Settle(refund.payment.clone()), is_body) {
                found.push(phantom("PhantomSettlement", node_id, "settled", refund));
            }
        }
        for (payment, reversal) in ledger
            .all::<Payment>()
            .flat_map(|payment| payment.reversals.iter().map(move |it| (payment, it)))
        {
            if !self.could_be_sent(&Id::Reverse(payment.name.clone(), reversal.reference.clone())) {
                found.push(phantom("PhantomReversal", node_id, "sent", reversal));
            }
        }
        for correction in ledger.all::<Correction>() {
            if !self.could_be_sent(&Id::Correct(correction.entry)) {
                found.push(phantom("PhantomCorrection", node_id, "sent", correction));
            }
        }
        for policy in ledger.all::<Policy>() {
            let is_body = |command: &Command| matches!(&command.action, Action::SetPolicy(terms) if *terms == policy.terms);
            if !self.could_be(&Id::Policy(policy.terms.version()), is_body) {
                found.push(phantom("PhantomPolicy", node_id, "set", policy));
            }
        }
        found
    }

    /// Whether a request with this id may have taken effect, whatever its body.
    fn could_be_sent(&self, id: &Id) -> bool {
        self.could_be(id, |_| true)
    }

    fn could_be(&self, id: &Id, is_body: impl Fn(&Command) -> bool) -> bool {
        self.attempts
            .get(id)
            .is_some_and(|attempts| attempts.in_flight > 0 || attempts.possible.iter().any(is_body))
    }
}

fn is_body_of_order(command: &Command, record: &Order) -> bool {
    matches!(&command.action, Action::PlaceOrder { order, account, series, quantity }
        if (order, account, series, quantity) == (&record.id, &record.account, &record.series, &record.quantity))
}

fn is_body_of_payment(command: &Command, record: &Payment) -> bool {
    matches!(&command.action, Action::RecordPayment(PaymentReport { name, order, amount, .. })
        if (name, order, amount) == (&record.name, &record.order, &record.amount))
}

fn is_body_of_stamping(command: &Command, ledger: &MemoryLedger, record: &Stamping) -> bool {
    let Action::StampDocument { source, document, reference: Some(reference) } = &command.action
    else {
        return false;
    };
    let is_its_source = match source {
        StampSource::Order(order) => *order == record.order,
        StampSource::Account(account) => {
            ledger.peek::<Order>(&record.order).is_some_and(|order| order.account == *account)
        }
    };
    is_its_source && (*document, Some(*reference)) == (record.document, record.reference)
}

fn has_seal(ledger: &MemoryLedger, sealed: &SealedFile, place: Place, outcome: &Outcome) -> bool {
    let Ok(seals) = ledger.get::<Seals>(&(sealed.series, sealed.number));
    let mut files = (1..).zip(seals.into_iter().flat_map(|seals| seals.files));
    files.any(|(count, seal)| {
        (seal.file, seal.place, outcome) == (sealed.file, place, &Outcome::SealRecorded { count })
    })
}

/// Whether the corrected reversal at `place` is kept, and no longer counts as the refund's payout.
fn is_second_transfer(ledger: &MemoryLedger, payment: &PaymentName, place: Place) -> bool {
    let Some(payment) = ledger.peek::<Payment>(payment) else { return false };
    payment.reversals.iter().any(|it| it.place == place && it.refund_part.as_idr() == 0)
}

/// Checks that the ledger holds an acknowledged command's result.
fn is_kept(
    ledger: &MemoryLedger,
    command: &Command,
    place: Place,
    outcome: &Outcome,
) -> Result<(), String> {
    assert_eq!((command.caller, command.drill), (None, None), "clients are anonymous and real");
    let Ok(kept) = match &command.action {
        Action::ReversePayment { payment, .. } if ledger.peek::<Correction>(&place).is_some() => {
            Ok(is_second_transfer(ledger, payment, place))
        }
        _ if ledger.peek::<Correction>(&place).is_some() => Ok(true),
        Action::CorrectEntry { entry, .. } => {
            Ok(matches!(outcome, Outcome::EntryCorrected(reported) if ledger.peek::<Correction>(entry) == Some(reported) && reported.place == place))
        }
        Action::ReversePayment { payment, .. } => Ok(ledger.peek::<Payment>(payment).is_some_and(|payment| {
            matches!(outcome, Outcome::PaymentReversed(reported) if payment.reversals.contains(&reported.reversal) && reported.reversal.place == place)
        })),
        Action::OpenSeries(terms) => {
            ledger.get::<Series>(&terms.code()).map(|series| series.is_some_and(|series| series.opened == place))
        }
        Action::PlaceOrder { order, .. } => ledger
            .get::<Order>(order)
            .map(|order| order.is_some_and(|order| order.placed == place && is_body_of_order(command, &order))),
        Action::RecordPayment(report) => ledger.get::<Payment>(&report.name).map(|payment| {
            payment.is_some_and(|payment| {
                payment.recorded == place
                    && is_body_of_payment(command, &payment)
                    && *outcome == Outcome::PaymentRecorded(payment.outcome.clone())
            })
        }),
        Action::CancelOrder { order } => ledger.get::<Order>(order).map(|order| {
            order.is_some_and(|order| matches!(order.state, OrderState::Cancelled { place: at, .. } if at == place))
        }),
        Action::VoidOrder { order, .. } => Ok(ledger.peek::<Order>(order).is_some_and(|order| {
            let OrderState::Voided { issue, place: at, .. } = &order.state else { return false };
            let refund = ledger.peek::<Refund>(&issue.paid_by).map(Refund::total).unwrap_or_default();
            *at == place && *outcome == Outcome::OrderVoided { refund }
        })),
        Action::StampDocument { source: StampSource::Order(order), document, reference: None } => ledger.get::<Stamping>(&(*order, *document)).map(|stamping| {
            stamping.is_some_and(|stamping| {
                let reported = Outcome::DocumentStamped { series: stamping.series, number: stamping.number };
                stamping.place == place && reported == *outcome
            })
        }),
        Action::StampDocument { source: StampSource::Account(account), document, reference: None } => {
            let is_own = |order| ledger.peek::<Order>(&order).is_some_and(|order| order.account == *account);
            let first = ledger.all::<Stamping>().filter(|it| it.document == *document && is_own(it.order)).min_by_key(|it| it.place);
            Ok(first.is_some_and(|it| {
                it.place == place && *outcome == Outcome::StampedFromAccount { order: it.order, series: it.series, number: it.number }
            }))
        }
        Action::StampDocument { reference: Some(_), .. } => Ok(ledger.all::<Stamping>().any(|it @ &Stamping { order, series, number, .. }| {
            let reports = [Outcome::DocumentStamped { series, number }, Outcome::StampedFromAccount { order, series, number }];
            it.place == place && reports.contains(outcome) && is_body_of_stamping(command, ledger, it)
        })),
        Action::RecordSeal(sealed) => Ok(has_seal(ledger, sealed, place, outcome)),
        Action::SettleRefund { payment, amount, reference } => Ok(ledger.peek::<Refund>(payment).is_some_and(|refund| {
            let settled = refund.settled.as_ref().map(|settled| (settled.place, &settled.reference));
            refund.amount == *amount && settled == Some((place, reference))
        })),
        Action::SetPolicy(terms) => ledger
            .get::<Policy>(&terms.version())
            .map(|policy| policy.is_some_and(|policy| policy.terms == *terms && policy.set == place)),
        Action::ExpireOrders { .. }
        | Action::HoldOrders { .. }
        | Action::RecordRestore { .. }
        | Action::SkipSerials { .. }
        | Action::RotateSerialKey { .. } => Ok(true),
        Action::Recovery(_) => unreachable!("the simulation has no backup target"),
        Action::Refund(_) | Action::SetRefundPolicy(_) => unreachable!("the simulation has no gateway"),
        Action::AllowEntry { .. } => unreachable!("the simulation allows no corrected entry"),
        Action::SetSeriesState(_) => unreachable!("`wrong_series_states` checks these"),
        Action::Portal(_) => unreachable!("the simulation configures no portal"),
    };
    if kept { Ok(()) } else { Err(format!("{command:?} is not in the ledger with {outcome:?}")) }
}

#[cfg(test)]
mod tests {
    use stampede_domain::stamping::reference::DocumentRef;
    use stampede_domain::stamping::seal::{Seal, Seals};
    use stampede_domain::{Change, LedgerTime, Quantity, Refusal, Rupiah, StampNumber};
    use stampede_testkit::runtime::run_seeded;

    use super::*;

    const ORDER: OrderId = OrderId::from_bytes([1; 16]);

    /// Returns the names of the violations that `tell` causes.
    fn violations(tell: impl FnOnce(&Oracle)) -> Vec<&'static str> {
        let world = World::new(0, false);
        let oracle = Oracle::new(world.clone());
        run_seeded(0, async { tell(&oracle) });
        world.violations().into_iter().map(|violation| violation.name).collect()
    }

    /// Returns the names of the violations in these calls, which run one after another.
    fn violations_of(calls: &[(Command, Answer)]) -> Vec<&'static str> {
        violations(|oracle| {
            calls.iter().for_each(|(command, answer)| tell(oracle, command, answer))
        })
    }

    fn series() -> SeriesCode {
        SeriesCode::new("A24").expect("plain")
    }

    fn place(quantity: u32) -> Command {
        let account = AccountId::new("portal-1").expect("plain");
        Action::PlaceOrder {
            order: ORDER,
            account,
            series: series(),
            quantity: Quantity::new(quantity).expect("in range"),
        }
        .into()
    }

    fn payment_name(payment_id: &str) -> PaymentName {
        PaymentName {
            gateway: stampede_domain::Gateway::new("midtrans").expect("plain"),
            payment_id: stampede_domain::PaymentId::new(payment_id).expect("plain"),
        }
    }

    fn pay(order: OrderId) -> Command {
        let payment = payment_name(&format!("p-{order}"));
        PaymentReport::new(payment, order, Rupiah::from_idr(10_000)).into()
    }

    fn reply(log_index: u64, outcome: Outcome) -> Answer {
        Answer::Replied(Reply { place: Place { log_index, offset: 0 }, replayed: false, outcome })
    }

    fn placed(log_index: u64) -> Answer {
        reply(
            log_index,
            Outcome::OrderPlaced { amount: Rupiah::from_idr(10_000), expires_at: LedgerTime(1) },
        )
    }

    fn issued(log_index: u64, first: u64) -> Answer {
        let quantity = Quantity::new(1).expect("in range");
        let range = SerialRange {
            series: series(),
            first: StampNumber::new(first).expect("in range"),
            quantity,
        };
        reply(log_index, Outcome::PaymentRecorded(PaymentOutcome::Applied(range)))
    }

    fn tell(oracle: &Oracle, command: &Command, answer: &Answer) {
        let floor = oracle.invoke(std::slice::from_ref(command));
        oracle.answered(floor, command, answer);
    }

    fn ledger_with_the_order(log_index: u64) -> MemoryLedger {
        let order = Order {
            id: ORDER,
            account: AccountId::new("portal-1").expect("plain"),
            series: series(),
            quantity: Quantity::new(1).expect("in range"),
            amount: Rupiah::from_idr(10_000),
            placed: Place { log_index, offset: 0 },
            placed_at: LedgerTime(0),
            expires_at: LedgerTime(1),
            reserved_until: LedgerTime(1),
            is_void_refused: false,
            state: OrderState::AwaitingPayment,
            revoked: None,
            portal: None,
        };
        MemoryLedger::from_iter([Change::Order(order)])
    }

    #[test]
    fn lost_acknowledged_order_is_detected() {
        let found = violations(|oracle| {
            tell(oracle, &place(1), &placed(5));
            oracle.final_scan(1, &MemoryLedger::default());
        });
        assert_eq!(found, ["AcknowledgedLost"]);
    }

    #[test]
    fn acknowledged_order_at_another_position_is_detected() {
        let found = violations(|oracle| {
            tell(oracle, &place(1), &placed(5));
            oracle.final_scan(1, &ledger_with_the_order(6));
        });
        assert_eq!(found, ["AcknowledgedLost"]);
    }

    #[test]
    fn unknown_order_may_be_present_or_absent() {
        let found = violations(|oracle| {
            tell(oracle, &place(1), &Answer::Unknown);
            oracle.final_scan(1, &MemoryLedger::default());
            oracle.final_scan(1, &ledger_with_the_order(6));
        });
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn refused_or_not_done_order_in_the_ledger_is_detected() {
        for answer in [reply(5, Outcome::Refused(Refusal::StockExhausted)), Answer::NotDone] {
            let found = violations(|oracle| {
                tell(oracle, &place(1), &answer);
                oracle.final_scan(1, &ledger_with_the_order(5));
            });
            assert_eq!(found, ["PhantomOrder"]);
        }
    }

    #[test]
    fn serial_issued_to_two_orders_is_detected() {
        let found = violations_of(&[
            (pay(ORDER), issued(5, 1)),
            (pay(OrderId::from_bytes([2; 16])), issued(6, 1)),
        ]);
        assert_eq!(found, ["DuplicateSerial"]);
    }

    #[test]
    fn stamp_used_on_two_documents_is_detected() {
        let stamp = |document| {
            Command::new(Action::StampDocument {
                source: StampSource::Order(ORDER),
                document: DocumentDigest::from_bytes([document; 32]),
                reference: None,
            })
        };
        let stamped = |log_index| {
            let number = StampNumber::new(1).expect("in range");
            reply(log_index, Outcome::DocumentStamped { series: series(), number })
        };
        let found = violations_of(&[(stamp(1), stamped(5)), (stamp(2), stamped(6))]);
        assert_eq!(found, ["StampUsedTwice"]);
    }

    #[test]
    fn lost_or_unrequested_seal_or_stamp_with_a_reference_is_detected() {
        let [document, file] = [1, 2].map(|byte| DocumentDigest::from_bytes([byte; 32]));
        let series = series();
        let number = StampNumber::new(1).expect("in range");
        let reference = DocumentRef::new("a").expect("plain");
        let [stamped, sealed] = [5, 6].map(|log_index| Place { log_index, offset: 0 });
        let at = LedgerTime(1);
        let ledger = MemoryLedger::from_iter([
            Change::Stamping(Stamping {
                order: ORDER,
                document,
                series,
                number,
                place: stamped,
                at,
                recovery: Default::default(),
                reference: Some(reference),
            }),
            Change::Seals(Seals { series, number, files: vec![Seal { file, place: sealed, at }] }),
        ]);
        let stamp = Action::StampDocument {
            source: StampSource::Order(ORDER),
            document,
            reference: Some(reference),
        }
        .into();
        let seal = Action::RecordSeal(SealedFile { series, number, document, file }).into();
        let acknowledged = |ledger: &MemoryLedger| {
            violations(|oracle| {
                tell(oracle, &stamp, &reply(5, Outcome::DocumentStamped { series, number }));
                tell(oracle, &seal, &reply(6, Outcome::SealRecorded { count: 1 }));
                oracle.final_scan(1, ledger);
            })
        };
        assert_eq!(acknowledged(&ledger), [""; 0]);
        assert_eq!(acknowledged(&MemoryLedger::default()), ["AcknowledgedLost"; 2]);
        assert_eq!(
            violations(|oracle| oracle.final_scan(1, &ledger)),
            ["PhantomStamp", "PhantomSeal"]
        );
    }

    #[test]
    fn unrequested_void_is_detected() {
        let found = violations(|oracle| {
            tell(oracle, &place(1), &placed(5));
            let mut order = ledger_with_the_order(5).peek::<Order>(&ORDER).expect("there").clone();
            let at = LedgerTime(1);
            let paid_by = payment_name("p-1");
            let place = Place { log_index: 6, offset: 0 };
            let issue = stampede_domain::Issue {
                first: StampNumber::new(1).expect("in range"),
                paid_by,
                place,
                at,
            };
            order.state =
                OrderState::Voided { issue, place: Place { log_index: 7, offset: 0 }, at };
            oracle.final_scan(1, &MemoryLedger::from_iter([Change::Order(order)]));
        });
        assert_eq!(found, ["PhantomVoid"]);
    }

    #[test]
    fn changed_response_to_the_same_request_is_detected() {
        let changed = violations_of(&[(place(1), placed(5)), (place(1), placed(6))]);
        assert_eq!(changed, ["AnswerChanged"]);
        let refused = violations_of(&[
            (place(1), placed(5)),
            (place(1), reply(6, Outcome::Refused(Refusal::StockExhausted))),
        ]);
        assert_eq!(refused, ["AnswerChanged"]);
    }

    #[test]
    fn two_bodies_accepted_under_one_id_are_detected() {
        let found = violations_of(&[(place(1), placed(5)), (place(2), placed(6))]);
        assert_eq!(found, ["IdReusedAccepted"]);
    }

    #[test]
    fn execution_before_an_acknowledged_command_is_detected() {
        let found = violations_of(&[(pay(ORDER), issued(9, 1)), (place(1), placed(5))]);
        assert_eq!(found, ["OutOfOrder"]);
    }

    #[test]
    fn stale_read_is_detected() {
        let found = violations(|oracle| {
            tell(oracle, &place(1), &placed(5));
            let floor = oracle.invoke(&[]);
            oracle.read(floor, 4, ORDER, None);
            oracle.read(floor, 5, ORDER, None);
        });
        assert_eq!(found, ["StaleRead", "StaleRead"]);
    }
}
