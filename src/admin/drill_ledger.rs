//! `stampede.admin.v1.DrillLedgerService`: what a drill needs besides the usual services.

use stampede_net::Call;
use stampede_net::drill_ledger::{METADATA_KEY, webhook_secrets};
use stampede_net::errors::Failure;
use stampede_proto::admin::drill_ledger_service_server::DrillLedgerService;
use stampede_proto::admin::{GetWebhookSecretRequest, GetWebhookSecretResponse};
use tonic::{Request, Response, Status};

use super::Admin;

#[tonic::async_trait]
impl DrillLedgerService for Admin {
    async fn get_webhook_secret(
        &self,
        request: Request<GetWebhookSecretRequest>,
    ) -> Result<Response<GetWebhookSecretResponse>, Status> {
        let (call, _) = Call::begin(request);
        let drill =
            self.handler.drill().ok_or_else(|| Failure::invalid(METADATA_KEY, "is missing"))?;
        let real = self.handler.for_ledger(None);
        let key = real.presumed_original_key();
        real.check_original_key(key, call.deadline).await?;
        let [secret, _] = webhook_secrets(key, drill);
        Ok(Response::new(GetWebhookSecretResponse { secret }))
    }
}
