//! Replay of the exported log through the checker's own model of the ledger.
//!
//! A single pass computes the expected response to each command and the totals at each sampled
//! index. It also compares each read, each final scan and the watch stream with the model at the
//! same index, and derives what the portals must see. The commands and their expected responses are
//! added to the shards.

mod books;
pub(crate) mod differences;
mod feed;
pub(super) mod lists;
mod portals;
mod present;
mod queries;
pub(super) mod reads;
pub(super) mod records;
mod refund_pages;
mod sharding;
mod watch_stream;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};

use stampede_chaos_history::{LedgerTotals, OrderId, Place, Request};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_model::{Answer, Entry, Ledger, LoggedCommand, Reply};
use stampede_chaos_util::hash::Map;

use self::books::BooksCheck;
use self::feed::FeedCheck;
pub(crate) use self::portals::PortalModel;
use self::present::PresentCheck;
use self::refund_pages::RefundPages;
use self::sharding::CommandSorter;
use self::watch_stream::WatchCheck;
use super::Finding;
use crate::case::log_is_short;
use crate::evidence::reads::{AT_THE_END, ReadAt};
use crate::evidence::releases::{NUMBERED_EVENTS, PAYOUTS_AND_INDEX_CHECKS, REFUNDS_BY_ACCOUNT};
use crate::evidence::{
    Evidence, Expiry, Parts, Reads, ScanSorter, Scratch, ShardKeys, Sorter, ahead,
};

/// Entries are passed between threads in batches of this many commands.
const BATCH_COMMANDS: usize = 512;
/// The number of batches that may queue up. They keep the other thread busy while the model checks
/// a list.
const QUEUED_BATCHES_MAX: usize = 128;

#[derive(Debug, Default)]
pub struct Replay {
    /// The totals after each entry that a sample or a scan names.
    totals: Map<u64, LedgerTotals>,
    /// At each scan's index, how often a settled refund had fallen due again without a correction.
    pub(crate) reopened: Map<u64, u64>,
    pages: RefundPages,
    /// The first log index at which the replayed totals do not balance.
    pub unbalanced_at: Option<u64>,
    /// The comparison of the scans with the model, which is part of V1.
    pub records: Finding,
    /// Nodes that were scanned at an index outside the exported log.
    pub scans_beyond: Vec<u16>,
    pub reads_checked: u64,
    /// Reads that contradict the model, as op, index and description.
    pub read_faults: Vec<(u64, u64, String)>,
    /// The number of `read_faults` that are pages of refunds due.
    pub wrong_refund_lists: u64,
    /// The number of reads at an index beyond the exported log.
    pub reads_beyond: u64,
    /// The comparison of the repeats' present states and of the feed with the model, for V11.
    pub(crate) present_states: Finding,
    /// The comparison of the replicas' books with the model, for V6.
    pub(crate) books: Finding,
    /// The comparison of the watch stream with the model, which is V21.
    pub(crate) watch_stream: Finding,
    /// Present if the scenario has portals.
    pub(crate) portals: Option<PortalModel>,
    /// The commands that only a restore may write, each with its log index.
    pub restore_commands: Vec<(u64, LoggedCommand)>,
    /// The commands that begin a recovery or set leases, each with its log index.
    pub(crate) recovery_starts: Vec<(u64, LoggedCommand)>,
}

/// A log entry that the model has executed. A second thread processes it further.
struct Executed {
    log_index: u64,
    term: u64,
    commands: Vec<(LoggedCommand, Reply)>,
    expired: Vec<(OrderId, Expiry)>,
}

/// Sends executed entries in batches to the thread that sorts them into shards.
struct BatchSender {
    to: SyncSender<Vec<Executed>>,
    entries: Vec<Executed>,
    commands: usize,
}

impl BatchSender {
    fn push(&mut self, executed: Executed) {
        self.commands += executed.commands.len().max(1);
        self.entries.push(executed);
        if self.commands >= BATCH_COMMANDS {
            self.flush();
        }
    }

    fn flush(&mut self) {
        self.commands = 0;
        // The receiver is gone only if it panicked, which joining it reports.
        let _ = self.to.send(std::mem::take(&mut self.entries));
    }
}

