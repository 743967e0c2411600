//! RPC client of the commands: tries each server in turn until one responds or the timeout expires.
//!
//! Every write is idempotent, keyed by an id that the caller chose before the first attempt. So a
//! call with an unknown outcome is retried at the next server with the same id, and is reported as
//! unknown only when the timeout expires.

pub mod addresses;
mod advice;
pub mod clients;
pub mod credentials;
mod expiry;
pub mod known_clusters;
pub mod resolve;
pub mod sealer;

use std::sync::Once;
use std::time::Duration;

use stampede_base::exit::{Code, Failure};
use stampede_domain::Refusal;
use stampede_net::errors::reason_of;
use stampede_peers::{Cause, Fault};
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::Channel;
use tonic::{Code as GrpcCode, Request, Response, Status};
use tonic_types::StatusExt;

use self::advice::{ALREADY_INITIALIZED, MEMBERS_INVALID, advice, after_restore};
use self::clients::Client;
use self::credentials::Credentials;
use crate::limits::{CLI_ATTEMPT_TIMEOUT, CLI_RETRY_DELAY, CLI_RETRY_TIME_MIN};
use crate::note;

/// Client or admin addresses, and the timeout of the command.
#[derive(Debug, Clone)]
pub struct Servers {
    pub addresses: Vec<String>,
    /// The context that the addresses come from, if any.
    pub context: Option<String>,
    /// `--server` or `--admin`, for use in error messages.
    pub flag: &'static str,
    pub timeout: Duration,
    pub credentials: Credentials,
}

/// Description of a call, for use in error messages.
#[derive(Debug, Clone)]
pub struct Call {
    /// The action, such as "placing the order".
    pub action: &'static str,
    /// Command that shows whether the write took effect. `None` for a read.
    pub(crate) check_command: Option<String>,
    /// Command that repeats the write, with every id spelled out.
    pub(crate) retry_command: Option<String>,
}

impl Call {
    pub const fn read(doing: &'static str) -> Self {
        Self { action: doing, check_command: None, retry_command: None }
    }

    pub fn write(doing: &'static str, ask: impl Into<String>, again: impl Into<String>) -> Self {
        Self { action: doing, check_command: Some(ask.into()), retry_command: Some(again.into()) }
    }

    const fn is_write(&self) -> bool {
        self.check_command.is_some()
    }
}

/// Names the context before a command's first write. A saved context can lead to production
/// although the command line shows no address.
pub fn announce_write(context: Option<&str>, action: &str) {
    static ANNOUNCED: Once = Once::new();

    if let Some(context) = context {
        ANNOUNCED.call_once(|| note!("context {context}: {action}"));
    }
}

/// One attempt at a call: a connection and its timeout.
pub struct Attempt {
    address: String,
    channel: Channel,
    timeout: Duration,
    authorization: Option<MetadataValue<Ascii>>,
}

impl Attempt {
    /// Returns the address of the server.
    pub fn address(&self) -> &str {
        &self.address
    }

    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }

    /// Builds a request that carries the deadline, so the server can return its own error in time.
    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.set_timeout(self.timeout);
        self.authorize(request)
    }

    /// Adds the API key, if there is one.
    pub(crate) fn authorize<T>(&self, mut request: Request<T>) -> Request<T> {
        if let Some(value) = &self.authorization {
            request.metadata_mut().insert("authorization", value.clone());
        }
        request
    }
}

/// Effect of a failed call, according to the server's error.
enum Effect {
    None,
    Retry,
    Unknown,
}

/// Summary of the failed attempts so far.
#[derive(Default)]
struct Attempts {
    may_have_happened: bool,
    last_error: Option<String>,
    /// The next step for `last_error`, if another node or a longer timeout would not help.
    last_advice: Option<&'static str>,
    /// Every server in the last round returned `UNIMPLEMENTED`.
    is_unimplemented: bool,
    /// Servers of the last round that accepted no connection, and why.
    unreachable: Vec<(String, Fault)>,
}

impl Attempts {
    fn record(&mut self, address: &str, status: &Status) {
        // A bare timeout must not overwrite a reason that a server gave.
        if self.last_error.is_none() || !is_bare_timeout(status) {
            self.last_error =
                Some(format!("{address}: {}{}", message_of(status), quoted_id(status)));
            self.last_advice = after_restore(&reason_of(status)).map(|(_, next)| next);
        }
        self.is_unimplemented &= status.code() == GrpcCode::Unimplemented;
    }
}

