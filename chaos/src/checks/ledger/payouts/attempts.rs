//! The committed attempts to pay refunds. They are read from the event streams, because the log
//! also contains refused commands.

use std::io;
use std::path::Path;

use stampede_chaos_history::{DelimitedReader, PaymentName, RunFolder, wire};
use stampede_chaos_proto::admin::ledger_event::Event;
use stampede_chaos_proto::admin::refund_command::Command;
use stampede_chaos_proto::admin::{
    ExportLogResponse, LedgerEntry, LoggedCommand, RefundCommand, WatchLedgerResponse,
    logged_command, recovery_command,
};
use stampede_chaos_util::hash::{Map, Set};

/// The prefix of a payout link's key. The link's number comes next.
const LINK_KEY_PREFIX: &str = "stampede-refund-";

/// Identifies what an idempotency key belongs to: an attempt through a refund API, or a payout
/// link.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct AttemptId {
    pub(super) payment: PaymentName,
    is_link: bool,
    number: u32,
}

impl AttemptId {
    /// Parses an idempotency key. A link's key has the number after its prefix, and any other key
    /// has the number at its end.
    pub(super) fn from_key(payment: &PaymentName, key: &str) -> Option<Self> {
        let link = key.strip_prefix(LINK_KEY_PREFIX);
        let digits = match link {
            Some(rest) => rest.split('-').next()?,
            None => key.rsplit('-').next()?,
        };
        let number = digits.parse().ok()?;
        Some(Self { payment: payment.clone(), is_link: link.is_some(), number })
    }
}

/// A committed `Start` or `Resend`, which allows the leader to send one request to the provider.
#[derive(Clone)]
pub(super) struct Permit {
    pub(super) attempt: AttemptId,
    pub(super) amount_idr: i64,
    pub(super) is_start: bool,
    /// Whether a restore lost the command.
    pub(super) is_lost: bool,
    pub(super) log_index: u64,
    pub(super) time_ms: i64,
    /// The daily cap that was in force.
    pub(super) cap_idr: i64,
}

#[derive(Default)]
pub(super) struct Attempts {
    /// The old cluster's permits, if there was a restore, and then the new cluster's, in log order.
    pub(super) permits: Vec<Permit>,
    /// The attempts that were started before a restore's recovery point.
    pub(super) kept: Set<AttemptId>,
    /// The index of the last event of the surviving history.
    pub(super) last_index: u64,
}

/// The state of one history's ledger, as far as a permit depends on it.
#[derive(Clone, Default)]
struct Terms {
    cap_idr: i64,
    latest: Map<PaymentName, (AttemptId, i64)>,
}

impl Attempts {
    /// `kept_through` is the recovery point of the run's restore, if it had one.
    pub(super) fn read(folder: &RunFolder, kept_through: Option<u64>) -> io::Result<Self> {
        let old = if kept_through.is_some() { entries(&folder.old_events())? } else { Vec::new() };
        Ok(Self::from_entries(&old, kept_through.unwrap_or(0), &entries(&folder.events())?))
    }

    pub(super) fn from_entries(
        old: &[LedgerEntry],
        kept_through: u64,
        new: &[LedgerEntry],
    ) -> Self {
        let mut attempts = Self::default();
        let mut terms = Terms::default();
        let (kept, lost) =
            old.split_at(old.partition_point(|entry| entry.log_index <= kept_through));
        attempts.follow(kept, &mut terms, false);
        attempts.kept = attempts.permits.iter().map(|permit| permit.attempt.clone()).collect();
        attempts.follow(lost, &mut terms.clone(), true);
        attempts.follow(
            &new[new.partition_point(|entry| entry.log_index <= kept_through)..],
            &mut terms,
            false,
        );
        attempts.last_index = new.last().map_or(kept_through, |entry| entry.log_index);
        attempts
    }

    fn follow(&mut self, entries: &[LedgerEntry], terms: &mut Terms, is_lost: bool) {
        for entry in entries {
            for event in &entry.events {
                if let Some(Event::RefundStep(step)) = &event.event
                    && let Some(((attempt, amount_idr), is_start)) = terms.apply(step)
                {
                    let log_index = entry.log_index;
                    let time_ms = entry.ledger_time_ms;
                    let cap_idr = terms.cap_idr;
                    self.permits.push(Permit {
                        attempt,
                        amount_idr,
                        is_start,
                        is_lost,
                        log_index,
                        time_ms,
                        cap_idr,
                    });
                }
            }
        }
    }
}

impl Terms {
    /// Returns the attempt and the amount for which `step` permits a request, and whether it starts
    /// that attempt.
    fn apply(&mut self, step: &RefundCommand) -> Option<((AttemptId, i64), bool)> {
        if let Some(Command::SetPolicy(policy)) = &step.command {
            self.cap_idr = policy.daily_cap_idr;
        }
        let payment = wire::payment_name(step.payment.as_ref()?);
        match step.command.as_ref()? {
            Command::Start(start) => {
                let (is_link, number) =
                    if start.link > 0 { (true, start.link) } else { (false, start.number) };
                let started =
                    (AttemptId { payment: payment.clone(), is_link, number }, start.amount_idr);
                self.latest.insert(payment, started.clone());
                Some((started, true))
            }
            Command::Resend(_) => Some((self.latest.get(&payment)?.clone(), false)),
            _ => None,
        }
    }
}

/// Reads the entries of an event stream, and keeps only their refund events.
fn entries(path: &Path) -> io::Result<Vec<LedgerEntry>> {
    let mut entries = Vec::new();
    for message in DelimitedReader::<WatchLedgerResponse>::open(path)? {
        if let Some(mut entry) = message?.entry {
            entry.events.retain(|it| matches!(it.event, Some(Event::RefundStep(_))));
            entries.push(entry);
        }
    }
    Ok(entries)
}

/// Returns the ledger time from which a restored leader may make attempts, or 0 if the exported log
/// has no end of a recovery. That end has no event.
pub(super) fn recovery_end_ms(log: &Path) -> io::Result<i64> {
    let is_end = |logged: &LoggedCommand| {
        let Some(logged_command::Command::Recovery(step)) = &logged.command else { return false };
        matches!(step.command, Some(recovery_command::Command::Finish(_)))
    };
    for entry in DelimitedReader::<ExportLogResponse>::open(log)? {
        let entry = entry?;
        if entry.commands.iter().any(is_end) {
            return Ok(entry.proposed_at_ms);
        }
    }
    Ok(0)
}
