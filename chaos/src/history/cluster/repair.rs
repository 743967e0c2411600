//! The part of a status sample that reports repairs and forks.

use stampede_chaos_proto::admin::{GetStatusResponse, Repair};

use crate::coded::{Coded, Decoded, coded_struct};
use crate::values::Text;

/// A node's report of its repairs. Older releases report nothing, which gives the default value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RepairSample {
    /// The cause of the repair in progress, or empty.
    pub cause: Text,
    /// The members that the repair in progress is waiting for.
    pub waits_for: Vec<u64>,
    pub is_history_lost: bool,
    /// The repairs of the data directory, oldest first. Those caused by a restart are not listed.
    pub listed: Vec<ListedRepair>,
    /// The member that found a fork, the one that contradicted it, and the log index.
    pub fork: Option<(u64, u64, u64)>,
    /// Whether the node has logged the start of a repair since the fault damaged its data.
    pub is_logged: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedRepair {
    /// The number alone does not identify a repair, because a node that restarts on an old copy of
    /// its data directory uses the same numbers again.
    pub number: u64,
    pub started_at_ms: i64,
    pub cause: Text,
    pub is_finished: bool,
}

impl RepairSample {
    pub fn from_status(status: &GetStatusResponse) -> Self {
        let current = status.repair.clone().unwrap_or_default();
        Self {
            cause: current.cause.into(),
            waits_for: current.waits_for,
            is_history_lost: current.history_lost,
            listed: status.repairs.iter().map(ListedRepair::from_repair).collect(),
            fork: status.fork.map(|fork| (fork.node_id, fork.other_node_id, fork.log_index)),
            is_logged: false,
        }
    }

    pub fn is_in_progress(&self) -> bool {
        !self.cause.is_empty() || self.listed.iter().any(|repair| !repair.is_finished)
    }

    /// Describes the fork or the lost history that the node reports, if any. Both stop the cluster
    /// until an operator recovers it.
    pub fn dead_end(&self) -> Option<String> {
        match self.fork {
            Some((one, other, index)) => {
                Some(format!("a fork between members {one} and {other} at index {index}"))
            }
            None => self
                .is_history_lost
                .then(|| "that no voter has the entries that it lost".to_owned()),
        }
    }

    /// The listed repairs that `earlier` does not list.
    pub fn since<'a>(
        &'a self,
        earlier: &'a [ListedRepair],
    ) -> impl Iterator<Item = &'a ListedRepair> {
        self.listed.iter().filter(|repair| !earlier.iter().any(|known| known.is_same(repair)))
    }
}

impl ListedRepair {
    fn from_repair(repair: &Repair) -> Self {
        let number = repair.number;
        let started_at_ms = repair.started_at_ms;
        Self {
            number,
            started_at_ms,
            cause: repair.cause.as_str().into(),
            is_finished: repair.finished_at_ms != 0,
        }
    }

    pub fn is_same(&self, other: &Self) -> bool {
        (self.number, self.started_at_ms, &self.cause)
            == (other.number, other.started_at_ms, &other.cause)
    }

    /// Whether a torn write caused the repair. Any kill can leave a torn write, and such a write
    /// holds nothing that the node had acknowledged.
    pub fn is_torn_write(&self) -> bool {
        self.cause == "torn_write"
    }
}

coded_struct! {
    ListedRepair { number, started_at_ms, cause, is_finished }
}

/// This value must be the last field of its record. The default is encoded as no bytes, so an older
/// history that lacks the field decodes to the default.
impl Coded for RepairSample {
    fn put(&self, out: &mut Vec<u8>) {
        if *self != Self::default() {
            self.cause.put(out);
            self.waits_for.put(out);
            self.is_history_lost.put(out);
            self.listed.put(out);
            self.fork.put(out);
            self.is_logged.put(out);
        }
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        if input.is_empty() {
            return Ok(Self::default());
        }
        let (cause, waits_for, is_history_lost) = Coded::get(input)?;
        let (listed, fork, is_logged) = Coded::get(input)?;
        Ok(Self { cause, waits_for, is_history_lost, listed, fork, is_logged })
    }
}
