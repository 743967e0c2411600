//! `stampede.admin.v1.PaymentService`: reversals, corrections and voids for the seller's fault.

use stampede_api::handler::{Handler, unexpected_reply};
use stampede_api::wire;
use stampede_api::wire::validate::{self, BadField};
use stampede_domain::{Command, Outcome};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_peers::ClusterNode;
use stampede_proto::admin::payment_service_server::PaymentService;
use stampede_proto::{admin, v1};
use tonic::{Request, Response, Status};

use super::Admin;

pub(crate) struct Payments {
    handler: Handler<ClusterNode>,
}

impl Admin {
    /// Creates the admin port's `PaymentService`.
    pub(crate) fn payments(&self) -> Payments {
        Payments { handler: self.handler.clone() }
    }
}

impl Payments {
    /// Serves a request. `respond` returns `None` if the outcome does not belong to this kind of
    /// command.
    async fn execute<Q, A>(
        &self,
        request: Request<Q>,
        validate: fn(&Q) -> Result<Command, BadField>,
        respond: fn(Option<v1::Receipt>, Outcome, Option<v1::PresentState>) -> Option<A>,
    ) -> Result<Response<A>, Status> {
        let (call, request) = Call::begin(request);
        let command = validate(&request)?;
        let (receipt, outcome, present) = self.handler.execute_with_state(command, &call).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)).into());
        }
        Ok(Response::new(respond(Some(receipt), outcome, present).ok_or_else(unexpected_reply)?))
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
        self.execute(request, validate::reverse_payment, respond).await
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
        self.execute(request, validate::correct_entry, respond).await
    }

    async fn void_for_seller_fault(
        &self,
        request: Request<v1::VoidOrderRequest>,
    ) -> Result<Response<v1::VoidOrderResponse>, Status> {
        let respond = |receipt, outcome, present| {
            let Outcome::OrderVoided { refund } = outcome else { return None };
            Some(v1::VoidOrderResponse { receipt, present, refund_idr: wire::idr(refund) })
        };
        self.execute(request, validate::void_for_seller_fault, respond).await
    }
}
