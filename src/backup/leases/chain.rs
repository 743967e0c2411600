//! Chain of lease logs. When a lease moves to another target, the old target's log names the new
//! target. A restore starts at the targets that it knows, and follows these links. Reading the
//! chain writes nothing, so plans and rehearsals can read it too.

use std::collections::{BTreeSet, VecDeque};

use stampede_base::exit::Code;
use stampede_domain::recovery::SerialLeases;
use stampede_domain::series::SeriesTerms;

use super::address::Address;
use super::log::{Log, Writes};
use super::record::{self, LeasedSeries, Record, RestoreRecord};
use crate::catalog;
use crate::limits::LEASE_CHAIN_TARGETS_MAX;
use crate::location::Location;

/// The places from which a restore looks for leases.
#[derive(Debug, Clone)]
pub struct Search {
    /// The cluster whose history is restored.
    pub cluster_id: String,
    /// The target that is restored from, and any other targets of the old cluster.
    pub targets: Vec<Location>,
    /// The old cluster's leases, according to the newest surviving record. That record may be kept
    /// or discarded.
    pub known: SerialLeases,
    /// `backup.target` of the new cluster.
    pub own_target: Option<Location>,
    /// Earlier restores whose clusters, as the operator states, never issued a stamp.
    pub unused_restores: Vec<String>,
    /// The operator states that the cluster may have sold above the ceilings.
    pub distrusts_leases: bool,
}

impl Search {
    /// Returns the target that has the lease, according to the surviving records.
    fn known_address(&self) -> Option<Address> {
        self.known.target.as_deref()?.parse().ok()
    }
}

/// The reason why the lease logs do not prove that the old cluster sold only below the ceilings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Doubt {
    #[error("no target has a serial lease of this cluster")]
    NoLease,
    #[error("cluster {holder} was not bound by the leases in {target}")]
    Unbounded { target: String, holder: String },
    #[error("{target} is a copy of {original}, which may have later leases and cannot be read")]
    Copy { target: String, original: String },
    #[error("{target} counts as a copy: its cluster used another S3 endpoint (AWS_ENDPOINT_URL)")]
    OtherEndpoint { target: String },
    #[error("--distrust-leases was given")]
    Distrusted,
    #[error("the leases went on in {target}, whose lease log cannot be read or is gone")]
    Unreachable { target: String },
    #[error("{0}")]
    Damaged(String),
    #[error("{target} lacks lease records that the surviving history knows")]
    Lost { target: String },
    #[error(
        "the restore record cannot be written to {target}, so the old cluster could renew its \
         lease: {cause}"
    )]
    ReadOnly { target: String, cause: String },
    #[error(
        "{target} has no conditional writes, so the old cluster could overwrite the restore record"
    )]
    NoConditionalWrites { target: String },
}

/// A log of the chain.
pub(super) struct Link {
    pub(super) log: Log,
    /// Whether the target supports conditional writes, or why it cannot be written at all. It is
    /// `None` until [`Chain::probe`] has run.
    pub(super) writes: Option<Result<Writes, String>>,
}

pub struct Chain {
    pub(super) search: Search,
    pub(super) links: Vec<Link>,
    /// The new cluster's target. It is `None` if none is set, or if an unrelated cluster owns it.
    pub(super) own: Option<Address>,
    /// Warnings for the operator, such as the targets that were left out.
    pub notes: Vec<String>,
}

