//! Flags of a restore that computes its floors from the gateways' statements.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_domain::LedgerTime;
use stampede_input::gateway::Source;
use stampede_input::table::Mapping;
use stampede_input::typed;
use stampede_input::typed::dates::DateOrder;
use stampede_input::typed::time::Zone;
use stampede_reconciliation::Statement;
use stampede_restore::floors::Statements;

use super::restore::parse_time;
use crate::values;

#[derive(Debug, Args)]
pub(super) struct StatementArgs {
    /// Compute each series' floor from a gateway's list of transactions, such as
    /// midtrans=export.csv; repeat it for each account. Serial leases make it unnecessary
    #[arg(
        long = "statement",
        value_name = "GATEWAY=FILE",
        value_parser = parse_statement,
        conflicts_with = "floors",
        requires_all = ["stopped_by", "other_payments_idr"],
    )]
    statements: Vec<(Source, PathBuf)>,
    /// A time by which every old node had certainly stopped, such as 2024-09-02T15:00:00+07:00. The
    /// statements must have a later row
    #[arg(long, value_name = "TIME", requires = "statements", value_parser = parse_time)]
    stopped_by: Option<LedgerTime>,
    /// Sum of the payments since the recovery point that are in no statement, such as manual ones
    #[arg(long, value_name = "RUPIAH", requires = "statements", value_parser = typed::rupiah)]
    other_payments_idr: Option<i64>,
    /// Zone of the statements' times that name none [default: WIB]
    #[arg(long, value_name = "ZONE", requires = "statements", allow_hyphen_values = true, value_parser = Zone::parse)]
    zone: Option<Zone>,
    /// How to read a statement's date such as 05/10/2026
    #[arg(long, value_name = "ORDER", requires = "statements", ignore_case = true, value_parser = values::date_order())]
    date_order: Option<DateOrder>,
    /// Read a statement's column from another heading, such as amount="Nilai"; may be repeated
    #[arg(long = "column", value_name = "NAME=HEADING", requires = "statements", value_parser = Mapping::parse)]
    columns: Vec<Mapping>,
}

fn parse_statement(text: &str) -> Result<(Source, PathBuf), String> {
    let (gateway, file) =
        text.split_once('=').ok_or("must be a gateway and a file, such as midtrans=export.csv")?;
    let gateway = values::gateway(gateway).map_err(|why| format!("the gateway {why}"))?;
    Ok((gateway, file.into()))
}

impl StatementArgs {
    /// Reads the statements, if any were given.
    pub(super) fn read(&self) -> Result<Option<Statements>, Failure> {
        let (Some(stopped_by), Some(other_idr)) = (self.stopped_by, self.other_payments_idr) else {
            return Ok(None);
        };
        let times = (self.zone.unwrap_or(Zone::JAKARTA), self.date_order);
        let mut orders = BTreeMap::new();
        let mut periods = Vec::new();

        for (source, file) in &self.statements {
            let notify = |remark: &str| note!("note: {remark}");
            let period = Statement::open(file, *source, times, &self.columns, notify)
                .and_then(|statement| statement.add_orders(&mut orders))
                .map_err(|why| {
                    let next = "nothing was changed; check the gateway's name and the file";
                    Failure::new(Code::Usage, format!("{}: {why}", file.display()), next)
                })?;
            let period = period.map(|ms| LedgerTime(ms.max(0).unsigned_abs()));
            periods.push((file.display().to_string(), period));
        }

        let other_payments_idr = other_idr.unsigned_abs();
        let gateways = Source::ALL.map(Source::name).into();
        Ok(Some(Statements { orders, periods, gateways, other_payments_idr, stopped_by }))
    }
}
