//! Choice of the layout in which a document is signed, so that a repeat gives the same bytes.
//!
//! New files get the latest layout. A repeated request gets the first layout if the ledger has
//! recorded its file in that layout.

use std::sync::Arc;

use stampede_pdf::{Plan, Signer};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{ReadConsistency, VerifySerialRequest};
use stampede_transport::rest::problem::Problem;

use super::nodes::{IfUnreachable, Nodes, Party};
use super::problems;

/// The plans of one request, with the key that signs them.
pub(super) struct Layouts {
    /// The plan of a new file.
    pub(super) latest: Plan,
    /// The plan with which an earlier release may have answered the same request.
    pub(super) first: Option<Plan>,
    pub(super) signer: Arc<Signer>,
    /// The size bound of both plans.
    pub(super) sealed_bytes_max: u64,
}

impl Layouts {
    pub(super) fn new(latest: Plan, signer: Arc<Signer>) -> Self {
        let first = latest.in_first_layout();
        let sealed_bytes_max = first.as_ref().unwrap_or(&latest).sealed_bytes_max(&signer);
        Self { latest, first, signer, sealed_bytes_max }
    }
}

/// Asks whether the ledger has recorded this file as a seal of the stamp. The stamp is already used
/// at this point, so an error has an unknown outcome.
pub(super) async fn is_recorded(
    nodes: &Nodes,
    caller: &Party,
    code: &str,
    sealed_sha256: [u8; 32],
) -> Result<bool, Problem> {
    let message = VerifySerialRequest {
        code: code.to_owned(),
        consistency: ReadConsistency::Linearizable.into(),
        document_sha256: sealed_sha256.to_vec(),
    };
    let send = |channel, request| async move {
        IssuanceServiceClient::new(channel).verify_serial(request).await
    };
    match nodes.call(caller, IfUnreachable::Wait, message, send).await {
        Ok(verified) => Ok(verified.seal_matches),
        Err(failed) => Err(problems::unknown(&format!(
            "the stamp is on the document, but the sealer could not look up its files: {}",
            failed.cause()
        ))),
    }
}
