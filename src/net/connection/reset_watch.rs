//! Diagnosis of HTTP/2 clients whose requests never reach a service.
//!
//! A gRPC client with the target `ipv4:A,B,C` sends `A,B,C` as its `:authority`. That is not a
//! valid authority, and the HTTP/2 library resets each such stream without telling its caller. The
//! only sign is the reset itself, so this module reads the frames that a connection sends until its
//! first response.

use std::sync::LazyLock;

use parking_lot::Mutex;

use crate::errors::repeats::Repeats;
use crate::security::Remote;

// RFC 9113, sections 4.1, 6 and 7.
const FRAME_HEADER_BYTES: usize = 9;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;
const PROTOCOL_ERROR: [u8; 4] = [0, 0, 0, 1];

static LOGGED: LazyLock<Mutex<Repeats>> = LazyLock::new(Mutex::default);

/// The bytes that a connection has sent since its last complete frame.
#[derive(Default)]
pub(super) struct ResetWatch(Vec<u8>);

impl ResetWatch {
    /// Examines bytes that the server has sent. Returns whether the first request was reset as
    /// malformed, or `None` while that is not yet known. For HTTP/1.1 the result is `Some(false)`.
    pub(super) fn sent(&mut self, bytes: impl Iterator<Item = u8>) -> Option<bool> {
        for byte in bytes {
            self.0.push(byte);
            let Some((&[high, middle, low, kind, ..], payload)) =
                self.0.split_first_chunk::<FRAME_HEADER_BYTES>()
            else {
                continue;
            };
            if ![RST_STREAM, SETTINGS, PING, WINDOW_UPDATE].contains(&kind) {
                return Some(false);
            }
            if payload.len() == u32::from_be_bytes([0, high, middle, low]) as usize {
                if kind == RST_STREAM {
                    return Some(payload == PROTOCOL_ERROR);
                }
                self.0.clear();
            }
        }
        None
    }
}

pub(super) fn log_malformed(remote: &Remote) {
    let from = remote.address().map_or_else(|| "local".to_owned(), |address| address.to_string());
    if LOGGED.lock().is_new(&from) {
        tracing::warn!(
            event = "request_malformed",
            from,
            "reset a request with malformed HTTP/2 headers; if the client's target lists several \
             nodes, as in ipv4:A,B,C, set its channel option grpc.default_authority to one host \
             name"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
        [&[0, 0, u8::try_from(payload.len()).unwrap(), kind, 0, 0, 0, 0, 1], payload].concat()
    }

    #[test]
    fn only_a_protocol_error_before_the_first_response_is_reported() {
        let start = [
            frame(SETTINGS, &[0, 3, 0, 0, 0, 1]),
            frame(SETTINGS, &[]),
            frame(WINDOW_UPDATE, &PROTOCOL_ERROR),
        ]
        .concat();
        let reset = frame(RST_STREAM, &PROTOCOL_ERROR);
        let response = frame(1, b"headers");
        let rows = [
            (start.clone(), None),
            ([&start[..], &reset].concat(), Some(true)),
            ([&start[..], &frame(RST_STREAM, &[0, 0, 0, 7])].concat(), Some(false)),
            ([&start[..], &response, &reset].concat(), Some(false)),
            (b"HTTP/1.1 200 OK\r\n".to_vec(), Some(false)),
        ];
        for (sent, outcome) in rows {
            for size in [1, 7, sent.len()] {
                let mut watch = ResetWatch::default();
                let found = sent.chunks(size).find_map(|chunk| watch.sent(chunk.iter().copied()));
                assert_eq!(found, outcome, "{sent:?}");
            }
        }
    }
}
