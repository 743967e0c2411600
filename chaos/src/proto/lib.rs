//! Client code generated from `proto/`, the tool's only knowledge of the system under test.
#![allow(clippy::all, clippy::pedantic, unreachable_pub, unused_qualifications, missing_docs)]

mod commands;

pub mod stampede {
    pub mod v1 {
        tonic::include_proto!("stampede.v1");
    }
    pub mod admin {
        pub mod v1 {
            tonic::include_proto!("stampede.admin.v1");
        }
    }
    pub mod drill {
        pub mod v1 {
            tonic::include_proto!("stampede.drill.v1");
        }
    }
}

/// The published format of audit records. No other protocol file refers to it.
pub mod storage {
    tonic::include_proto!("stampede.storage.v1");
}

pub use stampede::admin::v1 as admin;
pub use stampede::drill::v1 as drill;
pub use stampede::v1;
