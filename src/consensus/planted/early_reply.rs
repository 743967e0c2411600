//! Planted bug 1: the leader responds to the client before the entry is committed.

use stampede_domain::{Command, LedgerTime, Overlay, Place, Reply, apply, clamp_time};
use stampede_storage::LedgerStore;

/// Computes the replies as if the entry were the next to be applied.
pub(crate) fn before_commit<S: LedgerStore>(
    ledger: &S,
    at: LedgerTime,
    commands: &[Command],
) -> Option<Vec<Reply>> {
    let meta = ledger.meta();
    let log_index = meta.applied?.index + 1;
    let view = ledger.view();
    let mut overlay = Overlay::new(&view);
    let (now, _) = clamp_time(&overlay, at).ok()?;
    let mut replies = Vec::with_capacity(commands.len());
    for (offset, command) in (0..).zip(commands) {
        let decision =
            apply(&overlay, meta.cluster.level, Place { log_index, offset }, now, command).ok()?;
        decision.changes.into_iter().try_for_each(|change| overlay.absorb(change)).ok()?;
        replies.push(decision.reply);
    }
    Some(replies)
}
