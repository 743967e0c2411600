//! Recovery from the data directories that survive a lost majority.
//!
//! Only entries that a survivor knows to be committed are kept. A later leader may have replaced
//! any other, and given its serial numbers to different orders.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::rebuild::{Rebuild, RestorePoint};
use super::{Floors, LaterRecords, Loss, NewNode, Restored, source_failure};
use crate::operations::backup::{Amount, Observer};
use crate::operations::exit::{Code, Failure};
use crate::storage::codec::decode_audit_record;
use crate::storage::offline::StoppedNode;
use crate::storage::{AuditHash, StorageError};

pub struct Survivor {
    pub dir: PathBuf,
    pub node: StoppedNode,
}

impl Survivor {
    fn committed_index(&self) -> u64 {
        self.node.committed.position().index
    }

    fn failure(&self, error: &StorageError) -> Failure {
        let failure = source_failure(error);
        Failure { message: format!("{}: {}", self.dir.display(), failure.message), ..failure }
    }
}

/// Stopped nodes of one cluster. The first knows the most.
pub struct Survivors(Vec<Survivor>);

impl Survivors {
    /// Opens and locks the directories, of which there is at least one.
    ///
    /// # Errors
    /// A directory is in use or damaged, or two have different histories.
    pub async fn open(dirs: &[PathBuf]) -> Result<Self, Failure> {
        let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
        // A directory that is named twice would fail on its own lock.
        for dir in dirs.iter().filter(|dir| seen.insert(dir.canonicalize().unwrap_or_else(|_| (*dir).clone()))) {
            let node = StoppedNode::open(dir).await.map_err(|error| match error {
                StorageError::Unusable(_) => source_failure(&error),
                _ => Failure { message: format!("{}: {error}", dir.display()), ..source_failure(&error) },
            })?;
            all.push(Survivor { dir: dir.clone(), node });
        }
        all.sort_by_key(|survivor| std::cmp::Reverse((survivor.committed_index(), survivor.node.last_index())));
        let survivors = Self(all);
        survivors.0.iter().skip(1).try_for_each(|other| survivors.check_same_history(other))?;
        Ok(survivors)
    }

    #[must_use]
    pub fn all(&self) -> &[Survivor] {
        &self.0
    }

    #[must_use]
    pub fn best(&self) -> &Survivor {
        &self.0[0]
    }

    fn check_same_history(&self, other: &Survivor) -> Result<(), Failure> {
        let best = self.best();
        let both = format!("{} and {}", best.dir.display(), other.dir.display());
        let (ours, theirs) = (&best.node.identity.cluster_id, &other.node.identity.cluster_id);
        if ours != theirs {
            let message = format!("{both} belong to different clusters, {ours} and {theirs}");
            return Err(Failure::new(Code::RefusedForSafety, message, "pass only the directories of the cluster to recover"));
        }
        let index = other.committed_index();
        let page = best.node.audit_page(index).map_err(|error| best.failure(&error))?;
        if page.first().is_some_and(|record| AuditHash::of(record) == other.node.committed.meta.audit_head) {
            return Ok(());
        }
        let message = format!("{both} have different histories at log index {index}");
        let next = "export and verify each with `stampede audit export --data-dir`, and leave the wrong one out";
        Err(Failure::new(Code::VerificationFailed, message, next))
    }

    /// Whether the intact survivors are a majority of the voters, so that Raft needs no help.
    #[must_use]
    pub fn are_a_majority(&self) -> bool {
        let is_here = |id: &&u64| self.0.iter().any(|it| it.node.identity.node_id == **id && it.node.log_error.is_none());
        let membership = self.best().node.committed.meta.membership.as_ref().and_then(|applied| applied.membership.as_ref());
        membership.is_some_and(|membership| {
            membership.voter_sets.iter().all(|set| 2 * set.node_ids.iter().filter(is_here).count() > set.node_ids.len())
        })
    }

    fn later_records(&self) -> Result<LaterRecords, Failure> {
        let mut later = LaterRecords::default();
        for survivor in &self.0 {
            for index in self.best().committed_index() + 1..=survivor.node.last_index() {
                for record in survivor.node.audit_page(index).map_err(|error| survivor.failure(&error))?.iter().take(1) {
                    later.note(&decode_audit_record(record).map_err(|error| survivor.failure(&error))?);
                }
            }
        }
        Ok(later)
    }

    /// Returns what [`Self::recover`] would keep and give up.
    ///
    /// # Errors
    /// A floor is wrong, or a record is unreadable.
    pub fn plan(&self, floors: &Floors) -> Result<Loss, Failure> {
        if let Some(damaged) = self.0.iter().find(|survivor| survivor.node.log_error.is_some() && !floors.is_empty()) {
            let message = format!("a floor cannot be checked against the unreadable log in {}", damaged.dir.display());
            return Err(Failure::new(
                Code::RefusedForSafety,
                message,
                "run `stampede repair log`, or leave out --floor to seal the series",
            ));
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
