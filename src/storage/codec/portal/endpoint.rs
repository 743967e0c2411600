//! Encoding of webhook endpoints, and of the commands that change them.

use stampede_domain::LedgerTime;
use stampede_domain::portal::{
    DeliveryProblem, DeliveryProgress, DeliveryReport, Endpoint, EndpointChange, EndpointState,
    EndpointTarget, FailedDelivery, FailureRange, FeedPosition, SecretSeed,
};

use crate::codec::{Spread, Stored, corrupt, required};
use crate::proto::change_endpoint::Change as Kind;
use crate::{StorageError, proto};

encoding!(Endpoint as proto::EndpointRecord, "endpoint record");

stored! {
    Endpoint as proto::EndpointRecord {
        previous_secret with Spread,
        portal,
        version,
        request,
        changed,
        revision,
        state,
        target,
        secret,
        progress: DeliveryProgress { cursor, failures, overflow, problem },
    }
}

impl Spread<proto::EndpointRecord> for Option<(SecretSeed, LedgerTime)> {
    fn spread(&self, record: &mut proto::EndpointRecord) {
        let Some((seed, until)) = self else { return };
        record.previous_secret = seed.store();
        record.previous_secret_until_ms = until.store();
    }

    fn gather(record: &proto::EndpointRecord, what: &str) -> Result<Self, StorageError> {
        let seed: Option<SecretSeed> = load!(what, record.previous_secret)?;
        Ok(seed.map(|seed| (seed, LedgerTime(record.previous_secret_until_ms))))
    }
}

/// Two kinds of change share the command's field for a secret.
impl Spread<proto::ChangeEndpoint> for EndpointChange {
    fn spread(&self, command: &mut proto::ChangeEndpoint) {
        let (kind, secret) = match self {
            Self::Set { target, secret } => (Kind::Set(target.store()), Some(*secret)),
            Self::RotateSecret { secret, overlap_ms } => {
                (Kind::RotateOverlapMs(*overlap_ms), Some(*secret))
            }
            Self::SetState(state) => (Kind::State(state.store()), None),
            Self::Replay(from) => (Kind::Replay(from.store()), None),
            Self::RetryFailures => (Kind::RetryFailures(proto::Done {}), None),
            Self::DiscardFailures => (Kind::DiscardFailures(proto::Done {}), None),
        };
        command.change = Some(kind);
        command.secret = secret.store();
    }

    fn gather(command: &proto::ChangeEndpoint, what: &str) -> Result<Self, StorageError> {
        Ok(match required(what, "change", command.change.as_ref())? {
            Kind::Set(target) => Self::Set {
                target: Stored::load(target, what, "set")?,
                secret: load!(what, command.secret)?,
            },
            Kind::RotateOverlapMs(overlap_ms) => {
                Self::RotateSecret { secret: load!(what, command.secret)?, overlap_ms: *overlap_ms }
            }
            Kind::State(number) => Self::SetState(Stored::load(number, what, "state")?),
            Kind::Replay(from) => Self::Replay(Stored::load(from, what, "replay")?),
            Kind::RetryFailures(_) => Self::RetryFailures,
            Kind::DiscardFailures(_) => Self::DiscardFailures,
        })
    }
}

stored! {
    DeliveryReport as proto::RecordDeliveries {
        cursor,
        failures,
        overflow,
        problem,
    }
}

/// A state is stored as its position in this list, counted from 1.
const STATES: [EndpointState; 4] =
    [EndpointState::Active, EndpointState::Disabled, EndpointState::Gone, EndpointState::Removed];

impl Stored<u32> for EndpointState {
    fn store(&self) -> u32 {
        let found = (1..).zip(STATES).find_map(|(number, it)| (it == *self).then_some(number));
        found.expect("every state is listed")
    }

    fn load(number: &u32, what: &str, _: &str) -> Result<Self, StorageError> {
        let found = (1..).zip(STATES).find_map(|(it, state)| (*number == it).then_some(state));
        found.ok_or_else(|| corrupt(what, format_args!("state {number} is unknown")))
    }
}

stored! {
    EndpointTarget as proto::EndpointTarget {
        url,
        account_prefix,
        allowed_networks,
        ca_pem,
        event_types,
    }
}

stored! {
    SecretSeed as proto::SecretSeed { key: key_check, salt }
}

stored! {
    FeedPosition as proto::FeedPosition { log_index, event }
}

stored! {
    FailedDelivery as proto::FailedDelivery { position, problem, retries, retry_at: retry_at_ms }
}

stored! {
    FailureRange as proto::FailureRange { event_type, first, last, events }
}

impl Stored<proto::FailedDeliveries> for Vec<FailedDelivery> {
    fn store(&self) -> proto::FailedDeliveries {
        proto::FailedDeliveries { failures: self.store() }
    }

    fn load(list: &proto::FailedDeliveries, what: &str, _: &str) -> Result<Self, StorageError> {
        load!(what, list.failures)
    }
}

never_missing!(Vec<FailedDelivery> as proto::FailedDeliveries);

impl Stored<u32> for DeliveryProblem {
    fn store(&self) -> u32 {
        match *self {
            Self::TimedOut => 1,
            Self::Unreachable => 2,
            Self::AddressNotAllowed => 3,
            Self::NotConfigured => 4,
            Self::Status(status) => status.into(),
        }
    }

    fn load(code: &u32, what: &str, _: &str) -> Result<Self, StorageError> {
        Ok(match u16::try_from(*code) {
            Ok(1) => Self::TimedOut,
            Ok(2) => Self::Unreachable,
            Ok(3) => Self::AddressNotAllowed,
            Ok(4) => Self::NotConfigured,
            Ok(status @ 100..=999) => Self::Status(status),
            _ => return Err(corrupt(what, format_args!("problem {code} is unknown"))),
        })
    }
}
