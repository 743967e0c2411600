//! Fault effects, and the exclusion groups that decide which faults may overlap.

/// The effect of a fault, and how it is undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultEffect {
    /// Terminates processes, then restarts them.
    Ends,
    /// Pauses processes, then resumes them.
    Pauses,
    /// Partitions nodes. Traffic is either held until the heal or dropped.
    Cuts,
    /// Resets the connections between nodes, which then reconnect.
    Resets,
    /// Delays traffic between nodes.
    Slows,
    /// Drops packets between nodes.
    LosesPackets,
    /// Corrupts packets between nodes.
    CorruptsPackets,
    /// Kills processes and discards their unsynced writes, then restarts them.
    CutsPower,
    /// Freezes disks, then thaws them.
    StallsDisks,
    /// Fails every disk access, so that processes exit. They restart once the disks work again.
    FailsDisks,
    /// Fills disks, so that processes exit. They restart once there is free space.
    FillsDisks,
    /// Takes free disk space below the minimum, then restores it.
    LowersDisks,
    /// Skews clocks, then corrects them.
    WrongsClocks,
    /// Corrupts files while processes are down. The tool restores them unless the node repairs
    /// itself.
    Damages,
    /// Wipes disks while processes are down. Each node rejoins as a new member.
    LosesDisks,
    /// Aborts processes at a crash point, then restarts them.
    Crashes,
    /// Aborts processes at each step of a snapshot install, then restarts them.
    InterruptsInstalls,
    /// Kills processes during a leadership transfer, then restarts them.
    EndsHandovers,
    /// Throttles the CPU of processes, then lifts the limit.
    LimitsCpu,
    /// Limits the memory of processes. Any that the kernel kills restart once the limit is lifted.
    LimitsMemory,
    /// Exhausts the file descriptors of processes. Any that exit restart once the limit is lifted.
    LimitsDescriptors,
    /// Alternately freezes and thaws disks.
    SlowsDisks,
    /// Kills processes, and restarts them on a log whose last write is torn.
    TearsLogs,
    /// Kills processes repeatedly during start-up, then lets them run.
    EndsStarts,
    /// Drains nodes, then undrains them.
    Drains,
    /// Starts processes with a wrong id or data directory. Once they have refused to run, starts
    /// them correctly.
    StartsWrongly,
    /// Stops processes, and restarts them with the other of two programs. It is not undone.
    ChangesPrograms,
    /// Raises the cluster's feature level. It cannot be undone.
    RaisesLevel,
    /// Replaces the CA and all certificates. It is not undone.
    ReplacesCertificates,
    /// Withholds payment notifications, then sends them all at once.
    StopsNotices,
    /// Delays payment notifications.
    SlowsNotices,
    /// Kills processes, and restarts them without some writes that they had synced.
    LosesWrites,
    /// Kills a sealer, then restarts it.
    EndsSealers,
    /// Restarts processes with an operator's mistake on their disks, then corrects it.
    MakesMistakes,
}

/// The mechanism that a fault uses. Faults of one group cannot overlap, because undoing one would
/// undo the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExclusionGroup {
    /// Takes processes or their disks down, and brings them back.
    Processes,
    Pauses,
    Links,
    Clocks,
    Processors,
    Provider,
    Sealers,
}

impl FaultEffect {
    #[must_use]
    pub const fn means(self) -> ExclusionGroup {
        match self {
            Self::Ends
            | Self::CutsPower
            | Self::StallsDisks
            | Self::FailsDisks
            | Self::FillsDisks
            | Self::LowersDisks
            | Self::Damages
            | Self::LosesDisks
            | Self::LosesWrites
            | Self::Crashes
            | Self::InterruptsInstalls
            | Self::EndsHandovers
            | Self::SlowsDisks
            | Self::TearsLogs
            | Self::EndsStarts
            | Self::Drains
            | Self::StartsWrongly
            | Self::MakesMistakes
            | Self::ChangesPrograms
            | Self::RaisesLevel
            | Self::ReplacesCertificates
            | Self::LimitsMemory
            | Self::LimitsDescriptors => ExclusionGroup::Processes,
            Self::StopsNotices | Self::SlowsNotices => ExclusionGroup::Provider,
            Self::EndsSealers => ExclusionGroup::Sealers,
            Self::LimitsCpu => ExclusionGroup::Processors,
            Self::WrongsClocks => ExclusionGroup::Clocks,
            Self::Pauses => ExclusionGroup::Pauses,
            Self::Cuts
            | Self::Resets
            | Self::Slows
            | Self::LosesPackets
            | Self::CorruptsPackets => ExclusionGroup::Links,
        }
    }
}
