//! Two optimisations of the leader's AppendEntries streams: a new commit position is sent together
//! with the next entry, and frequent heartbeats share one stream.

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant as _};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::limits;
use crate::peer_link::{LinkError, PeerLink};
use crate::proto::{AppendRequest, AppendResponse, append_response};
use crate::raft::config::CallTimeouts;
use crate::types::TypeConfig;

pub(super) type Responses = BoxStream<'static, Result<AppendResponse, LinkError>>;

/// Delays a request without entries, and drops it if another request follows in time. Such a
/// request carries only the commit position, which the next request carries too. openraft lets a
/// transport merge requests in this way.
pub(super) fn delay_commit_notices<RT: AsyncRuntime>(
    requests: impl Stream<Item = AppendEntriesRequest<TypeConfig<RT>>> + Send + Unpin,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig<RT>>> + Send {
    stream::unfold(requests.fuse(), |mut requests| async move {
        let mut request = requests.next().await?;
        let deadline = TypeConfig::<RT>::now() + limits::COMMIT_NOTICE_DELAY;
        while request.entries.is_empty()
            && let Ok(Some(next)) = TypeConfig::<RT>::timeout_at(deadline, requests.next()).await
        {
            request = next;
        }
        Some((request, requests))
    })
}

/// Sender of the heartbeats to one peer.
///
/// Each round of linearizable reads is a heartbeat, and opening a stream costs more than a message.
/// So a stream stays open while heartbeats follow each other closely. The first heartbeat after a
/// pause ends the stream.
pub(super) struct Heartbeats<RT: AsyncRuntime> {
    last_sent: Option<InstantOf<TypeConfig<RT>>>,
    /// The mutex only makes this struct `Sync`, as openraft requires. It is never locked.
    open: Mutex<Option<OpenStream<RT>>>,
}

struct OpenStream<RT: AsyncRuntime> {
    requests: mpsc::Sender<AppendRequest>,
    responses: Responses,
    since: InstantOf<TypeConfig<RT>>,
}

impl<RT: AsyncRuntime> Heartbeats<RT> {
    pub(super) const fn new() -> Self {
        Self { last_sent: None, open: Mutex::new(None) }
    }

    /// Sends one heartbeat, and returns a stream that yields its response. A timeout closes the
    /// stream, so a late response is never mistaken for the response to the next heartbeat.
    pub(super) async fn send(
        &mut self,
        link: &impl PeerLink,
        request: AppendRequest,
        timeouts: CallTimeouts,
    ) -> Result<Responses, LinkError> {
        // The peer syncs the leader's vote before it responds to the first heartbeat of a term. A
        // new leader that missed this response would lose its lease before the next.
        let within = if self.last_sent.is_none() { timeouts.vote } else { timeouts.heartbeat };
        let now = TypeConfig::<RT>::now();
        let is_frequent = self.last_sent.replace(now).is_some_and(|last| now < last + within / 8);
        let mut open = match self.open.get_mut().take() {
            Some(open) => {
                open.requests
                    .try_send(request)
                    .map_err(|_| LinkError::NoAnswer("the stream broke".to_owned()))?;
                open
            }
            None if is_frequent => {
                let (requests, mut later) = mpsc::channel(1);
                let all = stream::iter([request])
                    .chain(stream::poll_fn(move |context| later.poll_recv(context)));
                OpenStream {
                    requests,
                    responses: link.append(all.boxed(), within).await?,
                    since: now,
                }
            }
            None => return link.append(stream::iter([request]).boxed(), within).await,
        };
        if !is_frequent || open.since.elapsed() >= limits::HEARTBEAT_STREAM_AGE_MAX {
            return Ok(open.responses);
        }
        let response = open.responses.next().await;
        // Reuse the stream only after `Matched`. The peer ends it after any other response.
        if matches!(
            &response,
            Some(Ok(AppendResponse { result: Some(append_response::Result::Matched(_)), .. }))
        ) {
            *self.open.get_mut() = Some(open);
        }
        Ok(stream::iter(response).boxed())
    }
}
