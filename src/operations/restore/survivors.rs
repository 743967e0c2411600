//! Recovery from the data directories that survive a lost majority or a fork.
//!
//! Only entries that a survivor knows to be committed are kept. A later leader may have replaced
//! any other, and given its serial numbers to different orders. Every record that is not kept,
//! of whichever history, is evidence against a floor.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::rebuild::{Rebuild, RestorePoint};
use super::trail::Relation;
use super::{Floors, LaterRecords, Loss, NewNode, Restored, source_failure};
use crate::operations::backup::{Amount, Observer};
use crate::operations::exit::{Code, Failure};
use crate::proto::storage::{Fork, Integrity};
use crate::storage::StorageError;
use crate::storage::log::integrity;
use crate::storage::offline::StoppedNode;

pub struct Survivor {
    pub dir: PathBuf,
    pub node: StoppedNode,
}

impl Survivor {
    pub(super) fn committed_index(&self) -> u64 {
        self.node.committed.position().index
    }

    pub(super) fn failure(&self, error: &StorageError) -> Failure {
        let failure = source_failure(error);
        Failure { message: format!("{}: {}", self.dir.display(), failure.message), ..failure }
    }
}

/// Locked data directories of one cluster, whatever their histories.
pub(crate) struct Directories {
    /// The first knows the most.
    pub(crate) all: Vec<Survivor>,
    /// The `INTEGRITY` file of each. An unreadable one does not prevent a recovery that seals.
    pub(crate) integrity: Vec<(PathBuf, Result<Integrity, StorageError>)>,
}

impl Directories {
    /// Leaves out repetitions. A directory that is named twice would fail on its own lock.
    pub(super) fn distinct(dirs: &[PathBuf]) -> Vec<&PathBuf> {
        let mut seen = BTreeSet::new();
        dirs.iter().filter(|dir| seen.insert(canonical(dir))).collect()
    }

    pub(super) async fn open(dirs: &[PathBuf]) -> Result<Self, Failure> {
        let (mut all, mut integrity) = (Vec::new(), Vec::new());
        for dir in Self::distinct(dirs) {
            let node = StoppedNode::open(dir).await.map_err(|error| match error {
                StorageError::Unusable(_) => source_failure(&error),
                _ => Failure { message: format!("{}: {error}", dir.display()), ..source_failure(&error) },
            })?;
            all.push(Survivor { dir: dir.clone(), node });
            integrity.push((dir.clone(), integrity::read(dir)));
        }
        all.sort_by_key(|survivor| std::cmp::Reverse((survivor.committed_index(), survivor.node.last_index())));
        for other in all.iter().skip(1) {
            let (ours, theirs) = (&all[0].node.identity.cluster_id, &other.node.identity.cluster_id);
            if ours != theirs {
                let message = format!("{} belong to different clusters, {ours} and {theirs}", both(&all[0], other));
                return Err(Failure::new(
                    Code::RefusedForSafety,
                    message,
                    "pass only the directories of the cluster to recover",
                ));
            }
        }
        Ok(Self { all, integrity })
    }

    /// Returns a directory whose node knew of a fork, and its evidence.
    pub(crate) fn recorded_fork(&self) -> Option<(&Path, &Fork)> {
        self.integrity.iter().find_map(|(dir, read)| Some((dir.as_path(), read.as_ref().ok()?.fork.as_ref()?)))
    }

    /// Whether no node knew of a fork, or was still in repair.
    fn are_trusted(&self) -> bool {
        let is_trusted = |it: &Integrity| it.fork.is_none() && it.repairs.iter().all(|repair| repair.finished_at_ms.is_some());
        self.integrity.iter().all(|(_, read)| read.as_ref().is_ok_and(is_trusted))
    }

    /// Checks that everything is readable that could contradict a floor.
    pub(super) fn check_readable(&self) -> Result<(), Failure> {
        let (message, next) = if let Some(damaged) = self.all.iter().find(|survivor| survivor.node.log_error.is_some()) {
            (
                format!("a floor cannot be checked against the unreadable log in {}", damaged.dir.display()),
                "run `stampede repair log`, or leave out --floor to seal the series",
            )
        } else if let Some((dir, _)) = self.integrity.iter().find(|(_, read)| read.is_err()) {
            (
                format!(
                    "a floor cannot be checked, because the unreadable INTEGRITY file in {} may record a fork",
                    dir.display()
                ),
                "leave out --floor to seal the series",
            )
        } else {
            return Ok(());
        };
        Err(Failure::new(Code::RefusedForSafety, message, next))
    }
}

