//! Cases that a healthy cluster does not produce, with a scripted node behind the real client port.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use stampede_api::{Handler, LedgerNode};
use stampede_consensus::{
    Consistency, Read, ReadError, RetryReason, SubmitError, Submitted, UnknownReason,
};
use stampede_domain::ledger::{DrillView, Fallible, LookUp, Record};
use stampede_domain::serial_code::{self, SerialKey};
use stampede_domain::serial_keys::{KeyRing, KeyRotation};
use stampede_domain::{
    Change, Command, DrillId, FeatureLevel, KeyCheck, LedgerView, MemoryLedger, Outcome,
    PaymentOutcome, Place, Quantity, Reply, Rupiah, SerialRange, Series, SeriesCode, StampNumber,
    Totals, forward_queries, limits,
};
use stampede_net::{CallMetrics, Signals};
use stampede_proto::v1;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_storage::StorageError;
use stampede_test_support::sales::payment_request;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::transport::Channel;
use tonic::{Code, Request};
use tonic_types::StatusExt;

use crate::gateways::{paid, send_to, status_and_outcome};
use crate::support::{
    Gateways, TEST_TIMEOUT, assert_effect, assert_error, channel, effect, info, key, ok, secrets,
    spawn_client_port, spawn_webhooks,
};

/// Longer than any deadline of these tests.
const STALL: Duration = Duration::from_secs(3);

type Script = Arc<dyn Fn(&[Command]) -> Result<Submitted, SubmitError> + Send + Sync>;

#[derive(Clone)]
struct ScriptedNode {
    script: Script,
    takes: Duration,
    view: ScriptedView,
    /// Commands in flight: the current number and the peak.
    commands: Arc<[AtomicUsize; 2]>,
    reads: Arc<AtomicUsize>,
}

#[derive(Clone, Default)]
struct ScriptedView {
    ledger: MemoryLedger,
    /// How long each look-up of a record takes. The totals are in memory.
    stall: Duration,
}

impl ScriptedView {
    fn after_stall(&self) -> &MemoryLedger {
        std::thread::sleep(self.stall);
        &self.ledger
    }
}

impl Fallible for ScriptedView {
    type Error = StorageError;
}

impl<R: Record> LookUp<R> for ScriptedView {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, StorageError> {
        Ok(self.after_stall().peek::<R>(key).cloned())
    }
}

impl LedgerView for ScriptedView {
    forward_queries!(indexes, this => this.after_stall(), |never| match never {});

    fn totals(&self) -> Result<Totals, StorageError> {
        let Ok(totals) = self.ledger.totals();
        Ok(totals)
    }

    fn feature_level(&self) -> Result<FeatureLevel, StorageError> {
        Ok(FeatureLevel::LATEST)
    }

    fn drill(&self, _: DrillId) -> Result<DrillView<'_, StorageError>, StorageError> {
        unreachable!("a scripted node has no drills")
    }
}

impl LedgerNode for ScriptedNode {
    type View = ScriptedView;

    stampede_testkit::stub_ledger_node!();

    async fn submit(
        &self,
        commands: Vec<Command>,
        _within: Duration,
    ) -> Result<Submitted, SubmitError> {
        let [now, most] = &*self.commands;
        most.fetch_max(now.fetch_add(commands.len(), SeqCst) + commands.len(), SeqCst);
        tokio::time::sleep(self.takes).await;
        now.fetch_sub(commands.len(), SeqCst);
        (self.script)(&commands)
    }

    async fn read(
        &self,
        _consistency: Consistency,
        _within: Duration,
    ) -> Result<Read<ScriptedView>, ReadError> {
        self.reads.fetch_add(1, SeqCst);
        Ok(Read { view: self.view.clone(), index: 7, term: 3 })
    }

    fn level(&self) -> FeatureLevel {
        FeatureLevel::LATEST
    }

    fn client_address(&self, node_id: u64) -> Option<String> {
        Some(format!("10.0.0.{node_id}:7700"))
    }
}

