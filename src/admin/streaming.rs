//! Limits on long-running response streams: scans, exports, watches and debug bundles.
//!
//! A stream's duration depends on the size of the ledger or log and on how fast its client reads.
//! Each holds memory or a store snapshot, and a scan also holds a thread that other blocking work
//! needs. So few run concurrently, and a stream whose client stops reading is aborted. An aborted
//! stream ends with an error, so it never looks complete.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use stampede_net::connection::shutdown::stopped;
use stampede_net::errors::{Failure, Reason};
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::{SendTimeoutError, TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::limits;

/// Concurrency limit for one kind of stream.
#[derive(Clone)]
pub(crate) struct ResponseStreamLimiter {
    /// Name of the kind, for error messages.
    kind: &'static str,
    permits: Arc<Semaphore>,
    streams_max: usize,
    /// How long one record may wait for the client to read it.
    read_within: Duration,
    /// Becomes true when the port closes, which ends the streams.
    stop: watch::Receiver<bool>,
}

impl ResponseStreamLimiter {
    /// Limit for scans and exports.
    pub(crate) fn exports(stop: watch::Receiver<bool>) -> Self {
        Self::new("scans and exports", limits::STREAMING_RESPONSES_MAX, stop)
    }

    /// Limit for watches.
    pub(crate) fn watches(stop: watch::Receiver<bool>) -> Self {
        Self::new("watches", limits::WATCHES_MAX, stop)
    }

    /// Limit for debug bundles.
    pub(crate) fn debug_bundles(stop: watch::Receiver<bool>) -> Self {
        Self::new("debug bundles", limits::DEBUG_BUNDLES_MAX, stop)
    }

    fn new(what: &'static str, streams_max: usize, stop: watch::Receiver<bool>) -> Self {
        let permits = Arc::new(Semaphore::new(streams_max));
        Self { kind: what, permits, streams_max, read_within: limits::STREAMING_READ_TIMEOUT, stop }
    }

    /// # Errors
    /// `OVERLOADED` if the maximum number of streams is already running.
    pub(crate) fn try_acquire(&self) -> Result<ResponseStreamPermit, Failure> {
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| {
            Failure::new(
                Reason::Overloaded,
                format!("{} {} are already running", self.streams_max, self.kind),
            )
        })?;
        Ok(ResponseStreamPermit { permit, read_within: self.read_within, stop: self.stop.clone() })
    }
}

/// Permit to run one stream. It is released when the stream ends.
pub(crate) struct ResponseStreamPermit {
    permit: OwnedSemaphorePermit,
    read_within: Duration,
    stop: watch::Receiver<bool>,
}

impl ResponseStreamPermit {
    /// Runs `produce` on its own blocking thread and streams its records, buffering at most `ahead`
    /// of them.
    pub(crate) fn spawn_blocking<T: Send + 'static>(
        self,
        ahead: usize,
        produce: impl FnOnce(&ResponseSender<T>) -> Result<(), Status> + Send + 'static,
    ) -> BoxStream<'static, Result<T, Status>> {
        let (sender, records) = self.channel(ahead);
        let produced = tokio::task::spawn_blocking(move || {
            let _permit = self.permit;
            produce(&sender)
        });
        response_stream(records, produced)
    }

    /// Forwards a stream that starts at log index `from`, at the client's pace, buffering at most
    /// `ahead` responses.
    ///
    /// If the client stops reading, the error carries the `next_index` of the last response before
    /// the error. The client can resume there without a gap or a duplicate.
    pub(crate) fn forward<T: Send + 'static>(
        self,
        from: u64,
        mut answers: impl Stream<Item = Result<T, Status>> + Send + Unpin + 'static,
        ahead: usize,
        next_index: fn(&T) -> u64,
    ) -> BoxStream<'static, Result<T, Status>> {
        let (sender, records) = self.channel(ahead);
        let produced = tokio::spawn(async move {
            let _permit = self.permit;
            // Detect a disconnect even while there is nothing to send.
            let stop = sender.stop.clone();
            let mut next = from;
            while let Some(answer) = tokio::select! {
                () = sender.records.closed() => return Err(disconnected()),
                answer = answers.next() => answer,
            } {
                let answer = answer?;
                let after_answer = next_index(&answer);
                if *stop.borrow() {
                    return Err(draining(next));
                }
                let sent = tokio::select! {
                    biased;
                    sent = sender.send(answer) => sent,
                    () = stopped(stop.clone()) => return Err(draining(next)),
                };
                sent.map_err(|unread| sender.send_error(&unread, Some(next)))?;
                next = after_answer;
            }
            Ok(())
        });
        response_stream(records, produced)
    }

    fn channel<T>(&self, ahead: usize) -> (ResponseSender<T>, mpsc::Receiver<T>) {
        let (records, read) = mpsc::channel(ahead);
        (ResponseSender { records, read_within: self.read_within, stop: self.stop.clone() }, read)
    }
}

