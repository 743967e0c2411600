//! Limits of the lists of refunds, and of the calls with which clerks and portals act on one.

/// Refunds examined for one page of a list, most of which its filter may skip. Each takes two
/// look-ups, so this is some tens of milliseconds of a read thread.
pub(crate) const REFUNDS_EXAMINED_PER_PAGE_MAX: usize = 5_000;
/// Requests for payout links in flight. Each waits for Xendit, so a slow gateway must not use up
/// the calls that orders and stampings need.
pub(crate) const PAYOUT_LINK_CALLS_MAX: usize = 64;
