//! Tests of a fresh node's metrics page, and the generator of `metrics.md`.

mod outages;

use std::sync::Arc;

use stampede_domain::Rupiah;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::{Payer, RefundState};
use stampede_storage::DueTotal;
use stampede_storage::proto::{Fork, Repair, RepairCause};
use strum::IntoEnumIterator;

use super::*;
use crate::readiness::tests::{healthy, in_repair};

struct Fresh {
    counters: stampede_consensus::Metrics,
    ledger: Result<LedgerStats, StorageError>,
    repairs: RepairReport,
}

impl Observed for Fresh {
    fn status(&self) -> NodeStatus {
        healthy()
    }

    fn counters(&self) -> &stampede_consensus::Metrics {
        &self.counters
    }

    fn fitness_status(&self) -> FitnessStatus {
        FitnessStatus::default()
    }

    fn unheard_voters(&self) -> usize {
        0
    }

    fn ledger(&self) -> Result<LedgerStats, StorageError> {
        self.ledger.clone()
    }

    /// A fixture with a series also has a default limit, and unpaid orders of an unlabelled portal.
    fn quotas(&self, _portals: &[PortalName]) -> Result<Vec<Quota>, StorageError> {
        use stampede_domain::portal::{Limit, QuotaHolder, QuotaSetting, QuotaTerms};
        let terms = QuotaTerms { portal: Limit::Stamps(9), ..QuotaTerms::default() };
        let quotas_for = |series: Series| {
            let default = Quota {
                setting: Some(QuotaSetting { terms, place: series.opened }),
                ..Quota::unused(QuotaHolder::Default)
            };
            [
                default,
                Quota {
                    unpaid: 2,
                    ..Quota::unused(QuotaHolder::Portal(PortalName::new("prefix").unwrap()))
                },
            ]
        };
        Ok(self.ledger()?.series.into_iter().flat_map(quotas_for).collect())
    }

    /// A fixture with a series also has an expiring key of each role.
    fn access(&self) -> Arc<AccessState> {
        use stampede_domain::access::life_cycle::LifeCycleChange::CreateExpiringKey;
        use stampede_domain::{Caller, Credential, Role};
        let mut access = AccessState::default();
        for (number, role) in (0..).zip(
            Role::iter().filter(|_| self.ledger.as_ref().is_ok_and(|it| !it.series.is_empty())),
        ) {
            let holder = Caller::new(role, "any", Credential::ApiKey).unwrap();
            let key = CreateExpiringKey {
                id: [number; 8],
                secret: [0; 32],
                holder,
                expires_at: LedgerTime(u64::MAX),
            };
            access.apply(key.into(), LedgerTime(0)).unwrap();
        }
        access.into()
    }

    fn repairs(&self) -> RepairReport {
        self.repairs.clone()
    }
}

fn page() -> String {
    page_with(LedgerStats::default(), RepairReport::default())
}

fn page_with_a_series() -> String {
    let ledger = LedgerStats { series: vec![a_series()], ..LedgerStats::default() };
    page_with(ledger, RepairReport::default())
}

fn page_with(ledger: LedgerStats, repairs: RepairReport) -> String {
    render(Ok(ledger), repairs, Arc::new(|error| panic!("{error}"))).unwrap()
}

fn render(
    ledger: Result<LedgerStats, StorageError>,
    repairs: RepairReport,
    on_storage_error: OnStorageError,
) -> Result<String, String> {
    let names = NodeLabels {
        node_id: "2".into(),
        node_name: "b".into(),
        cluster_id: String::new(),
        cluster_name: "c".into(),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    // A fixture with a series also has a portal's webhook endpoint.
    let lifecycle = Arc::<Lifecycle>::default();
    if ledger.as_ref().is_ok_and(|stats| !stats.series.is_empty()) {
        lifecycle.tasks.deliveries.register(PortalName::NONE);
    }
    let metrics = Metrics {
        observed: Fresh { counters: stampede_consensus::Metrics::default(), ledger, repairs },
        names: Box::new(move || names.clone()),
        calls: CallMetrics::new(),
        notices: Arc::default(),
        peers: Arc::default(),
        runtimes: Runtimes::new(runtime.handle(), runtime.handle()),
        log_times: Arc::default(),
        records_read: OnceLock::new(),
        figures: Arc::default(),
        findings: Arc::default(),
        backups: Arc::default(),
        security: Arc::default(),
        scrape_us: Histogram::default(),
        lifecycle,
        seen: Arc::new(StatusWatcher::new([1, 3])),
        disk_floor_bytes: 0,
        started_at_ms: 1_500,
        features: String::new(),
        on_storage_error,
    };
    Arc::new(metrics).render()
}

#[test]
fn unreadable_ledger_is_reported_to_the_node() {
    let damaged = StorageError::Corrupt { what: "a series".to_owned(), cause: "bytes".to_owned() };
    let reported = Arc::new(parking_lot::Mutex::new(None));
    let report = reported.clone();
    let on_error: OnStorageError = Arc::new(move |error| *report.lock() = Some(error.clone()));
    let rendered = render(Err(damaged.clone()), RepairReport::default(), on_error);
    assert!(rendered.is_err());
    assert_eq!(*reported.lock(), Some(damaged));
}

/// Lines of a metric with their values, without the name.
fn series(page: &str, name: &str) -> Vec<String> {
    let is_of =
        |line: &&str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' ']));
    page.lines().filter(is_of).map(|line| line[name.len()..].trim().to_owned()).collect()
}