/// The producer's end of a response stream.
pub(crate) struct ResponseSender<T> {
    records: mpsc::Sender<T>,
    read_within: Duration,
    stop: watch::Receiver<bool>,
}

impl<T> ResponseSender<T> {
    /// # Errors
    /// The client has disconnected or stopped reading.
    async fn send(&self, record: T) -> Result<(), SendTimeoutError<T>> {
        self.records.send_timeout(record, self.read_within).await
    }

    /// Builds the status for a failed send. `next_index` is set if the stream can be resumed.
    fn send_error(&self, unread: &SendTimeoutError<T>, next_index: Option<u64>) -> Status {
        let SendTimeoutError::Timeout(_) = unread else { return disconnected() };
        let message = format!(
            "the client read nothing from the stream for {}",
            humantime::format_duration(self.read_within)
        );
        let failure = Failure::new(Reason::Overloaded, message);
        match next_index {
            Some(next_index) => failure.with("next_index", next_index).status(),
            None => failure.status(),
        }
    }

    /// Sends a record from one of the runtime's blocking threads.
    ///
    /// # Errors
    /// The client has disconnected or stopped reading.
    pub(crate) fn send_blocking(&self, record: T) -> Result<(), Status> {
        match self.records.try_send(record) {
            Ok(()) => Ok(()),
            Err(TrySendError::Closed(_)) => Err(disconnected()),
            Err(TrySendError::Full(record)) => Handle::current()
                .block_on(self.send(record))
                .map_err(|unread| self.send_error(&unread, None)),
        }
    }
}

fn draining(next_index: u64) -> Status {
    Failure::new(Reason::Draining, "the node is stopping: resume on another node")
        .with("next_index", next_index)
        .status()
}

/// Status for a disconnected client, which will never see it.
fn disconnected() -> Status {
    Status::cancelled("the client has disconnected")
}

/// Yields the records, and then the producer's error if there was one.
fn response_stream<T: Send + 'static>(
    records: mpsc::Receiver<T>,
    produced: JoinHandle<Result<(), Status>>,
) -> BoxStream<'static, Result<T, Status>> {
    let end = stream::once(produced).filter_map(|ended| async move {
        let ended = ended.unwrap_or_else(|lost| {
            Err(Failure::new(Reason::NodeStopped, lost.to_string()).status())
        });
        ended.err().map(Err)
    });
    ReceiverStream::new(records).map(Ok).chain(end).boxed()
}

#[cfg(test)]
mod tests {
    use tonic::Code;
    use tonic_types::StatusExt;

    use super::*;

    const SHORT: Duration = Duration::from_millis(20);
    const LONG: Duration = Duration::from_secs(60);

    fn one_at_a_time(read_within: Duration) -> ResponseStreamLimiter {
        let (_, stop) = watch::channel(false);
        ResponseStreamLimiter { read_within, ..ResponseStreamLimiter::new("answers", 1, stop) }
    }

