//! Look-up of who gave a command. Only the audit trail records that.

use std::collections::{BTreeMap, BTreeSet};

use stampede_domain::Place;
use stampede_storage::codec::AuditOutline;
use stampede_storage::{RocksView, StorageError};

use crate::limits;

/// Returns the role and name of the caller of the command at each place. The text is empty if no
/// caller was recorded. Once the records that it has read hold
/// [`limits::SEARCH_CALLER_COMMANDS_MAX`] commands, it skips the remaining places.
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
        let record = AuditOutline::decode(bytes)?;
        examined += 1 + record.command_count();

        let entry = Place { offset: 0, ..*place }..=Place { offset: u32::MAX, ..*place };
        for place in wanted.range(entry) {
            let Some((command, _)) = record.command(place.offset)? else { continue };
            callers.insert(
                *place,
                command.caller.as_ref().map(ToString::to_string).unwrap_or_default(),
            );
        }
    }
    Ok(callers)
}
