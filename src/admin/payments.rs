//! `stampede.admin.v1.PaymentService`: reversals, corrections and voids for the seller's fault.

use std::sync::Arc;

use stampede_api::handler::{Handler, unexpected_reply};
use stampede_api::wire;
use stampede_api::wire::validate::{self, BadField};
use stampede_domain::{Command, Outcome};
use stampede_net::deadline;
use stampede_net::errors::Failure;
use stampede_net::metrics::CallMetrics;
use stampede_net::security::Rights;
use stampede_peers::ClusterNode;
use stampede_proto::admin::payment_service_server::PaymentService;
use stampede_proto::{admin, v1};
use tonic::{Request, Response, Status};

use super::Admin;

pub(crate) struct Payments {
    handler: Handler<ClusterNode>,
    calls: Arc<CallMetrics>,
}

impl Admin {
    /// Creates the admin port's `PaymentService`.
    pub(crate) fn payments(&self) -> Payments {
        Payments { handler: self.handler.clone(), calls: self.calls.clone() }
    }
}

impl Payments {
    /// Executes a request. `respond` returns `None` if the outcome does not belong to this kind of
    /// command.
    async fn execute<Q, A>(
        &self,
        request: Request<Q>,
        validate: fn(&Q) -> Result<Command, BadField>,
        respond: fn(Option<v1::Receipt>, Outcome, Option<v1::PresentState>) -> Option<A>,
    ) -> Result<A, Failure> {
        let command = validate(request.get_ref())?;
        let within = deadline::budget(request.metadata());
        let (receipt, outcome, present) = self
            .handler
            .execute_with_state(command, &Rights::from_request(&request), within)
            .await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)));
        }
        respond(Some(receipt), outcome, present).ok_or_else(unexpected_reply)
    }
}

#[tonic::async_trait]
impl PaymentService for Payments {
    async fn reverse_payment(
        &self,
        request: Request<admin::ReversePaymentRequest>,
    ) -> Result<Response<admin::ReversePaymentResponse>, Status> {
        let respond = |receipt, outcome, present| {
            let Outcome::PaymentReversed(reversed) = outcome else { return None };
            Some(admin::ReversePaymentResponse {
                receipt,
                present,
                reversed: Some(wire::reversed_payment(&reversed)),
            })
        };
        let executed = self.execute(request, validate::reverse_payment, respond);
        self.calls.reverse_payment.respond(executed).await
    }

    async fn correct_entry(
        &self,
        request: Request<admin::CorrectEntryRequest>,
    ) -> Result<Response<admin::CorrectEntryResponse>, Status> {
        let respond = |receipt, outcome, present| {
            let Outcome::EntryCorrected(correction) = outcome else { return None };
            Some(admin::CorrectEntryResponse {
                receipt,
                present,
                correction: Some(wire::correction(&correction)),
            })
        };
        let executed = self.execute(request, validate::correct_entry, respond);
        self.calls.correct_entry.respond(executed).await
    }

    async fn void_for_seller_fault(
        &self,
        request: Request<v1::VoidOrderRequest>,
    ) -> Result<Response<v1::VoidOrderResponse>, Status> {
        let respond = |receipt, outcome, present| {
            let Outcome::OrderVoided { refund } = outcome else { return None };
            Some(v1::VoidOrderResponse { receipt, present, refund_idr: wire::idr(refund) })
        };
        let executed = self.execute(request, validate::void_for_seller_fault, respond);
        self.calls.void_for_seller_fault.respond(executed).await
    }
}
