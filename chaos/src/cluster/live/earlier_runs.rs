//! Retries of the requests of earlier live drills, whose records have long left the caches.
//!
//! A scheduled drill cannot read the folders of earlier runs, so the cluster itself keeps a
//! register of those runs. At its end, a run reads its first payments and their orders, and
//! registers a fingerprint of the answers that they got. A later run reads the same records,
//! compares the fingerprint, and sends the requests again. V27 checks the results.
//!
//! The register is drill ledger 1. An entry is a payment without an order, whose id holds the run's
//! first log index, its drill id and the fingerprint.

use anyhow::Context;
use stampede_chaos_client::{Channel, issuance_client};
use stampede_chaos_history::{EarlierRun, LiveFacts, Retried, wire};
use stampede_chaos_proto::admin::ListPaymentsRequest;
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_proto::v1::{
    GetOrderRequest, Order, Payment, PaymentOutcome, PlaceOrderRequest, Position, Receipt,
    RecordPaymentRequest, SerialRange,
};
use tonic::Status;
use tonic_types::StatusExt;

use super::{in_drill, until_answered, until_served};
use crate::{AdminApi, Cluster, admin_client, limits};

const REGISTER_DRILL_ID: u64 = 1;
const REGISTER_GATEWAY: &str = "drill-runs";

type Issuance = IssuanceServiceClient<Channel>;

/// Retries the newest registered run, and an older one that the seed picks.
///
/// # Errors
/// The cluster does not serve a call in time.
pub async fn retry(cluster: &Cluster, seed: u64) -> anyhow::Result<Vec<EarlierRun>> {
    let register = Ledger::for_drill(cluster, REGISTER_DRILL_ID)
        .first_payments(limits::EARLIER_RUNS_LISTED_MAX)
        .await?;
    let names = register
        .iter()
        .filter_map(|entry| entry.name.as_ref())
        .filter(|name| name.gateway == REGISTER_GATEWAY);
    let entries: Vec<_> = names.filter_map(|name| parse_entry(&name.payment_id)).collect();
    let Some((newest, older)) = entries.split_first() else { return Ok(Vec::new()) };
    let other =
        usize::try_from(seed).ok().and_then(|seed| older.get(seed.checked_rem(older.len())?));
    let mut runs = Vec::new();
    for (drill_id, registered) in [newest].into_iter().chain(other) {
        let ledger = Ledger::for_drill(cluster, *drill_id);
        let requests = ledger
            .first_requests()
            .await
            .with_context(|| format!("reading the ledger of drill {drill_id}"))?;
        let mut retried = Vec::new();
        for request in &requests {
            let again = ledger
                .send(&request.body)
                .await
                .with_context(|| format!("retrying {}", request.body.name()))?;
            retried.push(Retried {
                request: request.body.name(),
                first: request.answer.clone(),
                again,
            });
        }
        let registered = (*registered).to_owned();
        let found = fingerprint(&requests);
        runs.push(EarlierRun { drill_id: *drill_id, registered, found, retried });
    }
    Ok(runs)
}

/// Registers this run. Its traffic must have ended.
///
/// # Errors
/// The cluster does not serve a call in time.
pub async fn register(cluster: &Cluster, live: LiveFacts) -> anyhow::Result<()> {
    let requests = Ledger::for_drill(cluster, live.drill_id).first_requests().await?;
    let entry = RecordPaymentRequest {
        gateway: REGISTER_GATEWAY.to_owned(),
        payment_id: entry_id(live, &fingerprint(&requests)),
        order_id: uuid::Builder::from_random_bytes(u128::from(live.drill_id).to_be_bytes())
            .into_uuid()
            .to_string(),
        amount_idr: 1,
        ..RecordPaymentRequest::default()
    };
    let entry = &entry;
    let record = |mut client: Issuance| async move { client.record_payment(entry.clone()).await };
    until_served(&Ledger::for_drill(cluster, REGISTER_DRILL_ID).clients, record).await.map(drop)
}

/// Payments are listed by id, so the index is inverted to put the newest run first.
fn entry_id(live: LiveFacts, fingerprint: &str) -> String {
    format!("{:016x}-{}-{fingerprint}", !live.first_index, live.drill_id)
}

/// Returns the drill id and the fingerprint.
fn parse_entry(payment_id: &str) -> Option<(u64, &str)> {
    let (_inverted_index, rest) = payment_id.split_once('-')?;
    let (drill_id, fingerprint) = rest.split_once('-')?;
    Some((drill_id.parse().ok()?, fingerprint))
}

