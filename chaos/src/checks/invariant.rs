//! The invariants that the checker evaluates, with their ids, titles and descriptions.
//!
//! The ids are released: they appear in the output and in `verdict.json`. The table in
//! `docs/drills/invariants.md` is generated from this file. After a change, run
//! `make generate`.

/// Defines [`Invariant`] from rows of `Variant, id, title, description;`.
macro_rules! invariants {
    ($($variant:ident, $id:literal, $title:literal, $description:literal;)+) => {
        /// A property that every run is checked for. Variants are ordered by the number in their
        /// id. A variant's name is also the name of its own [`Rule`](crate::Rule).
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        pub enum Invariant {
            $(#[doc = concat!($id, ": ", $title, ".")] $variant,)+
        }

        impl Invariant {
            /// Every invariant, in order.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The id in the output and in `verdict.json`, such as `V14`.
            #[must_use]
            pub const fn id(self) -> &'static str {
                match self {
                    $(Self::$variant => $id,)+
                }
            }

            /// The one-line statement that a [`Finding`](super::Finding) shows as its name.
            #[must_use]
            pub const fn title(self) -> &'static str {
                match self {
                    $(Self::$variant => $title,)+
                }
            }

            /// States exactly what is checked, in Markdown, for the manual.
            #[must_use]
            pub const fn description(self) -> &'static str {
                match self {
                    $(Self::$variant => $description,)+
                }
            }
        }
    };
}

