//! Line format of an audit export: a log entry's commands and outcomes as JSON, plus the stored
//! bytes from which the hash chain is computed.
//!
//! Every other field is derived from `record`, so a line is genuine if rendering its own record
//! gives the same members and values. For the same reason, the rendering must never change.

use serde::{Serialize, Serializer};
use serde_json::{Map, Value, json};
use stampede_domain::access::AccessChange;
use stampede_domain::access::life_cycle::LifeCycleChange;
use stampede_domain::cluster::{ClusterCommand, ClusterOutcome};
use stampede_domain::series::SeriesTerms;
use stampede_domain::{Action, Caller, Outcome, PaymentOutcome, SerialRange};
use stampede_storage::StorageError;
use stampede_storage::audit::{AuditBody, AuditHash, AuditRecord, AuditedCommand};
use stampede_storage::codec::decode_audit_record;

use super::{documents, money, portals, recovery, refunds};

/// The members of a line, in the alphabetical order that the format has.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<Value>,
    #[serde(serialize_with = "serialize_commands")]
    commands: &'a [AuditedCommand],
    index: u64,
    ledger_time_ms: u64,
    name: String,
    previous: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    proposed_at_ms: Option<u64>,
    record: String,
    term: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    voters: Option<Value>,
}

/// Writes one command at a time, so that a batch's JSON values are never in memory together.
fn serialize_commands<S: Serializer>(all: &[AuditedCommand], out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq((0..).zip(all).map(|(offset, audited)| command(offset, audited)))
}

/// Renders a record as one line, without the line break.
pub fn render_line(record: &[u8]) -> Result<String, StorageError> {
    Ok(render_decoded(record, &decode_audit_record(record)?))
}

/// Like [`render_line`], for a record that is already `decoded`.
pub(super) fn render_decoded(record: &[u8], decoded: &AuditRecord) -> String {
    // `hex::encode` is slower, because it appends one character at a time.
    let mut digits = vec![0; 2 * record.len()];
    hex::encode_to_slice(record, &mut digits).expect("each byte has two digits");

    let mut line = Line {
        cluster: None,
        commands: decoded.body.commands(),
        index: decoded.position.index,
        ledger_time_ms: decoded.ledger_time.0,
        name: AuditHash::of(record).to_string(),
        previous: decoded.previous.to_string(),
        proposed_at_ms: None,
        record: String::from_utf8(digits).expect("digits are ASCII"),
        term: decoded.position.term,
        voters: None,
    };
    match &decoded.body {
        AuditBody::Commands { batch, cluster, .. } => {
            line.proposed_at_ms = Some(batch.proposed_at.0);
            if let (Some(command), Some(outcome)) = (batch.cluster, *cluster) {
                line.cluster = Some(cluster_fields(command, outcome));
            }
        }
        AuditBody::Membership(membership) => {
            let voters = membership.voter_sets.iter().map(|set| json!(set.node_ids));
            line.voters = Some(voters.collect());
        }
        AuditBody::Blank => {}
    }
    serde_json::to_string(&line).expect("every key is a string")
}

/// Returns the record of a line that is byte for byte the rendering of that record. This needs no
/// JSON parser, because all lines but those of memberships end in `"record":"…","term":N}`.
pub(super) fn parse_unchanged(line: &[u8]) -> Option<(Vec<u8>, AuditRecord)> {
    let digits = line.rsplit(|byte| *byte == b'"').nth(3)?;
    let mut record = vec![0; digits.len() / 2];
    hex::decode_to_slice(digits, &mut record).ok()?;

    let decoded = decode_audit_record(&record).ok()?;
    (render_decoded(&record, &decoded).as_bytes() == line).then_some((record, decoded))
}

/// Reason why no record could be read from a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LineError {
    /// The line is truncated.
    Truncated,
    Malformed,
}

/// Extracts the stored bytes from a line.
pub(super) fn parse_record(line: &[u8]) -> Result<Vec<u8>, LineError> {
    let parsed = serde_json::from_slice::<Value>(line);
    let is_begun = line.trim_ascii_start().starts_with(b"{");
    let parsed = parsed.map_err(|error| {
        if error.is_eof() && is_begun { LineError::Truncated } else { LineError::Malformed }
    })?;
    let record = parsed.get("record").and_then(Value::as_str).ok_or(LineError::Malformed)?;
    hex::decode(record).map_err(|_| LineError::Malformed)
}

