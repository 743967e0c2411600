//! Random histories that are lost and restored twice, on disk and in memory.
//!
//! The buyers keep what every history answered. No serial may be on two of their documents, and
//! every receipt must put its document and its seal back, in any order and among any other
//! commands.

use std::collections::BTreeMap;

use stampede_domain::invariants::{account_indexes_match_records, violations};
use stampede_domain::recovery::{
    LeaseChange, LostSale, LostStamping, RecoveryCommand, RecoveryTerms,
};
use stampede_domain::stamping::recovery::SerialOrigin;
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::stamping::{Seals, StampSource};
use stampede_domain::{
    Action, Command, DocumentDigest, FeatureLevel, LedgerTime, LedgerView, Order, OrderId, Outcome,
    PaymentDetails, PaymentOutcome, PaymentReport, Refusal, Rupiah, SeriesCode, StampNumber,
    Stamping,
};
use stampede_storage::{CommittedEntry, LedgerStore};

use super::books::assert_backfill_agrees;
use super::documents::{random_seal, random_stamp};
use super::period::assert_period_agrees;
use super::{assert_round_trip, store_and_check};
use crate::support::{
    Dice, Twin, entry, open_series_with, payment_name, place_order, price_of, raise_level,
    random_command, record_payment, reference, series_code, stamp_document,
};

const CAPACITY: u64 = 5_000;
/// Serials of one series that a history may issue: more than its orders and replacements need.
const LEASE: u64 = 1_000;

#[derive(Default)]
struct World {
    log: Vec<CommittedEntry>,
    twin: Twin,
    /// The ceiling of every series, as the backup target knows it.
    ceiling: u64,
    documents: BTreeMap<(SeriesCode, StampNumber), (OrderId, DocumentDigest, Option<DocumentRef>)>,
    sellers: BTreeMap<(SeriesCode, u64), OrderId>,
    receipts: Vec<(LostSale, Option<LostStamping>, Option<SealedFile>)>,
}

impl World {
    fn new() -> Self {
        let mut world = Self::default();
        world.log.push(raise_level(0, FeatureLevel::LATEST));
        world.twin.apply(&world.log);
        world.execute((0..2).map(|number| open_series_with(number, 0, CAPACITY)).collect());
        world.take_lease();
        world
    }

    fn take_lease(&mut self) {
        self.ceiling += LEASE;
        let Ok(totals) = self.twin.ledger.totals();
        let ceilings = (0..2).map(|number| (series_code(number), self.ceiling)).collect();
        let change = LeaseChange {
            revision: totals.recovery.leases.revision,
            target: Some("t".into()),
            record: 1,
            ceilings,
        };
        self.execute(vec![RecoveryCommand::SetLeases(change).into()]);
    }

    /// Loses the last entries, and continues above the ceiling.
    fn restore(&mut self, lost_entries: usize) {
        self.log.truncate(self.log.len() - lost_entries);
        self.twin = Twin::of(&self.log);
        let skip = |number| {
            Command::new(Action::SkipSerials { series: series_code(number), floor: self.ceiling })
        };
        self.execute(vec![
            Command::new(Action::RecordRestore { old_cluster: [1; 16], at_ms: 1 }),
            skip(0),
            skip(1),
        ]);
        self.execute(vec![RecoveryCommand::Begin(RecoveryTerms::default()).into()]);
        self.take_lease();
    }

    fn execute(&mut self, commands: Vec<Command>) {
        let index = self.log.len() as u64;
        self.log.push(entry(index, 1_000 + index * 60, commands.clone()));
        let replies = self.twin.apply(&self.log[self.log.len() - 1..]).remove(0);
        for (command, reply) in commands.iter().zip(replies) {
            assert_round_trip(command, &reply);
            self.observe(command, &reply.outcome);
        }
        assert_eq!(violations(&self.twin.ledger), [], "after {commands:?}");
    }