impl Servers {
    /// Sends `message` to a method such as `Client::place_order`, with the retries of
    /// [`Self::call`].
    pub async fn send<C: Client, Q: Clone, T>(
        &self,
        call: &Call,
        method: impl AsyncFn(&mut C, Request<Q>) -> Result<Response<T>, Status>,
        message: &Q,
    ) -> Result<T, Failure> {
        self.call(call, async |to| {
            method(&mut C::over(to.channel()), to.request(message.clone())).await
        })
        .await
    }

    /// # Errors
    /// Fails if a server refuses the call or none responds. The exit code says whether the call may
    /// have taken effect.
    pub async fn call<T>(
        &self,
        call: &Call,
        send: impl AsyncFn(Attempt) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        self.addresses.iter().try_for_each(|address| self.credentials.check(address))?;
        if call.is_write() {
            announce_write(self.context.as_deref(), call.action);
        }

        let begun = Instant::now();
        let deadline = begun + self.timeout;
        let mut attempts = Attempts::default();
        loop {
            let mut connected = false;
            attempts.is_unimplemented = true;
            attempts.unreachable.clear();
            for address in &self.addresses {
                let channel = self.credentials.connect(address, deadline).await;
                let Ok(channel) =
                    channel.map_err(|fault| attempts.unreachable.push((address.clone(), fault)))
                else {
                    continue;
                };
                connected = true;
                let within =
                    CLI_ATTEMPT_TIMEOUT.min(deadline.saturating_duration_since(Instant::now()));
                let attempt = Attempt {
                    address: address.clone(),
                    channel,
                    timeout: within,
                    authorization: self.credentials.authorization(),
                };
                let status = match timeout(within, send(attempt)).await {
                    Ok(Ok(response)) => return Ok(response.into_inner()),
                    Ok(Err(status)) => status,
                    Err(_) => Status::deadline_exceeded("no response in time"),
                };
                attempts.record(address, &status);
                let effect = effect_of(&status);
                if !matches!(effect, Effect::None) {
                    self.credentials.forget_connection(address);
                }
                match effect {
                    // Keep retrying after a transient refusal if an earlier attempt may still be in
                    // flight, because that attempt could yet succeed.
                    Effect::None
                        if attempts.may_have_happened
                            && is_transient_refusal(&reason_of(&status)) => {}
                    Effect::None
                        if attempts.may_have_happened
                            && hides_earlier_attempt(&reason_of(&status)) =>
                    {
                        let passed = Duration::from_secs(begun.elapsed().as_secs().max(1));
                        return Err(self.give_up(call, attempts, passed));
                    }
                    Effect::None => return Err(refusal(call, &status)),
                    Effect::Retry
                        if address.starts_with("unix:")
                            && self.addresses.len() == 1
                            && !attempts.may_have_happened =>
                    {
                        refuse_at_follower(call, &status)?;
                    }
                    Effect::Retry => {}
                    Effect::Unknown => attempts.may_have_happened |= call.is_write(),
                }
            }
            attempts.is_unimplemented &= connected;
            let never_connected = !connected && attempts.last_error.is_none();
            let is_hopeless = attempts.is_unimplemented || never_connected;
            if is_hopeless || Instant::now() + CLI_RETRY_DELAY + CLI_RETRY_TIME_MIN >= deadline {
                return Err(self.give_up(call, attempts, self.timeout));
            }
            sleep(CLI_RETRY_DELAY).await;
        }
    }

    fn give_up(&self, call: &Call, attempts: Attempts, passed: Duration) -> Failure {
        let within = humantime::format_duration(passed);
        let asked = self.addresses.join(", ");
        let code = match (attempts.may_have_happened, &attempts.last_error) {
            (true, _) => Code::OutcomeUnknown,
            (false, Some(_)) if attempts.is_unimplemented => Code::Failed,
            (false, Some(_)) => Code::TimedOut,
            (false, None) => Code::Unreachable,
        };
        let last = attempts.last_error.unwrap_or(asked);
        match code {
            _ if attempts.is_unimplemented => Failure::new(
                code,
                format!("{}: the server does not implement this call; {last}", call.action),
                format!(
                    "check that {} is the right port, and that the node runs the same version",
                    self.flag
                ),
            ),
            Code::OutcomeUnknown => Failure::new(
                code,
                format!("{}: outcome unknown after {within} ({last})", call.action),
                format!(
                    "it is safe to retry: {}; or check with: {}",
                    call.retry_command.as_deref().unwrap_or("repeat the command"),
                    call.check_command.as_deref().unwrap_or_default()
                ),
            ),
            Code::TimedOut => Failure::new(
                code,
                format!("{}: not done within {within}; last response from {last}", call.action),
                attempts.last_advice.map(str::to_owned).unwrap_or_else(|| {
                    let flag = self.flag;
                    format!(
                        "find the leader with `stampede status` and retry with its address in \
                         {flag}, or increase --timeout"
                    )
                }),
            ),
            _ => {
                let each: Vec<String> = attempts
                    .unreachable
                    .iter()
                    .map(|(address, fault)| format!("{address} ({fault})"))
                    .collect();
                let next = attempts
                    .unreachable
                    .first()
                    .map_or(Cause::Network, |(_, fault)| fault.cause)
                    .next_step();
                Failure::new(
                    code,
                    format!("{}: cannot connect to {}", call.action, each.join(", ")),
                    format!("{next}; {} host:port,host:port selects other nodes", self.flag),
                )
            }
        }
    }
}

