//! Planted bugs of the sealer; see [`stampede_base::planted`].

use std::sync::Arc;
use std::time::Duration;

use hyper::http::request::Parts;
use stampede_api::rest::problem::Problem;
use stampede_base::planted::{DocumentBug, SilentBug};
use stampede_proto::v1::RecordSealResponse;

use crate::nodes::Party;
use crate::problems;
use crate::request::{Query, Source};
use crate::state::Sealer;
use crate::steps::use_stamp;

/// Bug 45: completes at once, and records the seal in the background.
pub(crate) async fn detach(
    recording: impl Future<Output = Result<RecordSealResponse, Problem>> + Send + 'static,
) -> Result<RecordSealResponse, Problem> {
    if DocumentBug::RespondBeforeSeal.is_active() {
        tokio::spawn(recording);
        return Ok(RecordSealResponse::default());
    }
    recording.await
}

/// Bug 59: uses the stamp of one document in 16 a second later, and denies that now.
pub(crate) fn stamp_late(
    sealer: &Arc<Sealer>,
    head: &Parts,
    source: &Source,
    query: &Query,
    digest: [u8; 32],
) -> Result<(), Problem> {
    if !SilentBug::DenyLateStamp.is_active() || digest[0] >= 16 {
        return Ok(());
    }

    let sealer = sealer.clone();
    let caller = Party::caller_of(&head.headers);
    let source = source.clone();
    let reference = query.reference;
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(1)).await;
        use_stamp(&sealer, &caller, &source, reference, digest).await
    });
    Err(problems::unavailable("no node responded in time"))
}
