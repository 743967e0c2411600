//! Tests of the metrics that dashboards read during an outage or a drill.

use stampede_consensus::status_metrics::publish_members;
use stampede_net::methods;

use super::*;
use crate::readiness::tests::member;

#[test]
fn new_leader_reports_no_lag_for_a_peer_that_has_not_responded() {
    let lag = |matched, heard| {
        let peer = stampede_consensus::MemberStatus { matched, heard: Some(heard), ..member(3) };
        let status =
            NodeStatus { role: stampede_consensus::Role::Leader, members: vec![peer], ..healthy() };
        let page = Page::render(|page| publish_members(page, &status, &[(3, "3".to_owned())]));
        series(&page, "stampede_raft_replication_lag_entries").concat()
    };
    let lags = [lag(None, false), lag(Some(7), false), lag(None, true)];
    assert_eq!(
        lags,
        ["NaN", "3", "10"].map(|lag| format!("{{peer=\"3\"}} {lag}")),
        "dead before the election, dead since, empty"
    );
}

#[test]
fn drill_metrics_count_only_the_unary_client_calls_of_drills() {
    let calls = CallMetrics::new();
    let order = methods::find("/stampede.v1.IssuanceService/PlaceOrder");
    let payment = methods::find("/stampede.v1.IssuanceService/RecordPayment");
    let scan = methods::find("/stampede.admin.v1.AdminService/ScanLedger");
    calls.count_rejection(order, tonic::Code::Internal);
    calls.of_drills().count_rejection(scan, tonic::Code::Ok);
    calls.of_drills().count_rejection(order, tonic::Code::Unavailable);
    calls.of_drills().count_rejection(payment, tonic::Code::Unavailable);
    let page = Page::render(|page| stampede_net::metrics::publish(page, &calls));
    let mut handled = series(&page, "stampede_drill_ledger_handled_total");
    handled.retain(|line| !line.ends_with(" 0"));
    assert_eq!(handled, [r#"{grpc_code="Unavailable"} 2"#]);
    assert_eq!(series(&page, "stampede_drill_ledger_handling_seconds_count"), ["2"]);
}