impl Chain {
    /// Reads every log that can be reached. An unreachable log adds a warning to `notes`, and may
    /// cause a [`Doubt`].
    pub async fn read(search: Search) -> Self {
        let mut lineage = BTreeSet::from([search.cluster_id.clone()]);
        let known = search.known_address();
        let mut queue: VecDeque<_> =
            search.targets.iter().cloned().chain(known.map(|known| known.location)).collect();
        // Read the new cluster's target last. Its owner counts as unrelated if it is not in
        // `lineage`, and `lineage` is complete only after the other logs have been read.
        let mut own_target = search.own_target.clone();
        let mut chain = Self { search, links: Vec::new(), own: None, notes: Vec::new() };
        let mut visited: Vec<Address> = Vec::new();
        while let Some(location) = queue.pop_front().or_else(|| own_target.take()) {
            let address = Address::resolve(&location).await;
            let is_own = chain.search.own_target.as_ref() == Some(&location);
            if visited.iter().any(|seen| seen.is_same(&address))
                || visited.len() == LEASE_CHAIN_TARGETS_MAX
            {
                continue;
            }
            visited.push(address);
            let log = match Log::at(&location).await {
                Ok(log) => log,
                Err(failure) if is_own && failure.code == Code::NotFound => continue,
                Err(failure) => {
                    chain.notes.push(format!(
                        "the lease log in {location} was not read: {}",
                        failure.message
                    ));
                    continue;
                }
            };
            if let Some(owner) = unrelated_owner(&log, &lineage).await {
                chain.notes.push(format!(
                    "{location} belongs to the unrelated cluster {owner}, and is left alone"
                ));
                if let Some(own) = &chain.search.own_target
                    && Address::resolve(own).await.is_same(&log.address)
                {
                    chain.search.own_target = None;
                }
                continue;
            }
            if let Some(record) = &log.newest {
                if record.is_bounded && record.target.lacks_endpoint() {
                    chain.notes.push(format!(
                        "the lease in {location} names no S3 endpoint, so a mirror is not \
                         recognised; restore from a mirror only with --distrust-leases"
                    ));
                }
                lineage.extend(record.lineage().cloned());
                let restore_targets =
                    record.restores.iter().filter_map(|restore| restore.backup_target.as_ref());
                queue.extend(
                    next_target(&log)
                        .into_iter()
                        .chain(restore_targets)
                        .map(|address| address.location.clone()),
                );
            }
            chain.links.push(Link { log, writes: None });
        }
        if let Some(own) = &chain.search.own_target {
            chain.own = Some(Address::resolve(own).await);
        }
        chain
    }

    /// Succeeds if the ceilings are proven. Until [`Self::probe`] has run, this assumes that the
    /// restore record can be written to every target.
    pub fn proof(&self) -> Result<(), Doubt> {
        if let Some(damage) = self.links.iter().find_map(|link| link.log.damage.clone()) {
            return Err(Doubt::Damaged(damage));
        }
        let starts = self.links.iter().filter(|link| link.log.newest.is_some());
        let ends: Vec<_> = starts.map(|link| self.end_from(link)).collect::<Result<_, _>>()?;
        if ends.is_empty() {
            let known = self.search.known_address();
            return Err(known.map_or(Doubt::NoLease, |known| Doubt::Unreachable {
                target: known.location.to_string(),
            }));
        }
        ends.into_iter().try_for_each(|(link, record)| self.check_end(link, record))?;
        if self.search.distrusts_leases { Err(Doubt::Distrusted) } else { Ok(()) }
    }

