//! The released paths below `stampede_chaos::resources`.

pub use crate::host::resources::{footprint, probe};
pub use stampede_chaos_host::resources::{
    ControlGroup, ControlGroup as Group, groups_of, is_in_a_group_of, remove_of,
};

pub mod descriptors {
    pub use stampede_chaos_host::resources::descriptors::{
        are_exhausted, are_exhausted as are_gone, lift, limit_to_spare as leave, limit_to_spare,
    };
}
