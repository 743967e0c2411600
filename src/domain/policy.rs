//! Void policy: the share that a voluntary void refunds, and the window in which it is allowed. One
//! policy is in force at a time, for all series. Older ones are kept, so that a retried
//! [`SetPolicy`](crate::Action::SetPolicy) gets its original reply.

use crate::limits;
use crate::names::{InvalidValue, LedgerTime, Percent, Place, Rupiah, checked_range};

/// The terms that an operator sets. A repeated `SetPolicy` must have the same terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PolicyTerms {
    version: u32,
    void_refund_percent: Percent,
    void_window_ms: u64,
}

/// A term that breaks its limit, by its name in the request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} {limit}")]
pub struct InvalidPolicy {
    pub field: &'static str,
    pub limit: InvalidValue,
}

impl PolicyTerms {
    /// In force until the first `SetPolicy`: the rules that were published for 2024 (75 % back,
    /// asked for within 3 days). It counts as version 0.
    pub const INITIAL: Self = Self {
        version: 0,
        void_refund_percent: Percent::from_const(limits::VOID_REFUND_PERCENT_DEFAULT),
        void_window_ms: limits::VOID_WINDOW_MS_DEFAULT,
    };

    /// The only constructor, for both operator requests and the log. Milliseconds are signed on the
    /// wire and unsigned in the log.
    ///
    /// # Errors
    /// Names the first term, in the order of the arguments, that breaks its limit.
    pub fn new(
        version: u32,
        void_refund_percent: u32,
        void_window_ms: impl Into<i128>,
    ) -> Result<Self, InvalidPolicy> {
        let named = |field| move |limit| InvalidPolicy { field, limit };
        checked_range(version.into(), 1, u32::MAX.into()).map_err(named("version"))?;
        let void_refund_percent =
            Percent::new(void_refund_percent).map_err(named("void_refund_percent"))?;
        let min = limits::VOID_WINDOW_MS_MIN;
        let max = limits::VOID_WINDOW_MS_MAX;
        let void_window_ms =
            checked_range(void_window_ms.into(), min, max).map_err(named("void_window_ms"))?;
        Ok(Self { version, void_refund_percent, void_window_ms })
    }

    /// Versions count up from 1 without a gap. Only [`Self::INITIAL`] has version 0.
    #[must_use]
    pub const fn version(&self) -> u32 {
        self.version
    }

    #[must_use]
    pub const fn void_refund_percent(&self) -> Percent {
        self.void_refund_percent
    }

    /// How long after its issue an order may be voided, milliseconds.
    #[must_use]
    pub const fn void_window_ms(&self) -> u64 {
        self.void_window_ms
    }

    /// Whether an order that was issued at `issued_at` may be voided at `now`. The end of the
    /// window is inclusive.
    #[must_use]
    pub const fn allows_void(&self, issued_at: LedgerTime, now: LedgerTime) -> bool {
        now.0 <= issued_at.0.saturating_add(self.void_window_ms)
    }

    /// Returns the refund for voiding an order that cost `paid`. A fraction of a rupiah is rounded
    /// up in favour of the buyer, so the refund is at least Rp1.
    #[must_use]
    pub fn refund_of(&self, paid: Rupiah) -> Rupiah {
        paid.percent_rounded_up(self.void_refund_percent)
    }
}

/// Terms that were set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    pub terms: PolicyTerms,
    pub set: Place,
    pub set_at: LedgerTime,
}