/// Renders a cluster command, which controls access or the feature level. It never includes the
/// secret of a token or of a key.
fn cluster_fields(command: ClusterCommand, outcome: ClusterOutcome) -> Value {
    let mut fields = match command {
        ClusterCommand::IssueToken { token, valid_for_ms, .. } => {
            json!({ "command": "ISSUE_TOKEN", "token": hex::encode(token), "valid_for_ms": valid_for_ms })
        }
        ClusterCommand::AdmitNode { token, joiner } => {
            json!({ "command": "ADMIT_NODE", "token": hex::encode(token), "joiner": hex::encode(joiner) })
        }
        ClusterCommand::RaiseLevel { level } => {
            json!({ "command": "RAISE_LEVEL", "level": level.0 })
        }
        ClusterCommand::ChangeAccess { change, .. } => access_fields(&change),
        ClusterCommand::RecordRequest { request, .. } => {
            json!({ "command": "RECORD_REQUEST", "request": request.as_str() })
        }
    };
    if let Some(caller) = command.caller() {
        fields["caller"] = caller_fields(caller);
    }
    match outcome {
        ClusterOutcome::TokenIssued { expires_at } => fields["expires_at_ms"] = json!(expires_at.0),
        ClusterOutcome::NodeAdmitted { node_id } => fields["node_id"] = json!(node_id),
        ClusterOutcome::LevelRaised { level } => fields["level_in_force"] = json!(level.0),
        ClusterOutcome::Refused(refusal) => fields["refused"] = json!(refusal.name()),
        ClusterOutcome::Done => {}
    }
    fields
}

fn access_fields(change: &AccessChange) -> Value {
    match change {
        AccessChange::CreateKey { id, holder, .. } => {
            json!({ "command": "CREATE_KEY", "key_id": hex::encode(id), "holder": caller_fields(holder) })
        }
        AccessChange::RevokeKey { id } => {
            json!({ "command": "REVOKE_KEY", "key_id": hex::encode(id) })
        }
        AccessChange::RevokeCertificate { public_key, revoked } => {
            json!({ "command": "REVOKE_CERTIFICATE", "public_key": hex::encode(public_key), "holder": caller_fields(&revoked.holder) })
        }
        AccessChange::LifeCycle(LifeCycleChange::CreateExpiringKey {
            id,
            holder,
            expires_at,
            ..
        }) => {
            json!({ "command": "CREATE_KEY", "key_id": hex::encode(id), "holder": caller_fields(holder), "expires_at_ms": expires_at.0 })
        }
        AccessChange::LifeCycle(LifeCycleChange::RecordKeyUse { id, at }) => {
            json!({ "command": "RECORD_KEY_USE", "key_id": hex::encode(id), "used_at_ms": at.0 })
        }
        AccessChange::LifeCycle(LifeCycleChange::RecordCertificateUse { public_key, seen }) => {
            json!({
                "command": "RECORD_CERTIFICATE_USE",
                "public_key": hex::encode(public_key),
                "holder": caller_fields(&seen.holder),
                "valid_from_ms": seen.valid_from.0,
                "expires_at_ms": seen.expires_at.0,
                "used_at_ms": seen.last_used_at.0,
            })
        }
        AccessChange::LifeCycle(LifeCycleChange::RevokeName(revoked)) => {
            let (role, name) = revoked.role_and_name();
            json!({
                "command": "REVOKE_NAME",
                "holder": { "role": role, "name": name },
                "valid_from_until_ms": revoked.valid_from_until.0,
            })
        }
        AccessChange::NodeKey(change) => {
            let public_key = hex::encode(change.public_key);
            let expires_at = change.expires_at.0;
            match change.presented_by {
                Some(node) => {
                    json!({ "command": "RECORD_NODE_KEY", "node_id": node, "public_key": public_key, "expires_at_ms": expires_at })
                }
                None => {
                    json!({ "command": "REVOKE_NODE_KEY", "public_key": public_key, "expires_at_ms": expires_at })
                }
            }
        }
    }
}

fn caller_fields(caller: &Caller) -> Value {
    let mut fields = json!({ "role": caller.role.name(), "name": caller.name(), "credential": caller.credential.name() });
    if let Some(prefix) = caller.accounts() {
        fields["accounts"] = json!(prefix);
    }
    if let Some(id) = caller.credential_id() {
        fields["credential_id"] = json!(hex::encode(id));
    }
    fields
}

