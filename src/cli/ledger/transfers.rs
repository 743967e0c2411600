//! Shared parts of `refund settle --file` and `recover finish`: a flag, the calls that record the
//! rows of a payout file, and the fields that name a row.

use std::path::Path;

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_input::table::Mapping;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::recovery_service_client::RecoveryServiceClient;
use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::admin::{
    FailTransferResponse, RecordLostPayoutRequest, RecordLostPayoutResponse, SettleRefundRequest,
    SettleRefundResponse, TransferRequest,
};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{GetPaymentRequest, Payment};
use stampede_reconciliation::payouts::{self, Assurances, Ledger, Payout};

use super::approve::{self, Entry};
use crate::limits;
use crate::output::Record;
use crate::output::progress::Progress;

#[derive(Debug, Args)]
pub(super) struct ColumnArgs {
    /// Read a column from another heading, such as amount="Nilai Transfer"; may be repeated. An
    /// error about a missing column gives its NAME
    #[arg(long = "column", value_name = "NAME=HEADING", value_parser = Mapping::parse)]
    pub(super) columns: Vec<Mapping>,
}

/// How to read a payout file.
#[derive(Debug, Args)]
pub(super) struct PayoutFileArgs {
    /// Count every row of a file without a status column as paid. First check at the bank that each
    /// transfer succeeded
    #[arg(long)]
    all_paid: bool,
    #[command(flatten)]
    layout: ColumnArgs,
}

impl PayoutFileArgs {
    /// `is_history` says that the file lists every transfer that was made.
    pub(super) fn read(&self, file: &Path, is_history: bool) -> Result<Vec<Payout>, String> {
        let assurances = Assurances { is_history, is_all_paid: self.all_paid };
        let progress = Progress::for_unknown_total("reading the payouts", "rows");
        let notify = |remark: &str| note!("note: {remark}");
        payouts::read(file, &self.layout.columns, assurances, notify, || progress.advance(1))
    }
}

/// Returns the fields that say which transfer a row is.
pub(super) fn describe(payout: &Payout) -> Record {
    vec![
        ("row", json!(payout.location.row)),
        ("payment", json!(format!("{}/{}", payout.gateway, payout.payment_id))),
        ("amount_idr", json!(payout.amount_idr)),
        ("reference", json!(payout.reference)),
    ]
}

/// The ledger behind `--admin` and `--server`.
pub(super) struct RemoteLedger<'a> {
    global: &'a Global,
}

impl<'a> RemoteLedger<'a> {
    pub(super) fn new(global: &'a Global) -> Self {
        Self { global }
    }
}

impl Ledger for RemoteLedger<'_> {
    const ROWS_IN_FLIGHT: usize = limits::ROWS_IN_FLIGHT;

    async fn get_payment(&self, request: &GetPaymentRequest) -> Result<Payment, Failure> {
        let call = Call::read("reading the payment");
        let found =
            self.global.servers().send(&call, IssuanceServiceClient::get_payment, request).await?;
        Ok(found.payment.unwrap_or_default())
    }

    async fn settle_refund(
        &self,
        request: &SettleRefundRequest,
    ) -> Result<SettleRefundResponse, Failure> {
        let call = write("recording the payout", &request.gateway, &request.payment_id);
        self.global.admins().send(&call, AdminServiceClient::settle_refund, request).await
    }

    async fn record_lost_payout(
        &self,
        request: &RecordLostPayoutRequest,
    ) -> Result<RecordLostPayoutResponse, Failure> {
        let call = write("recording the payout", &request.gateway, &request.payment_id);
        self.global.admins().send(&call, RecoveryServiceClient::record_lost_payout, request).await
    }

    async fn fail_transfer(
        &self,
        request: &TransferRequest,
    ) -> Result<FailTransferResponse, Failure> {
        let call = write("recording the failed transfer", &request.gateway, &request.payment_id);
        self.global.admins().send(&call, RefundServiceClient::fail_transfer, request).await
    }

    async fn approve(&self, gateway: &str, payment_id: &str, entry: Entry) -> Result<(), Failure> {
        approve::send(self.global, (gateway, payment_id), entry).await.map(drop)
    }
}

fn write(what: &'static str, gateway: &str, payment_id: &str) -> Call {
    Call::write(what, format!("stampede payment get {gateway}/{payment_id}"), "repeat the command")
}
