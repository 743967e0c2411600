//! Table of API errors: each reason, its gRPC code, and whether the call may have taken effect.
//!
//! Every API error is a [`Failure`] with a [`Reason`]. [`Failure::status`] turns it into the status
//! of a call, and [`Failure::command_error`] into the result of one command in a batch. Both use
//! the same row. The reasons are documented for clients at the top of
//! `proto/stampede/v1/issuance.proto`, and a test keeps the two in sync.
//!
//! Consensus decides whether a command took effect. This module only names the result.

mod of_consensus;
pub mod of_library;
mod of_storage;
pub mod repeats;

use std::collections::HashMap;
use std::time::Duration;

use stampede_base::planted::Bug;
use stampede_domain::Refusal;
use stampede_proto::v1;
use strum::IntoStaticStr;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt};

pub use self::of_storage::{OnStorageError, stop_for};
use crate::limits;

/// The `domain` of `google.rpc.ErrorInfo`.
pub const ERROR_DOMAIN: &str = "stampede";
/// The metadata key that repeats the reason, so that the request log can read it without decoding
/// the error details.
pub(crate) const REASON_KEY: &str = "stampede-reason";

/// Effect that a failed call may have had.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Effect {
    /// The call had no effect and never will.
    None,
    /// The call had no effect. The client should retry.
    Retry,
    /// The call may have taken effect. The client should retry, or look the result up by id.
    Unknown,
}

