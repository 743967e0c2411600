//! Drill ledgers: the test mode of a live cluster.
//!
//! Each drill has a ledger of its own, with its own series, orders, payments, policy and totals.
//! Its commands go through the same log and rules as real ones, but neither ledger can see the
//! other. Only the clock is shared. A drill ledger exists from its first record on, and is never
//! removed.

use std::fmt;
use std::num::NonZero;

use super::serial_code::SerialKey;

/// Identifies a drill ledger. The drill chooses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DrillId(NonZero<u64>);

impl DrillId {
    /// Returns `None` for 0, which stands for the real ledger on the wire and on disk.
    #[must_use]
    pub fn new(number: u64) -> Option<Self> {
        NonZero::new(number).map(Self)
    }

    /// Parses its decimal form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok().map(Self)
    }

    #[must_use]
    pub const fn get(self) -> u64 {
        self.0.get()
    }
}

impl fmt::Display for DrillId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The serial key of all drill ledgers. It is public, so a drill can check codes without a secret,
/// and a code made with it only ever verifies as a test stamp.
pub const SERIAL_KEY: SerialKey = SerialKey::from_bytes(*b"stampede test stamps, not valid.");
