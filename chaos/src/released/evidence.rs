//! The released paths below `stampede_chaos::evidence`.

pub use crate::checks::evidence::{call_timing, citations, loss, scans, shard_keys, shards, spill};
pub use stampede_chaos_checks::evidence::{
    Answered, CallSummary, CallSummary as Moment, Citations, Citations as Pointed, Command, Common,
    Evidence, Expiry, Known, Listed, Loss, Op, OutcomeKind as Ended, OutcomeKind, Page, Parts,
    Piece, Reads, RequestKind as Asked, RequestKind, Scan, ScanRecords, ScanSorter, Scanned,
    Scratch, Shard as Lot, Shard, ShardKeys as Links, ShardKeys, Shards as Lots, Shards, Sorted,
    Sorter, ahead,
};

pub mod links {
    pub use stampede_chaos_checks::evidence::shard_keys::{ShardKeys as Links, ShardKeys};
}

pub mod lots {
    pub use stampede_chaos_checks::evidence::shards::{
        CONCURRENT_GROUPS, CONCURRENT_GROUPS as STACKS_AT_ONCE, Command, Expiry, Listed, Page,
        Piece, Shard as Lot, Shard, Shards as Lots, Shards, shard_count as lots_of, shard_count,
    };
}

pub mod moment {
    pub use stampede_chaos_checks::evidence::call_timing::{
        CallSummary, CallSummary as Moment, DISK_LOW, Known, OutcomeKind as Ended, OutcomeKind,
        RequestKind as Asked, RequestKind,
    };
}

pub mod pointed {
    pub use stampede_chaos_checks::evidence::citations::{Citations, Citations as Pointed, places};
}

pub mod reads {
    pub use stampede_chaos_checks::evidence::reads::{
        IndexBuckets, IndexBuckets as Shelves, ReadAt, Reads,
    };
}
