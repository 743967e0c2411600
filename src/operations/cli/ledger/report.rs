//! `report`: the money received on each day through each gateway, and what became of it.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::json;

use super::list::each_payment;
use super::payment::withdrawn_idr;
use crate::operations::cli::Global;
use crate::operations::cli::exit::Failure;
use crate::operations::cli::output::{self, Record, counted, note, rupiah};
use crate::operations::cli::typed;
use crate::operations::cli::typed::time::PeriodArgs;
use crate::proto::admin::ListPaymentsRequest;
use crate::proto::v1::Payment;

const COLUMNS: [&str; 10] = [
    "day",
    "gateway",
    "payments",
    "received_idr",
    "kept_idr",
    "refund_due_idr",
    "refunded_idr",
    "reversed_idr",
    "fees_idr",
    "lost_idr",
];

#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// Only payments through this gateway
    #[arg(long, value_parser = typed::gateway)]
    gateway: Option<String>,
    #[command(flatten)]
    period: PeriodArgs,
}

#[derive(Default)]
struct Sums {
    payments: u64,
    received: i64,
    refund_due: i64,
    refunded: i64,
    reversed: i64,
    /// What buyers paid on top of the price, whether or not it went back.
    fees: i64,
    lost: i64,
}

impl Sums {
    fn add(&mut self, payment: &Payment) {
        self.payments += 1;
        self.received += payment.amount_idr;
        if let Some(refund) = &payment.refund {
            *if refund.settled.is_some() { &mut self.refunded } else { &mut self.refund_due } += refund.amount_idr;
            self.refunded += refund.returned_idr;
        }
        self.reversed += withdrawn_idr(payment);
        self.fees += payment.fee_idr;
        self.lost += payment.lost_idr;
    }

    fn describe(&self, day: String, gateway: &str) -> Record {
        let kept = self.received - self.refund_due - self.refunded - self.reversed;
        let sums =
            [self.received, kept, self.refund_due, self.refunded, self.reversed, self.fees, self.lost].map(|idr| json!(idr));
        COLUMNS.into_iter().zip([json!(day), json!(gateway), json!(self.payments)].into_iter().chain(sums)).collect()
    }
}

pub(crate) async fn run(global: &Global, args: ReportArgs) -> Result<(), Failure> {
    let ([recorded_from_ms, recorded_until_ms], gateway) = (args.period.bounds()?, args.gateway.unwrap_or_default());
    let filter = ListPaymentsRequest { gateway, recorded_from_ms, recorded_until_ms, ..ListPaymentsRequest::default() };
    let (mut rows, mut total) = (BTreeMap::<_, Sums>::new(), Sums::default());
    let add = |mut payment: Payment| {
        let gateway = payment.name.take().unwrap_or_default().gateway;
        rows.entry((args.period.zone.day_of(payment.recorded_at_ms), gateway)).or_default().add(&payment);
        total.add(&payment);
    };
    let log_index = each_payment(global, filter, add).await?;
    let records = rows.iter().map(|((day, gateway), sums)| sums.describe(day.to_string(), gateway)).collect();
    output::print_records(global.output, &COLUMNS, records);
    let [received, due, refunded, reversed] = [total.received, total.refund_due, total.refunded, total.reversed].map(rupiah);
    note!(
        "{} as of log index {log_index}: {received} received, {due} due back, {refunded} refunded, {reversed} reversed",
        counted(total.payments, "payment")
    );
    Ok(())
}