fn command(offset: u32, audited: &AuditedCommand) -> Value {
    let mut fields = action_fields(&audited.command.action);
    fields.insert("offset".into(), json!(offset));
    if let Some(caller) = &audited.command.caller {
        fields.insert("caller".into(), caller_fields(caller));
    }
    if let Some(drill) = audited.command.drill {
        fields.insert("drill".into(), json!(drill.to_string()));
    }
    let (outcome, more) = outcome_fields(&audited.reply.outcome);
    fields.insert("outcome".into(), json!(outcome));
    fields.extend(more);
    if audited.reply.replayed {
        fields.insert("first_executed_at".into(), json!(audited.reply.place.to_string()));
    }
    if !audited.expired.is_empty() {
        fields.insert(
            "expired".into(),
            audited.expired.iter().map(|id| json!(id.to_string())).collect(),
        );
    }
    Value::Object(fields)
}

fn action_fields(action: &Action) -> Map<String, Value> {
    object(match action {
        Action::OpenSeries(terms) => open_series(terms),
        Action::PlaceOrder { order, account, series, quantity } => json!({
            "command": "PLACE_ORDER",
            "order_id": order.to_string(),
            "account_id": account.as_str(),
            "series": series.as_str(),
            "quantity": quantity.get(),
        }),
        Action::RecordPayment(report) => money::payment(report, !report.details.is_empty()),
        Action::ReversePayment { payment, reference, kind, amount } => {
            money::reverse(payment, reference, *kind, *amount)
        }
        Action::CorrectEntry { payment, entry, reason } => money::correct(payment, *entry, reason),
        Action::AllowEntry { payment, entry } => money::allow(payment, *entry),
        Action::CancelOrder { order } => {
            json!({"command": "CANCEL_ORDER", "order_id": order.to_string()})
        }
        Action::VoidOrder { order, paid_by, is_seller_fault } => {
            let name = if *is_seller_fault { "VOID_FOR_SELLER_FAULT" } else { "VOID_ORDER" };
            let mut fields = json!({"command": name, "order_id": order.to_string()});
            if let Some(paid_by) = paid_by {
                fields["paid_by"] = json!(paid_by.to_string());
            }
            fields
        }
        Action::StampDocument { source, document, reference } => {
            documents::with_reference(documents::stamp(source, *document), *reference)
        }
        Action::RecordSeal(sealed) => documents::seal("RECORD_SEAL", sealed),
        Action::SettleRefund { payment, amount, reference } => json!({
            "command": "SETTLE_REFUND",
            "payment": payment.to_string(),
            "paid_out_idr": amount.as_idr(),
            "reference": reference.as_str(),
        }),
        Action::SetSeriesState(change) => json!({
            "command": "SET_SERIES_STATE",
            "series": change.series.as_str(),
            "state": change.state.name(),
            "version": change.version,
        }),
        Action::SetPolicy(terms) => json!({
            "command": "SET_POLICY",
            "version": terms.version(),
            "void_refund_percent": terms.void_refund_percent().get(),
            "void_window_ms": terms.void_window_ms(),
        }),
        Action::Recovery(command) => recovery::command(command),
        Action::Portal(command) => portals::command(command),
        Action::Refund(command) => refunds::command(command),
        Action::SetRefundPolicy(policy) => refunds::set_policy(policy),
        Action::HoldOrders { order, for_ms } => {
            let order = order.map(|order| order.to_string());
            json!({"command": "HOLD_ORDERS", "order_id": order, "for_ms": for_ms})
        }
        Action::ExpireOrders { limit } => json!({"command": "EXPIRE_ORDERS", "limit": limit}),
        Action::RecordRestore { old_cluster, at_ms } => json!({
            "command": "RECORD_RESTORE",
            "old_cluster_id": uuid::Uuid::from_bytes(*old_cluster).to_string(),
            "restored_at_ms": at_ms,
        }),
        Action::SkipSerials { series, floor } => {
            json!({"command": "SKIP_SERIALS", "series": series.as_str(), "floor": floor})
        }
        Action::RotateSerialKey { from, to } => {
            json!({"command": "ROTATE_SERIAL_KEY", "from_key_check": hex::encode(from), "to_key_check": hex::encode(to)})
        }
    })
}