invariants! {
    Durability, "V1", "no acknowledged write is lost, on any replica",
    "Every acknowledged write is in the final scan of every replica. Each scan holds exactly the \
     records that result from replaying the committed log up to its index. Each replica's lists \
     and indexes return exactly those records.";

    UniqueSerials, "V2", "a serial belongs to one order and at most one document",
    "Across all responses and scans, no serial appears with two orders, and an order always has \
     the same serials. A stamp is on at most one document, and a document has one stamp per order \
     and reference.";

    NoPhantomSerials, "V3", "no phantom serials: known order, valid range, genuine code",
    "Every serial belongs to an order that a client placed for that quantity, lies within a series \
     that a client opened, and has the correct printed code. Verification reports a code as forged \
     if and only if it is.";

    SerialAccounting, "V4", "serials add up: capacity = issued + voided + reserved + free",
    "In every final scan, the counts of a series equal the sums over its orders and do not exceed \
     its capacity. Serials are allocated consecutively from the first number, and skip only the \
     gaps of a restore. Only issued and voided orders have serials.";

    IssuedOrRefunded, "V5", "a payment has issued stamps or a refund, never both",
    "A payment's outcome never changes. The payment either pays for an issued order or has a \
     refund. The refund is for the full amount, unless the order was voided. At most one payment \
     is applied to an order, and a fee does not count towards the price. A refund is settled at \
     most once, unless its transfer fails. A voided order stays voided, and none of its stamps is \
     on a document. When the gateway returns money to the buyer, that reversal pays the refund \
     that is due, or voids unused stamps. If the buyer then holds more in stamps and money than \
     was paid, the excess is recorded as a loss. If the reversal is later undone, the buyer is \
     owed the value of the stamps that it voided.";

    MoneyBalances, "V6", "money adds up: every rupiah that was received is accounted for",
    "Received + lost = issued + fees + held + refund due + refunded + reversed. This equation \
     holds in every status sample, in every final scan, and at every index of the replayed log. \
     The totals of a sample or a scan equal the totals of the replayed log at the same index. The \
     totals of a scan also equal the sums over its records. Each replica's final books equal the \
     model's books, line by line.";

    Reconciliation, "V7", "the ledger matches the payment provider's charges and payouts",
    "Every charge is recorded as a payment with the same order, amount, fee and reversals, and \
     every recorded payment was charged. Every payout is recorded as a settled refund with the \
     same amount and reference, unless the payout bounced. Every settled refund was paid out by \
     the clerk or by a reversal. Every transfer that the ledger records as failed did fail at the \
     provider.";

    Idempotence, "V8", "same id and body, same response; same id and another body, refused",
    "Only one request body is accepted under an id, and at most one call is reported as its first \
     execution. A repeat of an accepted request gets the same result and log position, and is \
     never refused unless its transfer has failed.";

    NoEffect, "V9", "a call that was refused or not done had no effect",
    "Every client command in the log was sent by a client. Every effect comes from a call that \
     succeeded at that position, or from a call whose outcome is unknown. Every refusal has a \
     reason that the protocol lists, and a refused write also has a log position. `DISK_LOW` \
     rejects only new orders, and batched calls that carry no money.";

    Monotonicity, "V10", "orders make only valid transitions; a session never reads backwards",
    "The observed states of an order, sorted by log position, follow the order's state machine. A \
     linearizable read reflects every write and linearizable read that its session had already \
     completed.";

    Linearizability, "V11", "linearizable: the order of the log explains every response",
    "Each log position belongs to one call, and the order of the log respects real time. The \
     checker's model gives the same response as the cluster to every write and read. An \
     independent search also looks for a valid sequence of each order's calls, without using the \
     order of the log. The search covers every order that has a call with an unknown outcome, and \
     1 % of the other orders. It skips orders whose stamps are used through their account. If the \
     log shows that an order was voided by a refund that began before a restore, the search treats \
     that refund as a call with an unknown outcome.";

    UnknownsResolve, "V12", "every unknown outcome can be resolved by its id after the heal",
    "The outcome of every write that a client gave up on is found by a retry or a lookup, within \
     the bound `known`. A write that the tool's final lookup reports as absent never takes effect \
     later.";

    ReplicasAgree, "V13", "replicas have the same digest at the same index",
    "All nodes report the same state digest at the same log index, and none skips an index. In the \
     final scans, each digest matches the replica's records, and replicas at the same index hold \
     the same records. `stampede check invariants` passes on every node that the tool started.";

    Recovery, "V14", "writes resume and become fast again once a majority is healthy",
    "Once a majority is healthy after a fault, a write succeeds within `first_success`, and p99 \
     latency is back to normal within `p99_back`. No later stall exceeds `first_success`. While \
     every disk is low on space, the cluster rejects new orders and still accepts payments. After \
     the heal, every node accepts a fresh write. The cluster does not stay without a leader while \
     no fault is active. It has no outage while a majority is healthy, and an unfit leader hands \
     over.";

    SteadyState, "V15", "after the last fault, service returns to its earlier level",
    "Once the time `whole_again` has passed since the last fault or hold, the share of orders \
     that are served in time is at least 95 % of the share before the first fault. The same holds \
     for payments.";

    RaftSafety, "V16", "Raft safety: one leader per term, monotonic state, ordered indexes",
    "A term has one leader, and a node votes once per term. On each node, purged ≤ snapshot ≤ \
     applied ≤ committed ≤ last index. A node's committed, applied and purged indexes decrease \
     only across a restart. Its term and snapshot index decrease only after an injected data loss \
     or a reported repair. The exported logs agree, and their terms never decrease. No response \
     has an older term than its log entry.";

    Notifications, "V17", "a payment notification takes effect once; 2xx only after commit",
    "Repeated deliveries of a payment notification have one effect and the same result. An \
     accepted notification is in the committed log at the reported position, and a forged one is \
     never accepted.";

    Expiry, "V18", "an order expires on time, whatever the nodes' clocks do",
    "By the tool's clock, no order expires before its payment window has passed. An order that is \
     open when all nodes stop for 2 s does not expire within five minutes. In the final scans, no \
     order still awaits payment long after its grace period, unless an outage holds it.";

    DiskFaults, "V19", "a damaged node repairs itself or exits; a wiped one gets a new id",
    "A node that has lost synced data, or that reads corrupted data, either reports a repair or \
     exits with the code for that damage. A repair finishes, and the node keeps its id. Until a \
     node finds the corruption, it keeps its vote and its committed entries. A node with a failed \
     disk, a wrong id or a wrong data directory exits with the code for that problem. A node that \
     lost its disk, or that an operator gave up, never takes part under its old id. It rejoins as \
     a learner, and then becomes a voter. After an operator's mistake is corrected, every node \
     rejoins by itself. No node reports a fork or lost history, and a node reports damage only if \
     a fault explains it. A node rebuilds an index or its books only if a fault flipped bits on \
     its disk.";

    FaultCoverage, "V20", "the required faults took effect, in the required state",
    "Each required fault took effect often enough, on a node in the required role. The evidence \
     has no gaps, and a fresh write was attempted after the heal. If the scenario asks for REST, a \
     write through REST was acknowledged. A shortfall makes the run inconclusive, never violated.";

    WatchStream, "V21", "a watcher receives every event of the log, once and in order",
    "For each log entry, the `WatchLedger` stream delivers exactly the events that the checker's \
     model derives from it, once and in log order, whichever nodes failed meanwhile.";

    Overload, "V22", "under overload, goodput holds and new orders are shed before payments",
    "A node that has just admitted a new order sheds no payment. Nor does it shed an unbatched \
     call that the same caller makes about an existing order. In a scenario with `goodput_share` \
     or a flood, no payment is shed at all. During the surge, the cluster issues orders at no less \
     than `goodput_share` of its peak rate.";

    BoundedResources, "V23", "a node's resource use is bounded",
    "If the scenario sets the bound `memory`, no node's resident memory exceeds that bound. If the \
     scenario sets `growth`, the check compares the middle third of the fault phase with the last \
     third. A node's memory, file descriptors, log size and ledger size per order may each grow by \
     at most that share.";

    Restore, "V24", "a restore loses only what it announced, and reissues no serial",
    "A restore announces the last log index that it keeps. That index is at least as high as the \
     index that the backup or a surviving node had. The restored ledger equals the old ledger at \
     that index. The gaps in the ledger match both the announcement and the operator's floors. \
     Every serial whose sale was lost lies in a gap, and verification says so. No serial belongs \
     to two orders, even across the old and the new cluster. The new cluster refuses a watcher's \
     cursor that points into the lost history. With serial leases, each gap reaches the lease's \
     ceiling, and the restore retires no series that has serials above its ceiling. If another \
     cluster shares the restored history, it never issues a serial that the new cluster can issue. \
     If that other cluster is outdated, it halts.";

    LostNotices, "V25", "reconciliation recovers every payment whose notification was lost",
    "Every charge whose notification was lost has stamps or a refund in the final scans. `stampede \
     reconcile --apply` leaves no difference, and a second run writes nothing. If it recovered no \
     payment, the run is inconclusive.";

    RealLedger, "V26", "the real ledger's totals move only as they may, and not by the drill",
    "In a live drill, the real ledger's totals balance in every status sample, and all nodes \
     report the same totals at the same log index. The cumulative counts never fall. Only a \
     correction can lower the money received, or the sum of the money refunded and the money due. \
     Between two samples, the check counts the log's commands that are not for the drill's ledger. \
     A count that rises by at most one per command cannot grow by more than that number. If there \
     is no such command, no total changes.";

    EarlierRuns, "V27", "a request of an earlier drill gets its first answer again",
    "A live drill reads the first payments of up to two earlier drills, and the orders of those \
     payments. These records must be as the earlier drills left them. The drill then sends each of \
     the requests again, and must get the original result and log position as a replay.";

    BulkLoad, "V28", "every order of a bulk load is issued in time",
    "With `traffic.bulk`, the cluster acknowledges the issue of exactly `orders` orders in the \
     bulk load's series. If the load also stamps documents, the cluster acknowledges one stamping \
     for every stamp. Any other count makes the run inconclusive. As an objective, the time from \
     the start of the warm-up to the last acknowledgement is at most `within`.";

    AfterRestore, "V29", "after a restore, no code is used twice and no money paid twice",
    "The responses of the old and the new cluster together never show one code on two documents. A \
     document whose stamping was lost verifies again once its recovery receipt is redeemed. While \
     the recovery is open, no stamp on such a document is voided, and no refund is settled. No \
     refund is paid twice. Each lost reversal is recorded again before the recovery is finished. A \
     payment that arrives before its lost order is put back still gets its stamps. The reported \
     loss is at least the real loss.";

    RefundsPaidOnce, "V30", "by the provider's books, each refund is paid exactly once",
    "With `[refunds]`, no refund is ever paid by two transfers, and no transfer exceeds what was \
     received or is owed. Each request to a gateway has its own committed attempt, and the daily \
     cap is respected. In the end each refund is paid, unless its order is unknown. The ledger and \
     the provider's books agree on what was paid, including what was paid before a restore. Once a \
     node has acknowledged a corrected address, no other address has received the money or \
     receives it later.";

    DocumentsStampedOnce, "V31", "a document ends with one stamp for each reference, and verifies",
    "With `[documents]`, each document that is sent to a sealer ends with exactly one stamp for \
     each reference. A refusal or a preview uses no stamp, and every stamp and seal belongs to a \
     request. The same request always gets the same file. That file is the original, followed by \
     an update of at most 15 KB whose signature covers the whole file. `CheckStamp` accepts each \
     such file, and rejects a changed copy. `ListAccountStamps` agrees with the ledger.";

    PortalEvents, "V32", "a portal gets every event of its accounts, by feed and by webhook",
    "With `[portals.webhooks]`, each portal's feed has exactly the events that the model derives \
     for its accounts, once and in order. Every webhook carries one of these events, under the \
     same id as in the feed. It has the same body in every delivery, and is signed with the \
     secrets in force. The cluster counts an event as delivered only if the endpoint accepted it. \
     In the end, each endpoint has all its events. As an objective, a healthy endpoint gets its \
     events within `delivered_within`.";

    PortalShares, "V33", "a portal stays within its quotas, and starves no other",
    "If the log sets a quota, the cluster refuses an order as over the quota if and only if the \
     order would exceed the quota. With `[portals]`, each response to `SetQuota` and `ListQuotas` \
     agrees with the model. As an objective, each portal keeps the share `others_keep` of its rate \
     while another portal floods the cluster.";
}

