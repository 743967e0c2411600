//! The manual's table of fixed bounds, which is written from the crates' constants.

use stampede_admin::limits as admin;
use stampede_api::limits as api;
use stampede_audit::limits as audit;
use stampede_backup::limits as backup;
use stampede_config::limits as config;
use stampede_consensus::limits as consensus;
use stampede_domain::limits as domain;
use stampede_input::limits as input;
use stampede_net::limits as net;
use stampede_pdf::limits as pdf;
use stampede_storage::limits as storage;
use stampede_testkit::manual::assert_table_is_current;
use stampede_webhooks::limits as webhooks;

fn count(number: impl ToString) -> String {
    let mut digits = number.to_string();
    let mut end = digits.len();
    while end > 3 {
        end -= 3;
        digits.insert(end, ',');
    }
    digits
}

fn size(bytes: u64) -> String {
    format!("{} MiB", bytes as f64 / (1024.0 * 1024.0))
}

fn duration(ms: u64) -> String {
    let units = [(86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute"), (1_000, "second")];
    let (unit_ms, unit) =
        units.into_iter().find(|(unit_ms, _)| ms.is_multiple_of(*unit_ms)).unwrap();
    let plural = if ms == unit_ms { "" } else { "s" };
    format!("{} {unit}{plural}", ms / unit_ms)
}

fn period(ms_min: u64, ms_max: u64) -> String {
    format!("{} to {}", duration(ms_min), duration(ms_max))
}

#[test]
fn generated_table_of_bounds_is_current() {
    let bounds = [
        ("Voters", count(consensus::MEMBERS_MAX)),
        ("Learners", count(consensus::LEARNERS_MAX)),
        ("Open join tokens", count(domain::JOIN_TOKENS_MAX)),
        (
            "Lifetime of a join token",
            period(domain::JOIN_TOKEN_VALID_MS_MIN, domain::JOIN_TOKEN_VALID_MS_MAX),
        ),
        ("API keys", count(domain::API_KEYS_MAX)),
        ("Serial keys", count(config::SERIAL_KEYS_MAX)),
        ("Stamps in a series", count(domain::SERIES_CAPACITY_MAX)),
        ("Stamps in an order", count(domain::ORDER_QUANTITY_MAX)),
        ("Face value of a stamp, in rupiah", count(domain::FACE_VALUE_IDR_MAX)),
        ("Payment window", period(domain::PAYMENT_WINDOW_MS_MIN, domain::PAYMENT_WINDOW_MS_MAX)),
        ("Void window", period(domain::VOID_WINDOW_MS_MIN, domain::VOID_WINDOW_MS_MAX)),
        ("Sealed files of one stamp", count(domain::SEALS_MAX)),
        ("Stamps in one file", count(pdf::STAMPS_PER_FILE_MAX)),
        ("Commands in a batch", count(domain::BATCH_COMMANDS_MAX)),
        ("Records in a page of a list", count(api::PAGE_SIZE_MAX)),
        ("Open admin lists on one node", count(admin::OPEN_LISTS_MAX)),
        ("Event watches on one node", count(admin::WATCHES_MAX)),
        ("Webhook endpoints, one for each portal", count(webhooks::ENDPOINTS_MAX)),
        ("Portals that metrics count separately", count(net::PORTAL_LABELS_MAX)),
        ("Portals whose sales the console counts separately", count(storage::SALES_PORTALS_MAX)),
        (
            "A saved notification that a command reads",
            size(input::REPLAY_NOTIFICATION_BYTES_MAX as u64),
        ),
        ("A line of an audit export", size(audit::AUDIT_LINE_BYTES_MAX)),
        ("A backup manifest", size(backup::BACKUP_MANIFEST_BYTES_MAX)),
    ];
    let rows = bounds.map(|(item, bound)| format!("| {item} | {bound} |\n")).concat();

    assert_table_is_current(
        concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/bounds.md"),
        "<!-- bounds: written by `make generate` -->",
        "<!-- /bounds -->",
        &format!("\n\n| item | bound |\n|---|---|\n{rows}\n"),
    );
}
