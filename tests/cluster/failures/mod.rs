//! Tests of catch-up by snapshot, corruption, divergence, full or wrong disks, and wrong clocks.

mod catch_up;
#[cfg(all(target_os = "linux", feature = "drill-controls"))]
mod clock;
mod corruption;
#[cfg(target_os = "linux")]
mod disk_floor;
mod divergence;
mod torn_log;
mod wrong_disks;
