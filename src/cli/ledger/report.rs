//! `report`: the money received on each day through each gateway, and what became of it.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::{Global, note};
use stampede_input::typed;
use stampede_proto::admin::ListPaymentsRequest;
use stampede_proto::v1::Payment;
use stampede_reconciliation::sums::Sums;

use super::list::each_payment;
use super::payment::status::is_not_for_a_clerk;
use crate::output::{self, Record, counted, rupiah};
use crate::values::PeriodArgs;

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

fn describe(day: String, gateway: &str, sums: &Sums) -> Record {
    let amounts = [
        sums.received,
        sums.kept(),
        sums.refund_due,
        sums.refunded,
        sums.reversed,
        sums.fees,
        sums.lost,
    ];
    let values = [json!(day), json!(gateway), json!(sums.payments)]
        .into_iter()
        .chain(amounts.map(|idr| json!(idr)));
    COLUMNS.into_iter().zip(values).collect()
}

pub(crate) async fn run(global: &Global, args: ReportArgs) -> Result<(), Failure> {
    let [recorded_from_ms, recorded_until_ms] = args.period.bounds()?;
    let gateway = args.gateway.unwrap_or_default();
    let filter = ListPaymentsRequest {
        gateway,
        recorded_from_ms,
        recorded_until_ms,
        // For the ledger's whole history, a scan of the payments is faster.
        by_time: recorded_from_ms > 0,
        ..ListPaymentsRequest::default()
    };
    let mut rows = BTreeMap::<_, Sums>::new();
    let mut total = Sums::default();
    let mut not_for_clerks_idr = 0_i64;
    let add = |mut payment: Payment| {
        let gateway = payment.name.take().unwrap_or_default().gateway;
        rows.entry((args.period.zone.day_of(payment.recorded_at_ms), gateway))
            .or_default()
            .add(&payment);
        total.add(&payment);
        if let Some(refund) = payment.refund.filter(is_not_for_a_clerk) {
            not_for_clerks_idr = not_for_clerks_idr.saturating_add(refund.amount_idr);
        }
    };
    let log_index = each_payment(global, filter, add).await?;
    let records = rows
        .iter()
        .map(|((day, gateway), sums)| describe(day.to_string(), gateway, sums))
        .collect();
    output::print_records(global.output, &COLUMNS, records);
    let [received, due, refunded, reversed] =
        [total.received, total.refund_due, total.refunded, total.reversed].map(rupiah);
    note!(
        "{} as of log index {log_index}: {received} received, {due} due back, {refunded} \
         refunded, {reversed} reversed",
        counted(total.payments, "payment")
    );
    note!(
        "days are in {}, and a later refund changes the day of its payment: close a period with \
         `stampede books`",
        args.period.zone
    );
    if not_for_clerks_idr > 0 {
        note!(
            "{} of what is due back is claimed, held or paid automatically: see `stampede refund \
             list --all`",
            rupiah(not_for_clerks_idr)
        );
    }
    if total.refund_due > 0 {
        super::recovery::warn_if_refunds_are_held(global).await;
    }
    Ok(())
}
