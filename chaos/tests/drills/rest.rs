//! `traffic.shares.through_rest`: a short drill whose calls go through both REST and gRPC.

use std::collections::{BTreeSet, HashMap};

use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::{Invoke, Outcome, Purpose, Record, Request};

use crate::scenarios_hold::{base, run_scenario};
use crate::support::run_folder::{history, html_report, show};
use crate::support::verdict;

/// Every kind of call is frequent, so that a few hundred buyers make each through REST.
const REST_SHARES: &str = r#"
[traffic.shares]
through_rest = "50%"
through_stream = "0%"
cancel = "20%"
void = "30%"
stamp = "40%"
ask_payment = "30%"
verify_serial = "30%"
fee = "20%"
reversal = "10%"
"#;

fn kind(request: &Request) -> String {
    format!("{request:?}").split(' ').next().unwrap().to_owned()
}

#[test]
fn every_kind_of_call_goes_through_rest_and_survives_a_leader_kill() {
    let scenario =
        base().with(REST_SHARES).with("clients.deadline_on_wire = '50%'").phases("2s", "5s", "2s");
    let (_evidence, run) = run_scenario(&scenario.required_fault("kill-leader", "500ms", "2s"));

    let mut rest_calls = HashMap::new();
    let mut last_of_session = HashMap::<u32, Invoke>::new();
    let mut answered = BTreeSet::new();
    let mut retries = BTreeSet::new();
    for record in history(&run) {
        match record {
            Record::Invoke(call) => {
                rest_calls.extend(call.through_rest.then(|| (call.op, kind(&call.request))));
                let before = last_of_session.insert(call.session, call.clone());
                let before = before.filter(|before| {
                    call.purpose == Purpose::Retry && before.request == call.request
                });
                retries.extend(before.map(|before| (before.through_rest, call.through_rest)));
            }
            Record::Return(end)
                if matches!(end.outcome, Outcome::Written(_) | Outcome::Read(_)) =>
            {
                answered.extend(rest_calls.get(&end.op).cloned());
            }
            _ => {}
        }
    }
    let kinds = "CancelOrder GetOrder GetPayment PlaceOrder RecordPayment StampDocument \
                 VerifySerial VoidOrder";
    assert_eq!(Vec::from_iter(answered).join(" "), kinds);
    assert!(
        retries.contains(&(true, false)) && retries.contains(&(false, true)),
        "retries cross both ways: {retries:?}"
    );

    let verdict: Verdict = verdict::read(&run);
    let rest = verdict.rest_calls.unwrap();
    assert_eq!((rest.total, verdict.leader_kills), (rest_calls.len() as u64, 1));
    assert!(rest.not_done + rest.unknown > 0, "the kill hit calls through REST: {rest}");
    assert!(rest.refused > 0 && rest.total < verdict.calls.total, "{rest}");
    assert!(html_report(&run).contains("calls through REST"));
    let shown = show(&run);
    assert!(shown.contains(&format!("REST      {rest}")), "{shown}");
}
