//! Records of `uploads.bin`: every request to a sealer, and what the nodes said of the results.
//!
//! A sealer's response names no log position and holds a whole file, so these calls are not in the
//! history. Times are on the history's clock.

use prost::{Message, Oneof};
use stampede_chaos_proto::v1::{UsedStamp, VerifySerialResponse};

use crate::values::Digest;

/// An account's id contains this text if and only if the account sends documents to a sealer.
pub const ACCOUNT_TAG: &str = "documents-";
/// The reason that is recorded if the connection closed before the whole response arrived.
pub const CONNECTION_BROKEN: &str = "CONNECTION_BROKEN";
/// The last bytes of each made-up digest that a buyer sends directly to the nodes, without a
/// sealer. No real file's digest ends with these bytes.
const DIRECT_SUFFIX: [u8; 8] = *b"no-file!";

/// Marks a made-up digest, so that the checker can tell its commands from those of a sealer.
#[must_use]
pub fn mark_direct(mut digest: Digest) -> Digest {
    let start = digest.len() - DIRECT_SUFFIX.len();
    digest[start..].copy_from_slice(&DIRECT_SUFFIX);
    digest
}

/// Whether the calls about this digest are in the history, and not in `uploads.bin`.
#[must_use]
pub fn is_direct(digest: &[u8]) -> bool {
    digest.ends_with(&DIRECT_SUFFIX)
}

#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    #[prost(oneof = "Call", tags = "1, 2, 3")]
    pub call: Option<Call>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum Call {
    #[prost(message, tag = "1")]
    Upload(Box<Upload>),
    #[prost(message, tag = "2")]
    Check(Check),
    #[prost(message, tag = "3")]
    Listing(Listing),
}

/// One attempt of a request to a sealer. The first seven fields are the request.
#[derive(Clone, PartialEq, Message)]
pub struct Upload {
    #[prost(string, tag = "1")]
    pub account: String,
    /// Empty if the request names the account.
    #[prost(string, tag = "2")]
    pub order_id: String,
    #[prost(string, tag = "3")]
    pub reference: String,
    #[prost(bool, tag = "4")]
    pub is_preview: bool,
    /// The remaining parameters of the URL's query.
    #[prost(string, tag = "5")]
    pub options: String,
    #[prost(bytes = "vec", tag = "6")]
    pub original: Vec<u8>,
    /// The header `Idempotency-Key`. Empty if it is not sent.
    #[prost(string, tag = "13")]
    pub idempotency_key: String,
    /// The reason with which the sealer must refuse the request. Empty if the request must be
    /// served.
    #[prost(string, tag = "7")]
    pub refusal: String,
    #[prost(string, tag = "8")]
    pub use_case: String,
    /// The sealer's number, counted from 1.
    #[prost(uint32, tag = "9")]
    pub sealer: u32,
    #[prost(uint64, tag = "10")]
    pub sent_ns: u64,
    #[prost(uint64, tag = "11")]
    pub ended_ns: u64,
    #[prost(message, required, tag = "12")]
    pub response: Response,
}

#[derive(Clone, PartialEq, Message)]
pub struct Response {
    /// The HTTP status, or 0 if no complete response arrived.
    #[prost(uint32, tag = "1")]
    pub status: u32,
    /// `reason` and `effect` come from the problem document in an error response.
    #[prost(string, tag = "2")]
    pub reason: String,
    #[prost(string, tag = "3")]
    pub effect: String,
    /// This field and the next two hold the headers `Stampede-Code`, `Stampede-Order-Id` and
    /// `Stampede-Sha256`.
    #[prost(string, tag = "4")]
    pub code: String,
    #[prost(string, tag = "5")]
    pub order_id: String,
    #[prost(string, tag = "6")]
    pub sha256: String,
    #[prost(bytes = "vec", tag = "7")]
    pub file: Vec<u8>,
    /// The header `Stampede-Recovery-Receipt`.
    #[prost(string, tag = "8")]
    pub recovery_receipt: String,
}

/// The outcome of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Served,
    Refused,
    NotDone,
    Unknown,
}

impl Response {
    pub fn ending(&self) -> Ending {
        match (self.status, self.effect.as_str()) {
            (200, _) => Ending::Served,
            (_, "none") => Ending::Refused,
            (_, "retry") => Ending::NotDone,
            _ => Ending::Unknown,
        }
    }

    /// Whether a retry could not change the outcome.
    pub fn is_final(&self) -> bool {
        matches!(self.ending(), Ending::Served | Ending::Refused)
    }
}

/// A response of `CheckStamp` about a stamped file.
#[derive(Clone, PartialEq, Message)]
pub struct Check {
    #[prost(string, tag = "1")]
    pub code: String,
    #[prost(bytes = "vec", tag = "2")]
    pub file_sha256: Vec<u8>,
    /// The call had the digest of a changed copy of the file.
    #[prost(bool, tag = "3")]
    pub is_of_changed_copy: bool,
    /// The call was made after the drain phase. Otherwise it was made as soon as the file arrived.
    #[prost(bool, tag = "4")]
    pub is_final: bool,
    #[prost(message, required, tag = "5")]
    pub response: VerifySerialResponse,
}

/// All pages of `ListAccountStamps`, after the drain.
#[derive(Clone, PartialEq, Message)]
pub struct Listing {
    #[prost(string, tag = "1")]
    pub account: String,
    #[prost(message, repeated, tag = "2")]
    pub stamps: Vec<UsedStamp>,
}

pub fn sha256(bytes: &[u8]) -> Digest {
    ring::digest::digest(&ring::digest::SHA256, bytes)
        .as_ref()
        .try_into()
        .expect("a SHA-256 has 32 bytes")
}
