//! Limits of the background work behind the metrics.

use std::time::Duration;

/// Refunds that the survey reads from one view of the ledger. Each is two look-ups.
pub(crate) const REFUND_SURVEY_PAGE_SIZE: usize = 1_000;
/// Pause after each full page. It bounds the survey at 4,000 refunds a second, so that a million
/// take about five minutes and leave the disk to the sales.
pub(crate) const REFUND_SURVEY_PAGE_PAUSE: Duration = Duration::from_millis(250);
/// Pause between two surveys: less than a usual scrape interval.
pub(crate) const REFUND_SURVEY_PAUSE: Duration = Duration::from_secs(5);