impl Effect {
    /// Returns the value of the `effect` metadata key.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

macro_rules! reasons {
    ($( $(#[doc = $doc:literal])* $reason:ident $name:literal $code:ident $effect:ident; )*) => {
        /// Cause of a failed call. The names and their effects are stable.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Reason { $( $(#[doc = $doc])* $reason, )* }

        impl Reason {
            pub const ALL: &[Self] = &[ $( Self::$reason, )* ];

            /// Returns the name on the wire.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $( Self::$reason => $name, )* }
            }

            #[must_use]
            pub const fn code(self) -> Code {
                match self { $( Self::$reason => Code::$code, )* }
            }

            #[must_use]
            pub fn effect(self) -> Effect {
                let effect = match self { $( Self::$reason => Effect::$effect, )* };
                if Bug::TimeoutAsRejection.is_active() && effect == Effect::Unknown { Effect::None } else { effect }
            }
        }
    };
}

reasons! {
    /// A field violates a limit. Nothing was proposed.
    InvalidField "INVALID_FIELD" InvalidArgument None;
    // The request reached no service.
    Unsupported "UNSUPPORTED" Unimplemented None;
    MalformedRequest "MALFORMED_REQUEST" Internal None;
    MessageTooLarge "MESSAGE_TOO_LARGE" OutOfRange None;
    // The caller is not authenticated.
    TlsRequired "TLS_REQUIRED" Unauthenticated None;
    CredentialsInvalid "CREDENTIALS_INVALID" Unauthenticated None;
    // Refusals by the ledger, in order of precedence.
    LevelTooLow "LEVEL_TOO_LOW" FailedPrecondition None;
    NotPermitted "NOT_PERMITTED" PermissionDenied None;
    Rehearsal "REHEARSAL" FailedPrecondition None;
    NotRestored "NOT_RESTORED" FailedPrecondition None;
    LeaseStale "LEASE_STALE" FailedPrecondition None;
    QuotaStale "QUOTA_STALE" Aborted None;
    EndpointStale "ENDPOINT_STALE" Aborted None;
    EndpointUnknown "ENDPOINT_UNKNOWN" NotFound None;
    TransferFailed "TRANSFER_FAILED" FailedPrecondition None;
    SeriesReused "SERIES_REUSED" AlreadyExists None;
    OrderIdReused "ORDER_ID_REUSED" AlreadyExists None;
    PaymentIdReused "PAYMENT_ID_REUSED" AlreadyExists None;
    RefundReused "REFUND_REUSED" AlreadyExists None;
    PolicyVersionReused "POLICY_VERSION_REUSED" AlreadyExists None;
    ReversalReused "REVERSAL_REUSED" AlreadyExists None;
    CorrectionReused "CORRECTION_REUSED" AlreadyExists None;
    DocumentRefReused "DOCUMENT_REF_REUSED" AlreadyExists None;
    SerialKeyReused "SERIAL_KEY_REUSED" AlreadyExists None;
    OtherSerialKey "OTHER_SERIAL_KEY" FailedPrecondition None;
    SerialKeyMissing "SERIAL_KEY_MISSING" FailedPrecondition None;
    FloorRequired "FLOOR_REQUIRED" FailedPrecondition None;
    NewKeyRequired "NEW_KEY_REQUIRED" FailedPrecondition None;
    SeriesUnknown "SERIES_UNKNOWN" NotFound None;
    SeriesClosed "SERIES_CLOSED" FailedPrecondition None;
    SeriesStale "SERIES_STALE" Aborted None;
    SeriesPaused "SERIES_PAUSED" FailedPrecondition None;
    StockExhausted "STOCK_EXHAUSTED" ResourceExhausted None;
    AccountQuotaExceeded "ACCOUNT_QUOTA_EXCEEDED" ResourceExhausted None;
    PortalQuotaExceeded "PORTAL_QUOTA_EXCEEDED" ResourceExhausted None;
    OrderUnknown "ORDER_UNKNOWN" NotFound None;
    RefundUnknown "REFUND_UNKNOWN" NotFound None;
    OrderNotIssued "ORDER_NOT_ISSUED" FailedPrecondition None;
    OrderIssued "ORDER_ISSUED" FailedPrecondition None;
    OrderExpired "ORDER_EXPIRED" FailedPrecondition None;
    OrderVoided "ORDER_VOIDED" FailedPrecondition None;
    OrderStamped "ORDER_STAMPED" FailedPrecondition None;
    OrderExhausted "ORDER_EXHAUSTED" FailedPrecondition None;
    BalanceExhausted "BALANCE_EXHAUSTED" FailedPrecondition None;
    NoReplacement "NO_REPLACEMENT" FailedPrecondition None;
    StampNotOnDocument "STAMP_NOT_ON_DOCUMENT" FailedPrecondition None;
    SealsFull "SEALS_FULL" FailedPrecondition None;
    AttemptStale "ATTEMPT_STALE" Aborted None;
    AttemptOpen "ATTEMPT_OPEN" FailedPrecondition None;
    RefundClaimed "REFUND_CLAIMED" FailedPrecondition None;
    RecoveryOpen "RECOVERY_OPEN" FailedPrecondition None;
    PaymentDisputed "PAYMENT_DISPUTED" FailedPrecondition None;
    RefundNotAutomatic "REFUND_NOT_AUTOMATIC" FailedPrecondition None;
    DailyCapReached "DAILY_CAP_REACHED" FailedPrecondition None;
    VoidWindowClosed "VOID_WINDOW_CLOSED" FailedPrecondition None;
    PaymentNotNamed "PAYMENT_NOT_NAMED" FailedPrecondition None;
    RefundAmountWrong "REFUND_AMOUNT_WRONG" FailedPrecondition None;
    PolicyVersionSkipped "POLICY_VERSION_SKIPPED" FailedPrecondition None;
    PaymentUnknown "PAYMENT_UNKNOWN" NotFound None;
    EntryUnknown "ENTRY_UNKNOWN" NotFound None;
    PaymentReversed "PAYMENT_REVERSED" FailedPrecondition None;
    RefundSettled "REFUND_SETTLED" FailedPrecondition None;
    ReversalTooLarge "REVERSAL_TOO_LARGE" FailedPrecondition None;
    ReversalsFull "REVERSALS_FULL" FailedPrecondition None;
    TransfersFull "TRANSFERS_FULL" FailedPrecondition None;
    CallerUnknown "CALLER_UNKNOWN" FailedPrecondition None;
    ReceiptConflict "RECEIPT_CONFLICT" FailedPrecondition None;
    ApprovalRequired "APPROVAL_REQUIRED" FailedPrecondition None;
    /// The code does not belong to an issued stamp.
    StampUnknown "STAMP_UNKNOWN" NotFound None;
    /// Xendit will not make a payout link.
    GatewayRejected "GATEWAY_REJECTED" FailedPrecondition None;
    // Admin calls.
    AlreadyInitialized "ALREADY_INITIALIZED" FailedPrecondition None;
    MembersInvalid "MEMBERS_INVALID" FailedPrecondition None;
    TargetInUse "TARGET_IN_USE" FailedPrecondition None;
    TargetUnreadable "TARGET_UNREADABLE" FailedPrecondition None;
    NotEligible "NOT_ELIGIBLE" FailedPrecondition None;
    NothingApplied "NOTHING_APPLIED" FailedPrecondition None;
    LogPurged "LOG_PURGED" OutOfRange None;
    PositionGone "POSITION_GONE" OutOfRange None;
    PositionAhead "POSITION_AHEAD" OutOfRange None;
    ListExpired "LIST_EXPIRED" FailedPrecondition None;
    ChangeInProgress "CHANGE_IN_PROGRESS" FailedPrecondition None;
    MemberUnknown "MEMBER_UNKNOWN" NotFound None;
    MembersFull "MEMBERS_FULL" FailedPrecondition None;
    MemberBehind "MEMBER_BEHIND" FailedPrecondition None;
    QuorumAtRisk "QUORUM_AT_RISK" FailedPrecondition None;
    AddressInUse "ADDRESS_IN_USE" FailedPrecondition None;
    MemberRunning "MEMBER_RUNNING" FailedPrecondition None;
    GiveUpRefused "GIVE_UP_REFUSED" FailedPrecondition None;
    LedgersDisagree "LEDGERS_DISAGREE" FailedPrecondition None;
    LevelUnsupported "LEVEL_UNSUPPORTED" FailedPrecondition None;
    KeyUnknown "KEY_UNKNOWN" NotFound None;
    KeyIdReused "KEY_ID_REUSED" AlreadyExists None;
    KeysFull "KEYS_FULL" FailedPrecondition None;
    AccountsOverlap "ACCOUNTS_OVERLAP" FailedPrecondition None;
    // Peer calls.
    SameNode "SAME_NODE" PermissionDenied None;
    OtherCluster "OTHER_CLUSTER" PermissionDenied None;
    PeerRefused "PEER_REFUSED" FailedPrecondition None;
    MemberRemoved "MEMBER_REMOVED" PermissionDenied None;
    DiskCopied "DISK_COPIED" PermissionDenied None;
    TokenRefused "TOKEN_REFUSED" PermissionDenied None;
    // Not executed: retry.
    NoLeader "NO_LEADER" Unavailable Retry;
    LeaderUnreachable "LEADER_UNREACHABLE" Unavailable Retry;
    Overloaded "OVERLOADED" ResourceExhausted Retry;
    DiskLow "DISK_LOW" ResourceExhausted Retry;
    NotInTime "NOT_IN_TIME" DeadlineExceeded Retry;
    Draining "DRAINING" Unavailable Retry;
    LedgerDiffers "LEDGER_DIFFERS" Unavailable Retry;
    CatchingUp "CATCHING_UP" Unavailable Retry;
    NotFinalized "NOT_FINALIZED" Unavailable Retry;
    NotLeader "NOT_LEADER" FailedPrecondition Retry;
    // Temporary refusals by the ledger. The caller only needs to retry.
    TrafficHeld "TRAFFIC_HELD" Unavailable Retry;
    LeaseExhausted "LEASE_EXHAUSTED" Unavailable Retry;
    // May have taken effect.
    OutcomeUnknown "OUTCOME_UNKNOWN" DeadlineExceeded Unknown;
    LeaderChanged "LEADER_CHANGED" Unavailable Unknown;
    SerialKeyMismatch "SERIAL_KEY_MISMATCH" Internal Unknown;
    StorageFailed "STORAGE_FAILED" Internal Unknown;
    NodeStopped "NODE_STOPPED" Unavailable Unknown;
    AccessRevoked "ACCESS_REVOKED" Unauthenticated Unknown;
    GatewayUnavailable "GATEWAY_UNAVAILABLE" Unavailable Unknown;
    InitIncomplete "INIT_INCOMPLETE" Unavailable Unknown;
    FinalizeIncomplete "FINALIZE_INCOMPLETE" Unavailable Unknown;
}

impl Reason {
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.name() == name)
    }
}

