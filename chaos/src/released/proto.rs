//! The released paths below `stampede_chaos::proto`.

pub use stampede_chaos_proto::*;