    fn endless(
        answer: ResponseStreamPermit,
        is_blocking: bool,
    ) -> BoxStream<'static, Result<u64, Status>> {
        if is_blocking {
            return answer.spawn_blocking(limits::STREAMING_RECORDS_AHEAD, |sender| {
                (0..).try_for_each(|record| sender.send_blocking(record))
            });
        }
        answer.forward(0, stream::iter((0..).map(Ok)), limits::STREAMING_RECORDS_AHEAD, |record| {
            record + 1
        })
    }

    async fn free(answers: &ResponseStreamLimiter) -> ResponseStreamPermit {
        loop {
            if let Ok(answer) = answers.try_acquire() {
                return answer;
            }
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn stalled_reader_releases_permit_and_gets_an_error() {
        for is_blocking in [true, false] {
            let answers = one_at_a_time(SHORT);
            let unread = endless(answers.try_acquire().unwrap(), is_blocking);
            drop(free(&answers).await);
            let mut read: Vec<_> = unread.collect().await;
            let end = read.pop().unwrap().unwrap_err();
            assert_eq!(end.code(), Code::ResourceExhausted);
            // A stream of log entries reports where to resume.
            let next = end.get_details_error_info().unwrap().metadata.get("next_index").cloned();
            let resume_at = limits::STREAMING_RECORDS_AHEAD.to_string();
            assert_eq!(next, (!is_blocking).then_some(resume_at));
            assert_eq!(read.len(), limits::STREAMING_RECORDS_AHEAD);
            assert!(
                read.into_iter().map(Result::unwrap).eq(0..limits::STREAMING_RECORDS_AHEAD as u64)
            );
        }
    }

    #[tokio::test]
    async fn active_stream_continues_and_excess_stream_is_rejected() {
        for is_blocking in [true, false] {
            let answers = one_at_a_time(LONG);
            let mut read = endless(answers.try_acquire().unwrap(), is_blocking);
            for record in 0..10 * limits::STREAMING_RECORDS_AHEAD as u64 {
                assert_eq!(read.next().await.unwrap().unwrap(), record);
            }
            let Err(rejected) = answers.try_acquire() else { panic!("the limit is one stream") };
            assert_eq!(rejected.reason, Reason::Overloaded);
            drop(read);
            free(&answers).await;
        }
    }

    #[tokio::test]
    async fn shutdown_ends_streams_with_the_resume_index() {
        for reads in [false, true] {
            let (stopping, stop) = watch::channel(false);
            let answers = ResponseStreamLimiter { stop, ..one_at_a_time(LONG) };
            // Each record covers ten log indexes. So the test can tell the index at which to resume
            // from the number of the next record.
            let next_index = |record: &u64| 10 * (record + 1);
            let ahead = limits::STREAMING_RECORDS_AHEAD;
            let records = stream::iter((0..).map(Ok));
            let mut answer = answers.try_acquire().unwrap().forward(0, records, ahead, next_index);
            let mut next: u64 = 0;
            while reads && next < 100 {
                assert_eq!(answer.next().await.unwrap().unwrap(), next);
                next += 1;
            }
            stopping.send_replace(true);
            drop(free(&answers).await);
            let end = loop {
                match answer.next().await.unwrap() {
                    Ok(record) => assert_eq!(record, std::mem::replace(&mut next, record + 1)),
                    Err(status) => break status,
                }
            };
            let info = end.get_details_error_info().unwrap();
            assert_eq!(info.reason, "DRAINING");
            assert_eq!(info.metadata["next_index"], (10 * next).to_string());
        }
    }

    #[tokio::test]
    async fn producer_panic_ends_stream_with_an_error() {
        let permit = || one_at_a_time(SHORT).try_acquire().unwrap();
        let panics = permit().spawn_blocking(1, |sender| {
            sender.send_blocking(1)?;
            panic!("intentional test panic")
        });
        let read: Vec<Result<u64, Status>> = panics.collect().await;
        assert!(read[0].is_ok() && read[1].is_err(), "{read:?}");
        let whole = permit().spawn_blocking(1, |sender| sender.send_blocking(1));
        assert_eq!(whole.map(Result::unwrap).collect::<Vec<u64>>().await, [1]);
    }
}
