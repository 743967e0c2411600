//! Types of the audit record, shared by the codec, the state digest and [`super::audit`].

use super::cluster::ClusterOutcome;
use super::{CommandBatch, LogPosition, Membership};
use crate::domain::{Command, LedgerTime, OrderId, Reply};

/// What an audit record is called: the BLAKE3 of its bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AuditName(pub [u8; 32]);

impl AuditName {
    /// What the first record names as the one before it.
    pub const GENESIS: Self = Self([0; 32]);

    #[must_use]
    pub fn of(record: &[u8]) -> Self {
        Self(*blake3::hash(record).as_bytes())
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// 64 lower-case hexadecimal digits.
impl std::fmt::Display for AuditName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// What one log entry came to.
#[derive(Debug, Clone, PartialEq)]
pub struct AuditRecord {
    pub position: LogPosition,
    pub previous: AuditName,
    /// After the entry.
    pub ledger_time: LedgerTime,
    pub body: AuditBody,
}

#[derive(Debug, Clone, PartialEq)]
pub enum AuditBody {
    Blank,
    /// `batch`: what stands in the log; `commands`: the same with what came of each.
    Commands {
        batch: CommandBatch,
        commands: Vec<AuditedCommand>,
        /// Of the batch's cluster command, if it has one.
        cluster: Option<ClusterOutcome>,
    },
    Membership(Membership),
}

impl AuditBody {
    /// Of an entry that carries none: none.
    #[must_use]
    pub fn commands(&self) -> &[AuditedCommand] {
        match self {
            Self::Commands { commands, .. } => commands,
            Self::Blank | Self::Membership(_) => &[],
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditedCommand {
    pub command: Command,
    pub reply: Reply,
    /// What an `ExpireOrders` expired, oldest expiry first; of any other command none.
    pub expired: Vec<OrderId>,
}
