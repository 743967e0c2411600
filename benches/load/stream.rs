//! A `SubmitStream` call that several callers share, each with one batch in flight.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use h2::SendStream;
use parking_lot::Mutex;
use prost::Message;
use stampede_proto::v1::SubmitBatchRequest;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tonic::Status;

use super::grpc::{Connection, Messages, broken, frame};
use super::orders::{BatchResponse, SUBMIT_STREAM};

/// Callers by batch id; `None` once the stream has ended.
type Waiting = Option<HashMap<u64, oneshot::Sender<BatchResponse>>>;

pub struct BatchStream {
    requests: Mutex<SendStream<Bytes>>,
    waiting: Arc<Mutex<Waiting>>,
    reader: JoinHandle<()>,
}

impl BatchStream {
    pub async fn open(connection: &Connection) -> Result<Self, Status> {
        let (response, requests) = connection.begin(SUBMIT_STREAM).await.map_err(broken)?;
        let mut messages = Messages::new(response.await.map_err(broken)?.into_body());
        let waiting: Arc<Mutex<Waiting>> = Arc::new(Mutex::new(Some(HashMap::new())));
        let callers = waiting.clone();
        let reader = tokio::spawn(async move {
            while let Ok(Some(message)) = messages.next().await
                && let Ok(response) = BatchResponse::decode(message)
            {
                let caller =
                    callers.lock().as_mut().and_then(|callers| callers.remove(&response.batch_id));
                if caller.is_none_or(|caller| caller.send(response).is_err()) {
                    break;
                }
            }
            *callers.lock() = None;
        });
        Ok(Self { requests: Mutex::new(requests), waiting, reader })
    }

    pub async fn submit(&self, batch: &SubmitBatchRequest) -> Result<BatchResponse, Status> {
        let ended = || broken("the stream has ended");
        let (caller, response) = oneshot::channel();
        self.waiting.lock().as_mut().ok_or_else(ended)?.insert(batch.batch_id, caller);
        self.requests.lock().send_data(frame(batch), false).map_err(broken)?;
        response.await.map_err(|_| ended())
    }
}

impl Drop for BatchStream {
    fn drop(&mut self) {
        self.reader.abort();
    }
}
