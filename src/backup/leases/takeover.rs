//! Takeover of the lease by a restore. It writes a restore record to every log of the chain, and
//! the new cluster's first lease to that cluster's own target.
//!
//! The logs in which an old cluster renews its lease are written first. If the restore is then
//! interrupted, the chain ends in a target without a log, and so proves no ceiling.

use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_domain::recovery::LeaseChange;
use stampede_domain::series::SeriesTerms;

use super::address::Address;
use super::chain::{Chain, Link, next_target};
use super::log::{Log, Writes};
use super::record::{self, LeasedSeries, Record, RestoreRecord};
use super::sizing::Stock;
use crate::manifest::Member;

/// The cluster that a restore makes.
#[derive(Debug, Clone)]
pub struct Successor {
    pub cluster_id: String,
    pub cluster_name: String,
    pub members: Vec<Member>,
    /// Every series of its ledger, oldest first.
    pub series: Vec<SuccessorSeries>,
    /// The value of `knows_all_series` in the new cluster's `RecoveryTerms`.
    pub knows_all_series: bool,
    /// The lease revision of the new cluster's ledger after `RecoveryCommand::Begin`.
    pub revision: u64,
    /// The value of `backup.lease_stamps_min`, or `None` if serial leases are off.
    pub lease_stamps: Option<u64>,
}

#[derive(Debug, Clone)]
pub struct SuccessorSeries {
    pub terms: SeriesTerms,
    /// The first number after the restore's gap.
    pub next_number: u64,
    pub reserved: u64,
}

#[derive(Debug, Clone, Default)]
pub struct Takeover {
    /// The new cluster's first lease. The caller must add it to the ledger before the cluster
    /// starts, because the target already promises that the cluster obeys these ceilings.
    pub lease: Option<LeaseChange>,
    /// The targets to which the restore record was written.
    pub recorded_in: Vec<String>,
    /// Warnings for the operator, such as why a target has no restore record.
    pub notes: Vec<String>,
}

impl Chain {
    /// Tests whether each target is writable and supports conditional writes. [`Self::proof`] uses
    /// the results. The test writes one small object to each target, and creates the new cluster's
    /// folder.
    pub async fn probe(&mut self) {
        if let Some(location) = self.own.as_ref().map(|own| own.location.clone())
            && self.own_link().is_none()
        {
            match Log::create_at(&location, None).await {
                // Add the log to the chain only if it is empty. If it has records, the chain has
                // not checked them, and they may belong to an unrelated cluster.
                Ok(log) if log.last_number == 0 => {
                    self.own = Some(log.address.clone());
                    self.links.push(Link { log, writes: None });
                }
                Ok(_) => {}
                Err(failure) => self
                    .notes
                    .push(format!("the new cluster's target was not opened: {}", failure.message)),
            }
        }
        for link in &mut self.links {
            link.writes = Some(link.log.probe().await.map_err(|failure| failure.message));
        }
    }

    /// Writes the restore record to every target that [`Self::probe`] found writable.
    ///
    /// # Errors
    /// A log has changed since it was read, or a write failed on which the proof or the first lease
    /// depends. The restore must not complete then.
    pub async fn take(&self, successor: &Successor) -> Result<Takeover, Failure> {
        let is_proven = self.proof().is_ok();
        let own = self.own_link();
        let is_own = |link: &Link| own.is_some_and(|own| std::ptr::eq(own, link));
        let has_lease = own.is_some_and(|own| own.writes == Some(Ok(Writes::Conditional)));
        let lease = successor.lease_stamps.filter(|_| has_lease);
        let mut takeover = Takeover::default();
        if successor.lease_stamps.is_some() && !has_lease {
            let note = "the new cluster starts without a serial lease: its backup.target takes no \
                        conditional write";
            takeover.notes.push(note.to_owned());
        }
        let first_lease: Vec<_> =
            successor.series.iter().map(|series| series.leased(lease.unwrap_or(0))).collect();
        let mut series = self.series();
        let mut restores = self.restores();
        record::raise(&mut series, first_lease.iter().cloned());
        restores.push(self.restore_record(successor, is_proven));
        let mut links: Vec<_> = self.links.iter().collect();
        links.sort_by_key(|link| {
            let has_current_lease = link.log.newest.is_some() && next_target(&link.log).is_none();
            (!has_current_lease, !is_own(link))
        });
        for link in links {
            let log = &link.log;
            let location = &link.log.address.location;
            let record = Record {
                is_bounded: is_own(link) && lease.is_some(),
                knows_all_series: successor.knows_all_series,
                continued_in: self.own.clone().filter(|_| !is_own(link)),
                revision: successor.revision,
                series: series.clone(),
                restores: restores.clone(),
                ..Record::new(&successor.cluster_id, &log.address)
            };
            let is_bounded = record.is_bounded;
            let written =
                match link.writes.clone().unwrap_or_else(|| Err("it was not probed".to_owned())) {
                    Ok(writes) => log.append(record, self.known_number(log), writes).await,
                    Err(cause) => {
                        takeover.notes.push(format!(
                            "the restore record was not written to {location}: {cause}"
                        ));
                        continue;
                    }
                };
            match written {
                Ok(Some(number)) => {
                    takeover.recorded_in.push(location.to_string());
                    if is_bounded {
                        takeover.lease =
                            Some(change(successor, &log.address, number, &first_lease));
                    }
                }
                Ok(None) => return Err(overtaken(log)),
                Err(failure) if is_bounded || is_proven => return Err(failure),
                Err(failure) => takeover.notes.push(format!(
                    "the restore record was not written to {location}: {}",
                    failure.message
                )),
            }
        }
        Ok(takeover)
    }

    fn own_link(&self) -> Option<&Link> {
        self.own
            .as_ref()
            .and_then(|own| self.links.iter().find(|link| link.log.address.is_same(own)))
    }

    pub fn restore_record(&self, successor: &Successor, was_proven: bool) -> RestoreRecord {
        RestoreRecord {
            cluster_id: successor.cluster_id.clone(),
            cluster_name: successor.cluster_name.clone(),
            from_cluster_id: self.search.cluster_id.clone(),
            at_ms: clock::unix_ms(),
            was_proven,
            floors: successor
                .series
                .iter()
                .map(|series| (series.terms.code().to_string(), series.next_number))
                .collect(),
            backup_target: self.own.clone(),
            members: successor.members.clone(),
        }
    }
}

impl SuccessorSeries {
    fn leased(&self, stamps: u64) -> LeasedSeries {
        let stock = Stock {
            next_number: self.next_number,
            reserved: self.reserved,
            end_number: self.terms.end_number(),
        };
        LeasedSeries { terms: self.terms.clone(), ceiling: stock.ceiling(stamps) }
    }
}

fn change(
    successor: &Successor,
    target: &Address,
    record: u64,
    series: &[LeasedSeries],
) -> LeaseChange {
    let ceilings = series.iter().map(|series| (series.terms.code(), series.ceiling)).collect();
    LeaseChange {
        revision: successor.revision,
        target: Some(target.to_string().into()),
        record,
        ceilings,
    }
}

fn overtaken(log: &Log) -> Failure {
    let message = format!(
        "the lease log in {} changed meanwhile: a cluster or another restore is using it",
        log.address.location
    );
    Failure::new(
        Code::RefusedForSafety,
        message,
        "stop the old cluster and any other restore, and repeat the command",
    )
}