fn canonical(dir: &Path) -> PathBuf {
    dir.canonicalize().unwrap_or_else(|_| dir.to_owned())
}

fn both(one: &Survivor, other: &Survivor) -> String {
    format!("{} and {}", one.dir.display(), other.dir.display())
}

/// Stopped nodes of one cluster.
pub struct Survivors {
    /// Those with the history to keep come first, and the very first knows the most of it.
    directories: Directories,
    /// The number of those with the history to keep.
    kept: usize,
    /// The worst relation of a discarded history to the kept one.
    relation: Relation,
}

impl Survivors {
    /// Opens and locks the directories, of which there is at least one.
    ///
    /// # Errors
    /// A directory is in use or damaged, or two have different histories.
    pub async fn open(dirs: &[PathBuf]) -> Result<Self, Failure> {
        Self::open_discarding(dirs, &[]).await
    }

    /// Like [`Self::open`]. Each of `discarded` must have another history, which is given up.
    pub(crate) async fn open_discarding(dirs: &[PathBuf], discarded: &[PathBuf]) -> Result<Self, Failure> {
        if let Some(dir) = discarded.iter().find(|dir| dirs.iter().any(|kept| canonical(kept) == canonical(dir))) {
            let message = format!("{} is given with both --from and --discard", dir.display());
            return Err(Failure::new(Code::Usage, message, "use --from for the history to keep, and --discard for the others"));
        }
        let mut directories = Directories::open(&[dirs, discarded].concat()).await?;
        directories.all.sort_by_key(|survivor| !dirs.contains(&survivor.dir));
        let (kept, others) = directories.all.split_at(Directories::distinct(dirs).len());
        for (nth, one) in kept.iter().enumerate() {
            kept[nth + 1..].iter().try_for_each(|other| check_same_history(one, other))?;
        }
        let mut worst = Relation::OneHistory;
        for other in others {
            let relation =
                kept.iter().try_fold(Relation::OneHistory, |worst, one| one.overlap(other).map(|it| worst.max(it.relation)))?;
            if relation == Relation::OneHistory {
                let message = format!("{} have the same history, so there is none to discard", both(&kept[0], other));
                let next = format!("pass {} with --from; `stampede recover compare` shows the histories", other.dir.display());
                return Err(Failure::new(Code::RefusedForSafety, message, next));
            }
            worst = worst.max(relation);
        }
        Ok(Self { kept: kept.len(), directories, relation: worst })
    }

    /// Those with the history to keep.
    #[must_use]
    pub fn all(&self) -> &[Survivor] {
        &self.directories.all[..self.kept]
    }

    #[must_use]
    pub fn best(&self) -> &Survivor {
        &self.directories.all[0]
    }

    pub(crate) fn discarded(&self) -> &[Survivor] {
        &self.directories.all[self.kept..]
    }

    pub(crate) const fn directories(&self) -> &Directories {
        &self.directories
    }

    /// Whether the intact survivors are a majority of the voters, so that Raft needs no help. It
    /// is false after a fork, and if a node was in repair.
    #[must_use]
    pub fn are_a_majority(&self) -> bool {
        let is_here = |id: &&u64| self.all().iter().any(|it| it.node.identity.node_id == **id && it.node.log_error.is_none());
        let membership = self.best().node.committed.meta.membership.as_ref().and_then(|applied| applied.membership.as_ref());
        self.relation != Relation::Fork
            && self.directories.are_trusted()
            && membership.is_some_and(|membership| {
                membership.voter_sets.iter().all(|set| 2 * set.node_ids.iter().filter(is_here).count() > set.node_ids.len())
            })
    }

