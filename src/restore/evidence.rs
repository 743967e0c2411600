//! Evidence: the records that survive a disaster but are not kept, from whichever source.
//!
//! Several sources may hold the same record, so records are deduplicated by their hash. Each record
//! also names the hash of its predecessor, which reveals missing records between two sources.

use std::collections::{BTreeSet, HashSet};

use stampede_base::exit::{Code, Failure};
use stampede_domain::cluster::{ClusterCommand, ClusterOutcome};
use stampede_domain::description::{Description, Effect};
use stampede_domain::recovery::{RecoveryCommand, RecoveryTerms, SerialLeases};
use stampede_domain::refund::command::RefundOutcome;
use stampede_domain::restore::Discarded;
use stampede_domain::{
    Action, Command, Event, LedgerTime, Outcome, PaymentName, Rupiah, SettlementReference, Undone,
};
use stampede_storage::audit::{AuditBody, AuditHash, AuditRecord, AuditedCommand, Chain};
use stampede_storage::{LogPosition, StorageError};

use super::discarded::DiscardedWrites;
use super::node_keys::DiscardedKeyHistory;
use super::old_members::OldMember;
use super::trail::Trail;
use crate::limits::RECOVER_CONTINUATION_BYTES_MAX;

/// The source of a record.
#[derive(Debug, Clone, Copy)]
pub(super) struct RecordSource<'a> {
    pub(super) cluster_id: &'a str,
    /// The last log index that the source knows to be committed.
    pub(super) committed_index: u64,
}

impl<'a> RecordSource<'a> {
    /// Describes a backup target, which holds only committed records.
    pub(super) const fn backup_target(cluster_id: &'a str) -> Self {
        Self { cluster_id, committed_index: u64::MAX }
    }

    const fn is_backup_target(self) -> bool {
        self.committed_index == u64::MAX
    }
}

/// Committed records of the old cluster that continue the survivors' history, and so are kept.
pub(super) struct Continuation {
    pub(super) records: Vec<Vec<u8>>,
    head: AuditHash,
    size_bytes: usize,
    /// Whether the records would exceed [`RECOVER_CONTINUATION_BYTES_MAX`].
    pub(super) is_too_long: bool,
}

impl Continuation {
    pub(super) const fn after(head: AuditHash) -> Self {
        Self { records: Vec::new(), head, size_bytes: 0, is_too_long: false }
    }

    /// Appends the record if it follows the last one and fits. Returns whether it was appended.
    fn take(&mut self, record: &AuditRecord, bytes: &[u8], hash: AuditHash) -> bool {
        if record.previous != self.head {
            return false;
        }
        self.is_too_long |= self.size_bytes + bytes.len() > RECOVER_CONTINUATION_BYTES_MAX;
        if !self.is_too_long {
            self.head = hash;
            self.size_bytes += bytes.len();
            self.records.push(bytes.to_vec());
        }
        !self.is_too_long
    }
}

/// A discarded record of a transfer to a buyer, or of a transfer's failure. It holds the command
/// that repeats the record in the new ledger.
pub(super) struct DiscardedTransfer {
    pub(super) payment: PaymentName,
    pub(super) reference: SettlementReference,
    /// The command is repeated only if exactly this amount is due. `None` allows any amount.
    pub(super) amount: Option<Rupiah>,
    pub(super) command: Command,
}

#[derive(Default)]
pub(super) struct Evidence {
    /// The cluster whose history is restored.
    cluster_id: String,
    seen: HashSet<[u8; 32]>,
    pub(super) discarded: Discarded,
    /// Like `discarded`, but ignores the numbers that gaps and floors skipped. Skipping needs no
    /// lease, so only issued numbers are compared with the ceilings.
    pub(super) issued: Discarded,
    /// Whether a stamp was sold or used after the last `RecordRestore` in the evidence.
    pub(super) has_issued_since_restore: bool,
    pub(super) entries: u64,
    /// The commands that recorded a payment or used a stamp, or that put either back.
    pub(super) sales: u64,
    /// The time of the old cluster's newest record that was read from a target.
    pub(super) last_archived_at: LedgerTime,
    /// The highest log index that the old cluster is known to have reached.
    pub(super) last_index: u64,
    /// The old cluster's earliest committed entry that is not kept.
    pub(super) first_committed: Option<LogPosition>,
    /// Whether two data directories have different histories.
    pub(super) has_fork: bool,
    /// One error for each unreadable source. Such a source could show that a floor is too low. So
    /// if the operator gives a floor that no lease proves, the restore fails with the first error.
    pub(super) unreadable: Vec<Failure>,
    pub(super) revocations: Vec<ClusterCommand>,
    pub(super) node_keys: DiscardedKeyHistory,
    /// The committed `ReversePayment` commands, except those whose transfer failed later.
    pub(super) reversals: Vec<DiscardedTransfer>,
    /// The committed payouts that were not undone later. An automatic payout is repeated as
    /// `RecordPayout`, and a payout by hand as `RecordLostPayout`.
    pub(super) payouts: Vec<DiscardedTransfer>,
    /// The committed `FailTransfer` commands.
    pub(super) failures: Vec<DiscardedTransfer>,
    /// The terms of each discarded restore. A restore before feature level 2 has the default terms.
    pub(super) restores: Vec<RecoveryTerms>,
    /// The old cluster's latest known leases.
    pub(super) leases: SerialLeases,
    pub(super) members: BTreeSet<OldMember>,
    /// The files that list the discarded writes. A plan writes no files, and has `None`.
    pub(super) writes: Option<DiscardedWrites>,
    /// Collects the records that extend the kept history. With `None`, they are discarded.
    pub(super) continuation: Option<Continuation>,
}