#[test]
fn closed_label_sets_start_at_zero() {
    let page = page();
    let states = ["awaiting_payment", "cancelled", "expired", "issued", "voided"];
    assert_eq!(
        series(&page, "stampede_orders"),
        states.map(|state| format!("{{state=\"{state}\"}} 0")),
        "{page}"
    );
    let reasons = [
        "already_paid",
        "no_stock",
        "order_cancelled",
        "order_unknown",
        "order_voided",
        "wrong_amount",
    ];
    let refunds_due = reasons.map(|reason| format!("{{outcome=\"refund_due_{reason}\"}} 0"));
    assert_eq!(
        series(&page, "stampede_payments_total"),
        [&["{outcome=\"applied\"} 0".to_owned()], &refunds_due[..]].concat()
    );
    for due in ["stampede_refunds_due_orders", "stampede_refunds_due_amount_idr"] {
        let mut reasons = [&reasons[..], &["void", "seller_fault", "reversal_undone"]].concat();
        reasons.sort_unstable();
        let expected: Vec<_> =
            reasons.iter().map(|reason| format!("{{reason=\"{reason}\"}} 0")).collect();
        assert_eq!(series(&page, due), expected);
    }
    assert_eq!(
        series(&page, "stampede_raft_replication_lag_entries"),
        ["{peer=\"1\"} 0", "{peer=\"3\"} 0"]
    );
    assert_eq!(series(&page, "stampede_raft_proposals_total").len(), 4);
    let kinds = [
        "cancel_order",
        "open_series",
        "place_order",
        "record_payment",
        "set_policy",
        "settle_refund",
        "stamp_document",
        "void_order",
    ];
    let suppressed = kinds.map(|kind| format!("{{kind=\"{kind}\"}} 0"));
    assert_eq!(series(&page, "stampede_duplicates_suppressed_total"), suppressed);
    assert!(series(&page, "grpc_server_handled_total").iter().all(|line| line.ends_with(" 0")));
    let one = "{grpc_type=\"unary\",grpc_service=\"stampede.v1.IssuanceService\",grpc_method=\"\
               PlaceOrder\",grpc_code=\"OK\"} 0";
    assert!(series(&page, "grpc_server_handled_total").contains(&one.to_owned()), "{page}");
    assert_eq!(series(&page, "stampede_raft_batch_commands_count"), ["0"]);
}

#[test]
fn state_is_one_hot_and_times_are_in_seconds() {
    let page = page();
    let states = series(&page, "stampede_raft_state");
    let hot: Vec<&String> = states.iter().filter(|line| line.ends_with(" 1")).collect();
    assert_eq!(hot, ["{state=\"follower\"} 1"]);
    assert_eq!(series(&page, "process_start_time_seconds"), ["1.5"]);
    assert!(
        page.contains("stampede_raft_apply_duration_seconds_bucket{le=\"0.000001\"} 0"),
        "{page}"
    );
    assert!(page.ends_with("# EOF\n"));
}

#[test]
fn awaited_member_is_exported() {
    let mut report = in_repair(true, false);
    report.current.as_mut().unwrap().waits_for = vec![3];
    let others = [2, 3].map(|node_id: u64| (node_id, node_id.to_string()));
    let page = Page::render(|page| waits::publish(page, &others, &report));
    assert!(page.contains("stampede_repair_waits_for{peer=\"2\"} 0\n"), "{page}");
    assert!(page.contains("stampede_repair_waits_for{peer=\"3\"} 1\n"), "{page}");
}

