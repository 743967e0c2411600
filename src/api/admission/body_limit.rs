//! Size limit and timeout for request bodies.
//!
//! An incomplete body stays in memory. Without these limits, a client could hold that memory
//! forever by withholding the last byte.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt;
use http_body_util::BodyExt;
use stampede_net::errors::{Failure, Reason};
use tokio::time::{Sleep, sleep};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Body as HttpBody, Bytes};

/// Length of the gRPC message prefix: a compression flag and the message length.
pub(crate) const PREFIX_BYTES: usize = 5;
/// The metadata key under which the error for an oversized request states the limit.
pub(crate) const TOO_LARGE_KEY: &str = "bytes_max";

pub(super) fn too_large(bytes_max: usize) -> Failure {
    Failure::invalid("request", format_args!("must have at most {bytes_max} bytes"))
        .with(TOO_LARGE_KEY, bytes_max)
}

/// Discards the part of an unwanted body that has already arrived. Returns whether the body has
/// ended.
pub(crate) fn discard_received(body: &mut (impl HttpBody + Unpin)) -> bool {
    loop {
        match body.frame().now_or_never() {
            Some(Some(Ok(_))) => {}
            Some(Some(Err(_)) | None) => return true,
            None => return false,
        }
    }
}

/// Request body with optional limits. The guard `G` lives as long as the body.
pub struct LimitedBody<G> {
    inner: Body,
    bounds: Option<BodyLimits>,
    _guard: G,
}

struct BodyLimits {
    bytes_max: usize,
    bytes: usize,
    is_too_large: bool,
    within: Duration,
    /// Timeout, started the first time that the body has to be waited for.
    timeout: Option<Pin<Box<Sleep>>>,
}

impl LimitedBody<()> {
    /// Limits a unary call to one message of `bytes_max` that must arrive `within` the timeout.
    pub fn unary(inner: Body, bytes_max: usize, within: Duration) -> Self {
        // A body whose declared length is too large is rejected before any of it is read.
        let is_too_large = inner.size_hint().lower() > (bytes_max + PREFIX_BYTES) as u64;
        Self {
            inner,
            bounds: Some(BodyLimits { bytes_max, bytes: 0, is_too_large, within, timeout: None }),
            _guard: (),
        }
    }
}

impl<G: Send + Unpin + 'static> LimitedBody<G> {
    /// Wraps a stream without limits. Each of its messages is limited where it is read.
    pub(crate) fn streaming(inner: Body, guard: G) -> Self {
        Self { inner, bounds: None, _guard: guard }
    }

    pub fn boxed(self) -> Body {
        Body::new(self)
    }
}

impl BodyLimits {
    fn add_bytes(&mut self, bytes: usize) -> Result<(), Status> {
        self.bytes += bytes;
        if self.bytes > self.bytes_max + PREFIX_BYTES {
            return Err(too_large(self.bytes_max).status());
        }
        Ok(())
    }

    fn poll_timeout(&mut self, context: &mut Context<'_>) -> Poll<Status> {
        let within = self.within;
        let late = self.timeout.get_or_insert_with(|| Box::pin(sleep(within)));
        late.as_mut().poll(context).map(|()| {
            Failure::new(
                Reason::NotInTime,
                format!("the request was not received in full within {within:?}"),
            )
            .status()
        })
    }
}

impl<G: Send + Unpin> HttpBody for LimitedBody<G> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<hyper::body::Frame<Bytes>, Status>>> {
        if let Some(bounds) = self.bounds.as_ref().filter(|bounds| bounds.is_too_large) {
            return Poll::Ready(Some(Err(too_large(bounds.bytes_max).status())));
        }
        let polled = Pin::new(&mut self.inner).poll_frame(context);
        let Some(bounds) = &mut self.bounds else { return polled };
        match polled {
            Poll::Ready(Some(Ok(frame))) => {
                let bytes = frame.data_ref().map_or(0, Bytes::len);
                Poll::Ready(Some(bounds.add_bytes(bytes).map(|()| frame)))
            }
            Poll::Pending => bounds.poll_timeout(context).map(|status| Some(Err(status))),
            ended => ended,
        }
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, stream};
    use http_body_util::{BodyExt, StreamBody};
    use hyper::body::Frame;
    use tonic::Code;

    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    fn sent(
        pieces: &'static [&'static [u8]],
    ) -> impl stream::Stream<Item = Result<Frame<Bytes>, Status>> {
        stream::iter(pieces).map(|piece| Ok(Frame::data(Bytes::from_static(piece))))
    }

    #[tokio::test]
    async fn oversized_body_is_rejected() {
        let whole =
            LimitedBody::unary(Body::new(StreamBody::new(sent(&[b"pre", b"fixabc"]))), 4, LONG);
        assert_eq!(whole.collect().await.unwrap().to_bytes().len(), PREFIX_BYTES + 4);
        let too_long =
            LimitedBody::unary(Body::new(StreamBody::new(sent(&[b"pre", b"fixabcd"]))), 4, LONG);
        assert_eq!(too_long.collect().await.unwrap_err().code(), Code::InvalidArgument);
    }

    #[tokio::test]
    async fn incomplete_body_times_out() {
        let begun = sent(&[b"pre"]).chain(stream::pending());
        let late =
            LimitedBody::unary(Body::new(StreamBody::new(begun)), 4, Duration::from_millis(10));
        assert_eq!(late.collect().await.unwrap_err().code(), Code::DeadlineExceeded);
    }
}
