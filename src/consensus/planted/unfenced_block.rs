//! Planted bug 8: the leader allocates serial numbers from a local block that no term fences.
//!
//! A re-elected leader continues where it stopped, although another leader has issued those numbers
//! in the meantime.

use std::collections::HashMap;

use parking_lot::Mutex;
use stampede_domain::{Outcome, PaymentOutcome, Reply, SeriesCode, StampNumber};

#[derive(Default)]
pub(crate) struct Blocks(Mutex<HashMap<SeriesCode, Block>>);

struct Block {
    /// The term in which the block was last used.
    term: u64,
    /// One past the highest number returned to a client.
    next: u64,
    /// Count of numbers that other leaders issued without the block's knowledge.
    missed: u64,
}

impl Blocks {
    /// Replaces the numbers that the ledger issued with numbers from the block.
    pub(crate) fn allocate(&self, term: u64, mut replies: Vec<Reply>) -> Vec<Reply> {
        let mut blocks = self.0.lock();
        for reply in replies.iter_mut().filter(|reply| !reply.replayed) {
            let Outcome::PaymentRecorded(PaymentOutcome::Applied(serials)) = &mut reply.outcome
            else {
                continue;
            };
            let issued = serials.first.get();
            let block =
                blocks.entry(serials.series).or_insert(Block { term, next: issued, missed: 0 });
            if block.term != term {
                *block = Block { term, missed: issued.saturating_sub(block.next), ..*block };
            }
            let first = issued.saturating_sub(block.missed);
            block.next = block.next.max(first + u64::from(serials.quantity.get()));
            serials.first = StampNumber::new(first).unwrap_or(serials.first);
        }
        replies
    }
}
