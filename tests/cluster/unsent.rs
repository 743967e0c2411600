//! Calls that no node has seen, and that gRPC's own libraries send elsewhere without telling their caller (gRFC A6); tonic does not.

use std::error::Error;

/// No connection could be made, or the one that it waited for was closed before it went out, or had been told to go away (RFC 9113,
/// section 8.7).
pub(crate) fn was_never_sent(status: &tonic::Status) -> bool {
    let is_sent_away =
        |error: &h2::Error| error.is_go_away() && error.is_remote() && error.reason() == Some(h2::Reason::NO_ERROR);
    std::iter::successors(status.source(), |error| (*error).source()).any(|error| {
        error.is::<tonic::ConnectError>()
            || error.downcast_ref().is_some_and(hyper::Error::is_canceled)
            || error.downcast_ref().is_some_and(is_sent_away)
    })
}
