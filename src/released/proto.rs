//! The released paths below `stampede::proto`: all code that is generated from `proto/`.

pub use stampede_consensus::proto as raft;
#[cfg(feature = "drill-controls")]
pub use stampede_proto::drill;
pub use stampede_proto::{CLIENT_DESCRIPTORS, OPERATOR_DESCRIPTORS, admin, v1};
pub use stampede_storage::proto as storage;

pub mod stampede {
    pub use stampede_proto::stampede::*;

    pub mod raft {
        pub use stampede_consensus::proto as v1;
    }

    pub mod storage {
        pub use stampede_storage::proto as v1;
    }
}
