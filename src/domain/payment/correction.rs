//! Corrections: entries that undo a wrong payment or settlement. They are kept permanently.

use std::fmt;
use std::sync::Arc;

use super::PaymentOutcome;
use crate::limits;
use crate::names::{InvalidValue, LedgerTime, OrderId, PaymentName, Place, Rupiah};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Correction {
    /// The position of the wrong entry, which identifies the correction.
    pub entry: Place,
    pub undone: Undone,
    pub payment: PaymentName,
    pub order: OrderId,
    /// The amount of the wrong entry.
    pub amount: Rupiah,
    pub reason: CorrectionReason,
    pub stamps_voided: u32,
    /// It voided the order's stamps, none of which was used.
    pub voids_order: bool,
    /// The value of the stamps that were already used, or the amount that was paid twice.
    pub loss: Rupiah,
    pub place: Place,
    pub at: LedgerTime,
}

/// The kind of the wrong entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Undone {
    /// A payment, with the outcome that it had.
    Payment(PaymentOutcome),
    /// A settlement. Its amount is due again, and nothing is lost.
    Settlement,
    /// A reversal that was assumed to report a settlement, but paid the refund a second time. Both
    /// transfers stay in the ledger, and the correction's whole amount is its loss.
    SecondTransfer,
}

/// One line of text that says why an entry was wrong. It is never a person's name or number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorrectionReason(Arc<str>);

impl CorrectionReason {
    /// # Errors
    /// Names the limit that `text` breaks.
    pub fn new(text: &str) -> Result<Self, InvalidValue> {
        // List the characters explicitly instead of using Unicode categories, because two nodes may
        // have different Unicode tables and must still agree.
        let changes_layout = |c| matches!(c, '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if text.chars().any(changes_layout) {
            return Err(InvalidValue::Characters { allowed: "printable characters on one line" });
        }
        let max = limits::CORRECTION_REASON_BYTES_MAX;
        let got = text.trim_matches(' ').len();
        if got == 0 || got > max {
            return Err(InvalidValue::Length { min: 1, max, got });
        }
        Ok(Self(text.trim_matches(' ').into()))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for CorrectionReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
