//! Encoding of webhook endpoints, and of the commands that change them.

use bytes::Bytes;
use stampede_domain::LedgerTime;
use stampede_domain::portal::{
    DeliveryProblem, DeliveryProgress, DeliveryReport, Endpoint, EndpointChange, EndpointState,
    EndpointTarget, FailedDelivery, FailureRange, FeedPosition, PortalCommand, PortalName,
    SecretSeed,
};

use crate::codec::{
    Encoding, append, checked, corrupt, fixed_bytes, message, place, place_to_proto, required,
};
use crate::proto::change_endpoint::Change as Kind;
use crate::{StorageError, proto};

/// A state is stored as its position in this list, counted from 1.
const STATES: [EndpointState; 4] =
    [EndpointState::Active, EndpointState::Disabled, EndpointState::Gone, EndpointState::Removed];

pub(super) fn change_to_proto(
    version: u32,
    request: [u8; 16],
    change: &EndpointChange,
) -> proto::ChangeEndpoint {
    let (kind, secret) = match change {
        EndpointChange::Set { target, secret } => {
            (Kind::Set(target_to_proto(target)), Some(*secret))
        }
        EndpointChange::RotateSecret { secret, overlap_ms } => {
            (Kind::RotateOverlapMs(*overlap_ms), Some(*secret))
        }
        EndpointChange::SetState(state) => (Kind::State(state_to_proto(*state)), None),
        EndpointChange::Replay(from) => (Kind::Replay(position_to_proto(*from)), None),
        EndpointChange::RetryFailures => (Kind::RetryFailures(proto::Done {}), None),
        EndpointChange::DiscardFailures => (Kind::DiscardFailures(proto::Done {}), None),
    };
    let request = Bytes::copy_from_slice(&request);
    proto::ChangeEndpoint {
        version,
        request,
        secret: secret.map(seed_to_proto),
        change: Some(kind),
    }
}

pub(super) fn change_from_proto(
    portal: PortalName,
    command: &proto::ChangeEndpoint,
) -> Result<PortalCommand, StorageError> {
    let what = "endpoint command";
    let secret = || seed(what, required(what, "secret", command.secret.as_ref())?);
    let change = match required(what, "change", command.change.as_ref())? {
        Kind::Set(set) => EndpointChange::Set { target: target(set.clone()), secret: secret()? },
        Kind::RotateOverlapMs(overlap_ms) => {
            EndpointChange::RotateSecret { secret: secret()?, overlap_ms: *overlap_ms }
        }
        Kind::State(number) => EndpointChange::SetState(state(what, *number)?),
        Kind::Replay(from) => EndpointChange::Replay(position(what, Some(*from))?),
        Kind::RetryFailures(_) => EndpointChange::RetryFailures,
        Kind::DiscardFailures(_) => EndpointChange::DiscardFailures,
    };
    let request = fixed_bytes(what, "request", &command.request)?;
    Ok(PortalCommand::ChangeEndpoint { portal, version: command.version, request, change })
}

pub(super) fn report_to_proto(revision: u64, report: &DeliveryReport) -> proto::RecordDeliveries {
    proto::RecordDeliveries {
        revision,
        cursor: Some(position_to_proto(report.cursor)),
        failures: report.failures.as_deref().map(failures_to_proto),
        overflow: report.overflow.iter().map(range_to_proto).collect(),
        problem: report.problem.map(problem_to_proto),
    }
}

pub(super) fn report_from_proto(
    portal: PortalName,
    command: &proto::RecordDeliveries,
) -> Result<PortalCommand, StorageError> {
    let what = "delivery command";
    let report = DeliveryReport {
        cursor: position(what, command.cursor)?,
        failures: command.failures.as_ref().map(|list| failures(what, list)).transpose()?,
        overflow: overflow(what, &command.overflow)?,
        problem: command.problem.map(|code| problem(what, code)).transpose()?,
    };
    Ok(PortalCommand::RecordDeliveries { portal, revision: command.revision, report })
}

impl Encoding for Endpoint {
    fn write(&self, bytes: &mut Vec<u8>) {
        let record = proto::EndpointRecord {
            portal: self.portal.to_string(),
            version: self.version,
            request: Bytes::copy_from_slice(&self.request),
            changed: Some(place_to_proto(self.changed)),
            revision: self.revision,
            state: state_to_proto(self.state),
            target: Some(target_to_proto(&self.target)),
            secret: Some(seed_to_proto(self.secret)),
            previous_secret: self.previous_secret.map(|(seed, _)| seed_to_proto(seed)),
            previous_secret_until_ms: self.previous_secret.map_or(0, |(_, until)| until.0),
            cursor: Some(position_to_proto(self.progress.cursor)),
            failures: Some(failures_to_proto(&self.progress.failures)),
            overflow: self.progress.overflow.iter().map(range_to_proto).collect(),
            problem: self.progress.problem.map(problem_to_proto),
        };
        append(bytes, &record);
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "endpoint record";
        let record: proto::EndpointRecord = message(what, bytes)?;
        let previous =
            record.previous_secret.as_ref().map(|previous| seed(what, previous)).transpose()?;
        Ok(Endpoint {
            portal: checked(what, "portal", PortalName::new(&record.portal))?,
            version: record.version,
            request: fixed_bytes(what, "request", &record.request)?,
            changed: place(what, "changed", record.changed)?,
            revision: record.revision,
            state: state(what, record.state)?,
            target: target(required(what, "target", record.target)?),
            secret: seed(what, &required(what, "secret", record.secret)?)?,
            previous_secret: previous
                .map(|seed| (seed, LedgerTime(record.previous_secret_until_ms))),
            progress: DeliveryProgress {
                cursor: position(what, record.cursor)?,
                failures: failures(what, &required(what, "failures", record.failures)?)?,
                overflow: overflow(what, &record.overflow)?,
                problem: record.problem.map(|code| problem(what, code)).transpose()?,
            },
        })
    }
}

