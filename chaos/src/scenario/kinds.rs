//! The kinds of faults: what each does, to whom, and what it leaves.

use serde::{Deserialize, Serialize};

use super::Hurt;

/// One row a kind: its name in scenarios, its [`Hurt`], the role of its target, and the nodes that it needs.
macro_rules! kinds {
    ($( $(#[$doc:meta])* $kind:ident $name:literal $hurt:ident $role:literal $nodes_min:literal; )*) => {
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
            pub const fn hurt(self) -> Hurt {
                match self { $( Self::$kind => Hurt::$hurt, )* }
            }

            /// The role that the target must have for the fault to count; empty: any.
            #[must_use]
            pub const fn role(self) -> &'static str {
                match self { $( Self::$kind => $role, )* }
            }

            /// Nodes that it needs at least. Of two, neither has a majority without the other, and one clock is half of all. Of three, a
            /// minority is one, which other kinds hit. Of four, a ring of majorities is all but a mesh.
            #[must_use]
            pub const fn nodes_min(self) -> u16 {
                match self { $( Self::$kind => $nodes_min, )* }
            }
        }
    };
}

kinds! {
    /// SIGKILL to the node that leads when the fault fires.
    KillLeader "kill-leader" Ends "leader" 1;
    /// SIGKILL to one node that follows.
    KillFollower "kill-follower" Ends "follower" 2;
    /// SIGKILL at once to as many nodes as the others can do without.
    KillMinority "kill-minority" Ends "" 5;
    /// SIGKILL at once to so many that the others can decide nothing.
    KillMajority "kill-majority" Ends "" 3;
    /// SIGKILL to all nodes at once.
    KillAll "kill-all" Ends "" 1;
    /// SIGTERM to the leader: an orderly stop, which must hand over and exit with 0.
    StopLeader "stop-leader" Ends "leader" 1;
    /// SIGTERM to one node that follows, which must exit with 0.
    StopFollower "stop-follower" Ends "follower" 2;
    /// SIGSTOP to the leader, and SIGCONT after: it takes itself for the leader until it hears better.
    PauseLeader "pause-leader" Pauses "leader" 1;
    PauseFollower "pause-follower" Pauses "follower" 2;
    /// Nothing passes between the leader and its peers; it still hears its clients.
    IsolateLeader "isolate-leader" Cuts "leader" 3;
    IsolateFollower "isolate-follower" Cuts "follower" 3;
    /// Nothing passes between as many nodes as the others can do without, and the others; within each half all is well.
    IsolateMinority "isolate-minority" Cuts "" 5;
    /// What the leader sends to its peers is not heard; what they send is.
    MuteLeader "mute-leader" Cuts "leader" 3;
    /// What its peers send to the leader is not heard; what it sends is.
    DeafenLeader "deafen-leader" Cuts "leader" 3;
    /// What the leader sends to one follower is not heard; all else is. The leader counts as away: the others hear each other.
    MuteLeaderToOne "mute-leader-to-one" Cuts "leader" 3;
    /// One node hears all others, which are in two halves that do not hear each other.
    Bridge "bridge" Cuts "" 3;
    /// Each node hears a majority, and no two the same one.
    MajoritiesRing "majorities-ring" Cuts "" 5;
    /// A follower is cut off and joined again, over and over.
    FlapFollower "flap-follower" Cuts "follower" 3;
    /// Connections between the leader and its peers are reset, those that there are and those that they make anew.
    ResetLeader "reset-leader" Resets "leader" 3;
    /// What the leader and its peers send each other comes later.
    SlowLeader "slow-leader" Slows "leader" 3;
    /// Between all nodes packets are lost, and others overtaken or doubled.
    LossyLinks "lossy-links" LosesPackets "" 3;
    /// Between all nodes bytes are changed on their way, and what has them is thrown away by its receiver.
    CorruptLinks "corrupt-links" CorruptsPackets "" 3;
    /// The leader ends, and its disk forgets what was not synced.
    PowerCutLeader "power-cut-leader" CutsPower "leader" 1;
    PowerCutFollower "power-cut-follower" CutsPower "follower" 2;
    /// The same, of all nodes at once.
    PowerCutAll "power-cut-all" CutsPower "" 1;
    /// Nothing that the leader writes reaches its disk, and it waits; it still hears everybody.
    StallDiskLeader "stall-disk-leader" StallsDisks "leader" 3;
    StallDiskFollower "stall-disk-follower" StallsDisks "follower" 2;
    /// Every access of the leader to its disk fails: it must end by itself, with the exit code that says so.
    FailDiskLeader "fail-disk-leader" FailsDisks "leader" 1;
    FailDiskFollower "fail-disk-follower" FailsDisks "follower" 2;
    /// Nothing is left of the leader's disk: it lives on what it took before, and then ends by itself with the exit code that says so.
    FillDiskLeader "fill-disk-leader" FillsDisks "leader" 1;
    FillDiskFollower "fill-disk-follower" FillsDisks "follower" 2;
    /// The leader's disk has less room than its floor: it must hand over.
    LowDiskLeader "low-disk-leader" LowersDisks "leader" 3;
    /// All disks have less room than their floor: new orders must be refused, and money be taken.
    LowDiskAll "low-disk-all" LowersDisks "" 1;
    /// The leader's clock jumps ahead by `offset`, and back.
    ClockAheadLeader "clock-ahead-leader" WrongsClocks "leader" 3;
    /// The leader's clock jumps back by `offset`, and ahead again.
    ClockBehindLeader "clock-behind-leader" WrongsClocks "leader" 3;
    /// The leader's clock is right and `offset` ahead in turn.
    ClockStrobeLeader "clock-strobe-leader" WrongsClocks "leader" 3;
    /// The leader's clock runs so fast that it gains `offset` while it lasts.
    ClockFastLeader "clock-fast-leader" WrongsClocks "leader" 3;
    /// A follower is killed, and its log has other bits when it is back.
    FlipLogFollower "flip-log-follower" Damages "follower" 3;
    /// A follower is killed, and its ledger has other bits when it is back.
    FlipLedgerFollower "flip-ledger-follower" Damages "follower" 3;
    /// A follower is killed, and its disk is empty: it is nobody when it is started, and comes back as a new member, by a token.
    LoseDiskFollower "lose-disk-follower" LosesDisks "follower" 3;
    /// The leader's process ends at `point` of its work.
    CrashLeader "crash-leader" Crashes "leader" 1;
    CrashFollower "crash-follower" Crashes "follower" 2;
    /// A follower is away until only a snapshot helps it, and ends at three steps of taking it over.
    CrashInstallFollower "crash-install-follower" InterruptsInstalls "follower" 3;
    /// SIGKILL to a leader that is handing its office over.
    KillHandover "kill-handover" EndsHandovers "leader" 2;
    /// The leader is given `limit` of a processor, whatever it wants to do.
    LimitCpuLeader "limit-cpu-leader" LimitsCpu "leader" 3;
    LimitCpuFollower "limit-cpu-follower" LimitsCpu "follower" 2;
    /// The leader may have `limit` of memory: the kernel takes back what it can, and kills a process that wants more.
    LimitMemoryLeader "limit-memory-leader" LimitsMemory "leader" 1;
    LimitMemoryFollower "limit-memory-follower" LimitsMemory "follower" 2;
    /// The leader may open `limit` descriptors more than it has, which somebody else takes by calling it.
    LimitDescriptorsLeader "limit-descriptors-leader" LimitsDescriptors "leader" 1;
    LimitDescriptorsFollower "limit-descriptors-follower" LimitsDescriptors "follower" 2;
    /// The leader's disk stands still for `delay`, again and again, with a moment in between.
    SlowDiskLeader "slow-disk-leader" SlowsDisks "leader" 1;
    /// A follower is killed, and its log ends in half a record when it is back.
    TearLogFollower "tear-log-follower" TearsLogs "follower" 2;
    /// The leader is killed, and again at drawn moments of each new start, for as long as it lasts.
    CrashLoopLeader "crash-loop-leader" EndsStarts "leader" 1;
    /// The leader is drained, and must hand over; then that is taken back.
    DrainLeader "drain-leader" Drains "leader" 2;
    /// A follower is started under the id of another node, and must refuse.
    WrongIdFollower "wrong-id-follower" StartsWrongly "follower" 3;
    /// A follower is started on the data directory of another node that runs, and must find it locked.
    WrongDiskFollower "wrong-disk-follower" StartsWrongly "follower" 3;
    /// A follower is started on a backup of its data directory, which lacks what it has acknowledged since, and must end.
    OldDiskFollower "old-disk-follower" StartsWrongly "follower" 3;
    /// The payment provider takes money and tells no node of it; then all its notices come at once.
    ProviderDown "provider-down" StopsNotices "" 1;
    /// Each of its notices comes `delay` later.
    ProviderSlow "provider-slow" SlowsNotices "" 1;
}