impl Evidence {
    pub(super) fn about(cluster_id: &str) -> Self {
        Self { cluster_id: cluster_id.to_owned(), ..Self::default() }
    }

    /// Whether the record is in the kept history or already in the evidence.
    pub(super) fn knows(
        &self,
        kept: &Trail<'_>,
        index: u64,
        hash: AuditHash,
    ) -> Result<bool, Failure> {
        Ok(self.seen.contains(&hash.0) || kept.has(index, hash)?)
    }

    /// Adds every record of `trail` that is not kept to the evidence.
    pub(super) fn read_trail(
        &mut self,
        kept: &Trail<'_>,
        trail: &Trail<'_>,
        source: RecordSource<'_>,
    ) -> Result<(), Failure> {
        let mut next = trail.first_not_in(kept)?;
        let mut chain = Chain::from_anywhere();
        while next < trail.end {
            let page = trail.page(next)?;
            self.note_all(&page, &mut chain, source).map_err(|error| trail.failure(error))?;
            next += page.len() as u64;
        }
        Ok(())
    }

    /// Adds consecutive records, none of which is in the kept trail, to the evidence.
    pub(super) fn note_all(
        &mut self,
        records: &[Vec<u8>],
        chain: &mut Chain,
        source: RecordSource<'_>,
    ) -> Result<(), StorageError> {
        for bytes in records {
            let record = chain.follow(bytes)?;
            if self.seen.insert(chain.head().0) {
                self.note(&record, bytes, chain.head(), source);
            }
        }
        Ok(())
    }

    fn note(
        &mut self,
        record: &AuditRecord,
        bytes: &[u8],
        hash: AuditHash,
        source: RecordSource<'_>,
    ) {
        let is_own = source.cluster_id == self.cluster_id;
        let is_committed = record.position.index <= source.committed_index;
        let executed = || record.body.commands().iter().filter(|audited| is_executed(audited));
        if is_own {
            self.last_index = self.last_index.max(record.position.index);
            if source.is_backup_target() {
                self.last_archived_at = self.last_archived_at.max(record.ledger_time);
            }
            record.executed().for_each(|executed| self.note_leases(executed.event));
            if is_committed
                && self.continuation.as_mut().is_some_and(|kept| kept.take(record, bytes, hash))
            {
                return;
            }
            let position = record.position;
            if is_committed && self.first_committed.is_none_or(|first| position.index < first.index)
            {
                self.first_committed = Some(position);
            }
        }
        self.entries += 1;
        self.node_keys.note(source.cluster_id, record.position.index, &record.body);
        executed().for_each(|audited| self.note_command(audited));
        if is_committed {
            executed().for_each(|audited| self.note_money_returned(audited));
        }
        match &record.body {
            AuditBody::Membership(membership) => {
                self.members.extend(OldMember::all(source.cluster_id, &membership.nodes))
            }
            AuditBody::Commands { batch, cluster, .. } => {
                if *cluster == Some(ClusterOutcome::Done) {
                    self.revocations.extend(batch.cluster.filter(is_revocation));
                }
            }
            AuditBody::Blank => {}
        }
        if let Some(writes) = &mut self.writes {
            writes.add(record, bytes, is_committed);
        }
    }

    fn note_command(&mut self, audited: &AuditedCommand) {
        let command = &audited.command;
        let outcome = &audited.reply.outcome;
        self.discarded.note(command, outcome);
        let has_issued = match outcome {
            // These raise the next serial number without issuing a stamp.
            Outcome::SeriesOpened | Outcome::SerialsSkipped(_) => return,
            Outcome::Recovery(_) => false,
            _ => outcome.issued_end().is_some(),
        };
        self.issued.note(command, outcome);
        self.has_issued_since_restore |= has_issued && command.drill.is_none();

        let is_payment = matches!(outcome, Outcome::PaymentRecorded(_));
        let is_sale = has_issued || is_payment || redeems_receipt(command);
        self.sales += u64::from(is_sale && command.drill.is_none());

        match audited.event(None) {
            Some(Event::RestoreRecorded { .. }) => {
                self.has_issued_since_restore = false;
                self.restores.push(RecoveryTerms::default());
            }
            Some(Event::RecoveryBegun(terms)) => {
                // These terms replace the defaults that the preceding `RecordRestore` added.
                self.restores.pop_if(|last| *last == RecoveryTerms::default());
                self.restores.push(terms);
            }
            _ => {}
        }
    }

