//! The budget of one page of a paged read.
//!
//! A page ends after a number of records, or earlier on a slow or busy machine. It then returns its
//! position before the caller's deadline, so the next request advances instead of starting over.
//! Where a page ends depends on the clock, so no apply may depend on it.

use std::time::Instant;

use crate::limits;

/// The records and the time that one page may still use.
#[derive(Debug)]
pub struct PageBudget {
    examined: usize,
    deadline: Option<Instant>,
}

impl PageBudget {
    /// Starts the page's time.
    #[must_use]
    pub fn new() -> Self {
        Self { examined: 0, deadline: Some(Instant::now() + limits::LIST_PAGE_TIME_MAX) }
    }

    /// Returns a budget of records alone, for a caller that reads no further page.
    pub(super) const fn untimed() -> Self {
        Self { examined: 0, deadline: None }
    }

    /// Counts one record. Returns false if the page must end before that record, which is never the
    /// case for the first [`limits::LIST_RECORDS_EXAMINED_MIN`].
    pub fn spend(&mut self) -> bool {
        self.examined += 1;
        if self.examined <= limits::LIST_RECORDS_EXAMINED_MIN {
            return true;
        }
        self.examined <= limits::LIST_RECORDS_EXAMINED_MAX
            && self.deadline.is_none_or(|deadline| Instant::now() < deadline)
    }
}

impl Default for PageBudget {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records_allowed(mut budget: PageBudget) -> usize {
        std::iter::repeat_with(|| budget.spend()).take_while(|is_allowed| *is_allowed).count()
    }

    #[test]
    fn page_ends_by_count_or_by_time_but_always_advances() {
        assert_eq!(records_allowed(PageBudget::untimed()), limits::LIST_RECORDS_EXAMINED_MAX);
        let late = PageBudget { examined: 0, deadline: Some(Instant::now()) };
        assert_eq!(records_allowed(late), limits::LIST_RECORDS_EXAMINED_MIN);
    }
}
