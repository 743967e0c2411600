//! Feature levels, which let two versions of the program share one cluster.
//!
//! A level names the commands, rules and stored forms that are in force. It is replicated state and
//! only rises, so every replica, and every later replay, decides an entry by the same rules.
//! `docs/reference/compatibility.md` says how to add a feature.

use std::fmt;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeatureLevel(pub u32);

impl FeatureLevel {
    /// Release 0.1.0, which knows no levels. Every log starts here.
    pub const BASE: Self = Self(0);
    /// Release 0.2.0. Holds the level itself in the log and the ledger. Has restores, callers, key
    /// rotation, fees, payment aliases, reversals, corrections, drill ledgers and stamping from an
    /// account.
    pub const ONE: Self = Self(1);
    /// Release 0.3.0. Has automatic repairs, serial leases, receipts, automatic refunds, seals,
    /// quotas and webhooks to portals.
    pub const TWO: Self = Self(2);
    /// Release 0.4.0. Has compression, mandatory checksums, idempotency keys for stampings, notes
    /// on refund attempts and selective webhooks.
    pub const THREE: Self = Self(3);
    /// Release 0.5.0. Has refunds that were paid twice, obstacles of payout links, lasting doubts
    /// and restores that are booked on their own day.
    pub const FOUR: Self = Self(4);
    /// Release 0.6.0. Has refunds that an order's other payments put in doubt, permanent
    /// corrections, and the refusal of late claims, retries and approvals.
    pub(crate) const FIVE: Self = Self(5);
    /// Not yet released, so every new command, field and rule belongs here.
    pub const SIX: Self = Self(6);
    /// The highest level that this program implements.
    pub const LATEST: Self = Self::SIX;
    /// The lowest level at which this program proposes a command of the ledger. Code that builds
    /// commands may therefore assume every feature up to this level.
    pub const SELLING: Self = Self::FIVE;

    /// Whether a cluster at this level accepts writes to the ledger. If not, it still replays its
    /// log, and serves reads, backups, changes of members and `upgrade finalize`.
    #[must_use]
    pub const fn sells(self) -> bool {
        self.0 >= Self::SELLING.0
    }

    /// Returns the higher of two levels. `Ord::max` cannot be called in a `const fn`.
    pub(crate) const fn at_least(self, other: Self) -> Self {
        if self.0 >= other.0 { self } else { other }
    }

    /// Checks that this level, the one in force, has a feature of level `needed`.
    ///
    /// # Errors
    /// The level in force is lower.
    pub fn require(self, needed: Self) -> Result<(), LevelTooLow> {
        if self >= needed { Ok(()) } else { Err(LevelTooLow { needed, in_force: self }) }
    }
}

impl fmt::Display for FeatureLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A feature was requested before the cluster reached its level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this needs feature level {needed}, but the cluster is at level {in_force}: upgrade every \
     node, then run `stampede upgrade finalize`"
)]
pub struct LevelTooLow {
    pub needed: FeatureLevel,
    pub in_force: FeatureLevel,
}
