//! Automatic refunds of a small share of the orders, paid through the mock of Midtrans.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::try_join_all;
use stampede_proto::v1;
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::books::{Charge, Product};

use crate::compare::system::eventually;
use crate::load::buyers::Buyers;
use crate::load::{Window, orders};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::process;

const ORDERS_PER_REFUND: u64 = 1_000;
/// No order costs this, so the whole payment becomes a refund due.
const AMOUNT_IDR: u64 = 15_000;
const POLL: Duration = Duration::from_millis(20);

pub struct Refunds(Gateways);

impl Refunds {
    pub async fn turn_on(cluster: &Cluster, gateways: Gateways) -> Result<Self, BenchError> {
        let mut set = cluster.command(&["settings", "set", "--yes"]).await;
        set.args(["--automatic-refunds", "midtrans", "--daily-refund-cap-idr", "1000000000"]);
        process::run(set).await?;
        Ok(Self(gateways))
    }

    /// Makes refunds due in step with `sales`. Returns their window, and the number of refunds.
    pub async fn make_due_during(
        &self,
        buyers: &Buyers,
        sales: impl Future<Output = Result<Window, BenchError>>,
    ) -> Result<(Window, u64), BenchError> {
        let first = orders::next_number();
        let is_over = Cell::new(false);
        let selling = async { sales.await.inspect(|_| is_over.set(true)) };
        let refunding = async {
            let mut made = 0;
            while !is_over.get() {
                let wanted = (orders::next_number() - first) / ORDERS_PER_REFUND + 1;
                try_join_all((made..wanted).map(|_| self.make_due(buyers))).await?;
                made = wanted;
                tokio::time::sleep(POLL).await;
            }
            Ok(made)
        };
        tokio::try_join!(selling, refunding)
    }

    async fn make_due(&self, buyers: &Buyers) -> Result<(), BenchError> {
        let id = format!("refunded-{}", self.0.books().charges.len());
        // The order stays unpaid, so a shared account would reach its quota.
        let order =
            v1::PlaceOrderRequest { account_id: format!("bench.{id}"), ..orders::new_order() };
        self.0.add(Charge::new(Product::Midtrans, &id, &order.order_id, AMOUNT_IDR, "qris"));

        let payment = v1::RecordPaymentRequest {
            gateway: "midtrans".into(),
            payment_id: id,
            amount_idr: AMOUNT_IDR.cast_signed(),
            ..orders::payment(&order.order_id)
        };
        buyers.place_and_record(&order, &payment).await
    }

    /// Waits until the gateway has paid every refund exactly once, and the ledger owes none.
    pub async fn until_paid(&self, cluster: &Cluster) -> Result<(), BenchError> {
        eventually(async || {
            let status = cluster.status(cluster.leader().await).await;
            let totals = status.and_then(|status| status.totals);
            let due =
                totals.ok_or_else(|| BenchError::failed("refunding", "no status"))?.refunds_due;

            let books = self.0.books();
            let all = books.charges.len();
            let paid = books.charges.values().filter(|it| it.paid() == [AMOUNT_IDR]).count();
            if paid == all && due == 0 {
                return Ok(());
            }
            let cause = format!("{paid} of {all} were paid once, and the ledger has {due} due");
            Err(BenchError::failed("refunding", cause))
        })
        .await
    }
}