#[test]
fn repairs_and_forks_are_exported() {
    let page_of = |report| page_with(LedgerStats::default(), report);
    let repair = |number, cause: RepairCause, finished_at_ms| Repair {
        number,
        cause: cause.into(),
        started_at_ms: number * 1_000,
        finished_at_ms,
        ..Repair::default()
    };
    let history = vec![
        repair(7, RepairCause::TornWrite, Some(7_500)),
        repair(8, RepairCause::TornWrite, Some(8_500)),
        repair(9, RepairCause::OldCopy, None),
    ];
    let page = page_of(RepairReport { history, ..in_repair(false, false) });
    assert_eq!(series(&page, "stampede_repairs_total"), ["9"]);
    let times = series(&page, "stampede_repair_timestamp_seconds");
    assert_eq!(
        times[2..],
        ["{cause=\"lost_writes\"} 0", "{cause=\"old_copy\"} 9", "{cause=\"torn_write\"} 8.5"]
    );

    let forked = RepairReport { fork: Some(Fork::default()), ..RepairReport::default() };
    for (report, expected) in
        [(in_repair(false, false), "1000"), (in_repair(true, true), "0110"), (forked, "0001")]
    {
        let page = page_of(report);
        let lines = ["stampede_repair_state", "stampede_history_lost", "stampede_history_forked"]
            .map(|name| series(&page, name));
        let values: String =
            lines.iter().flatten().filter_map(|line| line.chars().last()).collect();
        assert_eq!(values, expected, "catching up, waiting, lost, forked");
        assert!(series(&page, "stampede_healthcheck").contains(&"{name=\"ledger\"} 0".to_owned()));
    }
}

#[test]
fn refund_metrics_show_the_totals_and_the_survey() {
    let mut totals = Totals { ledger_time: LedgerTime(100_000), ..Totals::default() };
    let payouts = &mut totals.payouts;
    payouts.policy.xendit = true;
    payouts.policy.is_dry_run = true;
    payouts.spent = Rupiah::from_idr(70);
    payouts.waits.counts[1] = 2;
    payouts.waits.counts[10] = 1;
    payouts.waits.sum_ms = 1_500;
    let due = DueTotal { refunds: 2, amount_idr: 30 };
    let survey = RefundSurvey {
        by_status: [((RefundState::Bounced, Payer::Leader), due)].into(),
        by_obstacle: [(Obstacle::LowBalance, due)].into(),
        waiting_since: [(Payer::Clerk, LedgerTime(40_000))].into(),
        open_since: [(true, LedgerTime(99_000))].into(),
        window_ends: [(PaymentMethod::Qris, LedgerTime(130_000))].into(),
        ..RefundSurvey::default()
    };
    let page = ledger_page(LedgerStats { totals, ..LedgerStats::default() }, survey);
    let is_set = |line: &&str| {
        !line.starts_with('#') && ![" 0", " NaN"].iter().any(|end| line.ends_with(end))
    };
    let is_inner_bucket =
        |line: &&str| line.contains("_bucket") && !line.contains("\"60.0") && !line.contains("Inf");
    let expected = [
        "stampede_ledger_time_seconds 100",
        r#"stampede_oldest_refund_attempt_age_seconds{stage="accepted"} 1"#,
        r#"stampede_oldest_refund_waiting_age_seconds{payer="clerk"} 60"#,
        r#"stampede_refund_due_to_paid_seconds_bucket{le="60.0"} 2"#,
        r#"stampede_refund_due_to_paid_seconds_bucket{le="+Inf"} 3"#,
        "stampede_refund_due_to_paid_seconds_count 3",
        "stampede_refund_due_to_paid_seconds_sum 1.5",
        r#"stampede_refund_policy{gateway="midtrans",mode="off"} 1"#,
        r#"stampede_refund_policy{gateway="xendit",mode="dry_run"} 1"#,
        "stampede_refund_spent_today_idr 70",
        r#"stampede_refund_window_left_seconds{method="qris"} 30"#,
        r#"stampede_refunds_blocked{obstacle="low_balance"} 2"#,
        r#"stampede_refunds_blocked_amount_idr{obstacle="low_balance"} 30"#,
        r#"stampede_refunds_unpaid{state="bounced",payer="automatic"} 2"#,
        r#"stampede_refunds_unpaid_amount_idr{state="bounced",payer="automatic"} 30"#,
    ];
    assert_eq!(
        page.lines().filter(is_set).filter(|line| !is_inner_bucket(line)).collect::<Vec<_>>(),
        expected
    );
}

