//! Filter for log messages that retries would repeat many times a second.

use std::collections::HashMap;
use std::time::Instant;

use crate::limits::{LOG_REPEAT_INTERVAL, LOG_REPEATS_REMEMBERED_MAX};

/// The recently logged messages. Remembering only the last message would not do, because messages
/// about different peers alternate.
#[derive(Debug, Default)]
pub struct Repeats(HashMap<String, Instant>);

impl Repeats {
    /// Whether `message` was logged within the last `LOG_REPEAT_INTERVAL`.
    pub fn has(&self, message: &str) -> bool {
        self.0.get(message).is_some_and(|logged| logged.elapsed() < LOG_REPEAT_INTERVAL)
    }

    /// Returns true if `message` should be logged now.
    pub fn is_new(&mut self, message: &str) -> bool {
        self.0.retain(|_, logged| logged.elapsed() < LOG_REPEAT_INTERVAL);
        let is_new = self.0.len() < LOG_REPEATS_REMEMBERED_MAX && !self.0.contains_key(message);
        if is_new {
            self.0.insert(message.to_owned(), Instant::now());
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alternating_messages_are_each_logged_once() {
        let mut repeats = Repeats::default();
        assert_eq!(
            ["a", "b", "a", "b"].map(|message| repeats.is_new(message)),
            [true, true, false, false]
        );
    }
}
