//! Discarding of a request body that was refused before it had been read.
//!
//! Many clients send their whole request before they read the response. If the server stopped
//! reading, they would see a connection reset instead of the error. Over HTTP/1.1, the refusal is
//! sent at once, and the rest of the body is discarded afterwards. Over HTTP/2, ending the response
//! resets the stream, so the body is discarded before the refusal is sent.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use hyper::header::EXPECT;
use hyper::{Request, Version};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::StdError;

/// Wraps the request's body, so that its unread part is discarded if the body is dropped early.
/// Discarding takes at most `within`.
pub fn rest_of_body_on_drop<B>(request: Request<B>, within: Duration) -> (Request<Body>, Unread)
where
    B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + 'static,
{
    let (to_responder, rest) =
        (request.version() == Version::HTTP_2).then(oneshot::channel).unzip();
    let is_arriving = !request.headers().contains_key(EXPECT);
    let request = request.map(|body| {
        Body::new(DiscardedOnDrop { body: Body::new(body), is_arriving, within, to_responder })
    });
    (request, Unread { rest, within })
}

/// Receives the rest of an HTTP/2 request's body if the body was dropped before its end.
pub struct Unread {
    rest: Option<oneshot::Receiver<Body>>,
    within: Duration,
}

impl Unread {
    pub(super) async fn discard(self) {
        if let Some(rest) = self.rest.and_then(|mut rest| rest.try_recv().ok()) {
            discard(rest, self.within).await;
        }
    }
}

async fn discard(mut rest: Body, within: Duration) {
    let _ =
        tokio::time::timeout(within, async move { while let Some(Ok(_)) = rest.frame().await {} })
            .await;
}

struct DiscardedOnDrop {
    body: Body,
    /// Whether the client is still sending the body. It is false after the end of the body. It is
    /// also false while the client waits for `100 Continue`, which is sent only on the first read.
    is_arriving: bool,
    within: Duration,
    to_responder: Option<oneshot::Sender<Body>>,
}

impl HttpBody for DiscardedOnDrop {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        self.is_arriving = matches!(polled, Poll::Pending | Poll::Ready(Some(Ok(_))));
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for DiscardedOnDrop {
    fn drop(&mut self) {
        if !self.is_arriving || self.body.is_end_stream() {
            return;
        }
        let rest = std::mem::take(&mut self.body);
        match (self.to_responder.take(), Handle::try_current()) {
            (Some(responder), _) => drop(responder.send(rest)),
            (None, Ok(runtime)) => drop(runtime.spawn(discard(rest, self.within))),
            (None, Err(_)) => {}
        }
    }
}
