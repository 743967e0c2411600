//! Orders and payments as REST calls. They use the HTTP/2 connections of the gRPC loads, so that
//! the two differ only in what the node does.

use std::fmt::Write as _;

use hyper::StatusCode;
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use tonic::Status;

use super::grpc::{Connection, broken};

/// No id of the benchmark needs escaping.
fn write_body(json: &mut String, command: &Command) {
    match command {
        Command::PlaceOrder(v1::PlaceOrderRequest { order_id, account_id, series_code, quantity }) => write!(
            json,
            r#"{{"order_id":"{order_id}","account_id":"{account_id}","series_code":"{series_code}","quantity":{quantity}}}"#
        ),
        Command::RecordPayment(v1::RecordPaymentRequest { gateway, payment_id, order_id, amount_idr, other_ids, .. }) => write!(
            json,
            r#"{{"gateway":"{gateway}","payment_id":"{payment_id}","order_id":"{order_id}","amount_idr":{amount_idr},"other_ids":{other_ids:?}}}"#
        ),
        _ => unreachable!("a batch has orders or payments"),
    }
    .expect("a string grows");
}

/// Sends orders or payments: one on its own route, and several as a batch.
pub async fn submit(connection: &Connection, commands: &[v1::Command]) -> Result<(), Status> {
    let (kind, route, success) = match commands[0].command {
        Some(Command::PlaceOrder(_)) => {
            ("place_order", "http://localhost/v1/orders", r#""expires_at_ms":"#)
        }
        _ => ("record_payment", "http://localhost/v1/payments", r#""outcome":"applied""#),
    };
    let mut json = String::with_capacity(256 * commands.len());
    let is_batch = commands.len() > 1;
    for (at, command) in commands.iter().filter_map(|it| it.command.as_ref()).enumerate() {
        if is_batch {
            json.extend([if at == 0 { r#"{"commands":[{""# } else { r#"},{""# }, kind, r#"":"#]);
        }
        write_body(&mut json, command);
    }
    json.extend(is_batch.then_some("}]}"));
    let route = if is_batch { "http://localhost/v1/batches" } else { route };
    let (status, body) = connection.post_json(route, json.into()).await.map_err(broken)?;
    let body = str::from_utf8(&body).map_err(broken)?;
    if status == StatusCode::OK && body.matches(success).count() == commands.len() {
        return Ok(());
    }
    let text = format!("{status}: {}", body.chars().take(500).collect::<String>());
    let is_transient =
        [r#""effect":"retry""#, r#""effect":"unknown""#].iter().any(|effect| body.contains(effect));
    Err(if is_transient { Status::unavailable(text) } else { broken(text) })
}
