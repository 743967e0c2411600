//! Clean-up tests: the tool, its watchdog or `heal` undoes every change, however the tool ends.
//!
//! The disk tests need root and loop devices. The network tests need root, TUN and nftables. Kill
//! times are random, and a failing test prints the seed that repeats them.

mod disks;
mod doctor;
mod drill;
mod groups;
mod journal;
mod kill_delays;
mod networks;
