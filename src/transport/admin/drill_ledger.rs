//! `stampede.admin.v1.DrillLedgerService`: what a drill needs besides the usual services.

use std::time::Instant;

use tonic::{Request, Response, Status};

use super::Admin;
use crate::proto::admin::drill_ledger_service_server::DrillLedgerService;
use crate::proto::admin::{GetWebhookSecretRequest, GetWebhookSecretResponse};
use crate::transport::drill_ledger::{METADATA_KEY, webhook_secrets};
use crate::transport::errors::Failure;
use crate::transport::wire::deadline;

#[tonic::async_trait]
impl DrillLedgerService for Admin {
    async fn get_webhook_secret(
        &self,
        request: Request<GetWebhookSecretRequest>,
    ) -> Result<Response<GetWebhookSecretResponse>, Status> {
        let secret = async {
            let drill =
                self.handler.drill().ok_or_else(|| Failure::invalid(METADATA_KEY, "is missing"))?;
            let real = self.handler.of_ledger(None);
            let key = real.presumed_original_key();
            real.check_original_key(key, Instant::now() + deadline::budget(request.metadata()))
                .await?;
            let [secret, _] = webhook_secrets(key, drill);
            Ok(Response::new(GetWebhookSecretResponse { secret }))
        };
        self.calls.get_webhook_secret.count(secret).await
    }
}
