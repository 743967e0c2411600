//! Audit record types, shared by the codec, the state digest and [`super::audit`].

use stampede_domain::cluster::ClusterOutcome;
use stampede_domain::{Command, DrillId, Event, Executed, LedgerTime, OrderId, Reply};

use super::{CommandBatch, CommittedEntry, EntryBody, LogPosition, Membership};

/// The BLAKE3 hash of an audit record's bytes. Exports call it the record's `name`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AuditHash(pub [u8; 32]);

impl AuditHash {
    /// The previous hash of the first record.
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
impl std::fmt::Display for AuditHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// A log entry and its result.
#[derive(Debug, Clone, PartialEq)]
pub struct AuditRecord {
    pub position: LogPosition,
    pub previous: AuditHash,
    /// The ledger time after the entry.
    pub ledger_time: LedgerTime,
    pub body: AuditBody,
}

impl AuditRecord {
    /// Returns the log entry that produced this record.
    #[must_use]
    pub fn entry(&self) -> CommittedEntry {
        let body = match &self.body {
            AuditBody::Blank => EntryBody::Blank,
            AuditBody::Membership(membership) => EntryBody::Membership(membership.clone()),
            AuditBody::Commands { batch, .. } => EntryBody::Commands(batch.clone()),
        };
        CommittedEntry { position: self.position, body }
    }

    /// Returns the commands that took effect in the real ledger.
    pub fn executed(&self) -> impl DoubleEndedIterator<Item = Executed<'_>> {
        let commands = self.body.commands().iter();
        commands
            .filter_map(|audited| Executed::new(&audited.command, &audited.reply, self.ledger_time))
    }
}

#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "nearly every entry has commands")]
pub enum AuditBody {
    Blank,
    /// `batch` is the payload of the log entry. `commands` pairs each command with its result.
    Commands {
        batch: CommandBatch,
        commands: Vec<AuditedCommand>,
        /// The outcome of the batch's cluster command, if it has one.
        cluster: Option<ClusterOutcome>,
    },
    Membership(Membership),
}

impl AuditBody {
    /// Empty for blank and membership entries.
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
    /// The orders that an `ExpireOrders` expired, oldest expiry first. Empty for other commands.
    pub expired: Vec<OrderId>,
}

impl AuditedCommand {
    /// See [`Command::event`].
    pub fn event(&self, drill: Option<DrillId>) -> Option<Event<'_>> {
        self.command.event(&self.reply, drill)
    }
}
