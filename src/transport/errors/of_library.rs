//! Reasons for the errors with which the gRPC library rejects a request before a service gets it.
//!
//! A client must treat a status without `ErrorInfo` as an unknown outcome, so it would repeat such
//! a request forever.

use hyper::Response;
use tonic::body::Body;
use tonic::{Code, Status};

use super::{Failure, Reason};

/// Adds a reason to a response that consists of the library's rejection. Every error of a service
/// has one already, and a response that cannot be encoded fails later, in the trailers.
pub(crate) fn explain(mut response: Response<Body>) -> Response<Body> {
    let headers = response.headers_mut();
    if headers.contains_key(Status::GRPC_STATUS)
        && !headers.contains_key(Status::GRPC_STATUS_DETAILS)
        && let Some(status) = Status::from_header_map(headers)
    {
        // It fails only for invalid metadata, and the original status then stays.
        let _ = of_unread_request(status).add_header(headers);
    }
    response
}

/// Adds a reason to the library's error from reading a request.
pub(crate) fn of_unread_request(status: Status) -> Status {
    let reason = match status.code() {
        _ if !status.details().is_empty() => return status,
        Code::Unimplemented => Reason::Unsupported,
        Code::Internal => Reason::MalformedRequest,
        // The second is for a message that is too large once decompressed.
        Code::OutOfRange | Code::ResourceExhausted => Reason::MessageTooLarge,
        _ => return status,
    };
    let message =
        if status.message().is_empty() { "this port has no such method" } else { status.message() };
    Failure::new(reason, message).status()
}
