//! Repairs and forks as admin API messages.

use stampede_consensus::CurrentRepair;
use stampede_proto::admin;
use stampede_storage::proto as storage;

use super::ms;

pub fn status(current: &CurrentRepair) -> admin::RepairStatus {
    admin::RepairStatus {
        state: if current.is_waiting { "waiting" } else { "catching_up" }.to_owned(),
        cause: current.cause.name().to_owned(),
        detail: current.detail.clone(),
        waits_for: current.waits_for.clone(),
        history_lost: current.is_history_lost,
    }
}

pub fn repair(repair: &storage::Repair) -> admin::Repair {
    admin::Repair {
        number: repair.number,
        cause: repair.cause().name().to_owned(),
        detail: repair.detail.clone(),
        started_at_ms: ms(repair.started_at_ms),
        finished_at_ms: repair.finished_at_ms.map_or(0, ms),
    }
}

pub fn fork(fork: &storage::Fork) -> admin::Fork {
    // `cause` is copied as a number, because the stored enum and the API's enum number their values
    // alike.
    admin::Fork {
        node_id: fork.node_id,
        other_node_id: fork.other_node_id,
        log_index: fork.log_index,
        cause: fork.cause,
    }
}
