//! Steps of a sale: as commands against a cluster, and as gRPC requests.

use serde_json::Value;
use stampede_proto::v1::{PlaceOrderRequest, RecordPaymentRequest};

use crate::harness::Cluster;

/// The command line's default account.
const ACCOUNT: &str = "cli";
/// Long enough for an election on a busy machine.
const TIMEOUT: &str = "60s";

/// Sales of the series `CPN`. Every step must succeed.
impl Cluster {
    /// Places an order, and returns its id.
    pub fn place(&self, quantity: u32) -> String {
        self.place_for(ACCOUNT, quantity)
    }

    pub fn place_for(&self, account: &str, quantity: u32) -> String {
        let quantity = quantity.to_string();
        let args = ["place", "--series", "CPN", "--account", account, "--quantity", &quantity];
        let placed = self.order_command(&args);
        placed["order_id"].as_str().unwrap().to_owned()
    }

    /// Pays an order in full through the gateway `manual`, and returns the command's output.
    pub fn pay(&self, order: &str) -> Value {
        self.order_command(&["pay", order, "--gateway", "manual"])
    }

    pub fn pay_through(&self, gateway: &str, order: &str, payment_id: &str) -> Value {
        self.order_command(&["pay", order, "--gateway", gateway, "--payment-id", payment_id])
    }

    /// Places an order, pays it, and returns its id.
    pub fn buy(&self, quantity: u32) -> String {
        self.buy_for(ACCOUNT, quantity)
    }

    pub fn buy_for(&self, account: &str, quantity: u32) -> String {
        let order = self.place_for(account, quantity);
        self.pay(&order);
        order
    }

    fn order_command(&self, args: &[&str]) -> Value {
        let mut all = vec!["order"];
        all.extend_from_slice(args);
        all.extend(["--timeout", TIMEOUT]);
        self.json(None, &all)
    }
}

/// Returns an order id that ends in `number`.
pub fn order_id(number: u32) -> String {
    format!("0192f0c1-2345-7abc-8def-{number:012}")
}

pub fn order_request(id: &str, account: &str, series: &str, quantity: u32) -> PlaceOrderRequest {
    PlaceOrderRequest {
        order_id: id.to_owned(),
        account_id: account.to_owned(),
        series_code: series.to_owned(),
        quantity,
    }
}

pub fn payment_request(
    gateway: &str,
    id: &str,
    order: &str,
    amount_idr: i64,
) -> RecordPaymentRequest {
    RecordPaymentRequest {
        gateway: gateway.to_owned(),
        payment_id: id.to_owned(),
        order_id: order.to_owned(),
        amount_idr,
        ..RecordPaymentRequest::default()
    }
}
