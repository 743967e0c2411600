//! Tests of catch-up by snapshot, corruption, divergence, repairs, faulty disks and wrong clocks.

mod absent_member;
mod catch_up;
#[cfg(target_os = "linux")]
mod clock;
mod corruption;
pub(crate) mod damage;
#[cfg(target_os = "linux")]
mod descriptors;
#[cfg(target_os = "linux")]
mod disk_floor;
mod divergence;
mod lost_data;
mod mistakes;
mod panics;
mod rebuilds;
mod torn_log;
mod wrong_disks;
