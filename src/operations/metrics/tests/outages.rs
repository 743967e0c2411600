//! Tests of the metrics that dashboards read during an outage or a drill.

use super::*;
use crate::health::tests::member;

#[test]
fn new_leader_reports_no_lag_for_a_peer_that_has_not_responded() {
    let lag = |matched, heard| {
        let peer = stampede_consensus::MemberStatus { matched, heard: Some(heard), ..member(3) };
        consensus::replication_lag(
            &NodeStatus {
                role: stampede_consensus::Role::Leader,
                members: vec![peer],
                ..healthy()
            },
            3,
        )
    };
    let lags = [lag(None, false), lag(Some(7), false), lag(None, true)];
    assert_eq!(
        lags.map(|lag| lag.to_string()),
        ["NaN", "3", "10"],
        "dead before the election, dead since, empty"
    );
}

#[test]
fn drill_metrics_count_only_the_unary_client_calls_of_drills() {
    #[derive(Debug)]
    struct Calls(Arc<CallMetrics>);
    impl Collector for Calls {
        fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
            calls::encode(&mut Page::new(encoder), &self.0)
        }
    }
    let calls = CallMetrics::new();
    calls.place_order.start().end(tonic::Code::Internal);
    calls.of_drills().scan_ledger.start().end(tonic::Code::Ok);
    calls.of_drills().place_order.start().end(tonic::Code::Unavailable);
    calls.of_drills().record_payment.start().end(tonic::Code::Unavailable);
    let mut registry = Registry::default();
    let mut page = String::new();
    registry.register_collector(Box::new(Calls(calls)));
    text::encode(&mut page, &registry).unwrap();
    let mut handled = series(&page, "stampede_drill_ledger_handled_total");
    handled.retain(|line| !line.ends_with(" 0"));
    assert_eq!(handled, [r#"{grpc_code="Unavailable"} 2"#]);
    assert_eq!(series(&page, "stampede_drill_ledger_handling_seconds_count"), ["2"]);
}
