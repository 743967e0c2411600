//! HTTP client, with one connection for each request.
//!
//! It never retries or follows a redirect, so a test sees exactly what the server did.

use std::error::Error;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::header::{HOST, HeaderName, HeaderValue};
use hyper::{HeaderMap, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::wait::{WAIT_TIMEOUT, block_on};

/// The reason why no complete response arrived.
pub type SendError = Box<dyn Error + Send + Sync>;

#[must_use]
pub struct Request {
    address: String,
    message: hyper::Request<Full<Bytes>>,
    is_http2: bool,
}

impl Request {
    /// `route` is a method and a path, with a space between them.
    pub fn new(address: &str, route: &str) -> Self {
        let (method, path) = route.split_once(' ').unwrap();
        let head = hyper::Request::builder().method(method).uri(path);
        let message = head.body(Full::new(Bytes::new())).unwrap();
        Self { address: address.to_owned(), message, is_http2: false }
    }

    pub fn get(address: &str, path: &str) -> Self {
        Self::new(address, &format!("GET {path}"))
    }

    pub fn post(address: &str, path: &str) -> Self {
        Self::new(address, &format!("POST {path}"))
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
        let value = HeaderValue::from_str(value).unwrap();
        self.message.headers_mut().append(name, value);
        self
    }

    pub fn headers(self, headers: &[(&str, &str)]) -> Self {
        headers.iter().fold(self, |request, (name, value)| request.header(name, value))
    }

    pub fn body(mut self, body: impl Into<Bytes>) -> Self {
        *self.message.body_mut() = Full::new(body.into());
        self
    }

    /// Sets the body and its content type.
    pub fn json(self, body: impl ToString) -> Self {
        self.header("content-type", "application/json").body(body.to_string())
    }

    /// Chooses between HTTP/2 with prior knowledge and HTTP/1.1, which is the default.
    pub fn http2(self, is_http2: bool) -> Self {
        Self { is_http2, ..self }
    }

    /// Blocks until the whole response has arrived.
    pub fn send(self) -> Result<Reply, SendError> {
        // The caller's thread may be in a runtime already, and runtimes cannot be nested.
        std::thread::spawn(move || block_on(self.send_async())).join().unwrap()
    }

    pub async fn send_async(self) -> Result<Reply, SendError> {
        let stream = TcpStream::connect(self.address.as_str()).await?;
        self.send_on(stream).await
    }

    /// Uses a connection that the caller has opened, such as one with TLS.
    pub async fn send_on<S>(self, stream: S) -> Result<Reply, SendError>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        timeout(WAIT_TIMEOUT, self.exchange(TokioIo::new(stream))).await?
    }

    async fn exchange<S>(self, stream: TokioIo<S>) -> Result<Reply, SendError>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let Self { address, mut message, is_http2 } = self;

        if is_http2 {
            let url = format!("http://{address}{}", message.uri());
            *message.uri_mut() = url.parse().unwrap();

            let (mut sender, connection) =
                http2::handshake::<_, _, Full<Bytes>>(TokioExecutor::new(), stream).await?;
            tokio::spawn(connection);
            let response = sender.send_request(message).await?;
            Reply::collect(response).await
        } else {
            let host = HeaderValue::from_str(&address).unwrap();
            message.headers_mut().entry(HOST).or_insert(host);

            let (mut sender, connection) = http1::handshake::<_, Full<Bytes>>(stream).await?;
            tokio::spawn(connection);
            let response = sender.send_request(message).await?;
            Reply::collect(response).await
        }
    }
}

#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Reply {
    async fn collect(response: Response<Incoming>) -> Result<Self, SendError> {
        let (head, body) = response.into_parts();
        let body = body.collect().await?.to_bytes();
        Ok(Self { status: head.status.as_u16(), headers: head.headers, body })
    }

    /// Returns empty text if the header is missing.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Returns null if the body is not JSON.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

/// Assertions on the responses of nodes and sealers.
impl Reply {
    /// Checks that this is a success, and returns its JSON.
    #[track_caller]
    pub fn ok(&self) -> Value {
        assert_eq!(
            (self.status, self.header("content-type")),
            (200, "application/json"),
            "{self:?}"
        );
        serde_json::from_slice(&self.body).unwrap()
    }

    /// Checks that this is a file, and that it is the one which its header names.
    #[track_caller]
    pub fn pdf(self) -> Self {
        assert_eq!(
            (self.status, self.header("content-type")),
            (200, "application/pdf"),
            "{}",
            self.text()
        );
        assert_eq!(self.header("stampede-sha256"), hex::encode(Sha256::digest(&self.body)));
        self
    }

    /// Returns the problem, which must have this status, reason and effect.
    #[track_caller]
    pub fn problem(&self, status: u16, reason: &str, effect: &str) -> Value {
        assert_eq!(self.headers["content-type"], "application/problem+json", "{self:?}");
        let problem: Value = serde_json::from_slice(&self.body).unwrap();
        let found = json!([self.status, problem["status"], problem["reason"], problem["effect"]]);
        assert_eq!(found, json!([status, status, reason, effect]), "{problem}");
        problem
    }

    /// Checks the problem, and that its status, its effect and its `Retry-After` agree.
    #[track_caller]
    pub fn assert_problem(&self, status: u16, reason: &str, detail: &str) {
        let effect = match status {
            429 | 503 => "retry",
            500.. => "unknown",
            _ => "none",
        };
        let problem = self.problem(status, reason, effect);
        assert!(problem["detail"].as_str().unwrap().contains(detail), "no {detail:?} in {problem}");
        assert_eq!(self.header("retry-after").is_empty(), effect != "retry");
    }
}
