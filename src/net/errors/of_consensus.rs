//! Conversion of the errors of consensus to API errors.

use stampede_consensus::repair::give_up::GiveUpError;
use stampede_consensus::{
    InitError, MemberError, PeerError, ReadError, RetryReason, SnapshotError, SubmitError,
    TransferError, UnknownReason,
};
use stampede_domain::access::AccessRefusal;
use stampede_domain::cluster::ClusterRefusal;

use super::{Failure, Reason};

impl From<RetryReason> for Reason {
    fn from(reason: RetryReason) -> Self {
        match reason {
            RetryReason::NoLeader => Self::NoLeader,
            RetryReason::LeaderUnreachable => Self::LeaderUnreachable,
            RetryReason::Overloaded => Self::Overloaded,
            RetryReason::DiskLow => Self::DiskLow,
            RetryReason::NotInTime => Self::NotInTime,
            RetryReason::Draining => Self::Draining,
            RetryReason::LedgerDiffers => Self::LedgerDiffers,
            RetryReason::NotFinalized => Self::NotFinalized,
            RetryReason::CatchingUp => Self::CatchingUp,
        }
    }
}

impl From<&SubmitError> for Failure {
    fn from(error: &SubmitError) -> Self {
        let reason = match error {
            SubmitError::Retry { reason, .. } => (*reason).into(),
            SubmitError::Unknown { reason: UnknownReason::Deadline, .. } => Reason::OutcomeUnknown,
            SubmitError::Unknown { reason: UnknownReason::LeaderChanged, .. } => {
                Reason::LeaderChanged
            }
            SubmitError::LevelTooLow(_) => Reason::LevelTooLow,
            SubmitError::Stopped(_) => Reason::NodeStopped,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<&ReadError> for Failure {
    fn from(error: &ReadError) -> Self {
        let reason = match error {
            ReadError::Retry { reason, .. } => (*reason).into(),
            ReadError::Stopped(_) => Reason::NodeStopped,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<InitError> for Failure {
    fn from(error: InitError) -> Self {
        let reason = match &error {
            InitError::AlreadyInitialized => Reason::AlreadyInitialized,
            // Every member has already joined the cluster, so `Init` has partly taken effect.
            InitError::Members(_) => Reason::InitIncomplete,
            InitError::Stopped(_) => Reason::NodeStopped,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<TransferError> for Failure {
    fn from(error: TransferError) -> Self {
        let reason = match &error {
            TransferError::NotLeader { .. } => Reason::NotLeader,
            TransferError::NotEligible(_) => Reason::NotEligible,
            TransferError::Deadline => Reason::OutcomeUnknown,
            TransferError::Stopped(_) => Reason::NodeStopped,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<GiveUpError> for Failure {
    fn from(error: GiveUpError) -> Self {
        let reason = match &error {
            GiveUpError::Unknown(_) => Reason::MemberUnknown,
            GiveUpError::AskOther(_) => Reason::NoLeader,
            GiveUpError::Responds(_)
            | GiveUpError::NotNeeded
            | GiveUpError::NoMajority
            | GiveUpError::AlsoAbsent(_)
            | GiveUpError::HistoryLost
            | GiveUpError::Halted => Reason::GiveUpRefused,
            GiveUpError::Storage(_) => Reason::StorageFailed,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<MemberError> for Failure {
    fn from(error: MemberError) -> Self {
        let reason = match &error {
            MemberError::NotLeader { .. } => Reason::NotLeader,
            MemberError::InProgress(_) => Reason::ChangeInProgress,
            MemberError::Unknown(_) => Reason::MemberUnknown,
            MemberError::Full(_) | MemberError::Token(ClusterRefusal::TokensFull) => {
                Reason::MembersFull
            }
            MemberError::Behind { .. } | MemberError::Silent(_) => Reason::MemberBehind,
            MemberError::QuorumAtRisk(_) => Reason::QuorumAtRisk,
            MemberError::AddressInUse { .. } => Reason::AddressInUse,
            MemberError::Running { .. } => Reason::MemberRunning,
            MemberError::LevelTooLow(_) => Reason::LevelTooLow,
            MemberError::Token(ClusterRefusal::Access(AccessRefusal::KeyUnknown)) => {
                Reason::KeyUnknown
            }
            MemberError::Token(ClusterRefusal::Access(AccessRefusal::KeyIdReused)) => {
                Reason::KeyIdReused
            }
            MemberError::Token(ClusterRefusal::Access(AccessRefusal::KeysFull)) => Reason::KeysFull,
            MemberError::Token(_) => Reason::TokenRefused,
            MemberError::LedgersDisagree => Reason::LedgersDisagree,
            MemberError::LevelUnsupported(_) => Reason::LevelUnsupported,
            MemberError::FinalizeIncomplete(_) => Reason::FinalizeIncomplete,
            MemberError::Deadline => Reason::OutcomeUnknown,
            MemberError::LeaderChanged => Reason::LeaderChanged,
            MemberError::Stopped(_) => Reason::NodeStopped,
        };
        let failure = Self::new(reason, error.to_string());
        match error {
            MemberError::Behind { lag, .. } => failure.with("lag", lag),
            _ => failure,
        }
    }
}

impl From<SnapshotError> for Failure {
    fn from(error: SnapshotError) -> Self {
        let reason = match &error {
            SnapshotError::Deadline => Reason::OutcomeUnknown,
            SnapshotError::NothingApplied => Reason::NothingApplied,
            SnapshotError::Stopped(_) => Reason::NodeStopped,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<PeerError> for Failure {
    fn from(error: PeerError) -> Self {
        let reason = match &error {
            PeerError::Refused(_) => Reason::PeerRefused,
            PeerError::Unknown(_) => Reason::LeaderChanged,
            PeerError::Stopped(_) => Reason::NodeStopped,
        };
        Self::new(reason, error.to_string())
    }
}
