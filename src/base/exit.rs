//! Exit codes, and the error that a command exits with: its cause and the next step.

use std::fmt;

use strum::EnumIter;

/// Exit codes, documented in `docs/reference/cli.md`. Scripts depend on the numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter)]
#[repr(u8)]
pub enum Code {
    Failed = 1,
    Usage = 2,
    /// No server accepted a connection, so nothing was sent.
    Unreachable = 3,
    /// The credentials are missing or invalid, or their role does not allow the request.
    Denied = 4,
    RefusedForSafety = 5,
    /// The request may have taken effect.
    OutcomeUnknown = 6,
    NotFound = 7,
    TimedOut = 8,
    Configuration = 9,
    Unhealthy = 10,
    /// The cluster works, but a voter is missing or no further failure can be tolerated.
    Degraded = 11,
    VerificationFailed = 12,
    /// A node stopped: reading, writing or syncing its disk failed.
    StorageIo = 20,
    /// A node stopped: its data is corrupt.
    StorageCorrupt = 21,
    /// A node cannot use its data directory: it is locked, or belongs to another node, cluster or
    /// format version.
    StorageUnusable = 22,
    /// A node stopped: consensus ended for another reason.
    ConsensusStopped = 23,
    /// A node stopped: it was removed from its cluster.
    Removed = 24,
}

impl Code {
    #[must_use]
    pub const fn number(self) -> u8 {
        self as u8
    }
}

/// The error with which a command exits. It is printed on standard error as two lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub code: Code,
    pub message: String,
    /// What to try next.
    pub next: String,
}

impl Failure {
    pub fn new(code: Code, message: impl Into<String>, next: impl Into<String>) -> Self {
        Self { code, message: message.into(), next: next.into() }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error: {}\n next: {}", self.message, self.next)
    }
}

impl std::error::Error for Failure {}

/// Whether the node refused a call for this reason.
pub fn has_reason(failure: &Failure, reason: &str) -> bool {
    failure.message.ends_with(&format!("({reason})"))
}

/// Formats an amount as in `Rp1 234 567`. It separates thousands with spaces, because some readers
/// would take a point or a comma for a decimal separator.
pub fn rupiah(idr: i64) -> String {
    let mut digits = idr.unsigned_abs().to_string();
    for at in (1..digits.len().saturating_sub(2)).rev().step_by(3) {
        digits.insert(at, ' ');
    }
    format!("{}Rp{digits}", if idr < 0 { "-" } else { "" })
}

/// Formats a count of a noun with a regular plural: `1 payment`, `2 payments`.
pub fn counted(count: impl ToString, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        assert_eq!(
            [0, 1, 11].map(|count| counted(count, "payment")),
            ["0 payments", "1 payment", "11 payments"]
        );
    }
}