fn series_code() -> SeriesCode {
    SeriesCode::new("AAA").unwrap()
}

/// The series `AAA`, opened with the key of this check.
fn opened_with(key_check: KeyCheck) -> ScriptedView {
    let series = Series {
        gaps: Vec::new(),
        recovery: Default::default(),
        code: series_code(),
        setting: None,
        first_number: StampNumber::new(1).unwrap(),
        capacity: limits::SERIES_CAPACITY_MAX,
        face_value: Rupiah::from_idr(10_000),
        payment_window_ms: 60_000,
        key_check,
        origin: None,
        issued: 0,
        voided: 0,
        reserved: 0,
        opened: Place { log_index: 1, offset: 0 },
    };
    ScriptedView { ledger: [Change::Series(series)].into_iter().collect(), stall: Duration::ZERO }
}

fn node(
    script: impl Fn(&[Command]) -> Result<Submitted, SubmitError> + Send + Sync + 'static,
) -> ScriptedNode {
    let view = opened_with(key().key_check());
    ScriptedNode {
        script: Arc::new(script),
        takes: Duration::ZERO,
        view,
        commands: Arc::default(),
        reads: Arc::default(),
    }
}

/// Applies every payment to a range of `quantity` stamps.
fn issues(
    quantity: u32,
) -> impl Fn(&[Command]) -> Result<Submitted, SubmitError> + Send + Sync + 'static {
    move |commands| {
        let range = SerialRange {
            series: series_code(),
            first: StampNumber::new(1).unwrap(),
            quantity: Quantity::new(quantity).unwrap(),
        };
        let reply = |(_, offset)| Reply {
            place: Place { log_index: 9, offset },
            replayed: false,
            outcome: Outcome::PaymentRecorded(PaymentOutcome::Applied(range)),
        };
        Ok(Submitted { term: 3, replies: commands.iter().zip(0..).map(reply).collect() })
    }
}

/// The port lives as long as the sender.
async fn serve(node: ScriptedNode) -> (IssuanceServiceClient<Channel>, watch::Sender<bool>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (stop, stop_receiver) = watch::channel(false);
    let signals = Signals { serving: watch::channel(true).1, stop: stop_receiver };
    let handler = Handler::start(node, KeyRing::new(key()), Arc::new(|_| ())).unwrap();
    spawn_client_port(listener, handler, CallMetrics::new(), signals);
    (IssuanceServiceClient::new(channel(&address).await), stop)
}

const ID: &str = "0192f0c1-2345-7abc-8def-0123456789ab";

fn payment() -> v1::RecordPaymentRequest {
    payment_request("midtrans", "p-1", ID, 10_000)
}

fn batch(batch_id: u64, commands: usize) -> v1::SubmitBatchRequest {
    let command = v1::Command { command: Some(v1::command::Command::RecordPayment(payment())) };
    v1::SubmitBatchRequest { batch_id, commands: vec![command; commands] }
}

/// Asks about the code that this key gives to the fifth stamp of the series.
fn verify(key: &SerialKey, series: SeriesCode) -> v1::VerifySerialRequest {
    let code = serial_code::encode(key, series, StampNumber::new(5).unwrap());
    v1::VerifySerialRequest { code: code.to_string(), ..Default::default() }
}

fn serials(result: &v1::CommandResult) -> &v1::SerialRange {
    let Some(CommandResponse::RecordPayment(paid)) = &result.result else { panic!("{result:?}") };
    paid.serials.as_ref().unwrap()
}

