//! gRPC server metrics, under the names of go-grpc-prometheus.

use std::collections::BTreeMap;
use std::fmt;

use stampede_transport::CallMetrics;
use stampede_transport::metrics::MethodCalls;

use super::US_PER_SECOND;
use super::page::{Label, Page};

pub(super) fn encode(page: &mut Page<'_>, calls: &CallMetrics) -> fmt::Result {
    let all = calls.all();
    page.counters(
        "grpc_server_started",
        "Calls started",
        all.iter().map(|call| (names(call), call.started())),
    )?;
    let handled = all.iter().flat_map(|call| {
        let [kind, service, method] = names(call);
        call.handled()
            .map(move |(code, count)| ([kind, service, method, ("grpc_code", code)], count))
    });
    page.counters("grpc_server_handled", "Calls finished, by status code", handled)?;
    let took = all.iter().map(|call| (names(call), call.took()));
    page.latencies_of("grpc_server_handling_seconds", "Call latency", took)?;
    encode_drills(page, calls.of_drills())?;
    page.counter(
        "stampede_stock_exhausted_refusals",
        "PlaceOrder calls refused because the series had too few stamps left",
        calls.stock_exhausted.get(),
    )?;
    page.counter(
        "stampede_quota_exceeded_refusals",
        "PlaceOrder calls refused because of a quota, which the availability SLI leaves out",
        calls.quota_exceeded.get(),
    )?;
    super::portals::encode_orders(page, &calls.portals.get())?;
    page.counter(
        "stampede_receipt_conflicts",
        "Genuine recovery receipts that the ledger contradicts",
        calls.receipt_conflicts.get(),
    )?;
    page.counter(
        "stampede_client_connections_turned_away",
        "Client connections closed on arrival because the connection limit was reached",
        calls.client_connections_turned_away.get(),
    )
}

/// Encodes the calls to drill ledgers, summed over their methods.
fn encode_drills(page: &mut Page<'_>, calls: &CallMetrics) -> fmt::Result {
    let all = calls.all();
    let started = all.iter().map(|call| call.started()).sum();
    page.counter(
        "stampede_drill_ledger_calls",
        "Calls to drill ledgers, which the other call metrics leave out",
        started,
    )?;
    let mut handled = BTreeMap::new();
    let mut buckets = BTreeMap::new();
    let mut sum_us = 0;
    for call in
        all.iter().filter(|call| call.kind == "unary" && call.service.starts_with("stampede.v1."))
    {
        call.handled().for_each(|(code, count)| *handled.entry(code).or_insert(0_u64) += count);
        call.took()
            .buckets()
            .for_each(|(bound, count)| *buckets.entry(bound).or_insert(0_u64) += count);
        sum_us += call.took().sum_us();
    }
    page.counters(
        "stampede_drill_ledger_handled",
        "Unary client calls to drill ledgers that finished, by status code",
        handled.into_iter().map(|(code, count)| ([("grpc_code", code)], count)),
    )?;
    let help = "Latency of unary client calls to drill ledgers";
    page.histogram_of(
        "stampede_drill_ledger_handling_seconds",
        help,
        buckets.into_iter(),
        sum_us,
        US_PER_SECOND,
    )
}

fn names(call: &MethodCalls) -> [Label<'static>; 3] {
    [("grpc_type", call.kind), ("grpc_service", call.service), ("grpc_method", call.method)]
}
