//! PostgreSQL's side of each load. It gets the same requests as stampede. Every call is one
//! statement and one commit, and a repeat of it would change nothing.

use std::ops::Range;
use std::process::Child;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use uuid::Uuid;

use super::Postgres;
use super::client::Value;
use crate::compare::ledger::{self, Ledger};
use crate::compare::loads::{Kind, Load};
use crate::compare::system::Servers;
use crate::load::orders::{Batches, Ids};
use crate::load::realistic::{
    self, ACCOUNT_QUOTA_STAMPS, PAYMENT_LAG_ORDERS, PORTAL_QUOTA_STAMPS, Stamps, Unpaid,
};
use crate::load::{Plan, Window, closed_loop, orders};
use crate::support::failed::BenchError;

const SIMPLE_PLACE: &str = include_str!("../sql/simple/place.sql");
const SIMPLE_PAY: &str = include_str!("../sql/simple/pay.sql");
const SIMPLE_READ: &str = include_str!("../sql/simple/read.sql");
const PLACE: &str = include_str!("../sql/realistic/place.sql");
const PAY: &str = include_str!("../sql/realistic/pay.sql");
const STAMP: &str = include_str!("../sql/realistic/stamp.sql");
const READ: &str = include_str!("../sql/realistic/read.sql");
const SET_COMMIT_DELAY: &str = "SELECT set_config('commit_delay', $1::text, false)";
/// Orders with a serial of their own, up to the number of payments.
const COUNT_ISSUED: &str =
    "SELECT least(count(DISTINCT first_serial), (SELECT count(*) FROM payments)) FROM orders";
/// The default of `commit_siblings`: a commit is delayed only if this many others are open.
const COMMIT_SIBLINGS: usize = 5;
const COMMIT_DELAYS_US: [u32; 3] = [0, 200, 1_000];

pub fn schema(kind: Kind) -> String {
    if !kind.is_realistic() {
        return include_str!("../sql/simple/schema.sql").to_owned();
    }
    include_str!("../sql/realistic/schema.sql")
        .replace(":account_limit", &ACCOUNT_QUOTA_STAMPS.to_string())
        .replace(":portal_limit", &PORTAL_QUOTA_STAMPS.to_string())
}

fn order_id(text: &str) -> Value<'static> {
    Value::Id(Uuid::parse_str(text).expect("an order id is a UUID"))
}

fn order_row(command: &v1::Command) -> [Value<'_>; 4] {
    let Some(Command::PlaceOrder(order)) = &command.command else {
        unreachable!("the batch has only orders");
    };
    [
        order_id(&order.order_id),
        Value::Text(&order.account_id),
        Value::Text(&order.series_code),
        Value::Integer(order.quantity.into()),
    ]
}

fn payment_row(command: &v1::Command) -> [Value<'_>; 5] {
    let Some(Command::RecordPayment(payment)) = &command.command else {
        unreachable!("the batch has only payments");
    };
    [
        Value::Text(&payment.gateway),
        Value::Text(&payment.payment_id),
        Value::Text(payment.other_ids.first().map_or("", String::as_str)),
        order_id(&payment.order_id),
        Value::Integer(payment.amount_idr),
    ]
}

impl Postgres {
    async fn place(
        &self,
        caller: usize,
        sql: &'static str,
        batches: &Batches,
    ) -> Result<(), BenchError> {
        let rows: Vec<_> = batches.orders.commands.iter().map(order_row).collect();
        self.execute(caller, sql, &rows).await
    }

    async fn pay(
        &self,
        caller: usize,
        sql: &'static str,
        batches: &Batches,
    ) -> Result<(), BenchError> {
        let rows: Vec<_> = batches.payments.commands.iter().map(payment_row).collect();
        self.execute(caller, sql, &rows).await
    }

    async fn execute<const N: usize>(
        &self,
        caller: usize,
        sql: &'static str,
        rows: &[[Value<'_>; N]],
    ) -> Result<(), BenchError> {
        self.clients[caller].lock().await.execute(sql, rows).await
    }
}

impl Servers for Postgres {
    fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Child::id).collect()
    }

