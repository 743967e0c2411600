//! Decoding of request bodies that are not plain protobuf: compressed messages, and JSON.
//!
//! A body is decoded only after its call is admitted, so that shedding stays cheap. The size limits
//! apply both to the bytes received and to the decoded message, because a few compressed kilobytes
//! can expand to megabytes.

use std::io::Read;
use std::sync::Arc;

use bytes::{BufMut as _, Bytes, BytesMut};
use flate2::read::{GzDecoder, ZlibDecoder};
use futures_util::stream;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::Request;
use hyper::body::Frame;
use stampede_net::errors::{Failure, Reason};
use tonic::Status;
use tonic::body::Body;

use crate::admission::body_limit::{PREFIX_BYTES, too_large};

pub type Convert = dyn Fn(&[u8]) -> Result<Vec<u8>, Failure> + Send + Sync;

/// The conversion from a unary call's body to its protobuf message.
#[derive(Clone)]
pub enum Decoder {
    Gzip,
    Deflate,
    /// A custom conversion, such as from JSON. The REST layer attaches it to the request.
    Converted(Arc<Convert>),
}

impl Decoder {
    /// Returns `None` for a plain message, and for an encoding that the gRPC service will reject.
    pub fn take_from<B>(request: &mut Request<B>) -> Option<Self> {
        request.extensions_mut().remove().or_else(|| {
            match request.headers().get("grpc-encoding")?.as_bytes() {
                b"gzip" => Some(Self::Gzip),
                b"deflate" => Some(Self::Deflate),
                _ => None,
            }
        })
    }

    /// Returns a body that reads and decodes `body` when it is first polled.
    pub fn decode_lazily(self, body: Body, bytes_max: usize) -> Body {
        Body::new(StreamBody::new(stream::once(async move {
            let received = body.collect().await?.to_bytes();
            Ok::<_, Status>(Frame::data(self.decode(received, bytes_max)?))
        })))
    }

    /// Returns the body of the same call in plain gRPC.
    pub fn decode(&self, body: Bytes, bytes_max: usize) -> Result<Bytes, Failure> {
        let message = match (self, compressed_message(&body)) {
            (Self::Converted(_), _) if body.len() > bytes_max => return Err(too_large(bytes_max)),
            (Self::Converted(convert), _) => convert(&body)?,
            (Self::Gzip, Some(compressed)) => inflate(GzDecoder::new(compressed?), bytes_max)?,
            (Self::Deflate, Some(compressed)) => inflate(ZlibDecoder::new(compressed?), bytes_max)?,
            // A client may leave any message uncompressed.
            (_, None) => return uncompressed(body),
        };
        let length = u32::try_from(message.len()).ok().filter(|_| message.len() <= bytes_max);
        let mut framed = BytesMut::with_capacity(PREFIX_BYTES + message.len());
        framed.put_u8(0);
        framed.put_u32(length.ok_or_else(|| too_large(bytes_max))?);
        framed.put_slice(&message);
        Ok(framed.freeze())
    }
}

/// Returns the message of a body that is marked as compressed.
fn compressed_message(body: &[u8]) -> Option<Result<&[u8], Failure>> {
    (body.first() == Some(&1)).then(|| only_message(body))
}

/// Checks that the body has only one message. A second message could be compressed, and the service
/// would decompress it without our size limit.
fn uncompressed(body: Bytes) -> Result<Bytes, Failure> {
    only_message(&body)?;
    Ok(body)
}

fn only_message(body: &[u8]) -> Result<&[u8], Failure> {
    match body.split_first_chunk::<PREFIX_BYTES>() {
        Some(([_, length @ ..], message))
            if u32::from_be_bytes(*length) as usize == message.len() =>
        {
            Ok(message)
        }
        _ => Err(Failure::new(
            Reason::MalformedRequest,
            "the request must be exactly one gRPC message",
        )),
    }
}

/// Decompresses at most `bytes_max + 1` bytes, so that the caller can detect an oversized message.
fn inflate(compressed: impl Read, bytes_max: usize) -> Result<Vec<u8>, Failure> {
    let mut message = Vec::new();
    let read = compressed.take(bytes_max as u64 + 1).read_to_end(&mut message);
    read.map_err(|error| {
        Failure::new(Reason::MalformedRequest, format!("failed to decompress the request: {error}"))
    })?;
    Ok(message)
}
