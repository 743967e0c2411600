//! Who leads: transfers, hand-overs, drains and early elections.

pub(crate) mod dead_leader;
mod drain;
mod hand_over;
mod transfer;
