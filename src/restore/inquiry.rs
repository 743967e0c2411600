//! Search for all the evidence that a restore can reach: the backup targets, their lease logs, the
//! earlier restores that the logs record, and the old cluster's members.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use stampede_backup::leases::{Chain, Doubt, Heartbeat, RestoreRecord, Search};
use stampede_backup::location::Location;
use stampede_backup::target::Target;
use stampede_backup::{Observer, archive, catalog};
use stampede_base::clock;
use stampede_base::exit::{Code, Failure, counted};
use stampede_base::planted::RestoreBug;
use stampede_base::return_if_planted;

use super::evidence::Evidence;
use super::loss::Leases;
use super::old_members::{OldMember, still_running};
use super::target_history::TargetHistory;
use super::trail::Trail;
use super::{NewNode, Options, planted, survivor_restores};
use crate::limits::{RESTORE_ARCHIVE_SEGMENTS_TIMED, RESTORE_ARCHIVE_WAIT_MAX};

pub(super) struct Inquiry<'a> {
    /// The cluster whose history is restored.
    pub(super) cluster_id: String,
    pub(super) options: &'a Options,
    pub(super) observer: &'a dyn Observer,
    pub(super) evidence: Evidence,
    /// The ids of earlier restores whose clusters never ran. Either the operator says so, or the
    /// restore did not finish.
    pub(super) unused_restores: Vec<String>,
    /// The old data directories that are read.
    survivors: Vec<PathBuf>,
    /// The earlier restores that are recorded in the old data directories.
    survivor_restores: Vec<RestoreRecord>,
    /// The targets that the operator named, and the targets that `survivor_restores` name.
    given: Vec<Location>,
    visited: Vec<Location>,
    /// The last log index of each archive, when it was first seen.
    archives: Vec<(Location, Option<u64>)>,
    /// The earlier restores whose archives were read in full.
    archived_restores: BTreeSet<String>,
    /// The targets with sales that are not kept, by the id of their cluster.
    targets_with_sales: BTreeMap<String, Location>,
}

impl<'a> Inquiry<'a> {
    pub(super) fn new(cluster_id: &str, options: &'a Options, observer: &'a dyn Observer) -> Self {
        Self {
            cluster_id: cluster_id.to_owned(),
            options,
            observer,
            evidence: Evidence::about(cluster_id),
            unused_restores: options.unused_restores.clone(),
            survivors: Vec::new(),
            survivor_restores: Vec::new(),
            given: Vec::new(),
            visited: Vec::new(),
            archives: Vec::new(),
            archived_restores: BTreeSet::new(),
            targets_with_sales: BTreeMap::new(),
        }
    }

    pub(super) fn open(&self, location: &Location) -> Result<Target, Failure> {
        Ok(Target::open(location)?.with_identities(self.options.identities.clone()))
    }

    /// Reads the restore records in an old data directory. Call it before [`Self::follow_leases`].
    pub(super) fn read_restore_records(&mut self, dir: &Path) {
        self.survivors.push(dir.to_owned());
        match survivor_restores::read(dir) {
            Ok(restores) => {
                self.given
                    .extend(restores.iter().filter_map(RestoreRecord::backup_location).cloned());
                self.survivor_restores.extend(restores);
            }
            Err(cause) => {
                self.note_unreadable(&cause);
                self.evidence.note_unknown_restore();
            }
        }
    }

    pub(super) fn record_in_survivors(&self, restore: &RestoreRecord) {
        for problem in
            self.survivors.iter().filter_map(|dir| survivor_restores::add(dir, restore).err())
        {
            self.observer.note(&format!("warning: {problem}"));
        }
    }

    /// Remembers where the target's archive ends, so that [`Self::check_stopped`] can tell whether
    /// it has grown. Returns whether the archive has a segment.
    pub(super) async fn watch(&mut self, target: &Target) -> Result<bool, Failure> {
        let end = archive_end(target).await?;
        let location = absolute(target.location());
        if self.archives.iter().all(|(known, _)| *known != location) {
            self.archives.push((location, end));
        }
        Ok(end.is_some())
    }

    /// Reads a target that the operator has named. Fails unless the old cluster owns the target.
    pub(super) async fn read_given(
        &mut self,
        target: &Target,
        kept: &Trail<'_>,
        work_dir: &Path,
    ) -> Result<(), Failure> {
        let owner = catalog::owner(target).await?;
        if owner.cluster_id != self.cluster_id {
            let message = format!(
                "{target} holds cluster {}, not cluster {}",
                owner.cluster_id, self.cluster_id
            );
            return Err(Failure::new(
                Code::RefusedForSafety,
                message,
                "pass the old cluster's backup.target",
            ));
        }
        self.given.push(absolute(target.location()));
        self.visited.push(absolute(target.location()));
        self.read(&TargetHistory { target, owner: &owner, kept, work_dir, observer: self.observer })
            .await
    }

