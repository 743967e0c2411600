//! A filled cluster, the files that its commands read, and the values that the rows name.
//!
//! The history grows with the ledger. The small account, the unpaid orders, the refunds to claim
//! and the last day are the same on both ledgers, so that questions about them have equal answers.

use std::fs;
use std::ops::Range;
use std::process::Command as Process;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::json;
use sha2::{Digest as _, Sha256};
use stampede_base::clock;
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use stampede_test_support::harness::XENDIT_TOKEN;

use crate::load::buyers::Buyers;
use crate::load::realistic::{self, STAMPS_PER_ORDER};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::{process, settings};

const CONFIGURATION: &str =
    "[raft]\nprofile = \"zone\"\n[gateways]\nxendit_tokens_file = \"xendit.tokens\"\n";
/// The only account of the portal `small`.
const SMALL_ACCOUNT: &str = "small.buyer";
pub const SMALL_ACCOUNT_ORDERS: u64 = 20;
const LARGE_ACCOUNT: &str = "bench.large";
/// The reference of the only refund that the fill settles.
const REFERENCE: &str = "TRF-OLD";
const PRICE_IDR: u64 = 20_000;
const REFUND_IDR: u64 = 15_000;
/// An order has up to three commands, and a batch holds 1,000.
const BATCH_ORDERS: usize = 333;
const STATEMENT_HEADER: &str = "Order ID,Amount,Transaction status,Transaction time\n";

/// The sizes of a ledger's parts. The comments give them for a smaller ledger of 100,000 orders.
#[derive(Clone, Copy)]
pub struct Shape {
    pub paid: u64,
    /// Most of the oldest 20,000 paid orders are voided, so that both claims find their refunds.
    backlog: u64,
    /// The two claims, of 300 and 10,000 refunds.
    few: u64,
    many: u64,
    /// The newest 1,332 orders, half of them paid through each gateway.
    day: u64,
    /// The 1,500 orders that precede the paid ones.
    unpaid: u64,
    /// The 20,000 orders that the row `expiry` places.
    pub expiring: u64,
}

impl Shape {
    pub const fn new(paid: u64, smaller: u64) -> Self {
        Self {
            paid,
            backlog: smaller / 5,
            few: smaller * 3 / 1_000,
            many: smaller / 10,
            day: smaller / 150 * 2,
            unpaid: smaller * 15 / 1_000,
            expiring: smaller / 5,
        }
    }

    /// The large account has a tenth of the orders. The small one's are spread over the history.
    const fn account(&self, nth: u64) -> Option<&'static str> {
        if nth.is_multiple_of(10) {
            Some(LARGE_ACCOUNT)
        } else if nth % (self.paid / SMALL_ACCOUNT_ORDERS) == 1 {
            Some(SMALL_ACCOUNT)
        } else {
            None
        }
    }

    /// Besides the backlog, 3 % of the orders are voided, and two of the small account's.
    fn is_voided(&self, nth: u64) -> bool {
        let is_in_backlog = nth < self.backlog && nth % 10 >= 4;
        let is_of_small_account = nth % (self.paid / 2) == self.paid / 4 + 1;
        is_in_backlog || is_of_small_account || [3, 5, 8].contains(&(nth % 100))
    }
}

/// The state of a fill.
struct Sales {
    buyers: Buyers,
    shape: Shape,
    /// The rows of Midtrans' statement.
    statement: Vec<String>,
    /// The names of the voided orders' payments, oldest first.
    refunds: Vec<String>,
    /// The oldest paid order, and the name of its payment.
    oldest: Option<(String, String)>,
    stampings: u64,
}

impl Sales {
    /// Places the unpaid orders, and returns the notifications that would pay them.
    async fn place_unpaid(&self) -> Result<String, BenchError> {
        let orders: Vec<_> = (0..self.shape.unpaid).map(|_| realistic::new_sale().0).collect();
        place(&self.buyers, &orders).await?;

        let notification = |order: &v1::PlaceOrderRequest| {
            let id = &order.order_id;
            let body = json!({
                "id": format!("inv-{id}"), "external_id": id, "status": "PAID",
                "amount": PRICE_IDR, "paid_amount": PRICE_IDR, "currency": "IDR",
            });
            let headers = json!({"x-callback-token": XENDIT_TOKEN});
            json!({"gateway": "xendit", "headers": headers, "body": body.to_string()}).to_string()
        };
        Ok(orders.iter().map(notification).collect::<Vec<_>>().join("\n"))
    }

