//! Fault kinds, each with its effect, its target and the cluster size that it needs.
//!
//! Their doc comments become `docs/drills/faults.md`: after a change, run `make generate`.

use serde::{Deserialize, Serialize};

use super::{FaultEffect, Mistake};

/// Takes one row for each kind: its name in scenarios, its [`FaultEffect`], the role of its target,
/// and the minimum cluster size.
macro_rules! kinds {
    ($( $(#[$doc:meta])* $kind:ident $name:literal $effect:ident $role:literal $nodes_min:literal; )*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize, Serialize)]
        pub enum FaultKind {
            $( $(#[$doc])* #[serde(rename = $name)] $kind, )*
        }

        impl FaultKind {
            pub const ALL: [Self; [$( $name ),*].len()] = [$( Self::$kind ),*];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $( Self::$kind => $name, )* }
            }

            #[must_use]
            pub const fn effect(self) -> FaultEffect {
                match self { $( Self::$kind => FaultEffect::$effect, )* }
            }

            /// The role that the target must have for the fault to count. Empty means any role.
            #[must_use]
            pub const fn role(self) -> &'static str {
                match self { $( Self::$kind => $role, )* }
            }

            /// The smallest cluster in which the fault is meaningful. Many kinds need three nodes,
            /// so that the unaffected nodes or clocks are a majority. The minority kinds need five:
            /// in a cluster of three, a minority is a single node, and other kinds already cover
            /// that case. The ring needs five, because with four nodes it is almost a full mesh.
            #[must_use]
            pub const fn nodes_min(self) -> u16 {
                match self { $( Self::$kind => $nodes_min, )* }
            }
        }
    };
}

kinds! {
    /// Sends SIGKILL to the node that leads when the fault fires.
    KillLeader "kill-leader" Ends "leader" 1;
    /// Sends SIGKILL to one follower.
    KillFollower "kill-follower" Ends "follower" 2;
    /// Sends SIGKILL to the largest minority at once.
    KillMinority "kill-minority" Ends "" 5;
    /// Sends SIGKILL to so many nodes at once that no quorum remains.
    KillMajority "kill-majority" Ends "" 3;
    /// Sends SIGKILL to all nodes at once.
    KillAll "kill-all" Ends "" 1;
    /// Sends SIGTERM to the leader, which must transfer leadership and exit with 0.
    StopLeader "stop-leader" Ends "leader" 1;
    /// Sends SIGTERM to one follower, which must exit with 0.
    StopFollower "stop-follower" Ends "follower" 2;
    /// Pauses the leader with SIGSTOP for at least 150 ms, and resumes it with SIGCONT. It believes
    /// that it leads until it learns otherwise.
    PauseLeader "pause-leader" Pauses "leader" 1;
    /// Like `pause-leader`, but on a follower.
    PauseFollower "pause-follower" Pauses "follower" 2;
    /// Partitions the leader from its peers. Clients can still reach it.
    IsolateLeader "isolate-leader" Cuts "leader" 3;
    /// Like `isolate-leader`, but on a follower.
    IsolateFollower "isolate-follower" Cuts "follower" 3;
    /// Partitions the largest minority from the rest. Each side stays connected.
    IsolateMinority "isolate-minority" Cuts "" 5;
    /// Blocks what the leader sends to its peers, but not what they send to it.
    MuteLeader "mute-leader" Cuts "leader" 3;
    /// Blocks what the peers send to the leader, but not what it sends to them.
    DeafenLeader "deafen-leader" Cuts "leader" 3;
    /// Blocks what the leader sends to one follower. The leader counts as unavailable, because the
    /// other nodes still reach each other.
    MuteLeaderToOne "mute-leader-to-one" Cuts "leader" 3;
    /// Splits the cluster into two halves that are connected only through one node.
    Bridge "bridge" Cuts "" 3;
    /// Lets each node reach a different majority.
    MajoritiesRing "majorities-ring" Cuts "" 5;
    /// Isolates and reconnects a follower every 250 ms.
    FlapFollower "flap-follower" Cuts "follower" 3;
    /// Resets the leader's peer connections, including new ones.
    ResetLeader "reset-leader" Resets "leader" 3;
    /// Delays the leader's peer traffic by 1 to 1.5 times `delay`.
    SlowLeader "slow-leader" Slows "leader" 3;
    /// Drops, reorders and duplicates packets between all nodes, at the rates in `packets`.
    LossyLinks "lossy-links" LosesPackets "" 3;
    /// Changes bytes in packets between all nodes, at the rate in `packets`. The receiver discards
    /// those packets.
    CorruptLinks "corrupt-links" CorruptsPackets "" 3;
    /// Kills the leader, and discards the writes that it had not synced.
    PowerCutLeader "power-cut-leader" CutsPower "leader" 1;
    /// Like `power-cut-leader`, but on a follower.
    PowerCutFollower "power-cut-follower" CutsPower "follower" 2;
    /// Cuts the power of all nodes at once.
    PowerCutAll "power-cut-all" CutsPower "" 1;
    /// Freezes the leader's disk, so that its writes block. Its network is unaffected.
    StallDiskLeader "stall-disk-leader" StallsDisks "leader" 3;
    /// Like `stall-disk-leader`, but on a follower.
    StallDiskFollower "stall-disk-follower" StallsDisks "follower" 2;
    /// Fails every disk access of the leader, which must exit with 20.
    FailDiskLeader "fail-disk-leader" FailsDisks "leader" 1;
    /// Like `fail-disk-leader`, but on a follower.
    FailDiskFollower "fail-disk-follower" FailsDisks "follower" 2;
    /// Fills the leader's disk. The leader survives on preallocated space, and must then exit with
    /// 20.
    FillDiskLeader "fill-disk-leader" FillsDisks "leader" 1;
    /// Like `fill-disk-leader`, but on a follower.
    FillDiskFollower "fill-disk-follower" FillsDisks "follower" 2;
    /// Leaves 128 MiB free on the leader's disk. It must transfer leadership.
    LowDiskLeader "low-disk-leader" LowersDisks "leader" 3;
    /// Leaves 128 MiB free on every disk. The nodes must reject new orders and still accept
    /// payments.
    LowDiskAll "low-disk-all" LowersDisks "" 1;
    /// The leader's clock jumps ahead by `offset`, and back.
    ClockAheadLeader "clock-ahead-leader" WrongsClocks "leader" 3;
    /// The leader's clock jumps back by `offset`, and ahead again.
    ClockBehindLeader "clock-behind-leader" WrongsClocks "leader" 3;
    /// The leader's clock alternates between correct and `offset` ahead every 200 ms.
    ClockStrobeLeader "clock-strobe-leader" WrongsClocks "leader" 3;
    /// The leader's clock runs fast, so that it gains `offset` during the fault.
    ClockFastLeader "clock-fast-leader" WrongsClocks "leader" 3;
    /// Kills a follower, and flips bits in its log. If the node notices nothing, the fault does not
    /// count.
    FlipLogFollower "flip-log-follower" Damages "follower" 3;
    /// Like `flip-log-follower`, but in the ledger.
    FlipLedgerFollower "flip-ledger-follower" Damages "follower" 3;
    /// Kills a follower, and wipes its disk. It loses its identity, and rejoins as a new member
    /// with a join token.
    LoseDiskFollower "lose-disk-follower" LosesDisks "follower" 3;
    /// Aborts the leader when it next reaches `point`.
    CrashLeader "crash-leader" Crashes "leader" 1;
    /// Like `crash-leader`, but on a follower.
    CrashFollower "crash-follower" Crashes "follower" 2;
    /// Keeps a follower down until it needs a snapshot, then aborts it at three steps of the
    /// install.
    CrashInstallFollower "crash-install-follower" InterruptsInstalls "follower" 3;
    /// Sends SIGKILL to the leader during a leadership transfer.
    KillHandover "kill-handover" EndsHandovers "leader" 2;
    /// Throttles the leader to the share `limit.cpu` of one core.
    LimitCpuLeader "limit-cpu-leader" LimitsCpu "leader" 3;
    /// Like `limit-cpu-leader`, but on a follower.
    LimitCpuFollower "limit-cpu-follower" LimitsCpu "follower" 2;
    /// Caps the leader's memory, including the page cache, at `limit.memory`. The kernel reclaims
    /// what it can, and kills the process if that is not enough.
    LimitMemoryLeader "limit-memory-leader" LimitsMemory "leader" 1;
    /// Like `limit-memory-leader`, but on a follower.
    LimitMemoryFollower "limit-memory-follower" LimitsMemory "follower" 2;
    /// Allows the leader `limit.descriptors` more file descriptors than it has open, and uses them
    /// up with idle connections.
    LimitDescriptorsLeader "limit-descriptors-leader" LimitsDescriptors "leader" 1;
    /// Like `limit-descriptors-leader`, but on a follower.
    LimitDescriptorsFollower "limit-descriptors-follower" LimitsDescriptors "follower" 2;
    /// Freezes the leader's disk for `delay` repeatedly, with a brief thaw in between.
    SlowDiskLeader "slow-disk-leader" SlowsDisks "leader" 1;
    /// Kills a follower, and restarts it on a log that ends in half a record.
    TearLogFollower "tear-log-follower" TearsLogs "follower" 2;
    /// Kills the leader, and again at a random moment of each start until the fault ends.
    CrashLoopLeader "crash-loop-leader" EndsStarts "leader" 1;
    /// Drains the leader, which must transfer leadership, then undrains it.
    DrainLeader "drain-leader" Drains "leader" 2;
    /// Restarts a follower with another node's id. It must exit with 22.
    WrongIdFollower "wrong-id-follower" StartsWrongly "follower" 3;
    /// Restarts a follower on the locked data directory of a running node. It must exit with 22.
    WrongDiskFollower "wrong-disk-follower" StartsWrongly "follower" 3;
    /// Kills a follower, and reverts its disk to a copy that lacks about half a second of
    /// acknowledged writes.
    OldDiskFollower "old-disk-follower" LosesWrites "follower" 3;
    /// Stops a node that runs the previous program with SIGTERM, and starts the new program.
    UpgradeNode "upgrade-node" ChangesPrograms "" 3;
    /// Stops a node that runs the new program with SIGTERM, and starts the previous program.
    RollBackNode "roll-back-node" ChangesPrograms "" 3;
    /// Raises the feature level, which ends an upgrade.
    FinalizeUpgrade "finalize-upgrade" RaisesLevel "leader" 3;
    /// Replaces the CA and every certificate of the nodes and clients, without a restart.
    RotateCertificates "rotate-certificates" ReplacesCertificates "" 1;
    /// The payment provider takes payments and withholds its notifications, then sends them all at
    /// once.
    ProviderDown "provider-down" StopsNotices "" 1;
    /// The payment provider delays each notification by `delay`.
    ProviderSlow "provider-slow" SlowsNotices "" 1;
    /// Kills a follower, and zeroes or truncates about half a second of acknowledged writes at the
    /// end of its log.
    LoseTailFollower "lose-tail-follower" LosesWrites "follower" 3;
    /// A follower loses the last entries of its log. It restarts together with the nodes that never
    /// received those entries. The nodes that still have the entries stay down until the fault
    /// ends. The damaged node must wait for them.
    LoseTailInOutage "lose-tail-in-outage" LosesWrites "" 3;
    /// Like `lose-tail-in-outage`, but the follower's disk is reverted to an old copy.
    OldDiskInOutage "old-disk-in-outage" LosesWrites "" 3;
    /// Kills a follower, and restarts it on a log whose unsynced last write lacks one page. The
    /// node sees a reboot.
    TearPageFollower "tear-page-follower" TearsLogs "follower" 3;
    /// Like `tear-page-follower`, but on all nodes at once, as after a power cut.
    TearPageAll "tear-page-all" TearsLogs "" 3;
    /// Sends SIGKILL to one sealer while it has a request. The scenario needs `[documents]`.
    KillSealer "kill-sealer" EndsSealers "" 1;
    /// Restarts the leader with mode 000 on `log/` or `ledger/`. The fault counts when the node
    /// exits, and the code must be 20.
    DeniedFolderLeader "denied-folder-leader" MakesMistakes "leader" 3;
    /// Like `denied-folder-leader`, but on a majority.
    DeniedFolderMajority "denied-folder-majority" MakesMistakes "" 3;
    /// Like `denied-folder-leader`, but on all nodes.
    DeniedFolderAll "denied-folder-all" MakesMistakes "" 1;
    /// Restarts the leader without `log/` or `ledger/`. The fault counts when the node logs
    /// `repair_waiting`, or exits.
    MissingFolderLeader "missing-folder-leader" MakesMistakes "leader" 3;
    /// Like `missing-folder-leader`, but on a majority.
    MissingFolderMajority "missing-folder-majority" MakesMistakes "" 3;
    /// Like `missing-folder-leader`, but on all nodes.
    MissingFolderAll "missing-folder-all" MakesMistakes "" 1;
    /// Restarts the leader on an empty directory, where its real data appears later. The fault
    /// counts when the node reports that it has no cluster, or exits.
    LateMountLeader "late-mount-leader" MakesMistakes "leader" 3;
    /// Like `late-mount-leader`, but on a majority.
    LateMountMajority "late-mount-majority" MakesMistakes "" 3;
    /// Like `late-mount-leader`, but on all nodes.
    LateMountAll "late-mount-all" MakesMistakes "" 1;
    /// Restarts the leader without its snapshots, or with empty manifests, and puts nothing back.
    /// The fault counts if the node had a snapshot. The node must not exit.
    LostSnapshotsLeader "lost-snapshots-leader" MakesMistakes "leader" 3;
    /// Like `lost-snapshots-leader`, but on a majority.
    LostSnapshotsMajority "lost-snapshots-majority" MakesMistakes "" 3;
    /// Like `lost-snapshots-leader`, but on all nodes.
    LostSnapshotsAll "lost-snapshots-all" MakesMistakes "" 1;
    /// Restarts the leader on a disk that filled up while it ran. The fault counts when the node
    /// exits, and the code must be 20.
    NoSpaceLeader "no-space-leader" MakesMistakes "leader" 3;
    /// Like `no-space-leader`, but on a majority.
    NoSpaceMajority "no-space-majority" MakesMistakes "" 3;
    /// Like `no-space-leader`, but on all nodes.
    NoSpaceAll "no-space-all" MakesMistakes "" 1;
    /// Restarts the leader on a read-only disk. The fault counts when the node exits, and the code
    /// must be 20.
    ReadOnlyLeader "read-only-leader" MakesMistakes "leader" 3;
    /// Like `read-only-leader`, but on a majority.
    ReadOnlyMajority "read-only-majority" MakesMistakes "" 3;
    /// Like `read-only-leader`, but on all nodes.
    ReadOnlyAll "read-only-all" MakesMistakes "" 1;
    /// Kills all nodes, tears some logs and wipes the leader's disk. The other nodes wait until the
    /// operator gives up the wiped member. The wiped node then joins as a new member.
    GiveUpMember "give-up-member" LosesDisks "" 3;
}

impl FaultKind {
    /// Returns `None` for a kind that only another version of this tool knows.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Whether the target processes exit. They count as healthy again from their first response.
    #[must_use]
    pub const fn ends(self) -> bool {
        matches!(
            self.effect(),
            FaultEffect::Ends
                | FaultEffect::CutsPower
                | FaultEffect::FailsDisks
                | FaultEffect::FillsDisks
                | FaultEffect::Damages
                | FaultEffect::LosesWrites
                | FaultEffect::Crashes
                | FaultEffect::InterruptsInstalls
                | FaultEffect::EndsHandovers
                | FaultEffect::TearsLogs
                | FaultEffect::EndsStarts
                | FaultEffect::StartsWrongly
                | FaultEffect::ChangesPrograms
        )
    }

    pub const fn mistake(self) -> Option<Mistake> {
        match self {
            Self::DeniedFolderLeader | Self::DeniedFolderMajority | Self::DeniedFolderAll => {
                Some(Mistake::DeniedFolder)
            }
            Self::MissingFolderLeader | Self::MissingFolderMajority | Self::MissingFolderAll => {
                Some(Mistake::MissingFolder)
            }
            Self::LateMountLeader | Self::LateMountMajority | Self::LateMountAll => {
                Some(Mistake::LateMount)
            }
            Self::LostSnapshotsLeader | Self::LostSnapshotsMajority | Self::LostSnapshotsAll => {
                Some(Mistake::LostSnapshots)
            }
            Self::NoSpaceLeader | Self::NoSpaceMajority | Self::NoSpaceAll => {
                Some(Mistake::NoSpace)
            }
            Self::ReadOnlyLeader | Self::ReadOnlyMajority | Self::ReadOnlyAll => {
                Some(Mistake::ReadOnly)
            }
            _ => None,
        }
    }

    /// Whether a node may get new stores from a leader before the mistake is corrected.
    pub const fn allows_rebuild(self) -> bool {
        matches!(self, Self::MissingFolderLeader)
    }

    pub const fn reverts_disk(self) -> bool {
        matches!(self, Self::OldDiskFollower | Self::OldDiskInOutage)
    }

    pub const fn tears_page(self) -> bool {
        matches!(self, Self::TearPageFollower | Self::TearPageAll)
    }

    pub const fn is_in_outage(self) -> bool {
        matches!(self, Self::LoseTailInOutage | Self::OldDiskInOutage)
    }

    /// Whether the targets get SIGTERM, and must exit with 0.
    #[must_use]
    pub const fn is_orderly(self) -> bool {
        matches!(
            self,
            Self::StopLeader | Self::StopFollower | Self::UpgradeNode | Self::RollBackNode
        )
    }

    /// Whether the fault makes its targets unavailable to the other nodes. If it does not, as with
    /// a slow link or a wrong clock, some majority stays connected.
    #[must_use]
    pub const fn takes_away(self) -> bool {
        let only_degrades_links = matches!(
            self,
            Self::Bridge
                | Self::MajoritiesRing
                | Self::SlowLeader
                | Self::LossyLinks
                | Self::CorruptLinks
        );
        !only_degrades_links
            && !matches!(
                self.effect(),
                FaultEffect::WrongsClocks
                    | FaultEffect::LimitsCpu
                    | FaultEffect::LowersDisks
                    | FaultEffect::SlowsDisks
                    | FaultEffect::Drains
                    | FaultEffect::RaisesLevel
                    | FaultEffect::ReplacesCertificates
                    | FaultEffect::StopsNotices
                    | FaultEffect::SlowsNotices
                    | FaultEffect::EndsSealers
            )
    }

    /// Whether the fault leaves the other nodes alone, so that a second fault may overlap with it.
    /// A bridge and a ring do not, because they also cut links between those nodes. `GiveUpMember`
    /// and the operator mistakes do not either, because healing them needs all the other nodes.
    #[must_use]
    pub(crate) const fn leaves_majority_alone(self) -> bool {
        !matches!(self, Self::Bridge | Self::MajoritiesRing | Self::GiveUpMember)
            && self.mistake().is_none()
    }

    /// Whether the two kinds can overlap, that is, whether undoing one leaves the other in place.
    #[must_use]
    pub fn can_be_beside(self, other: Self) -> bool {
        let groups_differ = self.effect().means() != other.effect().means();
        groups_differ && self.leaves_majority_alone() && other.leaves_majority_alone()
    }

    /// How many of `nodes` the fault targets.
    #[must_use]
    pub const fn nodes_hit(self, nodes: u16) -> u16 {
        let minority = (nodes - 1) / 2;
        match self {
            Self::KillMinority | Self::IsolateMinority => minority,
            Self::KillMajority
            | Self::DeniedFolderMajority
            | Self::MissingFolderMajority
            | Self::LateMountMajority
            | Self::LostSnapshotsMajority
            | Self::NoSpaceMajority
            | Self::ReadOnlyMajority => nodes - minority,
            Self::Bridge | Self::UpgradeNode | Self::RollBackNode => 1,
            _ if self.role().is_empty() => nodes,
            _ => 1,
        }
    }

    /// How many of `nodes` remain available to each other during the fault.
    #[must_use]
    pub const fn nodes_left(self, nodes: u16) -> u16 {
        if self.takes_away() { nodes - self.nodes_hit(nodes) } else { nodes }
    }
}
