//! Error reasons for requests that the gRPC library rejects before they reach a service.
//!
//! A client must treat a status without `ErrorInfo` as an unknown outcome, so without a reason it
//! would retry such a request forever.

use hyper::Response;
use tonic::body::Body;
use tonic::{Code, Status};

use super::{Failure, Reason};

/// Adds a reason to a response if it is the gRPC library's rejection of the request. Other errors
/// are not affected: a service's errors already have a reason, and a failure to encode a response
/// arrives later, in the trailers.
pub fn explain(mut response: Response<Body>) -> Response<Body> {
    let headers = response.headers_mut();
    if headers.contains_key(Status::GRPC_STATUS)
        && !headers.contains_key(Status::GRPC_STATUS_DETAILS)
        && let Some(status) = Status::from_header_map(headers)
    {
        // `add_header` fails only for invalid metadata. The original status then stays.
        let _ = with_reason(status).add_header(headers);
    }
    response
}

/// Adds a reason to the library's error from reading a request.
pub fn with_reason(status: Status) -> Status {
    let reason = match status.code() {
        _ if !status.details().is_empty() => return status,
        Code::Unimplemented => Reason::Unsupported,
        Code::Internal => Reason::MalformedRequest,
        // The library uses `ResourceExhausted` for a message that is too large once decompressed.
        Code::OutOfRange | Code::ResourceExhausted => Reason::MessageTooLarge,
        _ => return status,
    };
    let message =
        if status.message().is_empty() { "this port has no such method" } else { status.message() };
    Failure::new(reason, message).status()
}
