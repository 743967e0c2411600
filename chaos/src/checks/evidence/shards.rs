//! Shards of a run. A shard holds everything about a subset of the orders and their payments, so a
//! check that joins by order never needs all orders in memory. Records without an order are in the
//! first shard. Neighbouring shards are loaded together, as a group.

use std::io;
use std::ops::Range;

use stampede_chaos_history::coded::{Coded, Decoded, Malformed, coded_enum, coded_struct};
use stampede_chaos_history::{
    Digest, OrderId, OrderSeen, PaymentSeen, Place, ProviderEvent, RefundSeen, Request, Text,
};
use stampede_chaos_model::{Answer, Reply};
use stampede_chaos_util::hash::{Map, Set};

use super::call::{Answered, Op};
use super::scans::{ScanRecords, Scanned};
use super::spill::{Loaded, Sorted};

/// Bytes of history per shard. A dozen checks pass over each shard, so it should fit in the CPU
/// cache.
const HISTORY_BYTES: u64 = 256 << 10;
/// Maximum number of shards in a group. A whole group is loaded from the files at once.
const GROUP_SHARDS_MAX: usize = 32;
/// Groups that are checked concurrently, whatever the number of cores.
pub(crate) const CONCURRENT_GROUPS: usize = 2;
/// Limits memory use: each shard takes four bytes for each sorted run in a file.
const SHARDS_MAX: u64 = 16_384;
/// A small run is sharded too, so that all runs take the same code path.
const SHARDS_MIN: u64 = 3;

/// The number of shards for a history of this size.
#[must_use]
pub(crate) fn shard_count(history_bytes: u64) -> usize {
    usize::try_from((history_bytes / HISTORY_BYTES).clamp(SHARDS_MIN, SHARDS_MAX)).expect("few")
}

/// A record that is sorted into shards.
#[derive(Debug)]
pub enum Piece {
    Call(Op),
    /// A further response to the n-th call.
    Late(u32, Answered),
    Listed(Listed),
    Provider(ProviderEvent),
    Command(Command),
    Expired(OrderId, Expiry),
    /// A command of a recovery, with the receipt that it stands for, if any.
    Recovery(Place, Option<Request>, Reply),
    /// A stamping with a reference or from an account, converted to the equivalent `StampDocument`.
    Derived(Command),
}

/// One order, payment or refund on a page of a list.
#[derive(Debug)]
pub struct Listed {
    pub op: u64,
    /// The page's read index.
    pub index: Option<u64>,
    pub shown: Page,
}

#[derive(Debug)]
pub enum Page {
    Order(OrderSeen),
    Payment(PaymentSeen),
    Refund(RefundSeen),
}

/// A client's or an operator's command in the log, with the reply that the model expects.
#[derive(Debug)]
pub struct Command {
    pub place: Place,
    pub request: Request,
    pub reply: Reply,
}

/// The log position at which an order expired, and its payment window.
#[derive(Debug, Clone, Copy)]
pub struct Expiry {
    pub place: Place,
    pub window_ms: i64,
}

coded_struct! {
    Listed { op, index, shown }
    Command { place, request, reply }
    Expiry { place, window_ms }
}

coded_enum! {
    Piece {
        1 Call(op), 2 Late(nth, answer), 3 Listed(listed), 4 Provider(event), 5 Command(command), 6 Expired(order, expiry),
        7 Recovery(place, receipt, reply), 8 Derived(command),
    }
    Page { 1 Order(seen), 2 Payment(seen), 3 Refund(seen) }
}

/// All shards, on disk.
pub(crate) struct Shards {
    pub count: usize,
    /// The output of each sorter, in a file of its own.
    pub pieces: Vec<Sorted<Piece>>,
    /// The scanned records, each with its node.
    pub scanned: Sorted<(u16, Scanned)>,
}

impl Shards {
    #[must_use]
    pub(crate) fn group_count(&self) -> usize {
        self.count.div_ceil(self.group_size())
    }

    /// Shards per group. Even a small run has several groups.
    fn group_size(&self) -> usize {
        self.count.div_ceil(CONCURRENT_GROUPS).min(GROUP_SHARDS_MAX)
    }

    /// The shard numbers of a group. The range is empty if the group does not exist.
    fn shards_in(&self, group: usize) -> Range<usize> {
        let first = |group: usize| (group * self.group_size()).min(self.count);
        first(group)..first(group + 1)
    }

    /// Calls `take` with each shard of a group.
    ///
    /// # Errors
    /// A file cannot be read.
    pub(crate) fn read(&self, group: usize, mut take: impl FnMut(&Shard)) -> io::Result<()> {
        let numbers = self.shards_in(group);
        let next = self.shards_in(group + CONCURRENT_GROUPS);
        let pieces =
            self.pieces.iter().map(|part| part.load(&numbers)).collect::<io::Result<Vec<_>>>()?;
        let scanned = self.scanned.load(&numbers)?;
        self.pieces.iter().for_each(|part| part.announce(&next));
        self.scanned.announce(&next);
        let mut shard = Shard::default();
        for number in numbers {
            shard.clear();
            shard.read(&pieces, &scanned, number)?;
            take(&shard);
        }
        Ok(())
    }
}