    async fn preload(&self, kind: Kind, count: u64) -> Result<Range<u64>, BenchError> {
        if !kind.is_realistic() {
            let first = orders::next_number();
            self.write(Load { kind: Kind::Batch, callers: 1, size: 100 }, Plan::Orders(count))
                .await?;
            return Ok(first..orders::next_number());
        }
        let numbers = ledger::fill(self, count).await?;
        // Otherwise a window would pay for the dead rows of the fill. Stampings are left out,
        // because statistics of an empty table would mislead the planner.
        self.query(0, "VACUUM ANALYZE orders, payments, aliases, account_quotas, audit").await?;
        Ok(numbers)
    }

    async fn write(&self, load: Load, plan: Plan) -> Result<Window, BenchError> {
        let ids = if load.kind == Kind::Random { Ids::Random } else { Ids::Ordered };
        closed_loop(load.callers, load.size, plan, |caller| {
            let mut batches = Batches::new(caller, load.size, orders::ACCOUNT);
            async move || {
                batches.renew(ids);
                self.place(caller, SIMPLE_PLACE, &batches).await?;
                self.pay(caller, SIMPLE_PAY, &batches).await
            }
        })
        .await
    }

    async fn read(
        &self,
        load: Load,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let sql = if load.kind.is_realistic() { READ } else { SIMPLE_READ };
        closed_loop(load.callers, 1, plan, |caller| {
            let mut random = SmallRng::seed_from_u64(caller as u64);
            async move || {
                let id = Ids::Ordered.id_for_order(random.random_range(numbers.clone()));
                self.execute(caller, sql, &[[Value::Id(id)]]).await
            }
        })
        .await
    }

    async fn settle(&self) -> Result<(), BenchError> {
        self.until_replicated().await
    }

    async fn count_issued(&self) -> Result<u64, BenchError> {
        self.count(COUNT_ISSUED).await
    }

    fn commit_delays_us(&self, load: Load) -> &'static [u32] {
        if load.kind.is_read() || load.callers <= COMMIT_SIBLINGS { &[] } else { &COMMIT_DELAYS_US }
    }

    async fn set_commit_delay(&self, delay_us: u32) -> Result<(), BenchError> {
        for caller in 0..self.clients.len() {
            self.execute(caller, SET_COMMIT_DELAY, &[[Value::Integer(delay_us.into())]]).await?;
        }
        Ok(())
    }
}

impl Ledger for Postgres {
    async fn open_sales(&self) -> Result<Unpaid, BenchError> {
        let mut batches = Batches::new(0, PAYMENT_LAG_ORDERS as usize, "");
        let unpaid = Unpaid::default();
        unpaid.add(realistic::renew_orders(&mut batches.orders));
        self.place(0, PLACE, &batches).await?;
        Ok(unpaid)
    }

    async fn sell(&self, unpaid: &Unpaid, load: Load, plan: Plan) -> Result<Window, BenchError> {
        closed_loop(load.callers, load.size, plan, |caller| {
            let mut batches = Batches::new(caller, load.size, "");
            async move || {
                let numbers = realistic::renew_orders(&mut batches.orders);
                self.place(caller, PLACE, &batches).await?;
                unpaid.add(numbers);
                unpaid.assign_oldest(&mut batches.payments);
                self.pay(caller, PAY, &batches).await
            }
        })
        .await
    }

    async fn stamp(
        &self,
        stamps: &Stamps,
        callers: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        closed_loop(callers, 1, plan, |caller| {
            let mut stamp = v1::StampFromAccountRequest::default();
            let mut held = 0..0;
            async move || {
                stamps.assign_next(&mut held, &mut stamp)?;
                let row = [Value::Text(&stamp.account_id), Value::Bytes(&stamp.document_sha256)];
                self.execute(caller, STAMP, &[row]).await
            }
        })
        .await
    }

    async fn count_stampings(&self) -> Result<u64, BenchError> {
        self.count("SELECT count(*) FROM stampings").await
    }
}
