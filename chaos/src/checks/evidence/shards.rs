//! Shards of a run. A shard holds everything about a subset of the orders and their payments, so a
//! check that joins by order never needs all orders in memory. Records without an order are in the
//! first shard. Neighbouring shards are loaded together, as a group.

use std::io;
use std::ops::Range;

use super::call::{Answered, Op};
use super::scans::{ScanRecords, Scanned};
use super::spill::{Loaded, Sorted};
use crate::history::coded::{Coded, Decoded, Malformed, coded_enum, coded_struct};
use crate::history::{OrderId, OrderSeen, PaymentSeen, Place, ProviderEvent, RefundSeen, Request};
use crate::model::Reply;
use crate::util::hash::Map;

/// Bytes of a history that make a lot: few, for a dozen checks go over it, which should find it in the processor's cache.
const HISTORY_BYTES: u64 = 256 << 10;
/// Neighbours are read from the files together: at most so many are a stack.
const GROUP_SHARDS_MAX: usize = 32;
/// However many processors there are.
pub const CONCURRENT_GROUPS: usize = 2;
/// Each takes four bytes of memory in each run of a file.
const SHARDS_MAX: u64 = 16_384;
/// So that a small run, too, is judged in lots: there is one way to judge.
const SHARDS_MIN: u64 = 3;

/// How many lots a history of so many bytes is judged in.
#[must_use]
pub fn shard_count(history_bytes: u64) -> usize {
    usize::try_from((history_bytes / HISTORY_BYTES).clamp(SHARDS_MIN, SHARDS_MAX)).expect("few")
}

/// What is sorted into lots.
#[derive(Debug)]
pub enum Piece {
    Call(Op),
    /// A further answer to the n-th call.
    Late(u32, Answered),
    Listed(Listed),
    Provider(ProviderEvent),
    Command(Command),
    Expired(OrderId, Expiry),
}

/// What a page of a list showed of one order or payment.
#[derive(Debug)]
pub struct Listed {
    pub op: u64,
    /// That the page is good for.
    pub index: Option<u64>,
    pub shown: Page,
}

#[derive(Debug)]
pub enum Page {
    Order(OrderSeen),
    Payment(PaymentSeen),
    Refund(RefundSeen),
}

/// What a client (or the operator) sent, as it stands in the log, and what it must have been answered.
#[derive(Debug)]
pub struct Command {
    pub place: Place,
    pub request: Request,
    pub reply: Reply,
}

/// Where the log expires an order, and how long it may have waited for its payment.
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
    }
    Page { 1 Order(seen), 2 Payment(seen), 3 Refund(seen) }
}

/// All lots, in their files.
pub struct Shards {
    pub count: usize,
    /// The output of each sorter, in a file of its own.
    pub pieces: Vec<Sorted<Piece>>,
    /// Each with the node whose replica has it.
    pub scanned: Sorted<(u16, Scanned)>,
}

impl Shards {
    #[must_use]
    pub fn stacks(&self) -> usize {
        self.count.div_ceil(self.stack_lots())
    }

    /// A small run, too, has several stacks.
    fn stack_lots(&self) -> usize {
        self.count.div_ceil(CONCURRENT_GROUPS).min(GROUP_SHARDS_MAX)
    }

    /// None, beyond the last stack.
    fn of_stack(&self, stack: usize) -> Range<usize> {
        let first = |stack: usize| (stack * self.stack_lots()).min(self.count);
        first(stack)..first(stack + 1)
    }

    /// Calls `take` with each lot of a stack.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn read(&self, stack: usize, mut take: impl FnMut(&Shard)) -> io::Result<()> {
        let (numbers, next) = (self.of_stack(stack), self.of_stack(stack + CONCURRENT_GROUPS));
        let pieces = self.pieces.iter().map(|part| part.load(&numbers)).collect::<io::Result<Vec<_>>>()?;
        let scanned = self.scanned.load(&numbers)?;
        self.pieces.iter().for_each(|part| part.announce(&next));
        self.scanned.announce(&next);
        let mut lot = Shard::default();
        for number in numbers {
            lot.clear();
            lot.read(&pieces, &scanned, number)?;
            take(&lot);
        }
        Ok(())
    }
}

