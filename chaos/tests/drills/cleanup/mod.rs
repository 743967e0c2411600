//! Whatever becomes of the tool, what it did to the machine is taken back: by itself, by its watchdog, or by `heal`.
//!
//! The tests with disks need root and loop devices, those with networks root, TUN and nftables.
//! The moments of the kills are drawn: a test that fails prints the seed that draws them again.

mod disks;
mod doctor;
mod drill;
mod groups;
mod journal;
mod moments;
mod networks;