impl Replay {
    /// Replays the log and adds its commands to the shards.
    ///
    /// # Errors
    /// The log or a temporary file cannot be read, or a temporary file cannot be written.
    pub(crate) fn run(
        evidence: &Evidence,
        parts: &mut Parts,
        codes: &SerialCodes,
        scratch: &Scratch,
        events: &Path,
        portals: Option<PortalModel>,
    ) -> io::Result<Self> {
        let mut commands = Sorter::create(scratch, parts.lots)?;
        let Parts { links, pieces, scans, reads, .. } = parts;
        let links: &ShardKeys = links;
        let (to, taken) = sync_channel::<Vec<Executed>>(QUEUED_BATCHES_MAX);
        let handed = BatchSender { to, entries: Vec::new(), commands: 0 };
        let (replay, (sorted, watched)) = std::thread::scope(|scope| {
            let hand_out = scope.spawn(move || {
                let mut watch = WatchCheck::open(events, evidence.exports_are_cut());
                let has_sealers = !evidence.facts.required_documents.is_empty();
                let mut sorter =
                    CommandSorter { links, codes, has_sealers, receipts: Map::default() };
                for executed in taken.into_iter().flatten() {
                    watch.entry(&executed);
                    sorter.add(executed, &mut commands);
                }
                (commands.finish(), watch.finish(&evidence.log))
            });
            let entries = evidence
                .log
                .read_entries()
                .map(|entries| ahead(scope, BATCH_COMMANDS, entries, commands_in).flatten());
            let replay = entries.and_then(|entries| {
                Self::execute(evidence, entries, reads, (scans, links), codes, portals, handed)
            });
            (replay, hand_out.join().expect("the thread that shards the commands does not panic"))
        });
        pieces.push(sorted?);
        Ok(Self { watch_stream: watched, ..replay? })
    }

    fn execute(
        evidence: &Evidence,
        entries: impl Iterator<Item = io::Result<(u64, Entry)>>,
        reads: &mut Reads,
        (scans, links): (&mut ScanSorter, &ShardKeys),
        codes: &SerialCodes,
        portals: Option<PortalModel>,
        mut handed: BatchSender,
    ) -> io::Result<Self> {
        let log = &evidence.log;
        let mut replay = Self { portals, ..Self::default() };
        let mut ledger = Ledger::with_room(evidence.placings, evidence.payments);
        ledger.may_omit_payouts = evidence.may_predate(PAYOUTS_AND_INDEX_CHECKS);
        ledger.lists_all_refunds = evidence.predates(REFUNDS_BY_ACCOUNT);
        let sampled = evidence.statuses.iter().map(|sample| sample.applied_index);
        let scanned: BTreeSet<u64> =
            evidence.scans.values().map(|scan| scan.header.applied_index).collect();
        let wanted: BTreeSet<u64> = sampled.chain(scanned.iter().copied()).collect();
        let mut present = PresentCheck::new(std::mem::take(&mut reads.present_states));
        let mut feed = FeedCheck::new(
            std::mem::take(&mut reads.feed_pages),
            &evidence.shown,
            evidence.may_predate(NUMBERED_EVENTS),
        );
        let mut books = BooksCheck::new(std::mem::take(&mut reads.books));
        if let Some(live) = evidence.facts.live {
            // A lagging node may serve a stale read at an index from before the run. The model does
            // not know the ledger's time there, so it uses the time that the read reports.
            while let Some(read) = reads.next_below(live.first_index)? {
                ledger.now_ms = read.read.ledger_time_ms;
                replay.check_read(&mut ledger, &read, codes);
            }
            ledger.now_ms = live.ledger_time_ms;
        }
        for entry in entries {
            let (log_index, entry) = entry?;
            while let Some(read) = reads.next_below(log_index)? {
                replay.check_read(&mut ledger, &read, codes);
            }
            let from_restore = entry.commands.iter().filter(|command| command.is_of_restore());
            replay
                .restore_commands
                .extend(from_restore.map(|command| (log_index, command.clone())));
            let starts = entry.commands.iter().filter(|command| command.is_of_recovery_start());
            replay.recovery_starts.extend(starts.map(|command| (log_index, command.clone())));
            let term = entry.term;
            ledger.has_level_five = log.has_level_five(log_index);
            ledger.has_level_six = log.has_level_six(log_index);
            let executed =
                execute(&mut ledger, log_index, entry, |ledger, place, command, reply| {
                    feed.command(ledger, place, command, reply);
                    books.command(ledger, command, reply);
                    if let Some(portals) = &mut replay.portals {
                        portals.command(ledger, place, command, reply);
                    }
                });
            books.entry(&ledger, log_index);
            if let Some(portals) = &mut replay.portals {
                portals.entry(&ledger, log_index);
            }
            let expired = expired(&ledger, log_index, &executed);
            present.entry(&ledger, log_index, &executed);
            handed.push(Executed { log_index, term, commands: executed, expired });
            if ledger.totals.unaccounted_idr() != 0 {
                replay.unbalanced_at.get_or_insert(log_index);
            }
            if wanted.contains(&log_index) {
                replay.totals.insert(log_index, ledger.totals);
            }
            if scanned.contains(&log_index) {
                replay.reopened.insert(log_index, ledger.reopened_refunds());
                for (node, scan) in evidence
                    .distinct_scans()
                    .filter(|(_, scan)| scan.header.applied_index == log_index)
                {
                    replay.records.merge(records::compare(
                        &ledger,
                        node,
                        &scan.header,
                        evidence.last_ns,
                        scans,
                        links,
                    ));
                }
            }
        }
        handed.flush();
        drop(handed);
        replay.portals.iter_mut().for_each(PortalModel::finish);
        replay.books = books.finish();
        replay.present_states = present.finish();
        replay.present_states.merge(feed.finish(log.last_index()));
        let beyond = evidence
            .distinct_scans()
            .filter(|(_, scan)| log.entry(scan.header.applied_index).is_none());
        replay.scans_beyond = beyond.map(|(node, _)| node).collect();
        replay.check_last_reads(evidence, &mut ledger, reads, codes)?;
        // Freeing millions of records takes a second, so do it in the background.
        std::thread::spawn(move || drop(ledger));
        Ok(replay)
    }