/// One lot, in memory.
#[derive(Debug, Default)]
pub struct Shard {
    /// In the order of their calls.
    pub ops: Vec<Op>,
    pub listed: Vec<Listed>,
    pub provider: Vec<ProviderEvent>,
    /// In the order of the log.
    pub commands: Vec<Command>,
    /// Which of them stands where.
    at: Map<Place, usize>,
    pub expired: Map<OrderId, Expiry>,
    /// By node; of replicas with the same records, one.
    pub scans: Map<u16, ScanRecords>,
}

impl Shard {
    /// Its room stays, for the next one.
    fn clear(&mut self) {
        let Self { ops, listed, provider, commands, at, expired, scans } = self;
        ops.clear();
        listed.clear();
        provider.clear();
        commands.clear();
        at.clear();
        expired.clear();
        scans.values_mut().for_each(ScanRecords::clear);
    }

    fn read(&mut self, pieces: &[Loaded<Piece>], scanned: &Loaded<(u16, Scanned)>, number: usize) -> io::Result<()> {
        let mut late = Vec::new();
        for part in pieces {
            part.read(number, |piece| self.take(piece, &mut late))?;
        }
        scanned.read(number, |(node, record)| self.scans.entry(node).or_default().take(record))?;
        self.at.extend(self.commands.iter().enumerate().map(|(at, command)| (command.place, at)));
        // (An op is large: by its key, each is moved once.)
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
            Piece::Call(op) => self.ops.push(op),
            Piece::Late(nth, answer) => late.push((nth, answer)),
            Piece::Listed(listed) => self.listed.push(listed),
            Piece::Provider(event) => self.provider.push(event),
            Piece::Command(command) => self.commands.push(command),
            Piece::Expired(order, expiry) => {
                self.expired.insert(order, expiry);
            }
        }
    }

    /// What stands at a place, if it is the lot's.
    #[must_use]
    pub fn at(&self, place: Place) -> Option<&Command> {
        self.at.get(&place).map(|at| &self.commands[*at])
    }

    /// Empty, with room for something of each of the lot's orders: an order takes two calls.
    #[must_use]
    pub fn map<K, V>(&self) -> Map<K, V> {
        Map::with_capacity_and_hasher(self.ops.len() / 2, Default::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::evidence::{Scratch, Sorter};
    use crate::history::StampingSeen;

    /// The last stack is not full.
    const COUNT: u8 = 70;

    /// Lot n has an expiry of order n, and on nodes 1 and 2 a stamp of it, with the node for its number.
    fn lots(scratch: &Scratch) -> Shards {
        let count = COUNT.into();
        let (mut pieces, mut scanned) = (Sorter::create(scratch, count).unwrap(), Sorter::create(scratch, count).unwrap());
        for lot in (0..COUNT).rev() {
            let place = Place::default();
            pieces.put(lot.into(), &Piece::Expired([lot; 16], Expiry { place, window_ms: 0 }));
            for node in [1_u16, 2] {
                let seen = StampingSeen { series: *b"EM1", number: node.into(), place, stamped_at_ms: 0 };
                scanned.put(lot.into(), &(node, Scanned::Stamping([lot; 16], [0; 32], seen)));
            }
        }
        Shards { count, pieces: vec![pieces.finish().unwrap()], scanned: scanned.finish().unwrap() }
    }

    #[test]
    fn every_shard_is_in_one_group_and_starts_empty() {
        let run = tempfile::tempdir().unwrap();
        let lots = lots(&Scratch::create(run.path().join("judging")).unwrap());
        let mut orders = Vec::new();
        for stack in 0..lots.stacks() {
            let take = |lot: &Shard| {
                orders.extend(lot.expired.keys().map(|order| order[0]));
                assert_eq!([1, 2].map(|node| lot.scans[&node].stampings.len()), [1, 1]);
            };
            lots.read(stack, take).unwrap();
        }
        assert!(orders.into_iter().eq(0..COUNT));
    }
}
