//! Choice of the layout in which a document is signed, so that a repeat gives the same bytes.
//!
//! Below feature level 3, a retry may reach a sealer of release 0.3.0, so new files get the layout
//! of that release. With `--legacy-stamping`, they get it at every level. Whatever the level and
//! the setting, a repeated request gets the layout of the file that the ledger has recorded.

use std::sync::Arc;

use stampede_domain::FeatureLevel;
use stampede_pdf::{Plan, Signer};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{ReadConsistency, VerifySerialRequest};
use stampede_transport::rest::problem::Problem;

use super::nodes::{IfUnreachable, Nodes, Party};
use super::problems;

/// The plans of one request, with the key that signs them.
pub(super) struct Layouts {
    /// The plan of a new file.
    pub(super) in_force: Plan,
    /// The plan in the other layout. The same request may have been answered with it earlier, at
    /// another feature level or with another setting.
    pub(super) other: Option<Plan>,
    pub(super) signer: Arc<Signer>,
    /// The size bound of both plans, which does not depend on the level.
    pub(super) sealed_bytes_max: u64,
}

impl Layouts {
    pub(super) fn new(
        latest: Plan,
        level: FeatureLevel,
        legacy_stamping: bool,
        signer: Arc<Signer>,
    ) -> Self {
        let first = latest.in_first_layout();
        let sealed_bytes_max = first.as_ref().unwrap_or(&latest).sealed_bytes_max(&signer);
        match first {
            Some(first) if legacy_stamping || level < FeatureLevel::THREE => {
                Self { in_force: first, other: Some(latest), signer, sealed_bytes_max }
            }
            other => Self { in_force: latest, other, signer, sealed_bytes_max },
        }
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
