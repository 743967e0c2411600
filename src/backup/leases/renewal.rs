//! Renewal of the lease, in steps that bring the ledger and the target in line with the settings.
//!
//! A step reads the logs, then the ledger, appends a record, and only then changes the ledger. Both
//! writes are compare-and-set operations: the first on the log's record number, and the second on
//! the ledger's lease revision.
//!
//! A new record is bounded only if the previous record is bounded or is committed in the ledger. In
//! both cases, no earlier leader can still move the ledger's lease out of this target. Such a
//! leader would have written an unbounded record first, which rules out the first case. In the
//! second case, its change names an outdated revision, and is refused.

use std::collections::BTreeSet;

use stampede_base::exit::{Code, Failure};
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::recovery::{LeaseChange, SerialLeases};
use stampede_domain::{LedgerView as _, Outcome, Series};

use super::address::Address;
use super::chain::unrelated_owner;
use super::keeper::Keeper;
use super::log::{Log, Writes};
use super::record::{self, HistoryPoint, LeasedSeries, Record, terms_of};
use crate::catalog::OTHER_CLUSTER_ADVICE;

pub(super) enum Progress {
    Settled,
    /// The renewal needs another step: this step made progress, or lost a race to another writer.
    Unfinished,
}

/// The ledger's state, from a linearizable read that was made after the lease logs were read.
struct Ledger {
    leases: SerialLeases,
    /// Oldest first.
    series: Vec<Series>,
    knows_all_series: bool,
    point: HistoryPoint,
}

