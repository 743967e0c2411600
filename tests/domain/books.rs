//! The ledger on which the tests of money and of refunds keep a clerk's books. Orders 1 and 2 are
//! each for two stamps at Rp10,000.

use stampede_domain::invariants::violations;
use stampede_domain::{Command, LedgerView, MemoryLedger, Outcome, Refusal, Reply, Rupiah};

use crate::support::{execute, open, place};

/// A ledger whose first command after the opening ones has log index 10.
pub(crate) struct Books {
    pub(crate) ledger: MemoryLedger,
    pub(crate) next_index: u64,
    pub(crate) now_ms: u64,
}

impl Books {
    #[track_caller]
    pub(crate) fn of(commands: impl IntoIterator<Item = Command>) -> Self {
        let mut books = Self { ledger: MemoryLedger::default(), next_index: 7, now_ms: 1 };
        books.does([
            open("A24", 100, 20),
            place(1, "toko.ani", "A24", 2),
            place(2, "budi", "A24", 2),
        ]);
        books.does(commands);
        books
    }

    pub(crate) fn run(&mut self, command: &Command) -> Reply {
        let reply = execute(&mut self.ledger, self.next_index, self.now_ms, command);
        self.next_index += 1;
        assert_eq!(violations(&self.ledger), [], "after {command:?}");
        reply
    }

    #[track_caller]
    pub(crate) fn does(&mut self, commands: impl IntoIterator<Item = Command>) {
        for command in commands {
            let reply = self.run(&command);
            assert!(
                !reply.replayed && !matches!(reply.outcome, Outcome::Refused(_)),
                "{command:?}: {reply:?}"
            );
        }
    }

    #[track_caller]
    pub(crate) fn refuses(&mut self, command: &Command, refusal: Refusal) {
        assert_eq!(self.run(command).outcome, Outcome::Refused(refusal));
    }

    #[track_caller]
    pub(crate) fn replays(&mut self, command: &Command) {
        let reply = self.run(command);
        assert!(reply.replayed, "{reply:?}");
    }

    #[track_caller]
    pub(crate) fn replays_entry(&mut self, command: &Command, log_index: u64) {
        let reply = self.run(command);
        assert_eq!((reply.replayed, reply.place.log_index), (true, log_index), "{reply:?}");
    }

    /// Received, issued value, fees, held, due, refunded, reversed and lost.
    pub(crate) fn all_sums(&self) -> [u64; 8] {
        let Ok(all) = self.ledger.totals();
        [
            all.received,
            all.issued_value(),
            all.fees,
            all.held,
            all.refund_due(),
            all.refunded,
            all.reversed,
            all.lost,
        ]
        .map(Rupiah::as_idr)
    }

    /// Issued value, fees, held, due, refunded, reversed and lost.
    pub(crate) fn sums(&self) -> [u64; 7] {
        let [_received, sums @ ..] = self.all_sums();
        sums
    }
}
