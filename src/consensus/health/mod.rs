//! Local knowledge about the leader, the peers, their disks and their clocks.

mod clocks;
pub(super) mod cut_off;
pub(super) mod disk_space;
pub(super) mod divergence;
pub(super) mod draining;
pub(super) mod first_catch_up;
pub mod fitness;
pub(super) mod follower_silence;
pub(super) mod isolation;
mod probes;
mod status;
