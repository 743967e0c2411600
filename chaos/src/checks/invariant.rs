//! The invariants that the checker evaluates, with their ids, titles and descriptions.
//!
//! The ids are released: they appear in the output and in `verdict.json`. The table in
//! `docs/drills/invariants.md` is generated from this file. After a change, run
//! `UPDATE_DOCS=1 make unit TEST=invariant::`.

/// Defines [`Invariant`] from rows of `Variant, id, title, description;`.
macro_rules! invariants {
    ($($variant:ident, $id:literal, $title:literal, $description:literal;)+) => {
        /// A property that every run is checked for. Variants are ordered by the number in their
        /// id.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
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
     records that result from replaying the committed log up to its index. \
     Each replica's lists and indexes return exactly those records.";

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
     its capacity. Serials are allocated consecutively from the first number, skipping only the \
     gaps of a restore, and only issued and voided orders have them.";

    IssuedOrRefunded, "V5", "a payment has issued stamps or a refund, never both",
    "A payment keeps its outcome and either pays for an issued order or has a refund, which is the \
     full amount unless the order was voided. At most one payment is applied to an order, and a \
     refund is settled at most once, unless its transfer fails. Stamps that an undone reversal \
         voided are owed. A voided order stays voided and has no stamp on a document. A \
     fee is no part of the price. Money that went back pays the refund that is due or voids unused \
     stamps, and what the buyer has beyond the payment is recorded as a loss.";

    MoneyBalances, "V6", "money adds up: every rupiah that was received is accounted for",
    "Received + lost = issued + fees + held + refund due + refunded + reversed. \
     The totals in every status sample and final scan balance so, and equal those of the replayed log \
     at the same index, which balance at every index. \
     The totals of a scan also equal the sums over its records. \
     Each replica's final books equal the model's, line by line.";

    Reconciliation, "V7", "the ledger matches the payment provider's charges and payouts",
    "Every charge is recorded as a payment with the same order, amount, fee and reversals, and \
     every recorded payment was charged. Every payout is a settled refund with the same amount and \
     reference, and every settled refund was paid out by the clerk or by a reversal. Every failed \
         transfer failed at the provider, and a payout that bounced does not count.";

    Idempotence, "V8", "same id and body, same response; same id and another body, refused",
    "Only one request body is accepted under an id, and at most one call is reported as its first \
     execution. A repeat of an accepted request gets the same result and log position, and is \
     never refused unless its transfer has failed.";

    NoEffect, "V9", "a call that was refused or not done had no effect",
    "Every client command in the log was sent by a client, and every effect comes from a call that \
     succeeded at that position or whose outcome is unknown. A refusal has a reason that the \
     protocol lists and, for a write, a log position. `DISK_LOW` rejects only new orders and \
     batched calls that carry no money.";

    Monotonicity, "V10", "orders make only valid transitions; a session never reads backwards",
    "The observed states of an order, sorted by log position, follow the order's state machine. A \
     linearizable read reflects every write and linearizable read that its session had already \
     completed.";

    Linearizability, "V11", "linearizable: the order of the log explains every response",
    "Each log position belongs to one call, the order of the log respects real time, and the \
     checker's model gives the same response to every write and read. An independent search, which \
     does not use the log, checks every order with an unknown call and 1 % of the others, except \
     those that an account stamps from.";

    UnknownsResolve, "V12", "every unknown outcome can be resolved by its id after the heal",
    "The outcome of every write that a client gave up on is found by a retry or a lookup, within \
     the bound `known`. A write that the tool's final lookup reports as absent never takes effect \
     later.";

    ReplicasAgree, "V13", "replicas have the same digest at the same index",
    "All nodes report the same state digest at the same log index, and none skips an index. In the \
     final scans, each digest matches the replica's records, and replicas at the same index hold \
     the same records. \
     `stampede check invariants` passes on every node that the tool started.";

    Recovery, "V14", "writes resume and become fast again once a majority is healthy",
    "Once a majority is healthy after a fault, a write succeeds within `first_success`, p99 latency \
     is back to normal within `p99_back`, and no later stall exceeds `first_success`. While every \
     disk is low, new orders are rejected and payments accepted. After the heal, every node accepts \
     a fresh write. \
     A cluster that stays without a leader, although no fault is active, has not come back.";

    SteadyState, "V15", "after the last fault, service returns to its earlier level",
    "From `whole_again` after the last fault, the share of orders that are served in time is at \
     least 95 % of the share before the first fault. The same holds for payments.";

    RaftSafety, "V16", "Raft safety: one leader per term, monotonic state, ordered indexes",
    "A term has one leader, a node votes once per term, and purged ≤ snapshot ≤ applied ≤ \
     committed ≤ last index. A node's committed, applied and purged indexes decrease only across a \
     restart; its term and snapshot index only after an injected loss or a reported repair. \
     Exported logs agree, their terms never decrease, and no response has an older term than its \
     entry.";

    Notifications, "V17", "a payment notification takes effect once; 2xx only after commit",
    "Repeated deliveries of a payment notification have one effect and the same result. An accepted \
     notification is in the committed log at the reported position, and a forged one is never \
     accepted.";

    Expiry, "V18", "an order expires on time, whatever the nodes' clocks do",
    "By the tool's clock, no order expires before its payment window has passed. In the final \
     scans, no order still awaits payment long after its window ended.";

    DiskFaults, "V19", "a damaged node repairs itself or exits; a wiped one gets a new id",
    "A node that has lost synced data reports a repair, which finishes under its own id, or exits \
     with the matching code. So does a node that reads corrupted data; until then it keeps its \
     vote and its committed entries. A node with a failed disk, or the wrong id or data directory, \
     exits with the matching code. No node reports a fork, lost history, or damage that no fault \
     explains. A node that lost its disk never takes part under its old id, and rejoins as a \
     learner that becomes a voter. So does one that was given up. After an operator's mistake is \
     corrected, every node rejoins by itself. \
     No node has to rebuild an index or its books, unless its bits were flipped.";

    FaultCoverage, "V20", "the required faults took effect, in the required state",
    "Each required fault took effect often enough, on a node in the required role. The evidence has \
     no gaps, and a fresh write was attempted after the heal. If the scenario asks for REST, a write \
     through REST was acknowledged. A shortfall makes the run inconclusive, never violated.";

    WatchStream, "V21", "a watcher receives every event of the log, once and in order",
    "For each log entry, the `WatchLedger` stream delivers exactly the events that the checker's \
     model derives from it, once and in log order, whichever nodes failed meanwhile.";

    Overload, "V22", "under overload, goodput holds and new orders are shed before payments",
    "A node that has just admitted a new order sheds no payment, and no single call about an \
     existing order of the same caller. In a scenario with `goodput_share` or a flood, no payment is \
     shed at all. The rate of issued orders in the surge reaches `goodput_share` of the peak.";

    BoundedResources, "V23", "a node's resource use is bounded",
    "With the bound `memory`, a node's resident memory never exceeds it. With the bound `growth`, \
     its memory, file descriptors, log size and ledger size per order grow by at most that share \
     from the second to the last third of the fault phase.";

    Restore, "V24", "a restore loses only what it announced, and reissues no serial",
    "The restored ledger is the old history through the announced index, which is at least what the \
     backup or a survivor had. Its gaps are as announced and as ordered, and contain every lost \
     serial. No serial belongs to two orders across both histories, a lost serial verifies as in a \
     gap, and a watcher's cursor from the lost history is refused. With serial leases, a gap reaches \
     the ceiling and retires no series. No other cluster with the same history issues a serial of \
     the new one, and one that is outdated halts.";

    LostNotices, "V25", "reconciliation recovers every payment whose notification was lost",
    "Every charge whose notification was lost has stamps or a refund in the final scans. \
     `stampede reconcile --apply` leaves no difference, and a second run writes nothing. If it \
     recovered no payment, the run is inconclusive.";

    RealLedger, "V26", "the real ledger's totals move only as they may, and not by the drill",
    "In a live drill, the real ledger's totals balance in every status sample, and are equal on all \
     nodes at the same index. Its counts never fall, and received money, and the sum of refunded \
         and due money, fall only with \
     a correction. No count grows by more than the log has commands of other ledgers, and without \
     such a command no total changes.";

    EarlierRuns, "V27", "a request of an earlier drill gets its first answer again",
    "In a live drill, the first payments of up to two earlier drills, and their orders, are as \
     those drills left them. Each of these requests is sent again, and is replayed with its first \
     result and log position.";

    BulkLoad, "V28", "every order of a bulk load is issued in time",
    "With `traffic.bulk`, the issue of exactly `orders` orders is acknowledged in its series, and if it \
     stamps, a stamping for every stamp, or the run is inconclusive. As an objective, the last of them \
     comes at most `within` after the warm-up began.";

    AfterRestore, "V29", "after a restore, no code is used twice and no money paid twice",
    "By the responses of both clusters, no code is on two documents, and a lost document verifies \
     after its receipt. While the recovery is open, no stamp on a lost document is voided and no \
     refund settled. No refund is paid twice, a payment that arrives ahead of its lost order ends \
     in stamps, and the reported loss covers the real one.";
    RefundsPaidOnce, "V30", "by the provider's books, each refund is paid exactly once",
        "With `[refunds]`, no refund is ever paid by two transfers, and no transfer exceeds what \
         was received or is owed. Each request to a gateway had a committed attempt of its own, and \
         the daily cap holds. In the end each refund is paid, unless its order is unknown, and the \
         ledger shows as paid exactly what the books do. The books span a restore. Once a node has \
         acknowledged a corrected address, no other address has or gets the money.";

    DocumentsStampedOnce, "V31", "a document ends with one stamp for each reference, and verifies",
    "With `[documents]`, each document that is sent to a sealer ends with exactly one stamp for each \
     reference. No refusal or preview uses a stamp, and no stamp or seal exists that no request \
     asked for. The same request always gets the same bytes: the original, and an update of at most \
     15 KB whose signature covers the whole file. `CheckStamp` accepts each such file and no changed \
     copy, and `ListAccountStamps` agrees with the ledger.";

    PortalEvents, "V32", "a portal gets every event of its accounts, by feed and by webhook",
    "With `[portals.webhooks]`, each portal's feed has exactly the events that the model derives for \
     its accounts, once and in order. Every webhook is one of these events, with the same id as in \
     the feed, always the same body, and the signatures of the secrets in force. An endpoint accepted \
     every event that the cluster counts as delivered, and in the end it has them all. As an \
     objective, a healthy endpoint gets them within `delivered_within`.";

    PortalShares, "V33", "a portal stays within its quotas, and starves no other",
    "If the log sets a quota, an order is refused for one if and only if it would exceed it. With \
     `[portals]`, each `SetQuota` and `ListQuotas` agrees with the model. As an objective, each portal \
     keeps the share `others_keep` of its rate while another floods the cluster.";
}

impl Invariant {
    /// Looks up an invariant by its [id](Self::id).
    #[must_use]
    pub fn from_id(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|invariant| invariant.id() == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/drills/invariants.md");
    const BEGIN: &str = "<!-- invariants: generated from chaos/src/checks/invariant.rs -->";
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
    fn table_in_the_manual_is_up_to_date() {
        let page = std::fs::read_to_string(PAGE).unwrap();
        let (before, rest) = page.split_once(BEGIN).expect("the page has the opening marker");
        let (table, after) = rest.split_once(END).expect("the page has the closing marker");
        let expected = markdown_table();
        if std::env::var_os("UPDATE_DOCS").is_some_and(|value| value == "1") {
            std::fs::write(PAGE, [before, BEGIN, &expected, END, after].concat()).unwrap();
        } else {
            assert_eq!(
                table, expected,
                "docs/drills/invariants.md is out of date: run this test with UPDATE_DOCS=1"
            );
        }
    }
}
