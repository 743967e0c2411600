//! A series is paused, resumed and closed while buyers order from it and the leader is killed.

use crate::scenarios_hold::{base, run_scenario};
use crate::support::run_folder::refusal_reasons;

const SERIES: &str = r#"
[traffic]
orders = "100/s"
payment_window = "1s"
series = [
  { code = "EM1", first_number = 1, capacity = 100000, face_value_idr = 10000, share = "50%" },
  { code = "EM2", first_number = 1, capacity = 100000, face_value_idr = 10000, share = "50%" },
]

[calls]
account_buyers = "2/s"
stop_series = true
"#;

#[test]
fn series_is_stopped_under_load() {
    let scenario =
        base().with(SERIES).phases("8s", "6s", "6s").required_fault("kill-leader", "3s", "500ms");

    // This fails unless every safety check is conclusive and holds.
    let (_evidence, run) = run_scenario(&scenario);

    let reasons = refusal_reasons(&run);
    for expected in ["SERIES_PAUSED", "SERIES_STALE", "SERIES_CLOSED"] {
        assert!(reasons.contains(expected), "no call was refused with {expected}: {reasons:?}");
    }
}