impl FaultKind {
    /// `None`: a kind of another version of this tool.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Its processes end, and are healthy again from their first answer on.
    #[must_use]
    pub const fn ends(self) -> bool {
        matches!(
            self.hurt(),
            Hurt::Ends
                | Hurt::CutsPower
                | Hurt::FailsDisks
                | Hurt::FillsDisks
                | Hurt::Damages
                | Hurt::Crashes
                | Hurt::InterruptsInstalls
                | Hurt::EndsHandovers
                | Hurt::TearsLogs
                | Hurt::EndsStarts
                | Hurt::StartsWrongly
        )
    }

    /// It ends processes by SIGTERM, which they must obey with exit code 0.
    #[must_use]
    pub const fn is_orderly(self) -> bool {
        matches!(self, Self::StopLeader | Self::StopFollower)
    }

    /// The nodes that it hits are not there for the others while it lasts. The rest leave some majority that hears each other.
    #[must_use]
    pub const fn takes_away(self) -> bool {
        let is_of_links =
            matches!(self, Self::Bridge | Self::MajoritiesRing | Self::SlowLeader | Self::LossyLinks | Self::CorruptLinks);
        !is_of_links
            && !matches!(
                self.hurt(),
                Hurt::WrongsClocks
                    | Hurt::LimitsCpu
                    | Hurt::LowersDisks
                    | Hurt::SlowsDisks
                    | Hurt::Drains
                    | Hurt::StopsNotices
                    | Hurt::SlowsNotices
            )
    }

    /// Whether the nodes that it does not take away have a majority that hears each other whoever else is gone.
    #[must_use]
    pub const fn leaves_majority_alone(self) -> bool {
        !matches!(self, Self::Bridge | Self::MajoritiesRing)
    }

    /// Whether it can fire while the other lasts: what undoes one leaves the other on.
    #[must_use]
    pub fn can_be_beside(self, other: Self) -> bool {
        let are_apart = self.hurt().means() != other.hurt().means();
        are_apart && self.leaves_majority_alone() && other.leaves_majority_alone()
    }

    /// How many of `nodes` it hits.
    #[must_use]
    pub const fn nodes_hit(self, nodes: u16) -> u16 {
        let minority = (nodes - 1) / 2;
        match self {
            Self::KillMinority | Self::IsolateMinority => minority,
            Self::KillMajority => nodes - minority,
            _ if self.role().is_empty() && !matches!(self, Self::Bridge) => nodes,
            _ => 1,
        }
    }

    /// How many of `nodes` are there for each other meanwhile.
    #[must_use]
    pub const fn nodes_left(self, nodes: u16) -> u16 {
        if self.takes_away() { nodes - self.nodes_hit(nodes) } else { nodes }
    }
}
