//! gRPC calls directly over HTTP/2. tonic's channel adds a queue, tasks and buffers to every call,
//! whose CPU time the servers would lose.

use bytes::{Buf, BufMut, Bytes};
use h2::client::{ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue, TE};
use hyper::http::request::Builder;
use hyper::{HeaderMap, Request, StatusCode, Uri};
use prost::Message;
use stampede_net::security::Dialer;
use tokio::net::TcpStream;
use tonic::Status;

/// Flow-control windows and the largest frame: several responses to full batches fit.
const WINDOW_BYTES: u32 = 4 << 20;
/// A message's prefix: the compression flag, then the length.
const PREFIX_BYTES: usize = 5;
/// Below the servers' limits on concurrent streams.
const CALLERS_PER_CONNECTION: usize = 128;

/// Returns the number of connections that `callers` share.
pub fn connections_for(callers: usize) -> usize {
    callers.div_ceil(CALLERS_PER_CONNECTION)
}

#[derive(Clone)]
pub struct Connection {
    requests: SendRequest<Bytes>,
    authorization: Option<HeaderValue>,
}

impl Connection {
    pub async fn open(address: &str, dialer: &Dialer) -> Result<Self, Status> {
        let tcp = TcpStream::connect(address).await?;
        tcp.set_nodelay(true)?;
        let host = tcp.peer_addr()?.ip().to_string();
        let stream = dialer.secure(tcp, &host, true).await.map_err(broken)?;
        let mut builder = h2::client::Builder::new();
        builder
            .initial_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .max_frame_size(WINDOW_BYTES);
        let (requests, driver) = builder.handshake(stream).await.map_err(broken)?;
        tokio::spawn(driver);
        Ok(Self { requests, authorization: None })
    }

    /// Sends an API key with every call.
    pub fn with_key(self, key: &str) -> Self {
        let bearer = format!("Bearer {key}").parse().expect("a key is ASCII");
        Self { authorization: Some(bearer), ..self }
    }

    fn post(&self, url: &'static str) -> Builder {
        let request = Request::post(Uri::from_static(url));
        match &self.authorization {
            Some(bearer) => request.header(AUTHORIZATION, bearer),
            None => request,
        }
    }

    /// Sends the headers of a call. `method` is a whole URL, whose host the servers ignore.
    pub async fn begin(
        &self,
        method: &'static str,
    ) -> Result<(ResponseFuture, SendStream<Bytes>), h2::Error> {
        let request = self
            .post(method)
            .header(CONTENT_TYPE, const { HeaderValue::from_static("application/grpc") })
            .header(TE, const { HeaderValue::from_static("trailers") });
        self.requests
            .clone()
            .ready()
            .await?
            .send_request(request.body(()).expect("valid headers"), false)
    }

    /// Returns the response, if any, and the headers or trailers that carry the status.
    pub async fn exchange(
        &self,
        method: &'static str,
        request: &impl Message,
    ) -> Result<(Option<Bytes>, HeaderMap), h2::Error> {
        let (response, mut body) = self.begin(method).await?;
        body.send_data(frame(request), true)?;
        let (head, body) = response.await?.into_parts();
        let mut messages = Messages::new(body);
        let message = messages.next().await?;
        while messages.next().await?.is_some() {}
        Ok((message, messages.body.trailers().await?.unwrap_or(head.headers)))
    }

    /// Returns the status and the body of the response.
    pub async fn post_json(
        &self,
        url: &'static str,
        json: Bytes,
    ) -> Result<(StatusCode, Vec<u8>), h2::Error> {
        let request = self
            .post(url)
            .header(CONTENT_TYPE, const { HeaderValue::from_static("application/json") });
        let (response, mut body) = self
            .requests
            .clone()
            .ready()
            .await?
            .send_request(request.body(()).expect("valid headers"), false)?;
        body.send_data(json, true)?;
        let (head, mut body) = response.await?.into_parts();
        let mut bytes = Vec::new();
        while let Some(chunk) = body.data().await.transpose()? {
            body.flow_control().release_capacity(chunk.len())?;
            bytes.extend_from_slice(&chunk);
        }
        Ok((head.status, bytes))
    }

    pub async fn call<R: Message + Default>(
        &self,
        method: &'static str,
        request: &impl Message,
    ) -> Result<R, Status> {
        match self.exchange(method, request).await.map_err(broken)? {
            (Some(message), end)
                if end.get(Status::GRPC_STATUS).is_some_and(|code| code == "0") =>
            {
                R::decode(message).map_err(broken)
            }
            (_, end) => {
                Err(Status::from_header_map(&end)
                    .unwrap_or_else(|| broken("a response has no status")))
            }
        }
    }
}

/// Returns the status of a failed connection, on which a retry is pointless.
pub fn broken(cause: impl std::fmt::Display) -> Status {
    Status::internal(cause.to_string())
}

pub fn frame(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut frame = Vec::with_capacity(PREFIX_BYTES + length);
    frame.put_u8(0);
    frame.put_u32(u32::try_from(length).expect("a message under 4 GiB"));
    message.encode(&mut frame).expect("a vector grows");
    frame.into()
}

/// The messages of a response body.
pub struct Messages {
    body: RecvStream,
    unread: Bytes,
}

impl Messages {
    pub fn new(body: RecvStream) -> Self {
        Self { body, unread: Bytes::new() }
    }

    pub async fn next(&mut self) -> Result<Option<Bytes>, h2::Error> {
        loop {
            let end = self
                .unread
                .get(1..PREFIX_BYTES)
                .map(|mut length| PREFIX_BYTES + length.get_u32() as usize);
            if let Some(end) = end.filter(|end| *end <= self.unread.len()) {
                return Ok(Some(self.unread.split_to(end).slice(PREFIX_BYTES..)));
            }
            let Some(piece) = self.body.data().await.transpose()? else { return Ok(None) };
            self.body.flow_control().release_capacity(piece.len())?;
            // Frames are large, so a message seldom comes in pieces.
            self.unread = if self.unread.is_empty() {
                piece
            } else {
                [&self.unread[..], &piece].concat().into()
            };
        }
    }
}
