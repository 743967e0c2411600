//! Placeholder digests, which a caller's program computes by mistake when its document is missing.
//!
//! A stamp on such a digest is wasted, and every later request with the same fault gets that stamp
//! again, so that many documents would carry one code.

use std::sync::LazyLock;

use ring::digest::{SHA256, digest};

/// Contents that are hashed by mistake: empty files as editors save them, and the strings that
/// JavaScript and Python produce from a wrong value.
const CONTENTS: [&str; 11] = [
    "",
    "\n",
    "\r\n",
    "\u{feff}",
    "\u{feff}\r\n",
    "undefined",
    "null",
    "None",
    "[object Object]",
    "[object File]",
    "[object Blob]",
];

static DIGESTS: LazyLock<[ring::digest::Digest; CONTENTS.len()]> =
    LazyLock::new(|| CONTENTS.map(|content| digest(&SHA256, content.as_bytes())));

/// Whether `sha256` is all zeros, or the digest of one of [`CONTENTS`].
pub fn is_placeholder(sha256: &[u8; 32]) -> bool {
    *sha256 == [0; 32] || DIGESTS.iter().any(|placeholder| placeholder.as_ref() == sha256)
}
