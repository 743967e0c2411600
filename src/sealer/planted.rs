//! Planted bugs of the sealer; see [`stampede_base::planted`].

use stampede_base::planted::DocumentBug;
use stampede_proto::v1::RecordSealResponse;
use stampede_transport::rest::problem::Problem;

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
