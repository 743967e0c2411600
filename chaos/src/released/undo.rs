//! The released paths below `stampede_chaos::undo`.

pub use crate::host::undo::scan;
pub use stampede_chaos_host::undo::{
    ConfirmedCommands as Confirmed, ConfirmedCommands, Healed, Journal,
    ProcessIdentity as Identity, ProcessIdentity, Undo, UndoCommand as Recall, UndoCommand,
    has_journal, heal, is_alive, is_alive as lives, is_mounted, is_run_active as is_at_work,
    is_run_active, name_of, pending as left, pending, unreadable,
};