    async fn read(&mut self, history: &TargetHistory<'_>) -> Result<(), Failure> {
        let target = history.target;
        let cluster_id = &history.owner.cluster_id;
        let has_archive = self.watch(target).await?;
        let before = self.evidence.discarded.payments;
        let sales_before = self.evidence.sales;
        let read = history.read(&mut self.evidence).await;
        // Sales that were seen count even if the rest of the target cannot be read.
        if self.evidence.sales > sales_before {
            self.targets_with_sales.insert(cluster_id.clone(), target.location().clone());
        }

        let problems = read?;
        if has_archive && problems.is_empty() {
            self.archived_restores.insert(cluster_id.clone());
        }
        problems
            .iter()
            .for_each(|problem| self.note_unreadable(&format!("in {target}, {problem}")));
        let payments = self.evidence.discarded.payments - before;
        if payments > 0 {
            let payments = counted(payments, "payment");
            self.observer.note(&format!(
                "warning: {target} has {payments} of cluster {cluster_id} that will not be kept"
            ));
        }
        Ok(())
    }

    fn note_unreadable(&mut self, cause: &str) {
        self.observer.note(&format!(
            "warning: {cause}; sales, rotations and revocations in those records stay unknown"
        ));
        self.evidence.note_unreadable(cause);
    }

    /// Reads the logs of serial leases, and the history of each backup target that they name, until
    /// no new target appears.
    ///
    /// The loop's last pass reads only the logs, so the returned chain is fresh. This matters
    /// because `Chain::take` later fails if a log has changed since it was read.
    pub(super) async fn follow_leases(
        &mut self,
        own_target: Option<&Location>,
        kept: &Trail<'_>,
        work_dir: &Path,
    ) -> Result<Chain, Failure> {
        loop {
            let chain = Chain::read(Search {
                cluster_id: self.cluster_id.clone(),
                targets: self.given.clone(),
                known: self.evidence.leases.clone(),
                own_target: own_target.cloned(),
                unused_restores: self.unused_restores.clone(),
                distrusts_leases: self.options.distrusts_leases,
            })
            .await;
            let mut unread = chain.locations();
            unread.retain(|location| !self.visited.contains(location));
            if unread.is_empty() {
                self.check_unused_are_known(&chain)?;
                return Ok(chain);
            }
            for location in unread {
                match self.read_found(&location, &chain, kept, work_dir).await {
                    Err(failure) if failure.code == Code::RefusedForSafety => return Err(failure),
                    Err(failure) => self.note_unreadable(&failure.message),
                    Ok(()) => {}
                }
                self.visited.push(location);
            }
        }
    }

    async fn read_found(
        &mut self,
        location: &Location,
        chain: &Chain,
        kept: &Trail<'_>,
        work_dir: &Path,
    ) -> Result<(), Failure> {
        let target = self.open(location)?;
        let owner = match catalog::owner(&target).await {
            Err(failure)
                if failure.code == Code::NotFound && archive_end(&target).await?.is_none() =>
            {
                return Ok(());
            }
            owner => owner?,
        };
        let history = TargetHistory {
            target: &target,
            owner: &owner,
            kept,
            work_dir,
            observer: self.observer,
        };
        if self.unused_restores.contains(&owner.cluster_id) {
            let mut own_evidence = Evidence::about(&owner.cluster_id);
            history.read(&mut own_evidence).await?;
            return check_unused(&own_evidence, &history);
        }
        // Skip the old cluster's predecessors. The restore that made the old cluster has already
        // accounted for their sales.
        let is_earlier = self
            .earlier_restores(chain)
            .iter()
            .any(|restore| restore.cluster_id == owner.cluster_id);
        if owner.cluster_id == self.cluster_id || is_earlier {
            self.read(&history).await
        } else {
            Ok(())
        }
    }

    /// Returns every known restore, oldest first.
    fn restores(&self, chain: &Chain) -> Vec<RestoreRecord> {
        let mut restores = chain.restores();
        for restore in &self.survivor_restores {
            if restores.iter().all(|known| known.cluster_id != restore.cluster_id) {
                restores.push(restore.clone());
            }
        }
        restores
    }

    /// Returns the restores since the old cluster was made, including the unused ones.
    fn earlier_restores(&self, chain: &Chain) -> Vec<RestoreRecord> {
        let mut restores = self.restores(chain);
        let made_at = restores.iter().position(|restore| restore.cluster_id == self.cluster_id);
        restores.drain(..made_at.map_or(0, |nth| nth + 1));
        if RestoreBug::IgnoreEarlierRestore.is_active() { Vec::new() } else { restores }
    }