    /// Follows the links from `start` to the last log, in which the lease holder renews its lease.
    fn end_from<'a>(&'a self, start: &'a Link) -> Result<(&'a Link, &'a Record), Doubt> {
        let mut link = start;
        for _ in 0..self.links.len() {
            let record = link.log.newest.as_ref().ok_or(Doubt::NoLease)?;
            let here = &link.log.address.location;
            let Some(next) = next_target(&link.log) else { return Ok((link, record)) };
            let found = self
                .links
                .iter()
                .find(|link| link.log.newest.is_some() && link.log.address.is_same(next));
            link = match found {
                Some(found) => found,
                None if self.is_unused(record) && !link.log.is_copy() => return Ok((link, record)),
                None if record.continued_in.is_some() => {
                    return Err(Doubt::Unreachable { target: next.location.to_string() });
                }
                None if next.is_bucket() && next.location == *here => {
                    return Err(Doubt::OtherEndpoint { target: here.to_string() });
                }
                None => {
                    return Err(Doubt::Copy {
                        target: here.to_string(),
                        original: next.location.to_string(),
                    });
                }
            };
        }
        // Two targets point at each other: the cluster was moving between them.
        let holder =
            start.log.newest.as_ref().map(|record| record.holder.clone()).unwrap_or_default();
        Err(Doubt::Unbounded { target: start.log.address.location.to_string(), holder })
    }

    fn check_end(&self, link: &Link, record: &Record) -> Result<(), Doubt> {
        let target = link.log.address.location.to_string();
        let known = &self.search.known;
        if !record.is_bounded && !self.is_unused(record) {
            return Err(Doubt::Unbounded { target, holder: record.holder.clone() });
        }
        // A lease record is written before the ledger changes, and stores the ledger's revision
        // from before that change. So the ledger may be one revision ahead of the record, provided
        // that the ledger still names this log. Otherwise, a higher revision means that an operator
        // has abandoned this log.
        let ledger_names_log = self.known_number(&link.log) > 0;
        let newest_revision = record.revision.saturating_add(u64::from(ledger_names_log));
        let is_outdated =
            record.holder == self.search.cluster_id && known.revision > newest_revision;
        if is_outdated || record.number < self.known_number(&link.log) {
            return Err(Doubt::Lost { target });
        }
        match &link.writes {
            None | Some(Ok(Writes::Conditional)) => Ok(()),
            Some(Ok(Writes::Plain)) => Err(Doubt::NoConditionalWrites { target }),
            Some(Err(cause)) => Err(Doubt::ReadOnly { target, cause: cause.clone() }),
        }
    }

    /// Whether the cluster that holds `record` was made by a restore with proven ceilings, and has
    /// issued no stamp.
    fn is_unused(&self, record: &Record) -> bool {
        let is_proven =
            |restore: &RestoreRecord| restore.cluster_id == record.holder && restore.was_proven;
        self.search.unused_restores.contains(&record.holder)
            && record.restores.iter().any(is_proven)
    }

    /// Returns the highest record number of `log` that the surviving history knows, or 0.
    pub(super) fn known_number(&self, log: &Log) -> u64 {
        let known = self.search.known_address();
        if known.is_some_and(|known| known.is_same(&log.address)) {
            self.search.known.record
        } else {
            0
        }
    }

    /// Returns every series that a log knows, oldest first, with its highest ceiling. A series that
    /// is not listed never had a lease.
    pub fn ceilings(&self) -> Vec<(SeriesTerms, u64)> {
        self.series().into_iter().map(|series| (series.terms, series.ceiling)).collect()
    }

    pub(super) fn series(&self) -> Vec<LeasedSeries> {
        let mut series = Vec::new();
        record::raise(&mut series, self.records().flat_map(|record| record.series.iter().cloned()));
        series
    }

    /// Whether the ceilings are proven, and the logs list every series that a lost history may have
    /// opened.
    pub fn knows_all_series(&self) -> bool {
        self.proof().is_ok() && self.records().all(|record| record.knows_all_series)
    }

    /// Returns the earlier restores, oldest first. They include those that made the restored
    /// cluster itself and its predecessors.
    pub fn restores(&self) -> Vec<RestoreRecord> {
        let mut restores = Vec::new();
        self.records().for_each(|record| record::add_restores(&mut restores, &record.restores));
        restores
    }

    /// Returns the targets that were read. Their archives and backups are evidence too.
    pub fn locations(&self) -> Vec<Location> {
        self.links.iter().map(|link| link.log.address.location.clone()).collect()
    }

    fn records(&self) -> impl Iterator<Item = &Record> {
        self.links.iter().filter_map(|link| link.log.newest.as_ref())
    }
}

/// Returns the next target of the chain: the target to which the lease moved from `log`, or else
/// the original target if `log` is a copy.
pub(super) fn next_target(log: &Log) -> Option<&Address> {
    let record = log.newest.as_ref()?;
    record.continued_in.as_ref().or_else(|| log.is_copy().then_some(&record.target))
}

/// Returns the id of the cluster that owns `log` or its target, if it is unrelated to `lineage`.
pub(super) async fn unrelated_owner(log: &Log, lineage: &BTreeSet<String>) -> Option<String> {
    match &log.newest {
        Some(record) => {
            record.lineage().all(|id| !lineage.contains(id)).then(|| record.holder.clone())
        }
        None => {
            let owner =
                super::log::in_time(&log.address.location, catalog::owner(&log.target)).await;
            owner.ok().map(|owner| owner.cluster_id).filter(|id| !lineage.contains(id))
        }
    }
}