#[tokio::test]
async fn consensus_errors_carry_code_effect_leader_and_retry_delay() {
    let leader = Some(3);
    let retry = |reason| SubmitError::Retry { leader, reason };
    let unknown = |reason| SubmitError::Unknown { leader, reason };
    let rows = [
        (
            SubmitError::Retry { leader: None, reason: RetryReason::NoLeader },
            Code::Unavailable,
            "NO_LEADER",
            "retry",
            50,
        ),
        (
            retry(RetryReason::LeaderUnreachable),
            Code::Unavailable,
            "LEADER_UNREACHABLE",
            "retry",
            50,
        ),
        (retry(RetryReason::Overloaded), Code::ResourceExhausted, "OVERLOADED", "retry", 250),
        (retry(RetryReason::DiskLow), Code::ResourceExhausted, "DISK_LOW", "retry", 1_000),
        (retry(RetryReason::NotInTime), Code::DeadlineExceeded, "NOT_IN_TIME", "retry", 50),
        (retry(RetryReason::Draining), Code::Unavailable, "DRAINING", "retry", 50),
        (retry(RetryReason::LedgerDiffers), Code::Unavailable, "LEDGER_DIFFERS", "retry", 50),
        (retry(RetryReason::NotFinalized), Code::Unavailable, "NOT_FINALIZED", "retry", 50),
        (retry(RetryReason::CatchingUp), Code::Unavailable, "CATCHING_UP", "retry", 50),
        (unknown(UnknownReason::Deadline), Code::DeadlineExceeded, "OUTCOME_UNKNOWN", "unknown", 0),
        (unknown(UnknownReason::LeaderChanged), Code::Unavailable, "LEADER_CHANGED", "unknown", 0),
        (SubmitError::Stopped("disk".into()), Code::Unavailable, "NODE_STOPPED", "unknown", 0),
    ];
    for (error, code, reason, says, retry_ms) in rows {
        let knows_leader =
            !matches!(error, SubmitError::Stopped(_) | SubmitError::Retry { leader: None, .. });
        let (mut client, _port) = serve(node(move |_| Err(error.clone()))).await;
        let status = client.record_payment(payment()).await.unwrap_err();
        assert_eq!(
            (status.code(), info(&status).reason.as_str(), effect(&status).as_str()),
            (code, reason, says)
        );
        let retry = status.get_details_retry_info().and_then(|retry| retry.retry_delay);
        assert_eq!(retry.unwrap_or_default(), Duration::from_millis(retry_ms), "{reason}");
        let address = info(&status).metadata.get("leader_address").cloned().unwrap_or_default();
        assert_eq!(address, if knows_leader { "10.0.0.3:7700" } else { "" }, "{reason}");

        let answer = ok(client.submit_batch(batch(1, 1)).await);
        let Some(CommandResponse::Error(error)) = &answer.results[0].result else {
            panic!("{answer:?}")
        };
        assert_eq!((error.code, error.reason.as_str()), (code as i32, reason));
        assert_eq!(error.effect().as_str_name(), format!("EFFECT_{}", says.to_uppercase()));
        assert_eq!(
            (u64::from(error.retry_after_ms), error.leader_address.as_str()),
            (retry_ms, address.as_str()),
            "{reason}"
        );
        assert_eq!(error.leader_id, if knows_leader { 3 } else { 0 });
    }
}

fn with_another_key() -> ScriptedNode {
    let other = SerialKey::from_bytes([8; 32]);
    ScriptedNode { view: opened_with(other.key_check()), ..node(issues(2)) }
}

#[tokio::test]
async fn key_mismatch_after_write_is_unknown_and_keeps_receipt() {
    let (mut client, _port) = serve(with_another_key()).await;
    let status = client.record_payment(payment()).await.unwrap_err();
    assert_error(&status, Code::Internal, "SERIAL_KEY_MISMATCH");
    assert_eq!(
        (effect(&status).as_str(), info(&status).metadata["log_index"].as_str()),
        ("unknown", "9")
    );
    let answer = ok(client.submit_batch(batch(1, 2)).await);
    let Some(CommandResponse::Error(error)) = &answer.results[1].result else {
        panic!("{answer:?}")
    };
    assert_eq!(
        (error.reason.as_str(), error.effect()),
        ("SERIAL_KEY_MISMATCH", v1::Effect::Unknown)
    );
    assert_eq!(error.receipt.unwrap().position, Some(v1::Position { log_index: 9, offset: 1 }));
}

