//! Tracking of where each follow-up page of `ListRefundsDue` may start.
//!
//! A page skips the refunds that are not to be paid by hand, including those after its last listed
//! refund. A skipped refund may become payable before the next page is read. The next page is still
//! right to start after that refund.

use std::ops::Bound::{Excluded, Unbounded};

use stampede_chaos_history::{Place, ReadAnswer, Request, Text};
use stampede_chaos_model::Ledger;
use stampede_chaos_util::hash::Map;

use crate::evidence::reads::ReadAt;

/// Maps each `next_page_token` to the position of the last refund that the pages so far may have
/// skipped.
#[derive(Debug, Default)]
pub(super) struct RefundPages(Map<Text, Place>);

impl RefundPages {
    /// Returns the request with `after` moved past the refunds that earlier pages skipped. Returns
    /// `None` unless the read is a `ListRefundsDue`. Reads must come in the order of their indexes.
    pub(super) fn resume(&mut self, ledger: &Ledger, read: &ReadAt) -> Option<Request> {
        let (
            Request::ListRefundsDue { page_size, page_token, after },
            ReadAnswer::RefundsDue { refunds, next_page_token },
        ) = (&read.request, &read.read.answer)
        else {
            return None;
        };
        let behind = |after: Option<Place>| {
            ledger.refunds_due.range((after.map_or(Unbounded, Excluded), Unbounded))
        };
        let passed = self.0.get(page_token);
        let is_passed = |due: &Place| {
            Some(due) <= passed && refunds.first().is_none_or(|first| *due < first.due)
        };
        let after = behind(*after).map(|(due, _)| *due).take_while(is_passed).last().or(*after);
        if !next_page_token.is_empty() {
            let last = refunds.last().map(|last| last.due).or(after);
            let skipped =
                behind(last).take_while(|(_, name)| !ledger.is_payable_by_hand(name)).last();
            let end = skipped
                .map(|(due, _)| *due)
                .max(passed.copied())
                .max(self.0.get(next_page_token).copied());
            self.0.extend(end.map(|end| (next_page_token.clone(), end)));
        }
        Some(Request::ListRefundsDue {
            page_size: *page_size,
            page_token: page_token.clone(),
            after,
        })
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{Read, RefundStep, wire};
    use stampede_chaos_model::LoggedCommand;
    use stampede_chaos_model::scanned::scanned_refund;
    use stampede_chaos_model::serial_code::SerialCodes;

    use super::*;
    use crate::fixtures::{KEY, at, ledger, name, pay};
    use crate::replay::reads::mismatch;

    struct Listing(Ledger, RefundPages);

    impl Listing {
        /// The refunds "two", "four" and "five" are due in this order, and "four" is claimed.
        fn new() -> Self {
            let mut listing = Self(ledger(), RefundPages::default());
            listing.apply(10, pay("four"));
            listing.apply(11, pay("five"));
            listing.apply(12, Request::refund_step(&name("four"), RefundStep::Claim("b".into())));
            listing
        }

        fn apply(&mut self, log_index: u64, request: Request) {
            self.0.apply(at(log_index), 100, &LoggedCommand::Client(request));
        }

        /// `tokens` are the page tokens of the request and the response. A follow-up page starts
        /// after the refund "two".
        fn is_right(&mut self, tokens: [&str; 2], listed: &[&str]) -> bool {
            let refunds = listed
                .iter()
                .map(|id| wire::refund(&scanned_refund(&self.0, &name(id))).unwrap())
                .collect();
            let after = (!tokens[0].is_empty()).then(|| at(6));
            let request =
                Request::ListRefundsDue { page_size: 3, page_token: tokens[0].into(), after };
            let answer = ReadAnswer::RefundsDue { refunds, next_page_token: tokens[1].into() };
            let read = ReadAt {
                index: 13,
                op: 1,
                request,
                read: Read { read_index: Some(13), ledger_time_ms: 100, answer },
            };
            let request = self.1.resume(&self.0, &read).unwrap();
            mismatch(&self.0, &request, &read.read, &SerialCodes::new(KEY)).is_none()
        }
    }

    #[test]
    fn claimed_refund_must_be_left_out() {
        let mut listing = Listing::new();
        assert!(listing.is_right(["", ""], &["two", "five"]));
        assert!(!listing.is_right(["", ""], &["two", "four", "five"]));
        assert!(
            listing.is_right(["t", "u"], &[]),
            "a page may end among refunds that it passes over"
        );
        assert!(!listing.is_right(["", "v"], &[]));
    }

    #[test]
    fn later_page_may_skip_only_what_its_earlier_page_passed_over() {
        let mut listing = Listing::new();
        assert!(listing.is_right(["", "t"], &["two"]));
        listing.apply(13, Request::refund_step(&name("four"), RefundStep::Unclaim("b".into())));
        assert!(
            listing.is_right(["t", ""], &["five"])
                && listing.is_right(["t", ""], &["four", "five"])
        );
        assert!(!listing.is_right(["t", ""], &[]) && !listing.is_right(["other", ""], &["five"]));
    }
}
