//! Limits of the drill's retries, its account buyers and its old requests.

use std::time::Duration;

/// Concurrent retries of payments whose outcome is unknown, and as many of other calls. A healthy
/// cluster serves them in milliseconds, and an overloaded one gets only so many in each deadline.
pub(crate) const RETRIES_IN_FLIGHT_MAX: usize = 128;
/// A request keeps its deadline until it has been to each of three nodes.
pub(crate) const UNKNOWNS_AT_FIRST_DEADLINE: u32 = 2;
/// A cluster that serves a hundred calls a second finishes all retries in flight within this time.
/// It is below [`super::SERVER_DEADLINE`], for which the tool waits before it looks outcomes up.
pub(crate) const RETRY_DEADLINE_MAX: Duration = Duration::from_secs(3);
/// Each account buyer makes about fifty calls.
pub(crate) const ACCOUNT_BUYERS_PER_S_MAX: u32 = 200;
/// Pages of an account's list. It has at most four items, and a page may be empty.
pub(crate) const ACCOUNT_PAGES_MAX: usize = 16;
/// A buyer's calls for one report of the console: its pages, or attempts while a node counts its
/// sales.
pub(crate) const CONSOLE_READS_MAX: usize = 4;
pub(crate) const SALES_COUNT_PAUSE: Duration = Duration::from_millis(250);
/// Events in the page that an account buyer reads.
pub(crate) const FEED_PAGE: u32 = 20;
/// Buyers of a prefill who behave as those of the traffic do: enough for a share of 1 % to occur.
pub(crate) const OLD_BUYERS_MAX: u32 = 1_000;
/// Account buyers of a prefill.
pub(crate) const OLD_ACCOUNT_BUYERS: u32 = 20;
/// Old requests of one kind that are kept, to be sent again.
pub(crate) const OLD_REQUESTS_OF_A_KIND_MAX: usize = 100;
/// Old requests that are sent again in each interval.
pub(crate) const OLD_REQUESTS_AT_ONCE: usize = 5;
/// Concurrent old requests: as many as the lists that one node keeps open.
pub(crate) const OLD_REQUESTS_IN_FLIGHT_MAX: usize = 16;