    fn observe(&mut self, command: &Command, outcome: &Outcome) {
        match (&command.action, outcome) {
            (
                Action::RecordPayment(PaymentReport { order, .. }),
                Outcome::PaymentRecorded(PaymentOutcome::Applied(serials)),
            ) => {
                for number in serials.numbers() {
                    assert_eq!(
                        self.sellers.entry((serials.series, number)).or_insert(*order),
                        order,
                        "sold twice"
                    );
                }
                self.receipts.extend(self.sale(*order).map(|sale| (sale, None, None)));
            }
            (
                _,
                &(Outcome::DocumentStamped { series, number }
                | Outcome::StampedFromAccount { series, number, .. }),
            ) => {
                let stamping = self.stamping(series, number);
                let (order, document) = request_of(command, outcome);
                let printed = self.documents.entry((series, number)).or_insert((
                    order,
                    document,
                    stamping.reference,
                ));
                assert_eq!(
                    *printed,
                    (order, document, stamping.reference),
                    "{series} {number:?} is on two documents"
                );
                self.receipts.extend(
                    self.sale(order).map(|sale| {
                        (sale, Some(LostStamping { order, document, ..stamping }), None)
                    }),
                );
            }
            (&Action::RecordSeal(seal), Outcome::SealRecorded { .. }) => {
                let stamping = self.stamping(seal.series, seal.number);
                self.receipts.extend(
                    self.sale(stamping.order).map(|sale| (sale, Some(stamping), Some(seal))),
                );
            }
            (Action::Recovery(command), Outcome::Refused(refusal)) => {
                let is_receipt = matches!(
                    **command,
                    RecoveryCommand::RestoreSale(_)
                        | RecoveryCommand::RestoreStamping(_)
                        | RecoveryCommand::RestoreSeal(_)
                );
                assert!(!is_receipt, "{refusal} for {command:?}");
            }
            (_, Outcome::Refused(refusal)) => {
                assert!(![Refusal::LeaseExhausted, Refusal::NoReplacement].contains(refusal))
            }
            _ => {}
        }
    }

    fn sale(&self, id: OrderId) -> Option<LostSale> {
        let order = self.twin.ledger.peek::<Order>(&id)?;
        let account = Some(order.account.clone());
        let payment = order.issue()?.paid_by.clone();
        Some(LostSale {
            order: id,
            account,
            serials: order.serials()?,
            payment,
            amount: order.amount,
            details: PaymentDetails::default(),
        })
    }

    fn stamping(&self, series: SeriesCode, number: StampNumber) -> LostStamping {
        let Ok(stamping) = self.twin.ledger.stamping_with(series, number);
        let Stamping { order, document, reference, .. } = stamping.unwrap();
        LostStamping { order, document, series, number, at: LedgerTime(1), reference }
    }

    fn redeem(&self, nth: usize) -> Vec<Command> {
        let (sale, stamping, seal) = self.receipts[nth].clone();
        let commands = [
            Some(RecoveryCommand::RestoreSale(sale)),
            stamping.map(RecoveryCommand::RestoreStamping),
            seal.map(RecoveryCommand::RestoreSeal),
        ];
        commands.into_iter().flatten().map(Command::from).collect()
    }

