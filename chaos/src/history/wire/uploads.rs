//! Records of `uploads.bin`: every request to a sealer, and what the nodes said of the results.
//!
//! A sealer's response names no log position and holds a whole file, so these calls are not in the
//! history. Times are on the history's clock.

use prost::{Message, Oneof};

use crate::history::values::Digest;
use crate::proto::v1::{UsedStamp, VerifySerialResponse};

/// Part of the id of each account that sends documents, and of no other.
pub(crate) const ACCOUNT_MARK: &str = "documents-";
/// The reason of an upload whose connection ended before its response did.
pub(crate) const CONNECTION_BROKEN: &str = "CONNECTION_BROKEN";

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Entry {
    #[prost(oneof = "Call", tags = "1, 2, 3")]
    pub(crate) call: Option<Call>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(crate) enum Call {
    #[prost(message, tag = "1")]
    Upload(Box<Upload>),
    #[prost(message, tag = "2")]
    Check(Check),
    #[prost(message, tag = "3")]
    Listing(Listing),
}

/// One attempt of a request to a sealer. The first six fields are the request.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Upload {
    #[prost(string, tag = "1")]
    pub(crate) account: String,
    /// Empty if the request names the account.
    #[prost(string, tag = "2")]
    pub(crate) order_id: String,
    #[prost(string, tag = "3")]
    pub(crate) reference: String,
    #[prost(bool, tag = "4")]
    pub(crate) is_preview: bool,
    /// The rest of the query.
    #[prost(string, tag = "5")]
    pub(crate) options: String,
    #[prost(bytes = "vec", tag = "6")]
    pub(crate) original: Vec<u8>,
    /// The reason with which it must be refused. Empty if it must be served.
    #[prost(string, tag = "7")]
    pub(crate) refusal: String,
    #[prost(string, tag = "8")]
    pub(crate) use_case: String,
    /// From 1.
    #[prost(uint32, tag = "9")]
    pub(crate) sealer: u32,
    #[prost(uint64, tag = "10")]
    pub(crate) sent_ns: u64,
    #[prost(uint64, tag = "11")]
    pub(crate) ended_ns: u64,
    #[prost(message, required, tag = "12")]
    pub(crate) response: Response,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Response {
    /// 0 if no whole response came.
    #[prost(uint32, tag = "1")]
    pub(crate) status: u32,
    /// These two are those of the problem document.
    #[prost(string, tag = "2")]
    pub(crate) reason: String,
    #[prost(string, tag = "3")]
    pub(crate) effect: String,
    /// These three are the headers `Stampede-Code`, `Stampede-Order-Id` and `Stampede-Sha256`.
    #[prost(string, tag = "4")]
    pub(crate) code: String,
    #[prost(string, tag = "5")]
    pub(crate) order_id: String,
    #[prost(string, tag = "6")]
    pub(crate) sha256: String,
    #[prost(bytes = "vec", tag = "7")]
    pub(crate) file: Vec<u8>,
}

/// The outcome of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Served,
    Refused,
    NotDone,
    Unknown,
}

impl Response {
    pub(crate) fn ending(&self) -> Ending {
        match (self.status, self.effect.as_str()) {
            (200, _) => Ending::Served,
            (_, "none") => Ending::Refused,
            (_, "retry") => Ending::NotDone,
            _ => Ending::Unknown,
        }
    }

    /// Whether a retry could not change the outcome.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self.ending(), Ending::Served | Ending::Refused)
    }
}

/// A response of `CheckStamp` about a stamped file.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Check {
    #[prost(string, tag = "1")]
    pub(crate) code: String,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) file_sha256: Vec<u8>,
    /// The call had the digest of a changed copy of the file.
    #[prost(bool, tag = "3")]
    pub(crate) is_of_changed_copy: bool,
    /// It was made after the drain, and not as soon as the file came.
    #[prost(bool, tag = "4")]
    pub(crate) is_final: bool,
    #[prost(message, required, tag = "5")]
    pub(crate) response: VerifySerialResponse,
}

/// All pages of `ListAccountStamps`, after the drain.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Listing {
    #[prost(string, tag = "1")]
    pub(crate) account: String,
    #[prost(message, repeated, tag = "2")]
    pub(crate) stamps: Vec<UsedStamp>,
}

pub(crate) fn sha256(bytes: &[u8]) -> Digest {
    ring::digest::digest(&ring::digest::SHA256, bytes)
        .as_ref()
        .try_into()
        .expect("a SHA-256 has 32 bytes")
}