/// API error, before it is converted for the wire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub reason: Reason,
    /// Human-readable text: lower case, no full stop.
    pub message: String,
    /// The field that is invalid, or that differs from an earlier request.
    pub field: Option<String>,
    /// Set if the ledger refused the command, or executed it but no response could be built.
    pub receipt: Option<v1::Receipt>,
    /// The leader's id and client address, as far as they are known.
    leader: Option<Box<(u64, Option<String>)>>,
    /// Additional metadata.
    extra_metadata: Vec<(&'static str, String)>,
    /// Kind and name of the resource that is missing or in conflict.
    resource: Option<(&'static str, String)>,
    /// Suggested delay before retrying a call that was not executed.
    retry_delay: Option<Duration>,
}

impl Failure {
    #[must_use]
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        let retry_delay = match (reason, reason.effect()) {
            (Reason::Overloaded, _) => Some(limits::RETRY_DELAY_OVERLOADED),
            (Reason::DiskLow, _) => Some(limits::RETRY_DELAY_DISK_LOW),
            (_, Effect::Retry) => Some(limits::RETRY_DELAY),
            _ => None,
        };
        let message = message.into();
        Self {
            reason,
            message,
            field: None,
            receipt: None,
            leader: None,
            extra_metadata: Vec::new(),
            resource: None,
            retry_delay,
        }
    }

    /// Creates an `INVALID_FIELD` error. `field` is the path on the wire, and `limit` says what is
    /// allowed, such as "must be 1 to 10000, is 0".
    #[must_use]
    pub fn invalid(field: impl Into<String>, limit: impl std::fmt::Display) -> Self {
        let field = field.into();
        Self {
            field: Some(field.clone()),
            ..Self::new(Reason::InvalidField, format!("{field} {limit}"))
        }
    }

    #[must_use]
    pub fn refused(refusal: Refusal, receipt: Option<v1::Receipt>) -> Self {
        let reason = Reason::from_name(refusal.reason())
            .expect("`refusal_keeps_its_name_and_has_no_effect` finds every row");
        Self {
            field: refusal.field().map(str::to_owned),
            receipt,
            ..Self::new(reason, refusal.to_string())
        }
    }

    /// Names the leader, as far as it is known, so that the client can go straight to it.
    #[must_use]
    pub fn with_leader(mut self, id: Option<u64>, address: Option<String>) -> Self {
        self.leader = id.map(|id| Box::new((id, address)));
        self
    }

    /// Records that the command was executed at the position in `receipt`, although its response
    /// could not be built.
    #[must_use]
    pub fn of_executed(mut self, receipt: v1::Receipt) -> Self {
        self.receipt = Some(receipt);
        self
    }

    /// Names the resource concerned. `kind` is a noun from the glossary, such as "order".
    #[must_use]
    pub fn about(mut self, kind: &'static str, name: impl Into<String>) -> Self {
        self.resource = Some((kind, name.into()));
        self
    }

    #[must_use]
    pub fn with(mut self, key: &'static str, value: impl std::fmt::Display) -> Self {
        self.extra_metadata.push((key, value.to_string()));
        self
    }

    /// Overrides the reason's default retry delay.
    #[must_use]
    pub fn with_retry_delay(mut self, delay: Duration) -> Self {
        self.retry_delay = Some(delay);
        self
    }

    /// Returns the `metadata` of `google.rpc.ErrorInfo`.
    fn metadata(&self) -> HashMap<String, String> {
        let mut metadata =
            HashMap::from([("effect".to_owned(), self.reason.effect().name().to_owned())]);
        let mut insert = |key: &str, value: String| drop(metadata.insert(key.to_owned(), value));
        if let Some(field) = &self.field {
            insert("field", field.clone());
        }
        if let Some(receipt) = self.receipt {
            let position = receipt.position.unwrap_or_default();
            insert("log_index", position.log_index.to_string());
            insert("offset", position.offset.to_string());
            insert("replayed", receipt.replayed.to_string());
            insert("term", receipt.term.to_string());
        }
        if let Some((id, address)) = self.leader.as_deref() {
            insert("leader_id", id.to_string());
            address.iter().for_each(|address| insert("leader_address", address.clone()));
        }
        self.extra_metadata.iter().for_each(|(key, value)| insert(key, value.clone()));
        metadata
    }

    /// Converts the error to the status of a whole call.
    #[must_use]
    pub fn status(self) -> Status {
        let mut details =
            ErrorDetails::with_error_info(self.reason.name(), ERROR_DOMAIN, self.metadata());
        if let Some(delay) = self.retry_delay {
            details.set_retry_info(Some(delay));
        }
        if let Some((kind, name)) = &self.resource {
            details.set_resource_info(*kind, name, "", "");
        }
        if let Some(field) = &self.field
            && self.reason == Reason::InvalidField
        {
            // Strip the field's name from the message. The violation has the name separately, and
            // clients would print it twice.
            let limit = self
                .message
                .strip_prefix(field.as_str())
                .map_or(self.message.as_str(), str::trim_start);
            details.add_bad_request_violation(field, limit);
        }
        let mut status = Status::with_error_details(self.reason.code(), self.message, details);
        status
            .metadata_mut()
            .insert(REASON_KEY, tonic::metadata::MetadataValue::from_static(self.reason.name()));
        status
    }

    /// Returns the JSON form of `google.rpc.ErrorInfo`, for use in an HTTP response.
    #[must_use]
    pub fn error_info(&self) -> serde_json::Value {
        serde_json::json!({ "reason": self.reason.name(), "domain": ERROR_DOMAIN, "metadata": self.metadata() })
    }

    /// Converts the error to the result of one command in a batch.
    #[must_use]
    pub fn command_error(&self) -> v1::CommandError {
        let effect = match self.reason.effect() {
            Effect::None => v1::Effect::None,
            Effect::Retry => v1::Effect::Retry,
            Effect::Unknown => v1::Effect::Unknown,
        };
        v1::CommandError {
            code: self.reason.code() as i32,
            reason: self.reason.name().to_owned(),
            message: self.message.clone(),
            effect: effect.into(),
            field: self.field.clone().unwrap_or_default(),
            receipt: self.receipt,
            retry_after_ms: self
                .retry_delay
                .map_or(0, |delay| u32::try_from(delay.as_millis()).unwrap_or(u32::MAX)),
            leader_id: self.leader.as_ref().map_or(0, |leader| leader.0),
            leader_address: self
                .leader
                .as_ref()
                .and_then(|leader| leader.1.clone())
                .unwrap_or_default(),
        }
    }
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Self {
        failure.status()
    }
}

