//! Planted bugs of the webhook port; see [`stampede_base::planted`].

use stampede_base::planted::Bug;
use tokio::time::{Instant, timeout_at};

use super::Outcome;
use super::response::WebhookResponse;

/// Bug 12: responds with 2xx before the commit. Dropping the future does not cancel the proposal.
pub(crate) async fn acknowledge_early(
    committed: impl Future<Output = WebhookResponse>,
) -> WebhookResponse {
    let unawaited = timeout_at(Instant::now(), committed).await;
    unawaited.unwrap_or_else(|_| WebhookResponse::new(Outcome::Recorded, None))
}

pub(crate) fn skips_commit() -> bool {
    Bug::AcknowledgeWebhookBeforeCommit.is_active()
}
