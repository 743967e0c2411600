//! The released paths below `stampede_chaos::cluster`.

pub use stampede_chaos_cluster::{
    AdminApi, Binaries, Clock, Cluster, ClusterFile, DRILL_CONTROLS, Exit, Health, Links,
    MemberCommands, Node, NodeUnavailable, Nodes, PLANTED_BUG_VARIABLE, UnexpectedExit,
    find_node_binary, node_version, remove_data,
};

pub mod collect {
    pub use stampede_chaos_collect::{
        EventTail, LogFile, LogTail, payments_shed, read_all_data, record_status, sample_status,
        scan, watch_footprints, watch_node,
    };
}

pub mod target {
    pub use stampede_chaos_cluster::target::{Discovered, Leftover, Platform, Target};

    pub mod network_policy {
        pub use stampede_chaos_cluster::target::network_policy::{Action, COMMAND, Link};
    }
}

#[doc(hidden)]
pub use crate::host::watchdog;
#[doc(hidden)]
pub use stampede_chaos_cluster::NodeUnavailable as NotThere;

#[doc(hidden)]
pub type AdminClient =
    crate::proto::admin::admin_service_client::AdminServiceClient<tonic::transport::Channel>;
