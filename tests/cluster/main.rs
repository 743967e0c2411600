//! Real node processes on loopback, with real disks: what only a whole cluster can show.
#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]

mod harness;
mod support;

mod alerts;
mod audit;
mod clerk;
#[cfg(all(target_os = "linux", feature = "drill-controls"))]
mod clock;
mod commands;
#[cfg(target_os = "linux")]
mod containers;
mod damage;
mod digests;
#[cfg(target_os = "linux")]
mod disk_floor;
mod lifecycle;
mod looking_inside;
mod membership;
mod notices;
mod rejoin;
mod september_2024;
mod start;
mod supervised;
mod unsent;
mod wrong_disks;