impl Keeper<'_> {
    /// Takes one step of the renewal. `leases` is the state in this node's ledger.
    pub(super) async fn reconcile(&self, leases: &SerialLeases) -> Result<Progress, Failure> {
        let old = match leases.target.as_deref() {
            Some(target) => Some(self.read_leased(target, leases.record).await?),
            None => None,
        };
        let wanted = self.task.lease_location();

        if let (Some(old), Some(wanted)) = (&old, wanted) {
            let stays = Address::resolve(wanted).await.is_same(&old.address);
            let Some(ledger) = self.read_ledger(leases).await else {
                return Ok(Progress::Unfinished);
            };

            let is_bounded =
                old.damage.is_none() && old.newest.as_ref().is_some_and(|record| record.is_bounded);
            let is_in_ledger = old.last_number == leases.record;
            // A restore recognises a bucket only at the endpoint that the newest record names, so a
            // change of endpoint needs a new record.
            let names_endpoint = !old.address.is_bucket()
                || old.newest.as_ref().is_some_and(|record| record.target == old.address);
            let is_complete = is_bounded && is_in_ledger && names_endpoint;

            // A lease that runs short is renewed in the old target even if it should move. Sales
            // then continue while the new target is failing.
            if self.is_short(&ledger.series) || (stays && !is_complete) {
                let is_log_ahead = old.last_number > leases.record;
                let is_next_bounded = is_in_ledger || (is_bounded && is_log_ahead);
                return self.renew(old, &ledger, is_next_bounded).await;
            }
            if stays {
                return Ok(Progress::Settled);
            }
        }

        let new = match wanted {
            Some(location) => Some(self.task.read_own_target(location).await?),
            None => None,
        };
        if let Some(new) = &new {
            self.check_holder(new, 0).await?;
        }

        let Some(ledger) = self.read_ledger(leases).await else { return Ok(Progress::Unfinished) };
        self.relocate(old.as_ref(), new.as_ref(), &ledger).await
    }

    /// Reads the log that the ledger names as `target`. If this node mounts that target at another
    /// path, its own path is used.
    async fn read_leased(&self, target: &str, known: u64) -> Result<Log, Failure> {
        let gone = |message: String| {
            let next = format!(
                "bring it back; only if it is gone for good, run `stampede backup abandon-leases \
                 '{target}'`"
            );
            Failure::new(Code::Failed, message, next)
        };

        let leased: Address = target.parse().map_err(gone)?;
        let location = match &self.task.settings.location {
            Some(own) if Address::resolve(own).await.is_same(&leased) => own,
            _ => &leased.location,
        };
        let log = Log::at(location).await.map_err(|failure| gone(failure.message))?;

        let is_elsewhere = !log.address.is_same(&leased);
        if is_elsewhere && leased.is_bucket() {
            // The endpoint differs, but may be another name of the same store. It counts as the
            // same store only if it has the lease record that the ledger knows.
            if !log.has_record(known, &leased).await? {
                return Err(gone(format!(
                    "the lease in {location} was taken at another S3 endpoint, and this node's \
                     AWS_ENDPOINT_URL leads to a store that lacks it"
                )));
            }
        } else if is_elsewhere {
            return Err(gone(format!(
                "{location} is not the folder that has the lease: it is a copy, a new one, or not \
                 mounted"
            )));
        }

        self.check_holder(&log, known).await?;
        Ok(log)
    }

    /// Checks that this cluster may append to `log`. `known` is the number of the last record of
    /// `log` that the ledger knows, or 0.
    async fn check_holder(&self, log: &Log, known: u64) -> Result<(), Failure> {
        self.task.halt_if_restored(log)?;

        if let Some(damage) = log.damage.clone().filter(|_| log.last_number > known) {
            let next = "it may be a restore record: make sure that no restore took place, and then \
                        remove that object";
            return Err(Failure::new(Code::VerificationFailed, damage, next));
        }

        // Refuse a target that belongs to an unrelated cluster. Skip this check if the ledger has a
        // lease here but the log has lost its records. Only the owner file is then left, and after
        // a restore that file may name this cluster's predecessor.
        if (log.newest.is_some() || known == 0)
            && let Some(other) =
                unrelated_owner(log, &BTreeSet::from([self.task.cluster_id()])).await
        {
            let message = format!("{} belongs to cluster {other}", log.address.location);
            return Err(Failure::new(Code::RefusedForSafety, message, OTHER_CLUSTER_ADVICE));
        }

        self.task.check_record(log).await
    }

    /// Returns `None` if this node cannot read, or the ledger's leases are no longer `expected`.
    async fn read_ledger(&self, expected: &SerialLeases) -> Option<Ledger> {
        let read =
            self.task.node.read(Consistency::Linearizable, CALL_DEADLINE_DEFAULT).await.ok()?;
        let totals = read.view.totals().ok()?;
        let mut series = read.view.all_series().ok()?;
        series.sort_by_key(|series| series.opened);

        let point = HistoryPoint {
            log_index: read.index,
            audit_head: read.view.meta().audit_head.to_string(),
        };
        let knows_all_series = !totals.is_restored() || totals.recovery.terms.knows_all_series;
        let ledger = Ledger { leases: totals.recovery.leases, series, knows_all_series, point };

        (ledger.leases == *expected && self.task.node.replica().leader_term().is_some())
            .then_some(ledger)
    }

    async fn renew(
        &self,
        log: &Log,
        ledger: &Ledger,
        is_bounded: bool,
    ) -> Result<Progress, Failure> {
        debug_assert!(
            !is_bounded
                || log.last_number == ledger.leases.record
                || log.newest.as_ref().is_some_and(|previous| previous.is_bounded),
            "a bounded record follows one that is bounded or is in the ledger"
        );

        require_conditional_writes(log).await?;
        let (record, ceilings) = self.record(log, None, ledger);
        let record = Record { is_bounded, ..record };
        let appended = log.append(record, ledger.leases.record, Writes::Conditional).await?;
        let Some(number) = appended else { return Ok(Progress::Unfinished) };

        self.commit(ledger, Some((&log.address, number)), ceilings).await
    }

    /// Moves the lease: starts it in `new`, and ends it in `old` with a record that names `new`.
    async fn relocate(
        &self,
        old: Option<&Log>,
        new: Option<&Log>,
        ledger: &Ledger,
    ) -> Result<Progress, Failure> {
        // The old target needs no conditional writes, because its last record promises nothing.
        let old_writes = match old {
            Some(old) => Some((old, old.probe().await?)),
            None => None,
        };

        let mut target = None;
        let mut ceilings = Vec::new();
        if let Some(new) = new {
            require_conditional_writes(new).await?;
            let record;
            (record, ceilings) = self.record(new, old, ledger);
            debug_assert!(!record.is_bounded, "a target bounds nothing until the ledger names it");
            let Some(number) = new.append(record, 0, Writes::Conditional).await? else {
                return Ok(Progress::Unfinished);
            };
            target = Some((&new.address, number));
        }

        if let Some((old, writes)) = old_writes {
            let (mut record, _) = self.record(old, None, ledger);
            record.continued_in = new.map(|new| new.address.clone());
            debug_assert!(!record.is_bounded, "the last record of a target promises nothing");
            if old.append(record, ledger.leases.record, writes).await?.is_none() {
                return Ok(Progress::Unfinished);
            }
        }

        self.commit(ledger, target, ceilings).await
    }

    /// Returns the next record for `log`, still unbounded, and the ledger's new ceilings. The
    /// record carries over the series and restores of both `log` and `earlier`.
    fn record(
        &self,
        log: &Log,
        earlier: Option<&Log>,
        ledger: &Ledger,
    ) -> (Record, Vec<LeasedSeries>) {
        let mut record = Record {
            knows_all_series: ledger.knows_all_series,
            revision: ledger.leases.revision,
            history: Some(ledger.point.clone()),
            ..Record::new(&self.task.cluster_id(), &log.address)
        };

        for before in earlier.into_iter().chain([log]).filter_map(|log| log.newest.as_ref()) {
            record::raise(&mut record.series, before.series.iter().cloned());
            record::add_restores(&mut record.restores, &before.restores);
        }

        let mut ceilings = Vec::new();
        for series in &ledger.series {
            let ceiling = self.next_ceiling(series);
            debug_assert!(ceiling >= series.recovery.ceiling, "a renewal lowers no ceiling");
            ceilings.push(LeasedSeries { terms: terms_of(series), ceiling });
        }
        record::raise(&mut record.series, ceilings.iter().cloned());

        (record, ceilings)
    }

    async fn commit(
        &self,
        ledger: &Ledger,
        target: Option<(&Address, u64)>,
        ceilings: Vec<LeasedSeries>,
    ) -> Result<Progress, Failure> {
        debug_assert!(
            target.is_some() || ceilings.is_empty(),
            "a ceiling is recorded in a target before the ledger takes it"
        );

        let change = LeaseChange {
            revision: ledger.leases.revision,
            target: target.map(|(address, _)| address.to_string().into()),
            record: target.map_or(0, |(_, number)| number),
            ceilings: ceilings.iter().map(|series| (series.terms.code(), series.ceiling)).collect(),
        };
        let location = change.target.clone().unwrap_or_default();
        let record = change.record;

        let submitted = self.task.node.set_leases(change, CALL_DEADLINE_DEFAULT).await;
        let submitted = submitted.map_err(|error| {
            let message = format!("the ledger did not take the lease: {error}");
            Failure::new(Code::Failed, message, "see `stampede status`")
        })?;

        if submitted.replies.iter().all(|reply| matches!(reply.outcome, Outcome::Recovery(_))) {
            tracing::info!(
                event = "lease_changed",
                location = &*location,
                record,
                "the serial lease has changed"
            );
            warn_of_other_endpoint(&ledger.leases).await;
        }
        Ok(Progress::Unfinished)
    }
}

/// Warns if the lease has moved to another S3 endpoint. An up-to-date mirror cannot be told from
/// another name of the same store. If the new endpoint is a mirror, the original store still shows
/// ceilings that the cluster no longer obeys.
async fn warn_of_other_endpoint(before: &SerialLeases) {
    let former = before.target.as_deref().and_then(|text| text.parse::<Address>().ok());
    let Some(former) = former.filter(Address::is_bucket) else { return };
    if !Address::resolve(&former.location).await.is_same(&former) {
        tracing::warn!(
            event = "lease_endpoint_changed",
            location = former.to_string(),
            "if the former S3 endpoint is another store, restore from it only with \
             --distrust-leases"
        );
    }
}

async fn require_conditional_writes(log: &Log) -> Result<(), Failure> {
    if log.probe().await? == Writes::Conditional {
        return Ok(());
    }

    let message = format!("{} has no conditional writes, which leases need", log.address.location);
    Err(Failure::new(
        Code::Configuration,
        message,
        "use a store that has them, or turn backup.serial_leases off",
    ))
}
