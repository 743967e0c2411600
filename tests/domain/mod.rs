//! Domain tests, without storage or async: table tests, property tests, the precedence documented
//! in the proto files, and the frozen serial codes.

// A failed unwrap is a failed test.
#![allow(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    unreachable_pub
)]

mod accounts;
mod books;
mod documents;
mod drills;
mod endpoints;
mod money;
mod money_properties;
mod precedence;
mod properties;
mod quotas;
mod recovery;
mod refunds;
mod reservations;
mod restore;
mod serial_code;
mod series_state;
mod support;
mod tables;
mod transition_faults;
mod transitions;