/// Later versions of the tool compute this fingerprint again and compare it with the registered
/// value, so the hashed text must never change.
fn fingerprint(requests: &[AnsweredRequest]) -> String {
    let text: Vec<String> = requests
        .iter()
        .map(|request| format!("{}: {}", request.body.name(), request.answer))
        .collect();
    blake3::hash(text.join("\n").as_bytes()).to_hex()[..16].to_owned()
}

/// A request, and its first answer as the ledger's records show it.
struct AnsweredRequest {
    body: Body,
    answer: String,
}

enum Body {
    Order(PlaceOrderRequest),
    Payment(RecordPaymentRequest),
}

impl Body {
    fn name(&self) -> String {
        match self {
            Self::Order(PlaceOrderRequest { order_id, account_id, series_code, quantity }) => {
                format!("order {order_id} of {account_id} for {quantity} of {series_code}")
            }
            Self::Payment(RecordPaymentRequest {
                gateway,
                payment_id,
                order_id,
                amount_idr,
                ..
            }) => {
                format!("payment {gateway}/{payment_id} of {amount_idr} IDR for order {order_id}")
            }
        }
    }
}

impl AnsweredRequest {
    fn from_order(order: Order) -> Self {
        let answer = placed_text(order.placed, order.amount_idr, order.expires_at_ms);
        let Order { order_id, account_id, series_code, quantity, .. } = order;
        Self {
            body: Body::Order(PlaceOrderRequest { order_id, account_id, series_code, quantity }),
            answer,
        }
    }

    fn from_payment(payment: Payment, order: Option<&Order>) -> Self {
        let serials = order
            .and_then(|order| order.serials.as_ref())
            .filter(|_| payment.outcome() == PaymentOutcome::Applied);
        let answer = recorded_text(payment.recorded, payment.outcome(), serials);
        let Payment { name, order_id, amount_idr, fee_idr, .. } = payment;
        let (gateway, payment_id) =
            name.map(|name| (name.gateway, name.payment_id)).unwrap_or_default();
        let body = RecordPaymentRequest {
            gateway,
            payment_id,
            order_id,
            amount_idr,
            fee_idr,
            ..RecordPaymentRequest::default()
        };
        Self { body: Body::Payment(body), answer }
    }
}

fn placed_text(position: Option<Position>, amount_idr: i64, expires_at_ms: i64) -> String {
    format!(
        "placed at {} for {amount_idr} IDR until {expires_at_ms}",
        wire::place(position.unwrap_or_default())
    )
}

fn recorded_text(
    position: Option<Position>,
    outcome: PaymentOutcome,
    serials: Option<&SerialRange>,
) -> String {
    let serials = serials.map(|range| {
        format!(" with {} of {} from {}", range.quantity, range.series_code, range.first_number)
    });
    format!(
        "{} at {}{}",
        outcome.as_str_name(),
        wire::place(position.unwrap_or_default()),
        serials.unwrap_or_default()
    )
}

/// Describes the response to a retry. A response that was not replayed gets a prefix, so that it
/// can never equal the first answer.
fn response_text(
    receipt: Option<Receipt>,
    text: impl FnOnce(Option<Position>) -> String,
) -> String {
    let Receipt { position, replayed, .. } = receipt.unwrap_or_default();
    if replayed { text(position) } else { format!("executed as new: {}", text(position)) }
}

fn reason(refusal: &Status) -> String {
    refusal.get_details_error_info().map(|info| info.reason).unwrap_or_default()
}

/// Clients of every node for one drill's ledger. Their calls are not in the run's history, which is
/// about the run's own ledger.
struct Ledger {
    clients: Vec<Issuance>,
    admins: Vec<AdminApi>,
}

impl Ledger {
    fn for_drill(cluster: &Cluster, drill_id: u64) -> Self {
        let nodes = cluster.addresses().into_iter().map(|node| in_drill(&node, drill_id));
        let (clients, admins) = nodes
            .map(|node| {
                (issuance_client(&node.client, &node.door), admin_client(&node.admin, &node.door))
            })
            .unzip();
        Self { clients, admins }
    }

    async fn first_payments(&self, count: usize) -> anyhow::Result<Vec<Payment>> {
        let page_size = u32::try_from(count)?;
        // A page may hold fewer payments than requested, so several pages may be needed. They must
        // all come from one node, so a retry starts the whole list again.
        let list = |mut admin: AdminApi| async move {
            let mut payments = Vec::new();
            let mut page_token = String::new();
            loop {
                let request =
                    ListPaymentsRequest { page_size, page_token, ..ListPaymentsRequest::default() };
                let page = admin.list_payments(request).await?.into_inner();
                payments.extend(page.payments);
                if payments.len() >= count || page.next_page_token.is_empty() {
                    payments.truncate(count);
                    return Ok(tonic::Response::new(payments));
                }
                page_token = page.next_page_token;
            }
        };
        until_served(&self.admins, list).await.context("listing payments")
    }