    async fn sell(&mut self, orders: Range<u64>) -> Result<(), BenchError> {
        for first in orders.clone().step_by(BATCH_ORDERS) {
            let time = now();
            let batch = (first..orders.end).take(BATCH_ORDERS);
            let commands = batch.flat_map(|nth| self.sale(nth, &time)).collect();
            self.buyers.execute(commands).await?;
        }
        Ok(())
    }

    /// Returns the commands of the `nth` paid order, and notes what they will record.
    fn sale(&mut self, nth: u64, time: &str) -> Vec<Command> {
        let (mut order, payment) = realistic::new_sale();
        if let Some(account) = self.shape.account(nth) {
            account.clone_into(&mut order.account_id);
        }
        let order_id = order.order_id.clone();
        let name = format!("{}/{}", payment.gateway, payment.payment_id);
        self.oldest.get_or_insert_with(|| (order_id.clone(), name.clone()));
        if payment.gateway == "midtrans" {
            self.statement.push(format!("{order_id},{PRICE_IDR},settlement,{time}\n"));
        }

        let mut commands = vec![Command::PlaceOrder(order), Command::RecordPayment(payment)];
        if self.shape.is_voided(nth) {
            self.refunds.push(name);
            let void = v1::VoidOrderRequest { order_id, ..Default::default() };
            commands.push(Command::VoidOrder(void));
        } else if nth.is_multiple_of(20) {
            self.stampings += 1;
            commands.push(Command::StampFromAccount(v1::StampFromAccountRequest {
                account_id: LARGE_ACCOUNT.into(),
                document_sha256: Sha256::digest(order_id).to_vec(),
                ..Default::default()
            }));
        }
        commands
    }
}

pub struct Ledger {
    pub cluster: Cluster,
    pub shape: Shape,
    pub leader: u64,
    values: Vec<(&'static str, String)>,
}

impl Ledger {
    pub async fn fill(shape: Shape) -> Result<Self, BenchError> {
        let cluster = Cluster::start_with(CONFIGURATION).await;
        let mut sales = Sales {
            buyers: cluster.buyers(1).await?,
            shape,
            statement: Vec::new(),
            refunds: Vec::new(),
            oldest: None,
            stampings: 0,
        };
        let leader = cluster.leader().await;
        let mut ledger = Self { cluster, shape, leader, values: Vec::new() };

        ledger.write("notifications.jsonl", &sales.place_unpaid().await?)?;
        let day = shape.paid - shape.day..shape.paid;
        sales.sell(0..day.start).await?;
        let oldest = sales.refunds.remove(0);
        let settle =
            format!("refund settle {oldest} --amount-idr {REFUND_IDR} --reference {REFERENCE}");
        ledger.run(&settle).await?;

        let earlier_rows = sales.statement.len();
        let from = next_second().await;
        sales.sell(day).await?;
        let until = next_second().await;
        ledger.cluster.caught_up().await;

        ledger.write_files(&sales, earlier_rows)?;
        ledger.name_counts(&sales, from..until);
        ledger.name_texts(&sales).await?;
        Ok(ledger)
    }

    fn write(&self, name: &str, text: &str) -> Result<(), BenchError> {
        Ok(fs::write(self.cluster.path(name), text)?)
    }

    fn write_files(&self, sales: &Sales, earlier_rows: usize) -> Result<(), BenchError> {
        let statement = |rows: &[String]| [STATEMENT_HEADER, &rows.concat()].concat();
        self.write("all.csv", &statement(&sales.statement))?;
        self.write("day.csv", &statement(&sales.statement[earlier_rows..]))?;

        // A claim takes the oldest refunds.
        let payout = |(nth, payment)| format!("{payment},{REFUND_IDR},TRF-{nth},success\n");
        let mut payouts = sales.refunds.iter().enumerate().map(payout);
        for (name, count) in [("few.csv", self.shape.few), ("many.csv", self.shape.many)] {
            let rows: String = payouts.by_ref().take(count as usize).collect();
            self.write(name, &format!("payment,amount,reference,status\n{rows}"))?;
        }

        // At the default of 500 buyers a second, the drill has a tenth of the ledger's orders.
        let seconds = self.shape.paid.div_ceil(5_000);
        let scenario = format!(
            "name = 'long'\nhypothesis = 'a long run passes'\nphases.faults = '{seconds}s'\n"
        );
        self.write("drill.toml", &scenario)
    }

