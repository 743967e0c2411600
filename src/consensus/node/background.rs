//! Start of a node's background tasks. One small task is also defined here.

use std::sync::Arc;

use openraft::type_config::TypeConfigExt;
use stampede_base::planted;

use super::compaction::Compaction;
use super::{Node, Parts};
use crate::api::LogBudget;
use crate::compaction::catch_up::CatchUps;
use crate::limits;
use crate::replica::Replica;
use crate::types::{ConfigOf, NodeTypes};

impl<T: NodeTypes> Node<T> {
    /// Spawns the background tasks, which run until the node stops. The simulation's seeds depend
    /// on their order.
    pub(super) fn spawn_background_tasks(
        &self,
        budget: LogBudget,
        catch_ups: Arc<CatchUps<T::Runtime>>,
    ) {
        let Parts { replica, health, leadership, membership, repair } = &*self.0;
        let low_disks = health.low_disks.clone();
        let compaction = Compaction { replica: replica.clone(), low_disks, budget, catch_ups };

        drop(ConfigOf::<T>::spawn(self.clone().expire_orders()));
        drop(ConfigOf::<T>::spawn(save_committed(replica.clone())));
        drop(ConfigOf::<T>::spawn(compaction.run()));
        drop(ConfigOf::<T>::spawn(health.clone().assess_fitness()));
        drop(ConfigOf::<T>::spawn(health.clone().time_reads()));
        drop(ConfigOf::<T>::spawn(health.clone().time_slow_syncs()));
        drop(ConfigOf::<T>::spawn(health.clone().exchange_reports()));
        drop(ConfigOf::<T>::spawn(leadership.clone().hand_over_when_unfit()));
        drop(ConfigOf::<T>::spawn(leadership.clone().replace_silent_leaders()));
        drop(ConfigOf::<T>::spawn(membership.clone().finish_joint_configurations()));
        drop(ConfigOf::<T>::spawn(health.clone().abort_when_isolated()));
        drop(ConfigOf::<T>::spawn(leadership.clone().expire_drill_drains()));
        drop(ConfigOf::<T>::spawn(repair.clone().watch_peers()));
        drop(ConfigOf::<T>::spawn(repair.clone().record_progress()));
        drop(ConfigOf::<T>::spawn(repair.clone().finish_giving_up()));
        drop(ConfigOf::<T>::spawn(repair.clone().follow_target_state()));
        drop(ConfigOf::<T>::spawn(health.clone().keep_trusted_time()));
        if !planted::disables_repair() {
            drop(ConfigOf::<T>::spawn(repair.clone().watch_digests()));
        }
    }
}

/// Saves each commit position that no append soon carries. A recovery from a minority keeps only
/// entries that are saved as committed. Saving at once would wake the log's writer before a reply.
async fn save_committed<T: NodeTypes>(replica: Arc<Replica<T>>) {
    let log = &replica.log;
    let save = async {
        loop {
            log.committed().await;
            let (_, appends) = log.appends_synced();
            ConfigOf::<T>::sleep(limits::COMMIT_NOTICE_DELAY).await;
            if log.appends_synced().1 == appends {
                log.save_committed_now();
            }
        }
    };
    ConfigOf::<T>::cancellable_by(save, replica.cluster.clone().wait_until_stopped()).await;
}