    /// Reads each record that is not kept, once.
    fn later_records(&self) -> Result<LaterRecords, Failure> {
        let (all, first_lost) = (&self.directories.all, self.best().committed_index() + 1);
        let mut later = LaterRecords::default();
        for (nth, survivor) in all.iter().enumerate() {
            let first = if nth == 0 { first_lost } else { survivor.first_not_in(&all[..nth])? };
            for record in survivor.records(first..survivor.end()) {
                let record = record?;
                if nth < self.kept && record.position.index >= first_lost {
                    later.note(&record);
                } else {
                    later.note_other(&record);
                }
            }
        }
        Ok(later)
    }

    /// A log that a repair has cut reads cleanly, but its node remembers what it had synced.
    fn check_nothing_synced_is_lost(&self) -> Result<(), Failure> {
        let last_index = self.directories.all.iter().map(|survivor| survivor.node.last_index()).max();
        for (dir, record) in &self.directories.integrity {
            let synced = record.as_ref().ok().and_then(|record| record.unfinished()?.synced);
            if let Some(synced) = synced.filter(|synced| Some(synced.index) > last_index) {
                let (dir, index) = (dir.display(), synced.index);
                let message = format!("a floor cannot be checked: {dir} had synced log index {index}, which no directory has");
                return Err(Failure::new(Code::RefusedForSafety, message, "leave out --floor to seal the series"));
            }
        }
        Ok(())
    }

    /// Checks that no history is known to be missing from the evidence against a floor.
    fn check_evidence(&self) -> Result<(), Failure> {
        self.directories.check_readable()?;
        self.check_nothing_synced_is_lost()?;
        let Some((dir, fork)) = self.directories.recorded_fork().filter(|_| self.relation != Relation::Fork) else {
            return Ok(());
        };
        let message = format!(
            "a floor cannot be checked against the other history: {} records a fork between nodes {} and {}",
            dir.display(),
            fork.node_id,
            fork.other_node_id
        );
        let next = "find the other history with `stampede recover compare` and pass it with --discard, or leave out --floor to \
                    seal the series";
        Err(Failure::new(Code::RefusedForSafety, message, next))
    }

    /// Returns what [`Self::recover`] would keep and give up.
    ///
    /// # Errors
    /// A floor is wrong or cannot be checked, or a record is unreadable.
    pub fn plan(&self, floors: &Floors) -> Result<Loss, Failure> {
        if !floors.is_empty() {
            self.check_evidence()?;
        }
        let best = &self.best().node;
        Loss::new(&best.identity.cluster_id, best.committed.clone(), &self.later_records()?, floors)
    }

    /// Writes the data directory of `node`. Blocks the thread for a time proportional to the
    /// history.
    ///
    /// # Errors
    /// As [`Self::plan`], or the history is damaged, `node` has another serial key, or its
    /// directory is not empty. Nothing is left behind.
    pub async fn recover(&self, node: &NewNode, floors: &Floors, observer: &dyn Observer) -> Result<Restored, Failure> {
        let (best, plan) = (self.best(), self.plan(floors)?);
        node.check_keys(plan.keys.iter().map(hex::encode), &format!("the ledger in {}", best.dir.display()))?;
        let (mut next, last) = (0, best.committed_index());
        let mut rebuild = Rebuild::start(node, RestorePoint::Index(last))?;
        observer.begin("replaying", Amount::Entries(last + 1));
        while next <= last {
            let page = best.node.audit_page(next).map_err(|error| best.failure(&error))?;
            rebuild.feed(&page, |error| best.failure(&error)).await?;
            next += page.len() as u64;
            observer.advance(page.len() as u64);
        }
        if rebuild.meta().audit_head != plan.kept.meta.audit_head {
            let cause = "its audit trail does not end at its stored head".to_owned();
            return Err(best.failure(&StorageError::Corrupt { what: "the ledger".to_owned(), cause }));
        }
        rebuild.later = self.later_records()?;
        rebuild.finish(&plan.old_cluster_id, floors).await
    }
}

fn check_same_history(one: &Survivor, other: &Survivor) -> Result<(), Failure> {
    let overlap = one.overlap(other)?;
    if overlap.relation == Relation::OneHistory {
        return Ok(());
    }
    let message = format!("{} have different histories at log index {}", both(one, other), overlap.shared);
    let next = "list both with `stampede recover compare`, then pass the one to give up with --discard instead of --from";
    Err(Failure::new(Code::VerificationFailed, message, next))
}
