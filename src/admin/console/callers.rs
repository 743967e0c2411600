//! Look-up of who gave a command. Only the audit trail records that.

use std::collections::{BTreeMap, BTreeSet};

use stampede_domain::Place;
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{RocksView, StorageError};

use crate::limits;

/// Returns the role and name of the caller of the command at each place. The text is empty if no
/// caller was recorded. After examining [`limits::SEARCH_CALLER_COMMANDS_MAX`] commands, it skips
/// the remaining places.
pub(super) fn read(
    view: &RocksView,
    places: &[Place],
) -> Result<BTreeMap<Place, String>, StorageError> {
    let wanted: BTreeSet<Place> = places.iter().copied().collect();
    let mut callers = BTreeMap::new();
    let mut examined = 0;
    for place in places {
        if examined >= limits::SEARCH_CALLER_COMMANDS_MAX {
            break;
        }
        if callers.contains_key(place) {
            continue;
        }
        let Some(bytes) = view.audit_record(place.log_index)? else { continue };
        let record = decode_audit_record(&bytes)?;
        examined += 1 + record.body.commands().len();
        for audited in record.body.commands() {
            // Skip replays: a replay reports the original command's place, but may come from
            // another caller.
            if !audited.reply.replayed && wanted.contains(&audited.reply.place) {
                let caller = audited.command.caller().map(ToString::to_string);
                callers.insert(audited.reply.place, caller.unwrap_or_default());
            }
        }
    }
    Ok(callers)
}