#[tokio::test]
async fn node_with_wrong_key_verifies_no_code() {
    let made_with = |bytes, series| verify(&SerialKey::from_bytes(bytes), series);
    let (mut client, _port) = serve(with_another_key()).await;
    // Opened a moment ago: this node has not seen it yet.
    let newest = SeriesCode::new("ZZZ").unwrap();
    // Codes of the series' own key, before and after this node has cached a series, then a code of
    // this node's key.
    for request in [
        made_with([8; 32], series_code()),
        made_with([8; 32], newest),
        made_with([7; 32], series_code()),
    ] {
        let status = client.verify_serial(request).await.unwrap_err();
        assert_eq!(info(&status).reason, "SERIAL_KEY_MISMATCH");
    }
}

#[tokio::test]
async fn node_with_wrong_key_records_own_orders_but_not_foreign_ones() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (_port, stop) = watch::channel(false);
    let handler =
        Handler::start(with_another_key(), KeyRing::new(key()), Arc::new(|_| ())).unwrap();
    let gateways = Gateways { secrets: secrets(), midtrans_status: None };
    spawn_webhooks(listener, handler, gateways, Arc::default(), stop);
    for (order, answer) in [("shop-17", "503 unavailable"), (ID, "200 recorded")] {
        let response =
            status_and_outcome(&send_to(&address, "midtrans", "", paid(order, "20000.00")).await);
        assert_eq!(response, answer, "{order}");
    }
}

#[tokio::test]
async fn forged_code_is_detected_without_a_read() {
    let there = node(issues(2));
    let reads = there.reads.clone();
    let (mut client, _port) = serve(there).await;
    // This call caches a series, as a real node does at start-up.
    let request = verify(&key(), series_code());
    assert_eq!(ok(client.verify_serial(request).await).status(), v1::SerialStatus::Unknown);
    assert_eq!(reads.load(SeqCst), 1);
    for series in [series_code(), SeriesCode::new("ZZZ").unwrap()] {
        let request = verify(&SerialKey::from_bytes([8; 32]), series);
        let answer = ok(client.verify_serial(request).await);
        assert_eq!((answer.status(), answer.mark), (v1::SerialStatus::Forged, None));
        assert_eq!(reads.load(SeqCst), 1);
    }
}

#[tokio::test]
async fn typed_code_gets_the_answer_of_the_clean_one_and_a_slip_is_not_a_forgery() {
    let (mut client, _port) = serve(node(issues(2))).await;
    let mut ask = async |code: &str| {
        let request = v1::VerifySerialRequest { code: code.to_owned(), ..Default::default() };
        ok(client.verify_serial(request).await)
    };
    let ending_in_o = |key: SerialKey| {
        let mut codes = (1_000..).map(|number| {
            serial_code::encode(&key, series_code(), StampNumber::new(number).unwrap())
        });
        codes.find(|code| code.as_str().ends_with('O')).unwrap().to_string()
    };
    let genuine = ending_in_o(key());
    let made_up = ending_in_o(SerialKey::from_bytes([8; 32]));
    let clean = ask(&genuine).await;
    assert_eq!(
        (clean.status(), clean.mistyped, &clean.code),
        (v1::SerialStatus::Unknown, false, &genuine)
    );
    let grouped = format!(" {}\u{2013}{}", &genuine[..3], &genuine[3..]);
    for typed in [grouped, genuine.replace('0', "O").to_lowercase(), genuine.replace('O', "0")] {
        assert_eq!(ask(&typed).await, clean, "{typed}");
    }
    for (typed, mistyped) in [
        (made_up.to_lowercase(), false),
        (made_up.replace('O', "0"), true),
        (genuine.replace('O', "7"), true),
        (genuine[1..].to_owned(), true),
        (String::new(), true),
    ] {
        let forged = v1::VerifySerialResponse {
            status: v1::SerialStatus::Forged.into(),
            mistyped,
            ..Default::default()
        };
        assert_eq!(ask(&typed).await, forged, "{typed}");
    }
}