impl Invariant {
    /// Looks up an invariant by its [id](Self::id).
    #[must_use]
    pub(crate) fn from_id(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|invariant| invariant.id() == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/drills/invariants.md");
    const BEGIN: &str = "<!-- invariants: written by `make generate` -->";
    const END: &str = "<!-- /invariants -->";

    /// The blank lines separate the table from the markers around it.
    fn markdown_table() -> String {
        let row = |invariant: &Invariant| {
            format!(
                "| {} | {} | {} |\n",
                invariant.id(),
                invariant.title(),
                invariant.description()
            )
        };
        let rows: String = Invariant::ALL.iter().map(row).collect();
        format!("\n\n| id | invariant | what is checked |\n|---|---|---|\n{rows}\n")
    }

    #[test]
    fn ids_are_numbered_in_order() {
        assert_eq!(Invariant::ALL.len(), 33);
        for (number, invariant) in (1..).zip(Invariant::ALL) {
            assert_eq!(Invariant::from_id(&format!("V{number}")), Some(*invariant));
        }
        assert_eq!(["V0", "V34", "v1", ""].map(Invariant::from_id), [None; 4]);
    }

    #[test]
    fn titles_fit_on_a_line_of_the_summary() {
        for invariant in Invariant::ALL {
            assert!(invariant.title().len() <= 70, "{invariant:?}");
        }
    }

    #[test]
    fn generated_invariants_are_current() {
        stampede_chaos_util::manual::assert_table_is_current(PAGE, BEGIN, END, &markdown_table());
    }
}
