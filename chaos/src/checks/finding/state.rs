//! The result of a check in a few words.

use std::fmt;

use stampede_chaos_util::words::how_often;

use super::Finding;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Held,
    /// The run did not put the check to the test.
    NotProvoked,
    Inconclusive,
    /// The number of violations, all of which are missed objectives.
    Missed(u64),
    /// The number of violations, at least one of which concerns safety.
    Violated(u64),
}

impl Finding {
    #[must_use]
    pub fn state(&self) -> State {
        let is_untried_failure = !self.shown_by.is_empty() && self.checked == 0;
        match self.violations {
            0 if !self.inconclusive.is_empty() => State::Inconclusive,
            0 if self.not_provoked.is_some() || is_untried_failure => State::NotProvoked,
            0 => State::Held,
            count if self.only_missed_objectives() => State::Missed(count),
            count => State::Violated(count),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Held => f.write_str("held"),
            Self::NotProvoked => f.write_str("not provoked"),
            Self::Inconclusive => f.write_str("inconclusive"),
            Self::Missed(count) => write!(f, "objective missed {}", how_often(count)),
            Self::Violated(count) => write!(f, "violated {}", how_often(count)),
        }
    }
}
