//! Old public paths, kept so that programs written against a release still compile.
//!
//! Each module here holds the old names of one module of the crate, which re-exports them with
//! `#[doc(hidden)]`. New code uses the new paths.

pub(crate) mod root {
    pub use crate::host::bit_flip as damage;
    pub use crate::host::disk;
    pub use crate::host::network;
    pub use crate::host::probe;
    pub use crate::host::resources;
    pub use crate::host::undo;
    pub use crate::util::hash;
    pub use crate::util::stats as figures;
    pub use crate::util::task_group as crowd;
}

pub(crate) mod cluster {
    pub use crate::host::watchdog;
}