    async fn order(&self, order_id: &str) -> anyhow::Result<Option<Order>> {
        let request =
            || GetOrderRequest { order_id: order_id.to_owned(), ..GetOrderRequest::default() };
        match until_answered(&self.clients, |mut client: Issuance| async move {
            client.get_order(request()).await
        })
        .await?
        {
            Ok(response) => Ok(response.order),
            Err(refusal) if reason(&refusal) == "ORDER_UNKNOWN" => Ok(None),
            Err(refusal) => anyhow::bail!("reading order {order_id}: {}", refusal.message()),
        }
    }

    /// Rebuilds the requests for the payments with the lowest ids, and for their orders. Each order
    /// comes before its payment. No later command changes the answers to these requests.
    async fn first_requests(&self) -> anyhow::Result<Vec<AnsweredRequest>> {
        let mut requests = Vec::new();
        for payment in self.first_payments(limits::EARLIER_PAYMENTS_MAX).await? {
            let order = self.order(&payment.order_id).await?;
            let payment = AnsweredRequest::from_payment(payment, order.as_ref());
            requests.extend(order.map(AnsweredRequest::from_order).into_iter().chain([payment]));
        }
        Ok(requests)
    }

    /// Returns the answer, in the form of [`AnsweredRequest::answer`].
    async fn send(&self, body: &Body) -> anyhow::Result<String> {
        let answer = match body {
            Body::Order(request) => {
                let place =
                    |mut client: Issuance| async move { client.place_order(request.clone()).await };
                until_answered(&self.clients, place).await?.map(|placed| {
                    response_text(placed.receipt, |at| {
                        placed_text(at, placed.amount_idr, placed.expires_at_ms)
                    })
                })
            }
            Body::Payment(request) => {
                let record = |mut client: Issuance| async move {
                    client.record_payment(request.clone()).await
                };
                until_answered(&self.clients, record).await?.map(|recorded| {
                    response_text(recorded.receipt, |at| {
                        recorded_text(at, recorded.outcome(), recorded.serials.as_ref())
                    })
                })
            }
        };
        Ok(answer.unwrap_or_else(|refusal| format!("refused with {}", reason(&refusal))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_run_sorts_first_and_its_entry_fits_a_payment_id() {
        let entry = |first_index, drill_id| {
            entry_id(
                LiveFacts { drill_id, first_index, ledger_time_ms: 0, skips_webhooks: false },
                &fingerprint(&[]),
            )
        };
        let newer = entry(1_000, u64::MAX);
        let older = entry(999, 5);
        assert!(newer < older && newer.len() <= 64, "{newer} {older}");
        assert_eq!(parse_entry(&older), Some((5, fingerprint(&[]).as_str())));
        assert_eq!(parse_entry("p-1"), None);
    }

    #[test]
    fn input_of_the_fingerprint_is_stable() {
        let at = |log_index| Some(Position { log_index, offset: 1 });
        let serials = SerialRange {
            series_code: "EM1".into(),
            first_number: 9,
            quantity: 2,
            codes: Vec::new(),
        };
        let order = Order {
            order_id: "o".into(),
            account_id: "a".into(),
            series_code: "EM1".into(),
            quantity: 2,
            amount_idr: 20,
            placed: at(4),
            expires_at_ms: 77,
            serials: Some(serials),
            ..Order::default()
        };
        let payment = Payment {
            name: Some(stampede_chaos_proto::v1::PaymentName {
                gateway: "g".into(),
                payment_id: "p".into(),
            }),
            order_id: "o".into(),
            amount_idr: 20,
            outcome: PaymentOutcome::Applied.into(),
            recorded: at(5),
            ..Payment::default()
        };
        let payment = AnsweredRequest::from_payment(payment, Some(&order));
        let text = "order o of a for 2 of EM1: placed at 4.1 for 20 IDR until 77\npayment g/p of \
                    20 IDR for order o: PAYMENT_OUTCOME_APPLIED at 5.1 with 2 of EM1 from 9";
        assert_eq!(
            fingerprint(&[AnsweredRequest::from_order(order), payment]),
            blake3::hash(text.as_bytes()).to_hex()[..16]
        );
    }
}
