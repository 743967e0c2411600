//! The client and admin APIs, generated from `proto/`.
//!
//! The crate `storage` generates the stored forms, and `consensus` the messages between nodes.
#![allow(clippy::all, clippy::pedantic, unreachable_pub, unused_qualifications)]

pub mod stampede {
    pub mod v1 {
        tonic::include_proto!("stampede.v1");
    }
    pub mod admin {
        pub mod v1 {
            tonic::include_proto!("stampede.admin.v1");
        }
    }

    #[cfg(feature = "drill-controls")]
    pub mod drill {
        pub mod v1 {
            tonic::include_proto!("stampede.drill.v1");
        }
    }
}

pub use stampede::admin::v1 as admin;
#[cfg(feature = "drill-controls")]
pub use stampede::drill::v1 as drill;
pub use stampede::v1;

/// File descriptors for gRPC reflection on the client port. They exclude the operator, peer and
/// storage protos.
pub const CLIENT_DESCRIPTORS: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/client_descriptors.bin"));
/// File descriptors for gRPC reflection on the operator port.
pub const OPERATOR_DESCRIPTORS: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/operator_descriptors.bin"));

/// The key of `ScanLedger`'s response metadata that has the log index of the scanned state.
pub const SCAN_INDEX_KEY: &str = "stampede-applied-index";

impl admin::Member {
    /// Returns the member's lag, unless the member has not responded to this leader. `lag_entries`
    /// is then the whole log, which is only an upper bound.
    pub fn known_lag(&self) -> Option<u64> {
        (self.heard || self.matched_index > 0).then_some(self.lag_entries)
    }
}
