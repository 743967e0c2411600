//! Operator mistakes that damage nothing, as `docs/operate/disks.md` lists them.
//!
//! The simulated disk returns the errors itself, so they take effect for any user, even root.

use super::SimLog;
use crate::cluster::Cluster;
use crate::world::trace;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mistake {
    /// The node is restarted without permission to read its stores.
    UnreadableFolder,
    /// The node is restarted while a store's folder is moved away, or not mounted yet.
    MissingFolder,
    /// The folder of snapshots is emptied. There is nothing to undo.
    DeletedSnapshots,
    /// The next write to the log is cut short, and later ones fail.
    FullDisk,
    ReadOnlyDisk,
}

impl Mistake {
    pub const ALL: [Self; 5] = [
        Self::UnreadableFolder,
        Self::MissingFolder,
        Self::DeletedSnapshots,
        Self::FullDisk,
        Self::ReadOnlyDisk,
    ];

    const fn counted_as(self) -> &'static str {
        match self {
            Self::UnreadableFolder => "unreadable folders",
            Self::MissingFolder => "missing folders",
            Self::DeletedSnapshots => "deleted snapshots",
            Self::FullDisk => "full disks",
            Self::ReadOnlyDisk => "read-only disks",
        }
    }
}

impl SimLog {
    /// The mistake that keeps the node from using this disk, if there is one.
    pub fn mistake(&self) -> Option<Mistake> {
        self.lock().mistake
    }

    /// Corrects the cause, and leaves the rest to the node and its supervisor.
    pub fn undo_mistake(&self) {
        let undone = self.lock().mistake.take();
        if let Some(mistake) = undone {
            trace!(self.world, "n{} mistake undone: {mistake:?}", self.node_id);
        }
    }

    /// Whether a mistake has failed an operation of the node's current incarnation.
    pub fn has_failed(&self) -> bool {
        self.lock().has_failed
    }
}

impl Cluster {
    pub fn make_mistake(&self, node_id: u64, mistake: Mistake) {
        trace!(self.world, "n{node_id} mistake: {mistake:?}");
        self.world.count(mistake.counted_as());
        match mistake {
            Mistake::DeletedSnapshots => self.ledger(node_id).delete_snapshot(),
            Mistake::FullDisk | Mistake::ReadOnlyDisk => {
                self.log(node_id).lock().mistake = Some(mistake);
            }
            Mistake::UnreadableFolder | Mistake::MissingFolder => {
                self.kill(node_id);
                self.log(node_id).lock().mistake = Some(mistake);
                self.spawn_start(node_id);
            }
        }
    }
}
