//! The released paths below `stampede::consensus`.

#[cfg(debug_assertions)]
pub use stampede_consensus::Safeguard;
pub use stampede_consensus::{
    AsyncRuntime, Clock, Consistency, ExportError, InitError, LevelSurvey, LinkError, LogBudget,
    MemberChange, MemberError, MemberLevels, MemberPlan, MemberStatus, Metrics, Node, NodeLevels,
    NodeSettings, NodeStatus, PeerError, PeerLink, Peers, Quorum, Read, ReadError, RetryReason,
    Role, SnapshotError, SnapshotSendError, StartError, StatusChanges, StreamOrder, SubmitError,
    Submitted, TokioRuntime, TransferError, UnknownReason,
};

pub mod admission {
    pub use stampede_consensus::admission::{
        ClassCounters as ByClass, ClassCounters, PriorityClass as Class, PriorityClass,
        QueueDepths, QueueDepths as Waiting,
    };
}

pub mod api {
    #[cfg(debug_assertions)]
    pub use stampede_consensus::api::Safeguard;
    pub use stampede_consensus::api::{
        Clock, Consistency, ExportError, InitError, LogBudget, MemberStatus, NodeSettings,
        NodeStatus, PeerError, Read, ReadError, RetryReason, Role, SnapshotError, StartError,
        SubmitError, Submitted, TransferError, UnknownReason,
    };
}

pub mod levels {
    pub use stampede_consensus::levels::{LevelSurvey, MemberLevels, NodeLevels};
}

pub mod members {
    pub use stampede_consensus::members::{
        MemberChange, MemberError, MemberPlan, Quorum, with_addresses,
    };
}

pub mod metrics {
    pub use stampede_consensus::metrics::{Counter, Gauge, Histogram, Latencies, Metrics};
}

pub mod node {
    pub use stampede_consensus::node::{Node, StatusChanges};
}

pub mod peer_link {
    pub use stampede_consensus::peer_link::{LinkError, PeerLink, Peers, SnapshotSendError};
}
