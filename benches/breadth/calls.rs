//! One call of a row through its interface, and the check of its answer.

use std::process::Command;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty};
use hyper::Uri;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};
use stampede_proto::v1;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::receiver::Receiver;
use tokio::time::sleep;
use tonic::Status;
use tonic::transport::Channel;

use super::ledger::{self, Ledger, SMALL_ACCOUNT_ORDERS};
use super::rows::{Call, Counted, Row, Task, count_at};
use crate::load::realistic;
use crate::support::failed::BenchError;
use crate::support::{process, settings};

/// The pause between two looks at work in the background.
const POLL: Duration = Duration::from_millis(50);
/// This spans several rounds of a node's periodic tasks.
const IDLE: Duration = Duration::from_secs(20);
const GRPC_PAGE_SIZE: u32 = 50;
/// The shortest that a series may have.
const PAYMENT_WINDOW_MS: i64 = 1_000;

pub struct Answer {
    pub count: u64,
    pub took: Duration,
    /// This is 0 unless the call is a command that lives long enough to be sampled.
    pub resident_mib_max: u64,
}

/// A client that keeps its connections between calls.
pub struct Caller<'a> {
    ledger: &'a Ledger,
    http: Client<HttpConnector, Empty<Bytes>>,
    grpc: Channel,
}

impl<'a> Caller<'a> {
    pub fn new(ledger: &'a Ledger) -> Self {
        let http = Client::builder(TokioExecutor::new()).build_http();
        Self { ledger, http, grpc: ledger.cluster.client_channel(ledger.leader) }
    }

    /// Fails unless the answer has the count that the row expects.
    pub async fn call(&self, row: &Row) -> Result<Answer, BenchError> {
        let answer = match &row.call {
            Call::Cli(line) => {
                let format = if matches!(row.counted, Counted::Json(_)) { "json" } else { "csv" };
                let mut command = self.ledger.command(line);
                command.args(["-o", format]);
                self.run(row, command).await?
            }
            Call::Drill(line) => {
                let mut command = Command::new(settings::drill_tool());
                command.args(self.ledger.arguments(line));
                self.run(row, command).await?
            }
            Call::Http(url) => self.read_pages(row, async |next| self.get(url, next).await).await?,
            Call::Grpc(call) => {
                let fetch = async |next: Option<Next>| {
                    let token = next.map(|next| next.token).unwrap_or_default();
                    let page = self.invoke(call, token).await;
                    let page = page.map_err(|status| BenchError::failed("a call", status))?;
                    Ok(page.to_string())
                };
                self.read_pages(row, fetch).await?
            }
            Call::Task(task) => {
                self.read_pages(row, async |_| Ok(self.perform(*task).await?.to_string())).await?
            }
        };

        let count = answer.count;
        let cause = match row.expect.as_deref().or(row.first.as_deref()).map(|it| self.number(it)) {
            Some(expected) if count != expected => format!("it has {count}, not {expected}"),
            None if count == 0 => "it is empty".to_owned(),
            _ => return Ok(answer),
        };
        Err(BenchError::failed("checking the answer", cause))
    }

    fn number(&self, template: &str) -> u64 {
        self.ledger.expand(template).parse().expect("rows.toml names only known counts")
    }

    /// Counts a response, and returns its JSON if it has any.
    fn count(&self, row: &Row, text: &str) -> (Result<u64, BenchError>, Value) {
        match &row.counted {
            Counted::Lines(part) => {
                let part = self.ledger.expand(part);
                let lines = text.lines().filter(|line| line.contains(part.as_str()));
                (Ok(lines.count() as u64), Value::Null)
            }
            Counted::Json(pointer) => {
                let page: Value = serde_json::from_str(text).unwrap_or_default();
                let missing =
                    || BenchError::failed("checking the answer", format!("it lacks {pointer:?}"));
                (count_at(&page, pointer).ok_or_else(missing), page)
            }
        }
    }

    async fn run(&self, row: &Row, command: Command) -> Result<Answer, BenchError> {
        let process::Finished { stdout, took, resident_mib_max } = process::run(command).await?;
        Ok(Answer { count: self.count(row, &stdout).0?, took, resident_mib_max })
    }

    /// Adds up the pages of an answer. A page may be empty although more follow.
    async fn read_pages(
        &self,
        row: &Row,
        fetch: impl AsyncFn(Option<Next>) -> Result<String, BenchError>,
    ) -> Result<Answer, BenchError> {
        let wanted = row.first.as_deref().map_or(u64::MAX, |first| self.number(first));
        let begun = Instant::now();
        let mut count = 0;
        let mut next = None;
        loop {
            let text = fetch(next.take()).await?;
            let (found, page) = self.count(row, &text);
            // The console asks for the sales again until the node has counted them.
            if page["counting"] == true {
                sleep(POLL).await;
                continue;
            }

            count = wanted.min(count + found?);
            next = Next::after(&page);
            if next.is_none() || count == wanted {
                return Ok(Answer { count, took: begun.elapsed(), resident_mib_max: 0 });
            }
        }
    }