fn open_series(terms: &SeriesTerms) -> Value {
    let mut fields = json!({
        "command": "OPEN_SERIES",
        "series": terms.code().as_str(),
        "first_number": terms.first_number().get(),
        "capacity": terms.capacity(),
        "face_value_idr": terms.face_value().as_idr(),
        "payment_window_ms": terms.payment_window_ms(),
        "key_check": hex::encode(terms.key_check()),
    });
    if let Some(origin) = terms.origin() {
        fields["origin"] = json!(uuid::Uuid::from_bytes(origin).to_string());
    }
    if let Some(floor) = terms.floor() {
        fields["floor"] = json!(floor);
    }
    fields
}

pub(super) fn outcome_fields(outcome: &Outcome) -> (&'static str, Map<String, Value>) {
    let (name, more) = match outcome {
        Outcome::SeriesOpened => ("SERIES_OPENED", json!({})),
        Outcome::OrderPlaced { amount, expires_at } => {
            ("ORDER_PLACED", json!({"amount_idr": amount.as_idr(), "expires_at_ms": expires_at.0}))
        }
        Outcome::PaymentRecorded(PaymentOutcome::Applied(serials)) => {
            ("ISSUED", serial_fields(serials))
        }
        Outcome::PaymentRecorded(PaymentOutcome::OrderUnknown) => {
            ("REFUND_DUE_ORDER_UNKNOWN", json!({}))
        }
        Outcome::PaymentRecorded(PaymentOutcome::OrderCancelled) => {
            ("REFUND_DUE_ORDER_CANCELLED", json!({}))
        }
        Outcome::PaymentRecorded(PaymentOutcome::OrderVoided) => {
            ("REFUND_DUE_ORDER_VOIDED", json!({}))
        }
        Outcome::PaymentRecorded(PaymentOutcome::AlreadyPaid) => {
            ("REFUND_DUE_ALREADY_PAID", json!({}))
        }
        Outcome::PaymentRecorded(PaymentOutcome::WrongAmount) => {
            ("REFUND_DUE_WRONG_AMOUNT", json!({}))
        }
        Outcome::PaymentRecorded(PaymentOutcome::NoStock) => ("REFUND_DUE_NO_STOCK", json!({})),
        Outcome::OrderCancelled => ("ORDER_CANCELLED", json!({})),
        Outcome::OrderVoided { refund } => {
            ("ORDER_VOIDED", json!({"refund_due_idr": refund.as_idr()}))
        }
        Outcome::DocumentStamped { series, number } => {
            ("DOCUMENT_STAMPED", json!({"series": series.as_str(), "number": number.get()}))
        }
        Outcome::StampedFromAccount { order, series, number } => (
            "DOCUMENT_STAMPED",
            json!({"order_id": order.to_string(), "series": series.as_str(), "number": number.get()}),
        ),
        Outcome::SealRecorded { count } => ("SEAL_RECORDED", json!({"count": count})),
        Outcome::PortalUpdated => ("PORTAL_UPDATED", json!({})),
        Outcome::RefundSettled => ("REFUND_SETTLED", json!({})),
        Outcome::PaymentReversed(reversed) => ("REVERSAL_RECORDED", money::reversed(reversed)),
        Outcome::EntryCorrected(correction) => money::corrected(correction),
        Outcome::Recovery(outcome) => recovery::outcome(outcome),
        Outcome::Refund(outcome) => refunds::outcome(outcome),
        Outcome::PolicySet => ("POLICY_SET", json!({})),
        Outcome::OrdersExpired { count } => ("ORDERS_EXPIRED", json!({"count": count})),
        Outcome::RestoreRecorded => ("RESTORE_RECORDED", json!({})),
        Outcome::SerialsSkipped(gap) => {
            ("SERIALS_SKIPPED", json!({"first_number": gap.first, "end_number": gap.end}))
        }
        Outcome::SeriesStateSet => ("SERIES_STATE_SET", json!({})),
        Outcome::SerialKeyRotated => ("SERIAL_KEY_ROTATED", json!({})),
        Outcome::Refused(refusal) => {
            let field =
                refusal.field().map_or(json!({}), |field| json!({"differing_field": field}));
            (refusal.reason(), field)
        }
    };
    (name, object(more))
}

pub(super) fn serial_fields(serials: &SerialRange) -> Value {
    json!({"series": serials.series.as_str(), "first_number": serials.first.get(), "stamps": serials.quantity.get()})
}

fn object(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(object) => object,
        other => unreachable!("expected a JSON object, got {other}"),
    }
}