#[test]
fn api_key_earns_a_label_and_the_prefix_of_an_account_does_not() {
    let page = page_with_a_series();
    assert_eq!(
        series(&page, "stampede_portal_unpaid_stamps"),
        [r#"{portal="_none"} 0"#, r#"{portal="_other"} 2"#, r#"{portal="any"} 0"#]
    );
    assert_eq!(
        series(&page, "stampede_portal_unpaid_stamps_limit"),
        [r#"{portal="_none"} 9"#, r#"{portal="any"} 9"#]
    );
}

/// Gauges that are not zero on a fresh node. They describe its identity, its state and its machine.
const NOT_ZERO: [&str; 18] = [
    "stampede_build_info",
    "stampede_node_info",
    "stampede_healthcheck",
    "stampede_raft_state",
    "stampede_raft_has_leader",
    "stampede_raft_leader_node_id",
    "stampede_raft_running",
    "stampede_raft_term",
    "stampede_raft_last_log_index",
    "stampede_raft_committed_index",
    "stampede_raft_applied_index",
    "stampede_clock_offset_seconds",
    "stampede_admission_queue_commands_max",
    "stampede_feature_level_supported",
    "stampede_refund_policy",
    "stampede_refund_window_left_seconds",
    "stampede_runtime_threads",
    "process_",
];

#[test]
fn fresh_node_exports_every_counter_at_zero() {
    let page = page();
    let is_free =
        |line: &&str| !line.starts_with('#') && !NOT_ZERO.iter().any(|name| line.starts_with(name));
    let others: Vec<&str> =
        page.lines().filter(is_free).filter(|line| !line.ends_with(" 0")).collect();
    assert_eq!(others, Vec::<&str>::new());
    let is_of_a_setting = |name: &str| {
        name == "stampede_portal_unpaid_stamps_limit"
            || name.starts_with("stampede_api_key_")
            || name.starts_with("stampede_portal_webhook")
    };
    let is_there = |name: &str| assert!(!series(&page, name).is_empty(), "{name} has no series");
    let mut metrics = types(&page);
    metrics.retain(|(name, _)| !PER_SERIES.contains(&name.as_str()) && !is_of_a_setting(name));
    for (name, kind) in metrics {
        match kind.as_str() {
            "counter" => is_there(&format!("{name}_total")),
            "histogram" => is_there(&format!("{name}_count")),
            _ => is_there(&name),
        }
    }
}

/// Metrics that appear only once a series is opened.
const PER_SERIES: [&str; 8] = [
    "stampede_lease_free_serials",
    "stampede_lease_left_seconds",
    "stampede_serials_issued",
    "stampede_serials_voided",
    "stampede_series_state",
    "stampede_stock_capacity_serials",
    "stampede_stock_free_serials",
    "stampede_stock_reserved_serials",
];

#[test]
fn generated_metrics_reference_is_current() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-config/monitoring/metrics.md");
    stampede_testkit::manual::assert_file_is_current(path.as_ref(), &metrics_md());
}

const METRICS_MD_HEAD: &str = "\
# Metrics

This file is generated. After changing the code, run `make generate`.
The name, type, unit, kind and labels of each metric here are a contract.

- Kind **R** describes the replicated ledger and is equal on all nodes at the same log index. Read
  it with `max`, never `sum`, and use `delta` of the maximum in place of `rate` (`rules.yml` says \
                               why).
- A meaning that begins with \"Survey\" comes from each node's background
  [survey of the refunds due](../../docs/operate/monitoring.md#refunds), so it lags behind the log.
- Kind **N** describes one node. Add it up with `sum`.
- Every series exists from the start, at 0. Those with a `series` label appear when the stamp \
                               series
  is opened. A histogram has `_bucket{le}`, `_sum` and `_count`.
- Those with a `key_id` label exist for each valid API key that expires, a quota's limit once it is
  set, and those of a portal's webhooks for each endpoint.
- The label `portal` has [a bounded number of values](../../docs/operate/portals.md#metrics).
- The series of a failed order or payment appear with their first count. The manual lists the
  outcomes of [orders](../../docs/operate/portals.md#outcomes-of-orders) and of
  [payments](../../docs/integrate/payment-gateways.md#outcomes-of-payments).
- A write that a follower forwards is counted on both nodes in `stampede_raft_proposals_total` and
  `stampede_raft_commands_answered_total`. For client requests, use `grpc_server_handled_total`.
- The drill tool serves its own `stampede_drill_active{fault}` while it runs.

| metric | type | unit | kind | labels | meaning |
|---|---|---|---|---|---|
";

fn metrics_md() -> String {
    let page = page_with_a_series();
    let ledger_types = types(&ledger_page(LedgerStats::default(), RefundSurvey::default()));
    let mut text = METRICS_MD_HEAD.to_owned();
    for (name, kind) in types(&page) {
        let shown = if kind == "counter" { format!("{name}_total") } else { name.clone() };
        let scope = if ledger_types.iter().any(|(known, _)| *known == name) { "R" } else { "N" };
        let help = page
            .lines()
            .find_map(|line| line.strip_prefix("# HELP ")?.strip_prefix(&name)?.strip_prefix(' '));
        let help = help.unwrap().trim_end_matches('.');
        text.push_str(&format!(
            "| `{shown}` | {kind} | {} | {scope} | {} | {help} |\n",
            unit(&name),
            labels(&page, &name)
        ));
    }
    text
}

fn types(page: &str) -> Vec<(String, String)> {
    let types = page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    types.map(|(name, kind)| (name.to_owned(), kind.to_owned())).collect()
}

fn a_series() -> Series {
    let terms = |code| stampede_domain::SeriesCode::new(code).unwrap();
    Series {
        code: terms("CPN"),
        gaps: Vec::new(),
        recovery: Default::default(),
        first_number: stampede_domain::StampNumber::new(1).unwrap(),
        setting: None,
        capacity: 0,
        face_value: Rupiah::from_idr(10_000),
        payment_window_ms: 1,
        key_check: [0; 8],
        origin: None,
        issued: 0,
        voided: 0,
        reserved: 0,
        opened: stampede_domain::Place { log_index: 1, offset: 0 },
    }
}

/// Renders only the ledger's metrics, with the ledger's time as the current time.
fn ledger_page(stats: LedgerStats, survey: RefundSurvey) -> String {
    let unpaid = portals::Unpaid::default();
    Page::render(|page| publish_ledger(page, &stats, &unpaid, &survey, LedgerTime(0)))
}

/// Returns the unit that a metric's name implies.
fn unit(name: &str) -> &'static str {
    let table = [
        ("_seconds", "seconds"),
        ("_bytes", "bytes"),
        ("_idr", "rupiah"),
        ("_entries", "entries"),
        ("_commands", "commands"),
        ("_commands_max", "commands"),
        ("_serials", "stamps"),
        ("_orders", "orders"),
        ("_stamps", "stamps"),
        ("_stamps_limit", "stamps"),
        ("_index", "log index"),
        ("_info", "1"),
        ("_fds", "descriptors"),
        ("_ratio", "ratio"),
    ];
    table.into_iter().find(|(end, _)| name.ends_with(end)).map_or("count", |(_, unit)| unit)
}

/// Lists a metric's label names, with their values if the values are few and known.
fn labels(page: &str, name: &str) -> String {
    const OPEN: [&str; 13] = [
        "key_id",
        "series",
        "peer",
        "node",
        "version",
        "revision",
        "profile",
        "features",
        "node_id",
        "node_name",
        "cluster_id",
        "cluster_name",
        "le",
    ];
    const VALUES_MAX: usize = 13;
    let mut known: Vec<(String, Vec<String>)> = Vec::new();
    for line in page.lines() {
        let rest = ["", "_total", "_bucket"]
            .iter()
            .find_map(|end| line.strip_prefix(&format!("{name}{end}{{")));
        let Some((inside, _)) = rest.and_then(|rest| rest.rsplit_once('}')) else { continue };
        for pair in inside.split("\",") {
            let (label, value) = pair.split_once("=\"").unwrap();
            let value = value.trim_end_matches('"').to_owned();
            let at = known.iter().position(|(known, _)| known == label).unwrap_or_else(|| {
                known.push((label.to_owned(), Vec::new()));
                known.len() - 1
            });
            if !known[at].1.contains(&value) {
                known[at].1.push(value);
            }
        }
    }
    let descriptions =
        known.into_iter().filter(|(label, _)| label != "le").map(|(label, mut values)| {
            values.sort_unstable();
            let is_open = OPEN.contains(&label.as_str())
                || label == "portal"
                || name.ends_with("_outcomes")
                || values.len() > VALUES_MAX;
            if is_open { format!("`{label}`") } else { format!("`{label}`: {}", values.join(" ")) }
        });
    descriptions.collect::<Vec<_>>().join("; ")
}