    async fn get(&self, url: &str, next: Option<Next>) -> Result<String, BenchError> {
        let next = next.map(|Next { parameter, token }| format!("&{parameter}={token}"));
        let url = [self.ledger.expand(url), next.unwrap_or_default()].concat();
        let failed = |cause: String| BenchError::failed("a request", cause);

        let url = url.parse::<Uri>().map_err(|error| failed(format!("{url}: {error}")))?;
        let response = self.http.get(url).await.map_err(|error| failed(format!("{error:?}")))?;
        let (head, body) = response.into_parts();
        let body = body.collect().await.map_err(|error| failed(error.to_string()))?.to_bytes();
        let text = String::from_utf8_lossy(&body).into_owned();
        if head.status.is_success() { Ok(text) } else { Err(failed(text)) }
    }

    /// Calls a gRPC method, and returns the counts of its response under their names in REST.
    async fn invoke(&self, call: &str, page_token: String) -> Result<Value, Status> {
        let (method, id) = call.split_once(' ').expect("a gRPC row has a method and an id");
        let id = self.ledger.expand(id);
        let mut issuance = IssuanceServiceClient::new(self.grpc.clone());
        Ok(match method {
            "GetOrder" => {
                let request = v1::GetOrderRequest { order_id: id, ..Default::default() };
                json!({"payments": issuance.get_order(request).await?.into_inner().payments.len()})
            }
            "GetBalance" => {
                let request = v1::GetBalanceRequest { account_id: id, ..Default::default() };
                json!({"unused": issuance.get_balance(request).await?.into_inner().unused})
            }
            "ListAccountOrders" => {
                let request = v1::ListAccountOrdersRequest {
                    account_id: id,
                    page_size: GRPC_PAGE_SIZE,
                    page_token,
                    ..Default::default()
                };
                let page = issuance.list_account_orders(request).await?.into_inner();
                json!({"orders": page.orders.len(), "next_page_token": page.next_page_token})
            }
            "ListAccountStamps" => {
                let request = v1::ListAccountStampsRequest {
                    account_id: id,
                    page_size: GRPC_PAGE_SIZE,
                    page_token,
                    ..Default::default()
                };
                let mut documents = DocumentServiceClient::new(self.grpc.clone());
                let page = documents.list_account_stamps(request).await?.into_inner();
                json!({"stamps": page.stamps.len(), "next_page_token": page.next_page_token})
            }
            _ => return Err(Status::unimplemented(method)),
        })
    }

    async fn perform(&self, task: Task) -> Result<u64, BenchError> {
        match task {
            Task::Idle => {
                sleep(IDLE).await;
                Ok(0)
            }
            Task::PortalReplay => self.replay_to_small_portal().await,
            Task::Expiry => self.expire().await,
        }
    }

    /// Has the whole history's `order.paid` events sent to a new endpoint, and counts them.
    async fn replay_to_small_portal(&self) -> Result<u64, BenchError> {
        let receiver = Receiver::plain(|_| Some(200));
        let options = "--allow-network 127.0.0.1 --types order.paid";
        self.ledger.run(&format!("portal webhook set small {} {options}", receiver.url)).await?;
        self.ledger.run("portal webhook replay small --from 2020-01-01").await?;

        let received = || receiver.ids(200, 0).len() as u64;
        while received() < SMALL_ACCOUNT_ORDERS {
            sleep(POLL).await;
        }
        self.ledger.run("portal webhook remove small").await?;
        Ok(received())
    }

    /// Places orders that are never paid, and counts them once they have expired.
    async fn expire(&self) -> Result<u64, BenchError> {
        let Ledger { cluster, shape, leader, .. } = self.ledger;
        cluster.open_series("EXP", PAYMENT_WINDOW_MS).await?;
        let order =
            |_| v1::PlaceOrderRequest { series_code: "EXP".into(), ..realistic::new_sale().0 };
        let orders: Vec<_> = (0..shape.expiring).map(order).collect();
        ledger::place(&cluster.buyers(1).await?, &orders).await?;

        loop {
            let totals = cluster.status(*leader).await.and_then(|status| status.totals);
            let expired = totals.map_or(0, |totals| totals.orders_expired);
            if expired >= shape.expiring {
                return Ok(expired);
            }
            sleep(POLL).await;
        }
    }
}

/// The start of a list's next page.
struct Next {
    parameter: &'static str,
    token: String,
}

impl Next {
    fn after(page: &Value) -> Option<Self> {
        let (parameter, key) = if page["has_more"] == true {
            ("cursor", "next_cursor")
        } else {
            ("page_token", "next_page_token")
        };
        let token = page[key].as_str().filter(|token| !token.is_empty())?;
        Some(Self { parameter, token: token.to_owned() })
    }
}
