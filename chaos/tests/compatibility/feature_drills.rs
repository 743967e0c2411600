//! The `feature-drills` fixture: a tiny drill for each scenario table that has its own evidence.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::support::archive;
use crate::tool;

/// Each scenario continues this one, inside the table `traffic`.
const COMMON: &str = r#"
hypothesis = "every invariant holds"
phases = { warm_up = "1s", faults = "3s", settle = "2s" }

[traffic]
orders = "8/s"
payment_window = "2s"
"#;

const CALLS: &str = r#"
[calls]
account_buyers = "1/s"
"#;

const SURGE_BEHIND_A_BALANCER: &str = r#"
[balancer.purchases]
rate = "5/s"

[surge]
at = "0s"
ramp = "500ms"
lasts = "1s"
orders = "20/s"
times_capacity = false
drained_within = "1500ms"
"#;

const DOCUMENTS: &str = r#"
[documents]
sealers = 2
buyers = "2/s"
shares = { reference = "50%", two_stamps = "30%", moved_label = "30%" }
"#;

const PORTALS: &str = r#"
[portals]
count = 3
portal_quota = 4
account_quota = 2
webhooks = { errors = "30%", lost_responses = "30%", delivered_within = "20s" }
"#;

const REFUNDS: &str = r#"
shares = { through_webhook = "0%", settle_refund = "0%", void = "40%", double_payment = "30%" }

[refunds]
at_least = 5
transfer_delay_max = "200ms"
notice_delay_max = "200ms"
stall_max = "45s"
"#;

const RESTORE: &str = r#"
shares = { stamp = "50%", void = "20%", double_payment = "30%" }

[cluster.config.backup]
archive_interval = "1s"
serial_leases = true

[disaster]
kind = "lose-all"
at = "1s"
lag = "2s"
"#;

const SCENARIOS: [(&str, &str); 6] = [
    ("balancer", SURGE_BEHIND_A_BALANCER),
    ("calls", CALLS),
    ("documents", DOCUMENTS),
    ("portals", PORTALS),
    ("refunds", REFUNDS),
    ("restore", RESTORE),
];

/// For every release from 0.3.0 on, a folder of drills without a violation.
pub(crate) fn released() -> Vec<TempDir> {
    archive::unpack_all("feature-drills", |folder| {
        let scenario = folder.join("scenario.toml");
        for (name, tables) in SCENARIOS {
            fs::write(&scenario, format!("name = \"{name}\"{COMMON}{tables}")).unwrap();
            let output =
                tool::run(folder, &format!("run scenario.toml --seed 1 --out {name} --plain"));
            // So few orders may leave a check inconclusive.
            assert!(
                matches!(output.status.code(), Some(0 | 2)),
                "{}",
                String::from_utf8_lossy(&output.stdout)
            );
            // These are large, and are no evidence.
            fs::remove_dir_all(folder.join(name).join("nodes")).unwrap();
            fs::remove_file(folder.join(name).join("report.html")).unwrap();
        }
        fs::remove_file(scenario).unwrap();
    })
}

/// Returns the names of the drills in an unpacked fixture.
pub(crate) fn runs(folder: &Path) -> Vec<String> {
    fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}
