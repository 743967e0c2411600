//! Superseded methods, kept so that programs written against a release still compile.

use std::sync::Arc;

use stampede_domain::serial_code::SerialKey;
use stampede_domain::serial_keys::KeyRing;

use crate::peers::PeerMetrics;
use crate::{GrpcPeers, Handler, LedgerNode, OnStorageError};

impl GrpcPeers {
    #[deprecated(
        since = "0.3.0",
        note = "internal to the node, which exports these values as metrics"
    )]
    #[must_use]
    pub fn figures(&self) -> Arc<PeerMetrics> {
        self.metrics()
    }
}

impl<N: LedgerNode> Handler<N> {
    #[deprecated(since = "0.3.0", note = "use `start_with_keys`")]
    pub fn start(
        node: N,
        key: SerialKey,
        on_storage_error: OnStorageError,
    ) -> std::io::Result<Self> {
        Self::start_with_keys(node, KeyRing::new(key), on_storage_error)
    }
}
