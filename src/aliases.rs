//! Old public paths, kept so that programs written against a release still compile.
//!
//! Each module here holds the old names of one module of the crate, which re-exports them with
//! `#[doc(hidden)]`. New code uses the new paths.

pub(crate) mod operations {
    pub use crate::operations::status_watcher as watch;
    pub use crate::operations::storage_stats as figures;
}

pub(crate) mod storage {
    pub use crate::storage::ledger::snapshot;
}

pub(crate) mod transport {
    pub use crate::transport::admin::members;
    pub use crate::transport::admin::support;
    pub use crate::transport::handler as edge;
    pub use crate::transport::handler::read_pool as read_threads;
    pub use crate::transport::metrics as calls;
    pub use crate::transport::wire::deadline;
    pub use crate::transport::wire::validate;
    pub mod lists {
        pub use crate::transport::admin::pagination::*;
        pub use crate::transport::wire::filters::OrderFilter;
        pub use crate::transport::wire::filters::PaymentFilter;
        pub use crate::transport::wire::filters::Period;
    }
}

pub(crate) mod transport_peers {
    pub use crate::transport::peer_service as server;
}