/// Fails if the node is a follower that knows the leader. A local socket reaches only this one
/// node, so retrying would not help.
fn refuse_at_follower(call: &Call, status: &Status) -> Result<(), Failure> {
    let Some(leader) = detail(status, "leader_id").filter(|_| reason_of(status) == "NOT_LEADER")
    else {
        return Ok(());
    };
    let at = detail(status, "leader_address")
        .map(|address| format!(", whose client address is {address}"))
        .unwrap_or_default();
    let message =
        format!("{}: this node is a follower; the leader is node {leader}{at}", call.action);
    Err(Failure::new(
        Code::TimedOut,
        message,
        format!("run the same command on the machine of node {leader}"),
    ))
}

fn detail(status: &Status, key: &str) -> Option<String> {
    status.get_details_error_info()?.metadata.remove(key)
}

/// Returns the first denial among `failures` as an error. Commands that ask several nodes use this
/// so that they do not report wrong credentials as unreachable nodes.
pub fn fail_if_denied<'a>(failures: impl IntoIterator<Item = &'a Failure>) -> Result<(), Failure> {
    failures.into_iter().find(|failure| failure.code == Code::Denied).cloned().map_or(Ok(()), Err)
}

/// Whether this refusal can follow an earlier attempt that succeeded. For example, the earlier
/// attempt may have formed the cluster, or may have run before the credentials were revoked.
fn hides_earlier_attempt(reason: &str) -> bool {
    [ALREADY_INITIALIZED, MEMBERS_INVALID, "CREDENTIALS_INVALID", "TLS_REQUIRED"].contains(&reason)
}

/// Refusals of a membership change that are transient, or that an earlier attempt may have caused.
const MEMBERSHIP_REFUSALS: [&str; 7] = [
    "CHANGE_IN_PROGRESS",
    "GIVE_UP_REFUSED",
    "MEMBER_RUNNING",
    "MEMBER_UNKNOWN",
    "MEMBERS_FULL",
    "MEMBER_BEHIND",
    "QUORUM_AT_RISK",
];

/// Whether the refusal is transient, so that an earlier attempt still in flight may yet succeed.
fn is_transient_refusal(reason: &str) -> bool {
    MEMBERSHIP_REFUSALS.contains(&reason)
        || Refusal::of_reason(reason, "").is_some_and(Refusal::may_pass)
}

/// Whether the status is a timeout that names no cause: tonic's "Timeout expired", this client's
/// "no response in time", or a last attempt that had too little time left.
fn is_bare_timeout(status: &Status) -> bool {
    matches!(status.code(), GrpcCode::Cancelled | GrpcCode::DeadlineExceeded)
        && ["", "NOT_IN_TIME"].contains(&reason_of(status).as_str())
}

fn message_of(status: &Status) -> &str {
    if status.message().is_empty() { status.code().description() } else { status.message() }
}

/// Reads the effect from the error details. A status without them comes from a gRPC library, a
/// proxy or a broken connection, and says nothing about what the ledger did, whatever its code.
fn effect_of(status: &Status) -> Effect {
    match detail(status, "effect").as_deref() {
        Some("none") => Effect::None,
        Some("retry") => Effect::Retry,
        _ => Effect::Unknown,
    }
}