#[tokio::test]
async fn code_of_an_unseen_series_is_not_forged_if_the_node_lacks_the_rotated_key() {
    let new_key = SerialKey::from_bytes([8; 32]);
    let mut there = node(issues(2));
    let rotation = KeyRotation {
        from: key().key_check(),
        to: new_key.key_check(),
        place: Place { log_index: 2, offset: 0 },
    };
    there.view.ledger.absorb(Change::Totals(Box::new(Totals {
        key_rotations: vec![rotation],
        ..Totals::default()
    })));
    let (mut client, _port) = serve(there).await;
    let request = verify(&new_key, SeriesCode::new("ZZZ").unwrap());
    let status = client.verify_serial(request).await.unwrap_err();
    assert_eq!(info(&status).reason, "SERIAL_KEY_MISMATCH");
}

#[tokio::test]
async fn codes_per_response_are_limited_and_numbers_always_present() {
    for (quantity, commands, printed) in [(10_000, 3, 2), (1_000, 1_000, 20), (2, 1_000, 1_000)] {
        let (mut client, _port) = serve(node(issues(quantity))).await;
        // A client with the default 4 MiB message limit can read it.
        let answer = ok(client.submit_batch(batch(1, commands)).await);
        for (at, result) in answer.results.iter().enumerate() {
            let range = serials(result);
            assert_eq!((range.first_number, range.quantity), (1, quantity));
            assert_eq!(
                range.codes.len(),
                if at < printed { quantity as usize } else { 0 },
                "payment {at} of {commands}"
            );
        }
    }
}

#[tokio::test]
async fn generating_many_codes_yields_to_other_tasks() {
    let (client, _port) = serve(node(issues(10_000))).await;
    let turns = Arc::new(AtomicUsize::new(0));
    let counted = turns.clone();
    // This test runs on one thread: what does not yield would leave no turn to this task.
    let other = tokio::spawn(async move {
        loop {
            counted.fetch_add(1, SeqCst);
            tokio::task::yield_now().await;
        }
    });
    let before = turns.load(SeqCst);
    client.clone().submit_batch(batch(1, 2)).await.unwrap();
    other.abort();
    let codes_printed_in_turns =
        stampede_api::limits::RESPONSE_CODES_MAX / stampede_api::limits::CODES_PER_YIELD;
    assert!(turns.load(SeqCst) - before >= codes_printed_in_turns as usize);
}

#[tokio::test]
async fn read_on_stalled_disk_fails_within_its_deadline() {
    let mut stalled = node(issues(1));
    stalled.view.stall = STALL;
    let (mut client, _port) = serve(stalled).await;
    let until = Instant::now() + TEST_TIMEOUT;
    let status = loop {
        let mut request = Request::new(v1::GetOrderRequest { order_id: ID.into(), consistency: 0 });
        request.set_timeout(Duration::from_millis(300));
        let status = client.get_order(request).await.unwrap_err();
        // On a busy machine, the client's own timeout may fire first.
        if status.get_details_error_info().is_some() {
            break status;
        }
        assert!(Instant::now() < until, "{status:?}");
    };
    assert_effect(&status, "OVERLOADED", "retry");
}

#[tokio::test]
async fn stream_limits_its_commands_in_flight() {
    let slow = ScriptedNode { takes: Duration::from_millis(100), ..node(issues(1)) };
    let commands = slow.commands.clone();
    let (mut client, _port) = serve(slow).await;
    let batches: Vec<_> = (0..25).map(|number| batch(number, limits::BATCH_COMMANDS_MAX)).collect();
    let mut answers = ok(client.submit_stream(tokio_stream::iter(batches)).await);
    let mut answered = 0;
    while let Some(answer) = answers.message().await.unwrap() {
        assert_eq!(answer.results.len(), limits::BATCH_COMMANDS_MAX);
        answered += 1;
    }
    assert_eq!(answered, 25);
    let most = commands[1].load(SeqCst);
    assert!(most <= stampede_consensus::limits::STREAM_COMMANDS_IN_FLIGHT_MAX, "{most}");
    assert!(most > limits::BATCH_COMMANDS_MAX, "they are pipelined");
}
