//! Upload and download of a document, within a budget of requests and bytes in flight.
//!
//! An upload reserves memory as its bytes arrive, so a client that sends nothing holds no memory.
//! The memory is released when the last byte of the response has been sent.
//!
//! Uploads never wait for memory, because they could deadlock. An upload that cannot get more is
//! shed, which frees its memory for the others. A new upload is admitted only if its whole declared
//! size would fit, so the uploads in flight have priority.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use stampede_api::rest::problem::Problem;
use stampede_config::Size;
use stampede_net::errors::{Failure, Reason};
use stampede_pdf::{Rejection, RejectionKind};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use tonic::Status;
use tonic::body::Body;

use super::problems;
use super::request::SEND_THE_FILE;
use crate::limits::{
    SEALER_BUDGET_BYTES, SEALER_BUDGET_FILES_MIN, SEALER_BUFFER_GROWTH, SEALER_CHUNK_BYTES,
    SEALER_REQUESTS_MAX, SEALER_TRANSFER_TIMEOUT,
};

pub(super) struct Budget {
    requests: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    file_size_max: Size,
}

/// The bytes of a document, and its share of the budget.
pub(super) struct Document {
    bytes: Vec<u8>,
    permits: Vec<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Document {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Budget {
    pub(super) fn new(file_size_max: Size) -> Self {
        let bytes = SEALER_BUDGET_BYTES.max(SEALER_BUDGET_FILES_MIN * file_size_max.bytes());
        let bytes = usize::try_from(bytes).expect("the largest file size is bounded");
        Self {
            requests: Arc::new(Semaphore::new(SEALER_REQUESTS_MAX)),
            bytes: Arc::new(Semaphore::new(bytes)),
            file_size_max,
        }
    }

    pub(super) fn in_flight(&self) -> usize {
        SEALER_REQUESTS_MAX - self.requests.available_permits()
    }

    pub(super) async fn until_idle(&self) {
        let all = u32::try_from(SEALER_REQUESTS_MAX).expect("the limit is small");
        let _ = self.requests.acquire_many(all).await;
    }

    /// Admits a request, whose document is still to be received.
    pub(super) fn admit(&self, body: &Body) -> Result<Document, Problem> {
        let permit = self.requests.clone().try_acquire_owned();
        let permit = permit
            .map_err(|_| problems::overloaded("the sealer has too many requests in flight"))?;
        self.check_size(body.size_hint().lower())?;
        Ok(Document { bytes: Vec::new(), permits: vec![permit] })
    }

    /// Reads the body. If the client sent `Expect: 100-continue`, the first read tells it to start
    /// the upload.
    pub(super) async fn receive(
        &self,
        mut document: Document,
        mut body: Body,
    ) -> Result<Bytes, Problem> {
        let read = async {
            if body.size_hint().lower() > self.bytes.available_permits() as u64 {
                return Err(out_of_memory());
            }
            // A chunked upload declares no length, so its buffer may grow to the maximum file size.
            let capacity_max = body.size_hint().exact().unwrap_or(self.file_size_max.bytes());
            while let Some(frame) = body.frame().await {
                let broken = |_| {
                    Failure::new(
                        Reason::MalformedRequest,
                        "the upload broke off, or its chunks are malformed",
                    )
                };
                let Ok(data) = frame.map_err(broken)?.into_data() else { continue };
                let needed = (document.bytes.len() + data.len()) as u64;
                self.check_size(needed)?;
                if needed > document.bytes.capacity() as u64 {
                    self.reserve(&mut document, (needed * SEALER_BUFFER_GROWTH).min(capacity_max))?;
                }
                document.bytes.extend_from_slice(&data);
            }
            Ok::<_, Problem>(())
        };
        let late = |_| {
            let within = humantime::format_duration(SEALER_TRANSFER_TIMEOUT);
            Failure::new(
                Reason::NotInTime,
                format!("the upload did not end within {within}; no stamp was used: send it again"),
            )
        };
        timeout(SEALER_TRANSFER_TIMEOUT, read).await.map_err(late)??;
        Ok(Bytes::from_owner(document))
    }

    fn check_size(&self, bytes: u64) -> Result<(), Problem> {
        if bytes > self.file_size_max.bytes() {
            Err(problems::file_too_large(self.file_size_max))
        } else {
            Ok(())
        }
    }

    /// Grows the document's buffer to `capacity` bytes, which is at most the largest file size.
    fn reserve(&self, document: &mut Document, capacity: u64) -> Result<(), Problem> {
        let capacity = usize::try_from(capacity).expect("the largest file size is bounded");
        let more = u32::try_from(capacity - document.bytes.capacity())
            .expect("the largest file size is bounded");
        let permit = self.bytes.clone().try_acquire_many_owned(more);
        document.permits.push(permit.map_err(|_| out_of_memory())?);
        document.bytes.reserve_exact(capacity - document.bytes.len());
        Ok(())
    }
}

fn out_of_memory() -> Problem {
    problems::overloaded("the sealer has no memory for another document")
}

/// Refuses a body that is empty, gzipped, JSON or URL-encoded form data, and tells the client how
/// to send the file. The PDF parser detects base64 and multipart forms.
pub(super) fn check_unwrapped(body: &[u8], content_type: &str) -> Result<(), Problem> {
    let found = match body {
        [] => "is empty",
        [0x1f, 0x8b, ..] => "is compressed with gzip",
        [b'{', ..] if content_type.ends_with("json") => "is JSON",
        // curl's --data sends a file without its line breaks, or only its name.
        _ if content_type.ends_with("urlencoded")
            && !body.iter().any(|byte| b"\r\n".contains(byte)) =>
        {
            "is form data"
        }
        _ => return Ok(()),
    };
    Err(problems::rejected(Rejection {
        kind: RejectionKind::NotAPdf,
        message: format!("the body {found}: {SEND_THE_FILE}"),
    }))
}

/// Returns a response body that streams the original PDF and then the incremental update. The PDF
/// is not copied.
pub(super) fn download(document: Bytes, update: Vec<u8>) -> Body {
    Body::new(Download {
        parts: [document, update.into()],
        deadline: Instant::now() + SEALER_TRANSFER_TIMEOUT,
    })
}

/// A body that fails after its deadline, so that a slow reader cannot keep the budget.
struct Download {
    parts: [Bytes; 2],
    deadline: Instant,
}

impl HttpBody for Download {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let is_late = Instant::now() > self.deadline;
        Poll::Ready(self.parts.iter_mut().find(|part| !part.is_empty()).map(|part| {
            if is_late {
                return Err(Status::deadline_exceeded("the download is too slow"));
            }
            Ok(Frame::data(part.split_to(part.len().min(SEALER_CHUNK_BYTES))))
        }))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.parts.iter().map(|part| part.len() as u64).sum())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::{FutureExt as _, StreamExt as _};
    use http_body_util::{Full, StreamBody};
    use tokio_stream::wrappers::UnboundedReceiverStream;

    use super::*;

    #[tokio::test]
    async fn budget_is_held_until_the_last_byte_is_sent_and_a_late_download_fails() {
        let budget = Budget::new(Size::of(9));
        let body = Body::new(Full::new(Bytes::from("document")));
        let free = budget.bytes.available_permits();
        let document = budget.receive(budget.admit(&body).unwrap(), body).await.unwrap();
        let mut download = Download {
            parts: [document, "update".into()],
            deadline: Instant::now() + Duration::from_secs(600),
        };
        let unsent = download.frame().await.unwrap().unwrap();
        download.deadline = Instant::now() - Duration::from_millis(1);
        assert!(download.frame().await.unwrap().is_err());
        drop(download);
        assert_eq!((budget.in_flight(), budget.bytes.available_permits()), (1, free - 8));
        drop(unsent);
        assert_eq!((budget.in_flight(), budget.bytes.available_permits()), (0, free));
    }

    #[tokio::test]
    async fn upload_that_outgrows_the_budget_makes_room_for_the_other() {
        let budget = Budget { bytes: Arc::new(Semaphore::new(100)), ..Budget::new(Size::of(80)) };
        let upload = || {
            let (chunks, received) = tokio::sync::mpsc::unbounded_channel();
            let frames = UnboundedReceiverStream::new(received)
                .map(|length| Ok::<_, Status>(Frame::data(Bytes::from(vec![0; length]))));
            let body = Body::new(StreamBody::new(frames));
            (chunks, Box::pin(budget.receive(budget.admit(&body).unwrap(), body)))
        };
        let [(to_first, mut first), (to_second, mut second)] = [upload(), upload()];
        for (chunks, upload) in [(&to_first, &mut first), (&to_second, &mut second)] {
            chunks.send(10).unwrap();
            assert!(upload.now_or_never().is_none());
        }
        for chunks in [to_first, to_second] {
            chunks.send(70).unwrap();
        }
        assert_eq!(first.await.unwrap_err().reason(), "OVERLOADED");
        assert_eq!(second.await.unwrap().len(), 80);
    }

    #[test]
    fn request_beyond_the_limit_is_shed() {
        let budget = Budget::new(Size::of(9));
        let body = Body::empty();
        let admitted: Vec<_> = std::iter::from_fn(|| budget.admit(&body).ok()).collect();
        assert_eq!(admitted.len(), SEALER_REQUESTS_MAX);
        assert_eq!(budget.admit(&body).err().map(|problem| problem.reason()), Some("OVERLOADED"));
    }
}