    fn note_money_returned(&mut self, audited: &AuditedCommand) {
        let Some(action) = audited.command.real_action() else { return };
        let returned =
            |payment: &PaymentName, reference: &SettlementReference, amount| DiscardedTransfer {
                payment: payment.clone(),
                reference: reference.clone(),
                amount,
                command: action.clone().into(),
            };
        let outcome = &audited.reply.outcome;
        if let Outcome::Refund(outcome) = outcome
            && let RefundOutcome::TransferFailed(failed) = &**outcome
        {
            let is_other_transfer = |it: &DiscardedTransfer| {
                it.payment != failed.payment || it.reference != failed.failure.reference
            };
            self.reversals.retain(is_other_transfer);
            self.payouts.retain(is_other_transfer);
            self.failures.push(returned(&failed.payment, &failed.failure.reference, None));
        }

        let Description { effect, payment, reference, .. } = action.describe();
        match (effect, payment.zip(reference)) {
            (Effect::Reversal { .. }, Some((_, reference))) => {
                if let Outcome::PaymentReversed(reversed) = outcome {
                    self.reversals.push(returned(&reversed.payment, reference, None));
                }
            }
            (Effect::Settlement(amount), Some((payment, reference))) => {
                let payout = RecoveryCommand::RecordLostPayout {
                    payment: payment.clone(),
                    amount,
                    reference: reference.clone(),
                };
                self.payouts.push(DiscardedTransfer {
                    command: payout.into(),
                    ..returned(payment, reference, Some(amount))
                });
            }
            (Effect::Payout(_), Some((payment, reference))) => {
                self.payouts.push(returned(payment, reference, None));
            }
            (Effect::Correction { .. }, _) => {
                if let Outcome::EntryCorrected(correction) = outcome
                    && correction.undone == Undone::Settlement
                {
                    self.payouts.retain(|payout| payout.payment != correction.payment);
                }
            }
            _ => {}
        }
    }

    fn note_leases(&mut self, event: Event<'_>) {
        if let Event::LeasesSet(change) = event {
            self.keep_newest_leases(SerialLeases {
                revision: change.revision + 1,
                target: change.target.clone(),
                record: change.record,
            });
        }
    }

    pub(super) fn note_last_index(&mut self, cluster_id: &str, index: u64) {
        if cluster_id == self.cluster_id {
            self.last_index = self.last_index.max(index);
        }
    }

    pub(super) fn keep_newest_leases(&mut self, leases: SerialLeases) {
        if (leases.revision, leases.record) > (self.leases.revision, self.leases.record) {
            self.leases = leases;
        }
    }

    /// Records that a restore took place of which nothing is known, not even its cluster id.
    pub(super) fn note_unknown_restore(&mut self) {
        self.restores.push(RecoveryTerms { needs_new_key: true, ..RecoveryTerms::default() });
    }

    /// Records that part of a history cannot be read, so that no floor can be checked against it.
    pub(super) fn note_unreadable(&mut self, cause: &str) {
        let message = format!("a floor cannot be checked, because {cause}");
        self.unreadable.push(Failure::new(
            Code::RefusedForSafety,
            message,
            "leave out --floor to retire the series",
        ));
    }
}

pub(super) fn is_executed(audited: &AuditedCommand) -> bool {
    !audited.reply.replayed && !matches!(audited.reply.outcome, Outcome::Refused(_))
}

fn redeems_receipt(command: &Command) -> bool {
    let Action::Recovery(command) = &command.action else { return false };
    matches!(
        **command,
        RecoveryCommand::RestoreSale(_)
            | RecoveryCommand::RestoreStamping(_)
            | RecoveryCommand::RestoreSeal(_)
    )
}

const fn is_revocation(command: &ClusterCommand) -> bool {
    match command {
        ClusterCommand::ChangeAccess { change, .. } => change.is_revocation(),
        ClusterCommand::IssueToken { .. }
        | ClusterCommand::AdmitNode { .. }
        | ClusterCommand::RaiseLevel { .. }
        | ClusterCommand::RecordRequest { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::refund::command::{PaidOut, RefundStep};
    use stampede_domain::{Gateway, PaymentId, Place, Reply};

    use super::*;

    /// The payout must not be converted to `RecordLostPayout`. That command records a settlement by
    /// hand, and the payout link's idempotency key would then be used again.
    #[test]
    fn payout_of_an_attempt_is_repeated_unchanged() {
        let payment = PaymentName {
            gateway: Gateway::new("xendit").unwrap(),
            payment_id: PaymentId::new("p").unwrap(),
        };
        let paid = PaidOut::Link(2, Rupiah::from_idr(7_500));
        let reference = SettlementReference::new("po-1").unwrap();
        let command = RefundStep::RecordPayout { number: 3, paid, reference }.into_command(payment);
        let reply = Reply {
            place: Place { log_index: 9, offset: 0 },
            replayed: false,
            outcome: Outcome::RefundSettled,
        };
        let mut evidence = Evidence::default();
        evidence.note_money_returned(&AuditedCommand {
            command: command.clone(),
            reply,
            expired: Vec::new(),
        });
        assert_eq!(
            evidence.payouts.iter().map(|it| (&it.command, it.amount)).collect::<Vec<_>>(),
            [(&command, None)]
        );
    }
}
