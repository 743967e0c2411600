//! Warning for a caller that seems to rely on `Idempotency-Key` to protect a stamping.
//!
//! A node cannot refuse the header, as a sealer does: released clients may send it with every
//! request, and are correct if they repeat the same digest. Nor can it take the key for the
//! reference, because a client with a new key for each attempt would then use a stamp each time.

use std::sync::LazyLock;

use parking_lot::Mutex;
use stampede_domain::Command;
use tonic::metadata::{AsciiMetadataValue, MetadataMap};

use crate::errors::repeats::Repeats;
use crate::security::Rights;

pub(crate) const HEADER: &str = "stampede-warning";

const KEY_IGNORED: &str = "Idempotency-Key has no effect, so a retry with another digest uses \
                           another stamp: send the key as document_ref";

/// Returns the warning for the response, if the request needs one. It is logged for the operator
/// too, because few clients read unknown headers.
pub(super) fn check(
    command: &Command,
    metadata: &MetadataMap,
    rights: &Rights,
) -> Option<AsciiMetadataValue> {
    static LOGGED: LazyLock<Mutex<Repeats>> = LazyLock::new(Mutex::default);
    let (_, _, reference) = command.as_stamp()?;
    if reference.is_some() || !metadata.contains_key("idempotency-key") {
        return None;
    }
    let caller = rights.caller().map(|caller| caller.to_string()).unwrap_or_default();
    if LOGGED.lock().is_new(&caller) {
        tracing::warn!(event = "idempotency_key_ignored", %caller, "{KEY_IGNORED}");
    }
    Some(AsciiMetadataValue::from_static(KEY_IGNORED))
}
