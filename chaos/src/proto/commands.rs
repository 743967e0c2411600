//! Additions to the generated commands of the log.

use crate::admin::{recovery_command, refund_command};

impl refund_command::Command {
    /// Whether a node proposes it for what it does or sees at a gateway. No call of the history
    /// stands for such a step.
    pub const fn is_of_leader(&self) -> bool {
        matches!(
            self,
            Self::Defer(_)
                | Self::Start(_)
                | Self::Resend(_)
                | Self::Accept(_)
                | Self::Note(_)
                | Self::Fail(_)
                | Self::RecordPayout(_)
        )
    }

    /// Whether the ledger keeps its position for good, so that every repeat names it. Other steps
    /// set a state, which a later step may end.
    pub const fn keeps_its_position(&self) -> bool {
        matches!(self, Self::FailTransfer(_))
    }
}

// The generator derives it only for messages without lists of others.
impl Eq for recovery_command::Command {}