    fn check_unused_are_known(&self, chain: &Chain) -> Result<(), Failure> {
        let restores = self.restores(chain);
        let is_known = |id: &&String| {
            **id != self.cluster_id && restores.iter().any(|restore| restore.cluster_id == **id)
        };
        self.options.unused_restores.iter().find(|id| !is_known(id)).map_or(Ok(()), |id| {
            let message = format!("no target knows of an earlier restore that made cluster {id}");
            Err(Failure::new(
                Code::NotFound,
                message,
                "give --unused-restore the cluster_id that the restore printed",
            ))
        })
    }

    /// Returns what the lease logs prove.
    pub(super) fn lease_findings(&mut self, chain: &Chain) -> Leases {
        chain.notes.iter().for_each(|note| self.observer.note(&format!("warning: {note}")));
        let restores = self.earlier_restores(chain);
        let is_unused = |it: &RestoreRecord| self.unused_restores.contains(&it.cluster_id);
        let mut doubt = chain.proof().err().map(|doubt| doubt.to_string());
        // If an unused restore had no proven ceilings, its first lease was derived from floors that
        // the operator gave. The operator may now be repeating the restore to correct those floors,
        // so that lease proves nothing.
        if let Some(unused) =
            restores.iter().find(|restore| is_unused(restore) && !restore.was_proven)
        {
            doubt.get_or_insert_with(|| {
                format!("the unused restore {} had no proven ceilings", unused.cluster_id)
            });
        }
        let logged = chain.restores();
        let is_logged = |restore: &RestoreRecord| {
            logged.iter().any(|known| known.cluster_id == restore.cluster_id)
        };
        if let Some(unlogged) =
            restores.iter().find(|restore| !is_unused(restore) && !is_logged(restore))
        {
            doubt.get_or_insert_with(|| {
                format!("no lease log knows the earlier restore {}", unlogged.cluster_id)
            });
        }
        // The ceilings cover an earlier restore's sales only if they were proven at every later
        // restore, including this one.
        let is_bounded = |nth: usize| {
            doubt.is_none() && restores[nth + 1..].iter().all(|later| later.was_proven)
        };
        let used = || restores.iter().enumerate().filter(|(_, restore)| !is_unused(restore));
        let unknown = used().filter(|(nth, restore)| {
            !is_bounded(*nth) && !self.archived_restores.contains(&restore.cluster_id)
        });
        let unknown_restores = unknown.map(|(_, restore)| restore.cluster_id.clone()).collect();
        let earlier: Vec<_> = used().map(|(_, restore)| restore.clone()).collect();
        if let Some(last) = earlier.last()
            && let Some(location) = last.backup_location()
        {
            let cluster_id = &last.cluster_id;
            self.observer.note(&format!(
                "warning: an earlier restore continued this history as cluster {cluster_id}; if \
                 that has sold, restore its target instead: {location}"
            ));
        }
        match chain.proof() {
            Err(doubt @ Doubt::Damaged(_)) => self.evidence.note_unreadable(&doubt.to_string()),
            Err(doubt @ Doubt::Unreachable { .. }) if !earlier.is_empty() => {
                self.evidence.note_unreadable(&doubt.to_string())
            }
            Ok(()) | Err(_) => {}
        }
        if let Some((source, _)) = self.archives.first()
            && !chain.locations().contains(source)
        {
            self.evidence.note_unreadable(&format!(
                "the lease log in {source}, which lists earlier restores, was not read"
            ));
        }
        let target_with_later_sales = earlier
            .iter()
            .rev()
            .find_map(|restore| self.targets_with_sales.get(&restore.cluster_id).cloned());
        Leases {
            target_with_later_sales,
            ceilings: planted::rewind_ceilings(chain.ceilings(), chain),
            doubt,
            knows_all_series: chain.knows_all_series(),
            earlier,
            unknown_restores,
        }
    }

    /// Checks that neither the old cluster nor an earlier restore shows a sign of life.
    pub(super) async fn check_stopped(&self, node: &NewNode, chain: &Chain) -> Result<(), Failure> {
        let mut members = self.evidence.members.clone();
        members.extend(
            self.restores(chain)
                .iter()
                .flat_map(|restore| OldMember::listed(&restore.cluster_id, &restore.members)),
        );
        node.probe.check_stopped(&members, self.observer).await?;
        return_if_planted!(RestoreBug::IgnoreLiveMembers.is_active(), Ok(()));
        self.check_archives_stopped().await?;
        self.check_heartbeats_stopped(chain).await
    }

    async fn check_heartbeats_stopped(&self, chain: &Chain) -> Result<(), Failure> {
        for location in chain.locations() {
            let target = self.open(&location)?;
            let next = Heartbeat::wait_for_next(&target, self.observer).await?;
            if let Some(Heartbeat { cluster_id, node_id, .. }) = next {
                return Err(still_running(format!(
                    "cluster {cluster_id} is still running: its node {node_id} has just written \
                     to {location}"
                )));
            }
        }
        Ok(())
    }