fn state_to_proto(state: EndpointState) -> u32 {
    (1..)
        .zip(STATES)
        .find_map(|(number, listed)| (listed == state).then_some(number))
        .expect("every state is listed")
}

fn state(what: &str, number: u32) -> Result<EndpointState, StorageError> {
    let found = (1..).zip(STATES).find_map(|(listed, state)| (listed == number).then_some(state));
    found.ok_or_else(|| corrupt(what, format_args!("state {number} is unknown")))
}

fn target_to_proto(target: &EndpointTarget) -> proto::EndpointTarget {
    let EndpointTarget { url, account_prefix, allowed_networks, ca_pem, event_types } =
        target.clone();
    proto::EndpointTarget { url, account_prefix, allowed_networks, ca_pem, event_types }
}

fn target(stored: proto::EndpointTarget) -> EndpointTarget {
    let proto::EndpointTarget { url, account_prefix, allowed_networks, ca_pem, event_types } =
        stored;
    EndpointTarget { url, account_prefix, allowed_networks, ca_pem, event_types }
}

fn seed_to_proto(seed: SecretSeed) -> proto::SecretSeed {
    proto::SecretSeed {
        key_check: Bytes::copy_from_slice(&seed.key),
        salt: Bytes::copy_from_slice(&seed.salt),
    }
}

fn seed(what: &str, seed: &proto::SecretSeed) -> Result<SecretSeed, StorageError> {
    Ok(SecretSeed {
        key: fixed_bytes(what, "key_check", &seed.key_check)?,
        salt: fixed_bytes(what, "salt", &seed.salt)?,
    })
}

const fn position_to_proto(FeedPosition { log_index, event }: FeedPosition) -> proto::FeedPosition {
    proto::FeedPosition { log_index, event }
}

fn position(
    what: &str,
    position: Option<proto::FeedPosition>,
) -> Result<FeedPosition, StorageError> {
    required(what, "position", position)
        .map(|proto::FeedPosition { log_index, event }| FeedPosition { log_index, event })
}

fn failure_to_proto(failure: &FailedDelivery) -> proto::FailedDelivery {
    proto::FailedDelivery {
        position: Some(position_to_proto(failure.position)),
        problem: problem_to_proto(failure.problem),
        retries: failure.retries,
        retry_at_ms: failure.retry_at.map(|at| at.0),
    }
}

fn failure(what: &str, stored: &proto::FailedDelivery) -> Result<FailedDelivery, StorageError> {
    Ok(FailedDelivery {
        position: position(what, stored.position)?,
        problem: problem(what, stored.problem)?,
        retries: stored.retries,
        retry_at: stored.retry_at_ms.map(LedgerTime),
    })
}

fn failures_to_proto(failures: &[FailedDelivery]) -> proto::FailedDeliveries {
    proto::FailedDeliveries { failures: failures.iter().map(failure_to_proto).collect() }
}

fn failures(
    what: &str,
    list: &proto::FailedDeliveries,
) -> Result<Vec<FailedDelivery>, StorageError> {
    list.failures.iter().map(|stored| failure(what, stored)).collect()
}

fn range_to_proto(range: &FailureRange) -> proto::FailureRange {
    proto::FailureRange {
        event_type: range.event_type.clone(),
        first: Some(failure_to_proto(&range.first)),
        last: Some(position_to_proto(range.last)),
        events: range.events,
    }
}

fn overflow(what: &str, ranges: &[proto::FailureRange]) -> Result<Vec<FailureRange>, StorageError> {
    let read = |range: &proto::FailureRange| {
        Ok(FailureRange {
            event_type: range.event_type.clone(),
            first: failure(what, required(what, "first", range.first.as_ref())?)?,
            last: position(what, range.last)?,
            events: range.events,
        })
    };
    ranges.iter().map(read).collect()
}

fn problem_to_proto(problem: DeliveryProblem) -> u32 {
    match problem {
        DeliveryProblem::TimedOut => 1,
        DeliveryProblem::Unreachable => 2,
        DeliveryProblem::AddressNotAllowed => 3,
        DeliveryProblem::NotConfigured => 4,
        DeliveryProblem::Status(status) => status.into(),
    }
}

fn problem(what: &str, code: u32) -> Result<DeliveryProblem, StorageError> {
    Ok(match u16::try_from(code) {
        Ok(1) => DeliveryProblem::TimedOut,
        Ok(2) => DeliveryProblem::Unreachable,
        Ok(3) => DeliveryProblem::AddressNotAllowed,
        Ok(4) => DeliveryProblem::NotConfigured,
        Ok(status @ 100..=999) => DeliveryProblem::Status(status),
        _ => return Err(corrupt(what, format_args!("problem {code} is unknown"))),
    })
}