    /// Few orders, so that the histories meet on the same records.
    fn commands(&self, dice: &mut Dice) -> Vec<Command> {
        let number = dice.below(40);
        let payment = payment_name(number);
        let price = price_of(number);
        vec![match dice.below(18) {
            0..2 => place_order(number),
            2..4 => record_payment(number, number, price),
            4..7 => stamp_document(number, dice.below(9)),
            7 if !self.receipts.is_empty() => {
                return self
                    .redeem(usize::try_from(dice.below(self.receipts.len() as u64)).unwrap());
            }
            8 if dice.below(2) == 0 => RecoveryCommand::ReapplyPayment { payment }.into(),
            8 => {
                let late = 40 + number;
                let paid = record_payment(late, late, price_of(late));
                return vec![
                    paid,
                    place_order(late),
                    RecoveryCommand::ReapplyPayment { payment: payment_name(late) }.into(),
                ];
            }
            9 if dice.below(3) == 0 => {
                let amount = Rupiah::from_idr(
                    [price, price / 4 * 3, 10_000][usize::try_from(dice.below(3)).unwrap()],
                );
                RecoveryCommand::RecordLostPayout { payment, amount, reference: reference("t2") }
                    .into()
            }
            10 if dice.below(40) == 0 => RecoveryCommand::Finish.into(),
            14..16 => random_stamp(dice, number),
            16..18 => random_seal(dice, &self.twin.ledger),
            // A payment is for one order in every history.
            _ => match random_command(dice) {
                Command { action: Action::RecordPayment(_), .. } => {
                    record_payment(100 + number, number, price + dice.below(2))
                }
                command => command,
            },
        }]
    }

    fn run(&mut self, dice: &mut Dice, entries: usize) {
        for _ in 0..entries {
            let commands = (0..1 + dice.below(8)).flat_map(|_| self.commands(dice)).collect();
            self.execute(commands);
        }
    }
}

/// The order and the document that the caller of a stamping knows.
fn request_of(command: &Command, outcome: &Outcome) -> (OrderId, DocumentDigest) {
    match (&command.action, outcome) {
        (Action::StampDocument { source: StampSource::Order(order), document, .. }, _)
        | (Action::StampDocument { document, .. }, Outcome::StampedFromAccount { order, .. }) => {
            (*order, *document)
        }
        _ => panic!("{command:?} used a stamp"),
    }
}

#[tokio::test]
async fn no_serial_is_on_two_documents_and_every_receipt_puts_its_document_back() {
    let mut seen = [0; 7];
    for seed in 0..6 {
        let mut world = World::new();
        let mut dice = Dice::new(seed);
        world.run(&mut dice, 90);
        world.restore(60);
        world.run(&mut dice, 60);
        // Every second seed restores from the first cluster's backup again.
        world.restore(if seed % 2 == 0 { 30 } else { 63 });
        world.run(&mut dice, 60);
        for nth in (0..world.receipts.len()).rev() {
            world.execute(world.redeem(nth));
        }
        assert_backfill_agrees(&world.log);

        let (_dir, ledger) = store_and_check(&world.log, seed).await;
        assert_period_agrees(&ledger, &(LedgerTime(0)..LedgerTime(u64::MAX)));
        let view = ledger.view();
        assert_eq!(
            account_indexes_match_records(&world.twin.ledger, &view),
            Ok(Vec::new()),
            "seed {seed}"
        );
        for (_, stamping, seal) in &world.receipts {
            let Some(LostStamping { order, document, series, number, reference, .. }) = *stamping
            else {
                continue;
            };
            let found = view.stamping_with(series, number).unwrap().unwrap();
            assert_eq!(
                (found.order, found.document, found.reference),
                (order, document, reference)
            );
            assert!(
                seal.is_none_or(|seal| view
                    .get::<Seals>(&(series, number))
                    .unwrap()
                    .unwrap()
                    .contains(seal.file)),
                "{seal:?}"
            );
        }
        let is_put_back = |stamping: &&Stamping| {
            stamping.reference.is_some() && stamping.recovery.origin == SerialOrigin::Restored
        };
        let counts = view.totals().unwrap().recovery.counts;
        let of_seed = [
            counts.sales_restored,
            counts.stampings_restored,
            counts.surplus_stamps,
            counts.payments_reapplied,
            counts.lost_payouts,
            world.twin.ledger.all::<Stamping>().filter(is_put_back).count() as u64,
            world.receipts.iter().filter(|(.., seal)| seal.is_some()).count() as u64,
        ];
        seen.iter_mut().zip(of_seed).for_each(|(sum, count)| *sum += count);
    }
    assert!(seen.iter().all(|count| *count > 0), "a kind of step never happened: {seen:?}");
}