/// Returns the reason in a status's error details, or an empty text if it has none.
#[must_use]
pub fn reason_of(status: &Status) -> String {
    status.get_details_error_info().map(|info| info.reason).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROTO: &str = concat!(
        include_str!("../../../proto/stampede/v1/issuance.proto"),
        include_str!("../../../proto/stampede/v1/documents.proto"),
        include_str!("../../../proto/stampede/v1/payout_links.proto"),
        include_str!("../../../proto/stampede/v1/receipts.proto"),
        include_str!("../../../proto/stampede/v1/stamps.proto"),
        include_str!("../../../proto/stampede/admin/v1/admin.proto"),
        include_str!("../../../proto/stampede/v1/events.proto"),
        include_str!("../../../proto/stampede/admin/v1/endpoints.proto"),
        include_str!("../../../proto/stampede/admin/v1/keys.proto"),
        include_str!("../../../proto/stampede/admin/v1/payments.proto"),
        include_str!("../../../proto/stampede/admin/v1/quotas.proto"),
        include_str!("../../../proto/stampede/admin/v1/refunds.proto"),
        include_str!("../../../proto/stampede/raft/v1/raft.proto"),
    );

    /// Parses the `CODE REASON effect` rows in the proto comments. A row without an effect belongs
    /// to a table whose heading says that there is none.
    fn documented() -> Vec<(&'static str, &'static str, &'static str)> {
        let row = |line: &'static str| {
            let mut words = line.trim().strip_prefix("//")?.split_whitespace();
            let code = words.next()?;
            let reason = words.next()?;
            let effect = words.next().unwrap_or("none");
            let reason = reason.trim_end_matches([':', '.']);
            let is_name = |word: &str| {
                word.len() > 3 && word.chars().all(|c| c.is_ascii_uppercase() || c == '_')
            };
            let effect =
                if ["none", "retry", "unknown"].contains(&effect) { effect } else { "none" };
            (is_name(code) && is_name(reason)).then_some((code, reason, effect))
        };
        PROTO.lines().filter_map(row).collect()
    }

    /// Converts `InvalidArgument` to `INVALID_ARGUMENT`.
    fn written(code: Code) -> String {
        let mut name = String::new();
        for c in format!("{code:?}").chars() {
            if c.is_ascii_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.push(c.to_ascii_uppercase());
        }
        name
    }

    #[test]
    fn reasons_match_the_proto_documentation() {
        let documented = documented();
        for reason in Reason::ALL {
            let name = reason.name();
            let rows: Vec<_> = documented.iter().filter(|row| row.1 == name).collect();
            assert!(!rows.is_empty(), "{name} is not in any table of the proto files");
            for (code, _, effect) in rows {
                assert_eq!(*code, written(reason.code()), "{name}");
                assert_eq!(*effect, reason.effect().name(), "{name}");
            }
        }
        for (_, name, _) in documented {
            assert!(
                Reason::ALL.iter().any(|reason| reason.name() == name),
                "{name} is documented but never returned"
            );
        }
    }

    #[test]
    fn refusal_keeps_its_name_and_has_no_effect() {
        for refusal in Refusal::all("quantity") {
            let failure = Failure::refused(refusal, None);
            // These two refusals are temporary, so the caller should retry.
            let is_retried = matches!(refusal, Refusal::TrafficHeld | Refusal::LeaseExhausted);
            let effect = if is_retried { Effect::Retry } else { Effect::None };
            assert_eq!(failure.reason.name(), refusal.reason());
            assert_eq!(failure.reason.effect(), effect);
            assert_eq!(failure.command_error().field, refusal.field().unwrap_or_default());
            let info = failure.status().get_details_error_info().expect("every error has its info");
            assert_eq!(info.reason, refusal.reason());
            assert_eq!(info.domain, ERROR_DOMAIN);
            assert_eq!(info.metadata["effect"], effect.name());
        }
    }
}