/// One shard, in memory.
#[derive(Debug, Default)]
pub struct Shard {
    /// In the order in which they were called.
    pub ops: Vec<Op>,
    pub listed: Vec<Listed>,
    pub provider: Vec<ProviderEvent>,
    /// In the order of the log.
    pub commands: Vec<Command>,
    /// The index in `commands` of each log position.
    at: Map<Place, usize>,
    /// The indexes in `commands` of the document commands. Each is stored under `(its position,
    /// false)`. A replay is also stored under `(position of the first execution, true)`.
    documents: Map<(Place, bool), Vec<usize>>,
    /// The positions of the commands that are a [`Piece::Derived`].
    pub(crate) derived: Set<Place>,
    /// The commands that recovery receipts put in the log.
    pub(crate) receipts: Vec<Command>,
    /// The ordinary steps that the commands of a recovery took. Several steps may share a position.
    pub(crate) steps: Vec<Command>,
    /// The payment method that each call stated, by op. The method is removed from this shard's
    /// requests, so that calls and commands compare equal even if a node derived the method from a
    /// notification or a statement.
    pub(crate) methods: Map<u64, Text>,
    pub expired: Map<OrderId, Expiry>,
    /// By node. Replicas with identical records share one entry.
    pub scans: Map<u16, ScanRecords>,
}

impl Shard {
    /// Keeps the allocations for the next shard.
    fn clear(&mut self) {
        let Self {
            ops,
            listed,
            provider,
            commands,
            at,
            documents,
            derived,
            receipts,
            steps,
            methods,
            expired,
            scans,
        } = self;
        ops.clear();
        listed.clear();
        provider.clear();
        commands.clear();
        at.clear();
        documents.clear();
        derived.clear();
        receipts.clear();
        steps.clear();
        methods.clear();
        expired.clear();
        scans.values_mut().for_each(ScanRecords::clear);
    }

    fn read(
        &mut self,
        pieces: &[Loaded<Piece>],
        scanned: &Loaded<(u16, Scanned)>,
        number: usize,
    ) -> io::Result<()> {
        let mut late = Vec::new();
        for part in pieces {
            part.read(number, |piece| self.take(piece, &mut late))?;
        }
        scanned.read(number, |(node, record)| self.scans.entry(node).or_default().take(record))?;
        self.index_commands();
        // An op is large, and sorting by cached keys moves each only once.
        self.ops.sort_by_cached_key(|op| op.nth);
        for (nth, answer) in late {
            if let Ok(at) = self.ops.binary_search_by_key(&nth, |op| op.nth) {
                self.ops[at].answers.push(answer);
            }
        }
        Ok(())
    }

    fn take(&mut self, piece: Piece, late: &mut Vec<(u32, Answered)>) {
        match piece {
            Piece::Call(mut op) => {
                self.methods
                    .extend(op.invoke.request.take_method().map(|method| (op.id(), method)));
                self.ops.push(op);
            }
            Piece::Late(nth, answer) => late.push((nth, answer)),
            Piece::Listed(listed) => self.listed.push(listed),
            Piece::Provider(event) => self.provider.push(event),
            Piece::Command(mut command) => {
                command.request.take_method();
                self.commands.push(command);
            }
            Piece::Derived(command) => {
                self.derived.insert(command.place);
                self.commands.push(command);
            }
            Piece::Expired(order, expiry) => {
                self.expired.insert(order, expiry);
            }
            Piece::Recovery(place, receipt, reply) => {
                if let Answer::Recovered { steps, .. } = &reply.answer {
                    let step = |(mut request, answer): (Request, Answer)| {
                        request.take_method();
                        Command { place, request, reply: Reply { place, replayed: false, answer } }
                    };
                    self.steps.extend(steps.iter().cloned().map(step));
                }
                self.receipts.extend(receipt.map(|request| Command { place, request, reply }));
            }
        }
    }

    pub(crate) fn index_commands(&mut self) {
        for (at, Command { place, request, reply }) in self.commands.iter().enumerate() {
            if !matches!(request, Request::Document(_)) {
                self.at.insert(*place, at);
                continue;
            }
            for key in
                [(*place, false)].into_iter().chain(reply.replayed.then_some((reply.place, true)))
            {
                self.documents.entry(key).or_default().push(at);
            }
        }
    }