    fn name_counts(&mut self, sales: &Sales, day_ms: Range<u64>) {
        let Shape { paid, few, many, day, unpaid, expiring, .. } = self.shape;
        let refunds_due = sales.refunds.len() as u64;
        let large_orders = paid / 10;
        let counts = [
            ("paid", paid),
            ("unpaid", unpaid),
            ("orders", paid + unpaid),
            ("received_idr", paid * PRICE_IDR),
            ("midtrans_payments", paid / 2),
            ("refunds_due", refunds_due),
            // A void causes `order.voided` and `refund.due`.
            ("events", paid + 2 * refunds_due + sales.stampings),
            ("large_orders", large_orders),
            ("large_unused", large_orders * STAMPS_PER_ORDER - sales.stampings),
            ("from", day_ms.start),
            ("until", day_ms.end),
            ("day_orders", day),
            ("statement_rows", day / 2),
            ("few", few),
            ("many", many),
            ("expiring", expiring),
        ];
        self.values.extend(counts.map(|(name, count)| (name, count.to_string())));
    }

    async fn name_texts(&mut self, sales: &Sales) -> Result<(), BenchError> {
        self.leader = self.cluster.leader().await;
        let (order, payment) = sales.oldest.clone().expect("the ledger has orders");
        let found = self.run(&format!("order get {order} -o json")).await?.json()?;
        let code = found["codes"][0].as_str().unwrap_or_default().to_owned();

        let cluster = &self.cluster;
        self.values.extend([
            ("order", order),
            ("payment", payment),
            ("code", code),
            ("small", SMALL_ACCOUNT.to_owned()),
            ("large", LARGE_ACCOUNT.to_owned()),
            ("reference", REFERENCE.to_owned()),
            ("month", now()[.."2024-09".len()].to_owned()),
            ("client", format!("http://{}", cluster.client_address(self.leader))),
            ("admin", format!("http://{}", cluster.admin_address(self.leader))),
            ("metrics", format!("http://{}", cluster.metrics_address(self.leader))),
            ("webhook", cluster.webhook_address(self.leader)),
            ("folder", cluster.path("")),
            ("program", settings::program().display().to_string()),
        ]);
        Ok(())
    }

    /// Replaces each name in braces by its value.
    pub fn expand(&self, template: &str) -> String {
        let replace = |text: String, (name, value): &(&str, String)| {
            text.replace(&format!("{{{name}}}"), value)
        };
        self.values.iter().fold(template.to_owned(), replace)
    }

    /// Splits a command line before it expands the words, because a path may contain spaces.
    pub fn arguments(&self, line: &str) -> Vec<String> {
        line.split(' ').map(|word| self.expand(word)).collect()
    }

    /// Returns a command that knows every node, and calls the leader first.
    pub fn command(&self, line: &str) -> Process {
        let followers = self.cluster.nodes().filter(|node| *node != self.leader);
        let nodes = std::iter::once(self.leader).chain(followers);
        let admins: Vec<_> = nodes.map(|node| self.cluster.admin_address(node)).collect();

        let mut command = settings::stampede();
        command.args(self.arguments(line)).args(["--admin", &admins.join(",")]);
        command.args(["--server", &self.cluster.client_address(self.leader)]);
        command
    }

    pub async fn run(&self, line: &str) -> Result<process::Finished, BenchError> {
        process::run(self.command(line)).await
    }
}

pub async fn place(buyers: &Buyers, orders: &[v1::PlaceOrderRequest]) -> Result<(), BenchError> {
    for batch in orders.chunks(BATCH_ORDERS) {
        buyers.execute(batch.iter().cloned().map(Command::PlaceOrder).collect()).await?;
    }
    Ok(())
}

/// Returns the time as a statement shows it, in whole seconds.
fn now() -> String {
    let time = UNIX_EPOCH + Duration::from_millis(clock::unix_ms());
    humantime::format_rfc3339_seconds(time).to_string()
}

/// Waits for the next whole second, which then separates the earlier writes from the later ones.
/// Returns it in Unix milliseconds.
async fn next_second() -> u64 {
    let second_ms = (clock::unix_ms() + 1).next_multiple_of(1_000);
    tokio::time::sleep(Duration::from_secs(1)).await;
    second_ms
}
