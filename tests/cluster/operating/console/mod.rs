//! The web console: its service through gRPC, and its pages in a browser.

mod backlog;
mod browser;
mod history;
mod members;
mod money;
mod refunds;
mod reports;
mod search;

use stampede_proto::admin::console_service_client::ConsoleServiceClient;
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::block_on;
use stampede_test_support::sales::{order_id, order_request, payment_request};
use tonic::transport::Channel;
use tonic::{Response, Status};

use crate::harness::Cluster;
use crate::support::steps::{Steps as _, unhurried};

/// Makes one call on a connection of its own.
fn call<T>(
    address: &str,
    send: impl AsyncFnOnce(Channel) -> Result<Response<T>, Status>,
) -> Result<T, Status> {
    block_on(async {
        let channel =
            Channel::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
        send(channel).await.map(Response::into_inner)
    })
}

fn console<T>(
    cluster: &Cluster,
    node: u64,
    send: impl AsyncFnOnce(&mut ConsoleServiceClient<Channel>) -> Result<Response<T>, Status>,
) -> Result<T, Status> {
    call(&cluster.admin_address(node), async |channel| {
        send(&mut ConsoleServiceClient::new(channel)).await
    })
}

/// Executes commands, all of which must succeed.
fn submit(cluster: &Cluster, commands: impl IntoIterator<Item = Command>) {
    let commands: Vec<_> =
        commands.into_iter().map(|command| v1::Command { command: Some(command) }).collect();
    for commands in commands.chunks(1_000) {
        let batch = unhurried(v1::SubmitBatchRequest { batch_id: 0, commands: commands.to_vec() });
        let send = async |channel| IssuanceServiceClient::new(channel).submit_batch(batch).await;
        for result in call(&cluster.client_address(1), send).unwrap().results {
            assert!(
                !matches!(result.result, Some(v1::command_result::Result::Error(_))),
                "{result:?}"
            );
        }
    }
}

fn place(order: u32, quantity: u32) -> Command {
    Command::PlaceOrder(order_request(&order_id(order), "buyer", "CPN", quantity))
}

/// `name` is `GATEWAY/ID`.
fn payment(name: &str, order: u32, amount_idr: i64) -> v1::RecordPaymentRequest {
    let (gateway, id) = name.split_once('/').unwrap();
    payment_request(gateway, id, &order_id(order), amount_idr)
}

fn pay(name: &str, order: u32, amount_idr: i64) -> Command {
    Command::RecordPayment(payment(name, order, amount_idr))
}

/// Undoes the payment's settlement if it has one, or else the payment.
fn correct(cluster: &Cluster, name: &str, reason: &str) {
    let v1::RecordPaymentRequest { gateway, payment_id, .. } = payment(name, 0, 0);
    let request = v1::GetPaymentRequest { gateway, payment_id, ..Default::default() };
    let send = async |channel| IssuanceServiceClient::new(channel).get_payment(request).await;
    let found = call(&cluster.client_address(1), send).unwrap().payment.unwrap();
    let entry =
        found.refund.and_then(|refund| refund.settled?.position).or(found.recorded).unwrap();
    cluster.ok(&format!(
        "payment correct {name} --reason {reason} --entry {}.{} --yes",
        entry.log_index, entry.offset
    ));
}