    /// Finds the logged command behind a response to `request` that names `place`.
    ///
    /// A document call can be a replay of a different kind of request, and a refund's step can be a
    /// replay of the same step with another read index. The command at `place` would then not
    /// match, so the repeat in the log is returned instead.
    pub(crate) fn named_by(
        &self,
        place: Place,
        request: &Request,
        is_replay: bool,
    ) -> Option<&Command> {
        if is_replay && matches!(request, Request::Refund { .. }) {
            let first = self.execution(place, request)?;
            let is_repeat = |command: &&Command| {
                command.reply.replayed
                    && command.reply.place == place
                    && command.request == *request
            };
            let repeat = || self.commands.iter().find(is_repeat).unwrap_or(first);
            return Some(if first.request == *request { first } else { repeat() });
        }
        if !matches!(request, Request::Document(_)) {
            return if is_replay { self.execution(place, request) } else { self.at(place) };
        }
        let commands =
            self.documents.get(&(place, is_replay))?.iter().map(|at| &self.commands[*at]);
        commands.into_iter().find(|command| command.request == *request)
    }

    /// The command at a log position, if it belongs to this shard.
    #[must_use]
    pub fn at(&self, place: Place) -> Option<&Command> {
        self.at.get(&place).map(|at| &self.commands[*at])
    }

    /// Returns the command at `place`, as [`Self::at`] does. If there is none, returns the recovery
    /// step at `place` that equals `request`.
    pub(crate) fn execution(&self, place: Place, request: &Request) -> Option<&Command> {
        self.at(place).or_else(|| {
            self.steps.iter().find(|step| step.place == place && step.request == *request)
        })
    }

    /// Whether a recovery undid the entry at `place`, to record its payment again.
    pub(crate) fn is_recorded_again(&self, place: Place) -> bool {
        self.steps.iter().any(
            |step| matches!(step.request, Request::CorrectEntry { entry, .. } if entry == place),
        )
    }

    /// The documents that a receipt put back without using a stamp of their order.
    pub(crate) fn surplus_documents(&self) -> impl Iterator<Item = (OrderId, Digest)> {
        self.receipts.iter().filter_map(|command| match (&command.request, &command.reply.answer) {
            (
                Request::RedeemReceipt { order, stamping, .. },
                Answer::Recovered { is_surplus: true, .. },
            ) => Some((*order, stamping.as_ref()?.0)),
            _ => None,
        })
    }

    /// An empty map with capacity for the shard's orders, assuming that each order has two calls.
    #[must_use]
    pub fn map<K, V>(&self) -> Map<K, V> {
        Map::with_capacity_and_hasher(self.ops.len() / 2, Default::default())
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{RefundStep, StampingSeen};
    use stampede_chaos_model::Answer;

    use super::*;
    use crate::evidence::{Scratch, Sorter};
    use crate::fixtures::{at, name};

    /// The last group is not full.
    const COUNT: u8 = 70;

    /// Shard n has an expiry of order n, and a stamp of that order on nodes 1 and 2. The stamp's
    /// number is the node's.
    fn shards(scratch: &Scratch) -> Shards {
        let count = COUNT.into();
        let mut pieces = Sorter::create(scratch, count).unwrap();
        let mut scanned = Sorter::create(scratch, count).unwrap();
        for shard in (0..COUNT).rev() {
            let place = Place::default();
            pieces.put(shard.into(), &Piece::Expired([shard; 16], Expiry { place, window_ms: 0 }));
            for node in [1_u16, 2] {
                let seen =
                    StampingSeen { series: *b"EM1", number: node.into(), place, stamped_at_ms: 0 };
                scanned.put(shard.into(), &(node, Scanned::Stamping([shard; 16], [0; 32], seen)));
            }
        }
        Shards { count, pieces: vec![pieces.finish().unwrap()], scanned: scanned.finish().unwrap() }
    }

    #[test]
    fn every_shard_is_in_one_group_and_starts_empty() {
        let run = tempfile::tempdir().unwrap();
        let shards = shards(&Scratch::create(run.path().join("scratch")).unwrap());
        let mut orders = Vec::new();
        for group in 0..shards.group_count() {
            let take = |shard: &Shard| {
                orders.extend(shard.expired.keys().map(|order| order[0]));
                assert_eq!([1, 2].map(|node| shard.scans[&node].stampings.len()), [1, 1]);
            };
            shards.read(group, take).unwrap();
        }
        assert!(orders.into_iter().eq(0..COUNT));
    }

    #[test]
    fn late_copy_of_a_step_is_compared_with_its_repeat_in_the_log() {
        let step = |read_index| {
            Request::clerk_step(&name("one"), read_index, RefundStep::Unclaim("rival".into()))
        };
        let command = |log_index, read_index, replayed| Command {
            place: at(log_index),
            request: step(read_index),
            reply: Reply { place: at(10), replayed, answer: Answer::StepTaken },
        };
        let commands = vec![command(10, 9, false), command(20, 5, true)];
        let mut shard = Shard { commands, ..Shard::default() };
        shard.index_commands();

        let found = |read_index| shard.named_by(at(10), &step(read_index), true).unwrap().place;
        assert_eq!([9, 5, 7].map(found), [at(10), at(20), at(10)]);
    }
}