    /// Checks the reads at the end of the log, and counts those beyond it.
    fn check_last_reads(
        &mut self,
        evidence: &Evidence,
        ledger: &mut Ledger,
        reads: &mut Reads,
        codes: &SerialCodes,
    ) -> io::Result<()> {
        let log = &evidence.log;
        let is_whole = !log_is_short(evidence);
        while let Some(mut read) = reads.next_of_all()? {
            if read.index == AT_THE_END && is_whole {
                read.index = log.last_index();
                read.read.ledger_time_ms = ledger.now_ms;
            }
            if read.index > log.last_index() {
                self.reads_beyond += 1;
            } else {
                self.check_read(ledger, &read, codes);
            }
        }
        Ok(())
    }

    #[must_use]
    pub(crate) fn totals_at(&self, index: u64) -> Option<&LedgerTotals> {
        self.totals.get(&index)
    }

    fn check_read(&mut self, ledger: &mut Ledger, read: &ReadAt, codes: &SerialCodes) {
        self.reads_checked += 1;
        let resumed = self.pages.resume(ledger, read);
        let fault = if let Request::Query(query) = &read.request {
            ledger.index_accounts();
            queries::mismatch(ledger, query, &read.read.answer, codes)
                .or_else(|| reads::time_mismatch(ledger, &read.read))
        } else {
            reads::mismatch(ledger, resumed.as_ref().unwrap_or(&read.request), &read.read, codes)
        };
        if let Some(fault) = fault {
            self.read_faults.push((read.op, read.index, fault));
            self.wrong_refund_lists +=
                u64::from(matches!(read.request, Request::ListRefundsDue { .. }));
        }
    }
}

fn commands_in(entry: &io::Result<(u64, Entry)>) -> usize {
    entry.as_ref().map_or(0, |(_, entry)| entry.commands.len())
}

/// Executes an entry on the model, and calls `observe` after each command.
pub(crate) fn execute(
    ledger: &mut Ledger,
    log_index: u64,
    entry: Entry,
    mut observe: impl FnMut(&Ledger, Place, &LoggedCommand, &Reply),
) -> Vec<(LoggedCommand, Reply)> {
    ledger.take_time(entry.proposed_at_ms);
    let places = (0..).map(|offset| Place { log_index, offset });
    let executed = places.zip(entry.commands).map(|(place, command)| {
        let reply = ledger.apply(place, entry.proposed_at_ms, &command);
        observe(ledger, place, &command, &reply);
        (command, reply)
    });
    executed.collect()
}

fn expired(
    ledger: &Ledger,
    log_index: u64,
    commands: &[(LoggedCommand, Reply)],
) -> Vec<(OrderId, Expiry)> {
    let mut expired = Vec::new();
    for (offset, (_, reply)) in (0..).zip(commands) {
        let Answer::Expired { orders } = &reply.answer else { continue };
        let place = Place { log_index, offset };
        expired.extend(orders.iter().map(|id| {
            let order = &ledger.orders[id];
            (
                *id,
                Expiry { place, window_ms: order.expires_at_ms.saturating_sub(order.placed_at_ms) },
            )
        }));
    }
    expired
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn join_token_entry_advances_ledger_time_but_blank_entry_does_not() {
        let mut ledger = Ledger::default();
        let blank = |proposed_at_ms| Entry { term: 1, proposed_at_ms, commands: Vec::new() };
        assert!(execute(&mut ledger, 7, blank(1_000), |_, _, _, _| {}).is_empty());
        assert_eq!(ledger.now_ms, 1_000);
        execute(&mut ledger, 8, blank(0), |_, _, _, _| {});
        assert_eq!(ledger.now_ms, 1_000);
    }

    #[test]
    fn read_ahead_size_is_the_command_count() {
        let commands = vec![LoggedCommand::ExpireOrders { limit: 1 }; 3];
        assert_eq!(commands_in(&Ok((1, Entry { term: 1, proposed_at_ms: 0, commands }))), 3);
    }

    #[test]
    fn batches_are_sent_when_full_and_blank_entries_count_as_one() {
        let (to, taken) = sync_channel(3 * BATCH_COMMANDS);
        let mut handed = BatchSender { to, entries: Vec::new(), commands: 0 };
        for _ in 0..=2 * BATCH_COMMANDS {
            handed.push(Executed {
                log_index: 1,
                term: 1,
                commands: Vec::new(),
                expired: Vec::new(),
            });
        }
        assert_eq!(
            taken.try_iter().map(|entries| entries.len()).collect::<Vec<_>>(),
            [BATCH_COMMANDS; 2]
        );
    }
}
