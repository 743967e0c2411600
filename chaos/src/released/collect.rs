//! The released paths below `stampede_chaos::collect`.

pub use stampede_chaos_collect::{
    EventTail, LogFile, LogTail, payments_shed, read_all_data, read_all_data as read_through,
    record_status as note_status, record_status, sample_status, scan, watch_footprints, watch_node,
};