pub fn refusal(call: &Call, status: &Status) -> Failure {
    let reason = reason_of(status);
    let message = format!("{}: {}", call.action, status.message());
    let message = if reason.is_empty() { message } else { format!("{message} ({reason})") };
    let (code, next) = advice(&reason, status.code());
    if detail(status, "field").as_deref() == Some(Refusal::CORRECTION_FIELD) {
        let next = "nothing was changed; `stampede payment get` shows what the ledger has now";
        return Failure::new(code, message, next);
    }
    if let Some(prefix) = detail(status, "account_prefix") {
        return Failure::new(
            code,
            message,
            format!("name one of its accounts, such as {prefix}buyer-1, in --account or ACCOUNT"),
        );
    }
    Failure::new(code, message, format!("{next}{}", quoted_id(status)))
}

/// Returns the id by which the node's log knows the request, as a suffix of a message.
fn quoted_id(status: &Status) -> String {
    let id = status.metadata().get("x-request-id").and_then(|id| id.to_str().ok());
    id.map(|id| format!(" (request id {id})")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(addresses: &[&str]) -> Servers {
        let addresses = addresses.iter().map(|address| (*address).to_owned()).collect();
        Servers {
            addresses,
            context: None,
            flag: "--server",
            timeout: Duration::from_secs(60),
            credentials: Credentials::default(),
        }
    }

    /// Returns servers with a timeout that suits the `expected` exit code. A call that must time
    /// out gets 5 s, which is enough for its attempts on a busy machine. Any other call gets a
    /// minute. A test runs its cases concurrently, so that it waits only once.
    fn ending_with(expected: Code, address: &str) -> Servers {
        let patient = servers(&[address]);
        let runs_out = matches!(expected, Code::TimedOut | Code::OutcomeUnknown);
        if runs_out { Servers { timeout: Duration::from_secs(5), ..patient } } else { patient }
    }

    fn write() -> Call {
        Call::write(
            "placing the order",
            "stampede order get 1",
            "stampede order place --order-id 1",
        )
    }

    fn refused(code: GrpcCode, reason: &str, effect: &str) -> Status {
        let details = tonic_types::ErrorDetails::with_error_info(
            reason,
            "stampede",
            [("effect".to_owned(), effect.to_owned())],
        );
        Status::with_error_details(code, "refused", details)
    }

    fn with_effect(effect: &str) -> Status {
        refused(GrpcCode::Unavailable, "ANY", effect)
    }

    /// Accepts connections and never responds.
    async fn silent_listener() -> (tokio::net::TcpListener, String) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        (listener, address)
    }

    #[tokio::test]
    async fn maps_each_failure_to_its_exit_code() {
        let read = Call::read("reading");
        let table = [
            (write(), with_effect("none"), Code::Failed),
            (write(), refused(GrpcCode::InvalidArgument, "INVALID_FIELD", "none"), Code::Usage),
            (read.clone(), refused(GrpcCode::NotFound, "ORDER_UNKNOWN", "none"), Code::NotFound),
            (write(), with_effect("retry"), Code::TimedOut),
            (write(), with_effect("unknown"), Code::OutcomeUnknown),
            // Not from the ledger: a proxy may return these after the call was executed.
            (write(), Status::unavailable("broken pipe"), Code::OutcomeUnknown),
            (write(), Status::not_found("no such route"), Code::OutcomeUnknown),
            (write(), Status::failed_precondition("proxy"), Code::OutcomeUnknown),
            (
                write(),
                Status::out_of_range("decoded message length too large"),
                Code::OutcomeUnknown,
            ),
            (write(), Status::unimplemented(""), Code::OutcomeUnknown),
            (read.clone(), Status::unavailable("broken pipe"), Code::TimedOut),
            (read.clone(), Status::unimplemented(""), Code::Failed),
        ];
        futures_util::future::join_all(table.map(async |(call, status, expected)| {
            let (_listener, address) = silent_listener().await;
            let result = ending_with(expected, &address)
                .call::<()>(&call, async |_| Err(status.clone()))
                .await;
            assert_eq!(result.unwrap_err().code, expected, "{status:?}");
        }))
        .await;
    }

    #[tokio::test]
    async fn transient_refusal_after_unknown_attempt_stays_unknown() {
        let table = [
            ("SERIES_UNKNOWN", Code::OutcomeUnknown),
            ("STOCK_EXHAUSTED", Code::OutcomeUnknown),
            // A retry may be refused because of its own first attempt, which is still in progress.
            ("CHANGE_IN_PROGRESS", Code::OutcomeUnknown),
            ("QUORUM_AT_RISK", Code::OutcomeUnknown),
            ("MEMBER_BEHIND", Code::OutcomeUnknown),
            ("MEMBERS_FULL", Code::OutcomeUnknown),
            ("MEMBER_UNKNOWN", Code::OutcomeUnknown),
            ("ORDER_UNKNOWN", Code::OutcomeUnknown),
            ("REFUND_UNKNOWN", Code::OutcomeUnknown),
            ("ORDER_NOT_ISSUED", Code::OutcomeUnknown),
            ("VOID_WINDOW_CLOSED", Code::OutcomeUnknown),
            ("POLICY_VERSION_SKIPPED", Code::OutcomeUnknown),
            ("ORDER_STAMPED", Code::Failed),
            ("REFUND_REUSED", Code::Failed),
            (ALREADY_INITIALIZED, Code::OutcomeUnknown),
            (MEMBERS_INVALID, Code::OutcomeUnknown),
            ("CREDENTIALS_INVALID", Code::OutcomeUnknown),
            ("ORDER_ID_REUSED", Code::Failed),
        ];
        futures_util::future::join_all(table.map(async |(reason, expected)| {
            let (_listener, address) = silent_listener().await;
            let attempts = std::cell::Cell::new(0);
            let servers = ending_with(expected, &address);
            let write = write();
            let result = servers.call::<()>(&write, async |_| {
                attempts.set(attempts.get() + 1);
                Err(if attempts.get() == 1 {
                    Status::unavailable("gone")
                } else {
                    refused(GrpcCode::NotFound, reason, "none")
                })
            });
            let failure = result.await.unwrap_err();
            assert_eq!(failure.code, expected, "{reason}: {failure}");
            if expected == Code::OutcomeUnknown {
                assert!(failure.next.contains("stampede order place --order-id 1"), "{failure}");
            }
        }))
        .await;
    }

    #[tokio::test]
    async fn attempt_deadline_is_within_the_remaining_time() {
        let (_listener, address) = silent_listener().await;
        let short = ending_with(Code::TimedOut, &address);
        let read = Call::read("reading");
        let result = short.call::<()>(&read, async |attempt| {
            let request = attempt.request(());
            let header = request.metadata().get("grpc-timeout").unwrap().to_str().unwrap();
            assert!(attempt.timeout <= short.timeout, "{header}");
            Err(with_effect("retry"))
        });
        assert_eq!(result.await.unwrap_err().code, Code::TimedOut);
    }

    #[tokio::test]
    async fn kept_connection_serves_every_call_until_an_attempt_fails() {
        let (listener, address) = silent_listener().await;
        let mut servers = servers(&[&address]);
        servers.credentials.keep_connections();
        let connect = || servers.credentials.connect(&address, Instant::now() + servers.timeout);
        assert!(matches!(tokio::join!(connect(), connect()), (Ok(_), Ok(_))));

        let attempts = std::cell::Cell::new(0);
        let write = write();
        for _ in 0..5 {
            let result = servers.call::<()>(&write, async |_| {
                attempts.set(attempts.get() + 1);
                if attempts.get() == 3 {
                    return Err(Status::unavailable("gone"));
                }
                Ok(Response::new(()))
            });
            assert_eq!(result.await, Ok(()));
        }
        let listener = listener.into_std().unwrap();
        assert_eq!(listener.incoming().map_while(Result::ok).count(), 2);
    }

    #[test]
    fn timeout_does_not_hide_the_servers_reason() {
        use stampede_net::errors;

        let too_late =
            errors::Failure::new(errors::Reason::NotInTime, "the deadline passed").status();
        for silence in [
            Status::cancelled("Timeout expired"),
            Status::deadline_exceeded("no response in time"),
            too_late,
        ] {
            let mut attempts = Attempts::default();
            attempts.record("a:1", &with_effect("retry"));
            attempts.record("b:1", &silence);
            assert_eq!(attempts.last_error.as_deref(), Some("a:1: refused"));
        }
    }

    #[tokio::test]
    async fn unreachable_server_fails_fast() {
        let started = Instant::now();
        let failure = servers(&["127.0.0.1:1"])
            .call::<()>(&write(), async |_| unreachable!("no connection"))
            .await
            .unwrap_err();
        assert_eq!(failure.code, Code::Unreachable, "{failure}");
        assert!(started.elapsed() < Duration::from_secs(30), "it must not wait for the timeout");
    }

    #[tokio::test]
    async fn unreachable_server_is_skipped() {
        let (listener, gone) = silent_listener().await;
        drop(listener);
        let (_listener, address) = silent_listener().await;
        let answer =
            servers(&[&gone, &address]).call(&write(), async |_| Ok(Response::new(7))).await;
        assert_eq!(answer, Ok(7));
    }
}
