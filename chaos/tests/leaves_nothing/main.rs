//! Whatever becomes of the tool, what it did to the machine is taken back: by itself, by its watchdog, or by `heal`.
//!
//! The tests with disks need root and loop devices (`disks_here`), those with networks root, TUN and nftables (`networks`).
//! The moments of the kills are drawn: a test that fails prints the seed that draws them again.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used, clippy::cast_possible_truncation, unreachable_pub)]

#[path = "../disks_here/mod.rs"]
mod disks_here;
#[path = "../groups_here/mod.rs"]
mod groups_here;
#[path = "../healed/mod.rs"]
mod healed;
#[path = "../killed/mod.rs"]
mod killed;

mod disks;
mod doctor;
mod drill;
mod groups;
mod journal;
mod networks;
mod waiting;

const TOOL: &str = env!("CARGO_BIN_EXE_stampede-chaos");
