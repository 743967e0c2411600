//! `stampede.v1.DocumentService`: the list of an account's used stamps, and the calls of a sealer.

use std::time::Duration;

use stampede_domain::serial_code::{self, SerialCode};
use stampede_domain::stamping::SealedFile;
use stampede_domain::{Action, Outcome, Role, SeriesCode, StampNumber, drill};
use stampede_net::errors::Failure;
use stampede_net::{Call, methods};
use stampede_proto::v1;
use stampede_proto::v1::document_service_server::DocumentService;
use tonic::{Request, Response, Status};

use super::Issuance;
use crate::handler::unexpected_reply;
use crate::ledger_node::LedgerNode;
use crate::limits;
use crate::wire::documents;

const _: () = assert!(
    limits::PAGE_SIZE_MAX <= limits::RESPONSE_CODES_MAX,
    "the codes of a page must fit in one response"
);

impl<N: LedgerNode> Issuance<N> {
    pub async fn account_stamps(
        &self,
        request: &v1::ListAccountStampsRequest,
        call: &Call,
    ) -> Result<v1::ListAccountStampsResponse, Failure> {
        let query = documents::stamp_query(request)?;
        call.rights.check_account(&query.account)?;
        let (mark, view) = self.indexed_view(request.consistency, call.budget).await?;
        let asked = query.clone();
        let subject = query.account.as_str().to_owned();
        let read = move || view.stamps_page(&asked);
        let page = self.handler.look_up_page_about(subject, call.deadline.into(), read).await?;
        // A clerk sees no digests or references, here as in the console.
        let shows_documents = call.rights.caller().is_none_or(|caller| caller.role != Role::Clerk);
        let mut stamps = Vec::with_capacity(page.stamps.len());
        for stamp in &page.stamps {
            let code = if call.rights.sees_codes() {
                self.code_of(stamp.series, stamp.number, call.deadline).await?
            } else {
                String::new()
            };
            stamps.push(documents::used_stamp(stamp, code, shows_documents));
        }
        let next_page_token =
            page.next.map(|next| documents::page_token(&query, next)).unwrap_or_default();
        Ok(v1::ListAccountStampsResponse { mark: Some(mark), stamps, next_page_token })
    }

    /// Returns the serial number of a code if the code is genuine, which means that it was made
    /// with the key of its series.
    async fn genuine_serial(
        &self,
        code: &SerialCode,
        within: Duration,
    ) -> Result<(SeriesCode, StampNumber), Failure> {
        if serial_code::verify(&drill::SERIAL_KEY, code.as_str()).is_ok() {
            return Err(Failure::invalid(
                "code",
                "is that of a drill's test stamp, which is never sealed",
            ));
        }
        let key = match super::verify::series_of(code) {
            Some(series) => {
                let key = self.handler.key_if_opened(series, within).await?;
                key.map(|key| self.handler.code_key(series, key))
            }
            None => None,
        };
        let serial = key.and_then(|key| serial_code::verify(&key, code.as_str()).ok());
        serial.ok_or_else(|| Failure::invalid("code", "is forged, or is of another ledger"))
    }
}

#[tonic::async_trait]
impl<N: LedgerNode> DocumentService for Issuance<N> {
    async fn list_account_stamps(
        &self,
        request: Request<v1::ListAccountStampsRequest>,
    ) -> Result<Response<v1::ListAccountStampsResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.account_stamps(&request, &call).await?))
    }

    async fn check_sealing(
        &self,
        request: Request<v1::CheckSealingRequest>,
    ) -> Result<Response<v1::CheckSealingResponse>, Status> {
        let (call, _) = Call::begin(request);
        self.handler.require_sales(call.budget).await?;
        let may_call = |path| {
            call.rights.caller().is_none_or(|caller| {
                methods::find(path).is_some_and(|it| it.allowed.includes(caller.role))
            })
        };
        Ok(Response::new(v1::CheckSealingResponse {
            may_stamp: may_call("/stampede.v1.IssuanceService/StampFromAccount"),
            may_record_seals: may_call("/stampede.v1.DocumentService/RecordSeal"),
            feature_level: self.handler.node().level().0,
        }))
    }

    async fn record_seal(
        &self,
        request: Request<v1::RecordSealRequest>,
    ) -> Result<Response<v1::RecordSealResponse>, Status> {
        let (call, request) = Call::begin(request);
        let (code, document, file) = documents::record_seal(&request)?;
        let (series, number) = self.genuine_serial(&code, call.budget).await?;
        let sealed = SealedFile { series, number, document, file };
        let command = Action::RecordSeal(sealed).into();
        let (receipt, outcome, present) = self.handler.execute_with_state(command, &call).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)).into());
        }
        let Outcome::SealRecorded { count } = outcome else {
            return Err(unexpected_reply().into());
        };
        let recovery_receipt = self.receipt_of_seal(sealed, receipt, call.deadline).await;
        Ok(Response::new(v1::RecordSealResponse {
            receipt: Some(receipt),
            present,
            // `count` can exceed the maximum, because recovery receipts may put back more seals
            // than a sealer may record.
            seals_left: stampede_domain::limits::SEALS_MAX.saturating_sub(count),
            recovery_receipt: recovery_receipt.map_err(|failure| failure.of_executed(receipt))?,
        }))
    }
}