    /// Checks that no archive has grown. A cluster of release 0.3.0 writes no heartbeat, so a
    /// growing archive is its only sign of life in the target.
    async fn check_archives_stopped(&self) -> Result<(), Failure> {
        for (location, before) in &self.archives {
            let target = self.open(location)?;
            // Wait until the next segment is overdue. A small restore could otherwise end before a
            // running cluster writes that segment.
            let written_at =
                archive::last_written_at(&target, RESTORE_ARCHIVE_SEGMENTS_TIMED).await?;
            tokio::time::sleep(until_overdue(&written_at, clock::unix_ms())).await;
            if archive_end(&target).await? > *before {
                let message = format!(
                    "the archive in {location} grew during the restore, so its cluster is still \
                     running"
                );
                return Err(still_running(message));
            }
        }
        Ok(())
    }

    /// Warns if the new node reuses an old cluster's target or an earlier restore's members.
    pub(super) fn warn_of_configuration(&self, node: &NewNode, chain: &Chain) {
        if let Some(own) = node.backup_target.as_ref().map(absolute)
            && self.archives.iter().any(|(old, _)| *old == own)
        {
            self.observer.note(&format!(
                "warning: backup.target is still {own}, which belongs to an old cluster, so the \
                 new one can take no backup; set a new location on every node before you start \
                 them"
            ));
        }
        let addresses = || node.members.iter().map(|member| &member.peer_address);
        let is_same_cluster = |restore: &RestoreRecord| {
            !self.unused_restores.contains(&restore.cluster_id)
                && !self.archived_restores.contains(&restore.cluster_id)
                && addresses().eq(restore.members.iter().map(|member| &member.peer_address))
        };
        if node.members.len() > 1 && self.earlier_restores(chain).iter().any(is_same_cluster) {
            self.observer.note(
                "warning: an earlier restore had these members too. Only one node is restored: if \
                 you ran this on another, empty that node's data directory, and keep this one",
            );
        }
    }

    /// Whether a target of the old cluster, or of an earlier restore, was read.
    pub(super) fn has_read_a_target(&self) -> bool {
        !self.archives.is_empty()
    }
}

/// Makes a folder's path absolute, so that it can be compared with the paths in the lease logs.
fn absolute(location: &Location) -> Location {
    match location {
        Location::Folder(path) => {
            Location::Folder(std::path::absolute(path).unwrap_or_else(|_| path.clone()))
        }
        Location::S3 { .. } => location.clone(),
    }
}

async fn archive_end(target: &Target) -> Result<Option<u64>, Failure> {
    Ok(archive::segments(target).await?.iter().map(|segment| segment.last_index).max())
}

/// Returns the time until the archive has gone two intervals without a new segment. The interval is
/// estimated as the shortest time between two segments, because an idle cluster skips intervals.
fn until_overdue(written_at_ms: &[u64], now_ms: u64) -> Duration {
    let interval_ms =
        written_at_ms.windows(2).map(|pair| pair[0].abs_diff(pair[1])).min().unwrap_or_default();
    let two_intervals_ms = interval_ms.saturating_mul(2);
    let last_written_ms = written_at_ms.iter().max();
    let overdue_at_ms = last_written_ms.map_or(0, |last| last.saturating_add(two_intervals_ms));
    let wait_ms = overdue_at_ms.saturating_sub(now_ms).min(two_intervals_ms);
    Duration::from_millis(wait_ms).min(RESTORE_ARCHIVE_WAIT_MAX)
}

/// Refuses `--unused-restore` for a cluster whose own records show a sale or a stamping.
fn check_unused(own_evidence: &Evidence, history: &TargetHistory<'_>) -> Result<(), Failure> {
    if !own_evidence.has_issued_since_restore {
        return Ok(());
    }
    let target = history.target;
    let id = &history.owner.cluster_id;
    let message =
        format!("cluster {id} is not an unused restore: {target} records that it issued stamps");
    Err(Failure::new(
        Code::RefusedForSafety,
        message,
        format!("leave out --unused-restore, or restore from {target}"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_archive_is_waited_for() {
        let wait_ms =
            |written_at_ms: &[u64], now_ms| until_overdue(written_at_ms, now_ms).as_millis();
        assert_eq!([wait_ms(&[], 5), wait_ms(&[5], 5), wait_ms(&[0, 10_000], 30_000)], [0; 3]);
        assert_eq!(wait_ms(&[0, 10_000, 70_000], 73_000), 17_000);
        assert_eq!(wait_ms(&[90_000, 91_000], 0), 2_000, "the target's clock is ahead");
        assert_eq!(wait_ms(&[0, 3_600_000], 3_600_000), RESTORE_ARCHIVE_WAIT_MAX.as_millis());
    }
}
