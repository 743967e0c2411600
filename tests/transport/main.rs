//! API tests from a client's point of view, against one node on loopback ports with a real data
//! directory, or against a scripted node.

// A failed unwrap is a failed test.
#![allow(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    unreachable_pub
)]

mod admission;
mod after_issue;
mod bad_input;
mod clients;
mod drill_ledger;
mod gateways;
mod heartbeats;
mod history;
mod identity;
mod issuing;
mod lists;
mod members;
mod scans;
mod scripted;
mod sharing;
mod support;
mod support_service;
