//! The actions of faults: what each one does, and to which targets.
//!
//! Their doc comments become `docs/drills/faults.md`: after a change, run `make generate`.

use crate::parameters::take;
use crate::{CrashPoint, FaultTarget, Limit, Packets, Parameters, Span};

/// The means by which the tool injects an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mechanism {
    /// Ends, starts or calls a node's process.
    Processes,
    Pauses,
    /// Acts on the traffic between nodes.
    Links,
    /// Drops packets in a node's network namespace.
    Firewall,
    /// Acts on a disk that the tool created.
    Disks,
    /// Changes a node's files while it is down.
    Files,
    Clocks,
    CrashPoints,
    Processors,
    Memory,
    Descriptors,
    Provider,
    Sealers,
}

/// What becomes of an action's targets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Impact {
    /// They stay available to the other nodes.
    Degrades,
    /// They are unavailable until the fault is healed.
    Detaches,
    /// Their processes exit. They are available again from their first response.
    Ends,
}

/// A row of the table below.
pub(crate) struct Description {
    /// The name of its faults, with `*` in place of the target.
    pub(crate) spelling: &'static str,
    pub(crate) mechanism: Mechanism,
    pub(crate) impact: Impact,
    /// Each allowed target, with the smallest cluster that the action needs for it, or 0.
    pub(crate) targets: &'static [(FaultTarget, u16)],
    #[cfg(test)]
    pub(crate) text: &'static str,
}

/// Takes one row for each action: its parameters, and then its [`Description`].
macro_rules! actions {
    ($(
        $(#[doc = $doc:literal])*
        $action:ident $({ $($key:ident: $type:ty),* })? $spelling:literal $mechanism:ident
        $impact:ident [$($target:ident $($nodes_min:literal)?),*];
    )*) => {
        /// What a fault does to its target.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Action {
            $( $(#[doc = $doc])* $action $({ $($key: $type),* })?, )*
        }

        /// An [`Action`] without its parameters.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ActionKind {
            $( $action, )*
        }

        impl Action {
            #[must_use]
            pub const fn kind(self) -> ActionKind {
                match self { $( Self::$action { .. } => ActionKind::$action, )* }
            }

            /// Its parameters, as files have them.
            #[must_use]
            pub fn parameters(self) -> Parameters {
                let mut parameters = Parameters::default();
                match self {
                    $( Self::$action $({ $($key),* })? => {
                        $($( parameters.$key = $key.into(); )*)?
                    } )*
                }
                parameters
            }
        }

        impl ActionKind {
            pub(crate) const ALL: &[Self] = &[$( Self::$action ),*];

            /// Moves the action's parameters out of `given`. The error is the key of a missing one.
            pub(crate) fn take_from(self, given: &mut Parameters) -> Result<Action, &'static str> {
                Ok(match self {
                    $( Self::$action => Action::$action $({
                        $( $key: take(&mut given.$key).ok_or(stringify!($key))? ),*
                    })?, )*
                })
            }

            pub(crate) const fn description(self) -> Description {
                match self {
                    $( Self::$action => Description {
                        spelling: $spelling,
                        mechanism: Mechanism::$mechanism,
                        impact: Impact::$impact,
                        targets: &[$( (FaultTarget::$target, 0 $(+ $nodes_min)?) ),*],
                        #[cfg(test)]
                        text: concat!($($doc),*),
                    }, )*
                }
            }
        }
    };
}

// Many actions need three nodes, so that the unaffected nodes or clocks are a majority. The ring
// needs five, because with four it is almost a full mesh.
actions! {
    /// Sends SIGKILL.
    Kill "kill-*" Processes Ends [Leader, Follower, Minority, Majority, All];
    /// Sends SIGTERM. The node must exit with 0, and a leader must first transfer leadership.
    Stop "stop-*" Processes Ends [Leader, Follower, Minority, Majority, All];
    /// Sends SIGSTOP, and SIGCONT at least 150 ms later. A paused leader believes that it leads
    /// until it learns otherwise.
    Pause "pause-*" Pauses Detaches [Leader, Follower, Minority, Majority, All];
    /// Pauses the process for `delay` repeatedly, and lets it run for 15 ms in between.
    Starve { delay: Span } "starve-*" Pauses Detaches [Leader, Follower];
    /// Sends SIGKILL to the leader during a leadership transfer.
    KillHandover "kill-handover" Processes Ends [Leader 2];
    /// Kills the node, and again at a random moment of each start until the fault ends.
    CrashLoop "crash-loop-*" Processes Ends [Leader, Follower];
    /// Drains the node, then undrains it. A leader must transfer leadership.
    Drain "drain-*" Processes Degrades [Leader 2, Follower];
    /// Restarts the node with another node's id. It must exit with 22.
    WrongId "wrong-id-*" Processes Ends [Follower 3];
    /// Restarts the node on the locked data directory of a running node. It must exit with 22.
    WrongDisk "wrong-disk-*" Processes Ends [Follower 3];
    /// Sends SIGKILL to one sealer while it has a request. The scenario needs `[documents]`.
    KillSealer "kill-sealer" Sealers Degrades [Cluster];

    /// Partitions the target from the other nodes. Each side stays connected.
    Isolate "isolate-*" Links Detaches [Leader 3, Follower 3, Minority];
    /// Blocks what the node sends to its peers, but not what they send to it.
    Mute "mute-*" Links Detaches [Leader 3, Follower 3];
    /// Blocks what the peers send to the node, but not what it sends to them.
    Deafen "deafen-*" Links Detaches [Leader 3, Follower 3];
    /// Blocks what the leader sends to one follower. The leader counts as unavailable, because the
    /// other nodes still reach each other.
    MuteToOne "mute-leader-to-one" Links Detaches [Leader 3];
    /// Splits the cluster into two halves that are connected only through one node.
    Bridge "bridge" Links Degrades [Node 3];
    /// Lets each node reach a different majority.
    MajoritiesRing "majorities-ring" Links Degrades [Cluster 5];
    /// Isolates and reconnects the node every 250 ms.
    Flap "flap-*" Links Detaches [Leader 3, Follower 3];
    /// Resets the node's peer connections, including new ones.
    Reset "reset-*" Links Detaches [Leader 3, Follower 3];
    /// Delays the node's peer traffic by 1 to 1.5 times `delay`.
    Slow { delay: Span } "slow-*" Links Degrades [Leader 3, Follower 3];
    /// Drops, reorders and duplicates packets between all nodes, at the rates in `packets`.
    LosePackets { packets: Packets, delay: Option<Span> } "lossy-links" Links Degrades [Cluster 3];
    /// Changes bytes in packets between all nodes, at the rate in `packets`. The receiver discards
    /// those packets.
    CorruptPackets { packets: Packets, delay: Option<Span> } "corrupt-links" Links Degrades
        [Cluster 3];

    /// Drops the packets to all of the node's listening ports, including those from clients.
    /// Connections that the node opens keep working.
    BlockPorts "block-ports-*" Firewall Detaches [Leader 3, Follower 3];
    /// Drops only the packets to the node's peer port.
    BlockPeerPort "block-peer-port-*" Firewall Detaches [Leader 3, Follower 3];
    /// Drops every packet in both directions, including those of clients and load balancers. For
    /// the leader, the name is just `dead-machine`.
    DeadMachine "dead-machine-*" Firewall Detaches [Leader 3, Follower 3, Minority];

    /// Kills the node, and discards the writes that it had not synced.
    PowerCut "power-cut-*" Disks Ends [Leader, Follower, Minority, Majority, All];
    /// Freezes the disk, so that writes block. The node's network is unaffected.
    StallDisk "stall-disk-*" Disks Detaches [Leader 3, Follower, Minority, Majority, All];
    /// Freezes the disk for `delay` repeatedly, with a brief thaw in between.
    SlowDisk { delay: Span } "slow-disk-*" Disks Degrades
        [Leader, Follower, Minority, Majority, All];
    /// Fails every disk access. The node must exit with 20.
    FailDisk "fail-disk-*" Disks Ends [Leader, Follower];
    /// Fills the disk. The node survives on preallocated space, and must then exit with 20.
    FillDisk "fill-disk-*" Disks Ends [Leader, Follower];
    /// Leaves 128 MiB free. A leader must transfer leadership. If all disks are low, the nodes must
    /// reject new orders and still accept payments.
    LowDisk "low-disk-*" Disks Degrades [Leader 3, Follower 3, All];

    /// Restarts the node with mode 000 on `log/` or `ledger/`. The fault counts when the node
    /// exits, and the code must be 20.
    DeniedFolder "denied-folder-*" Disks Detaches [Leader 3, Follower 3, Majority, All];
    /// Restarts the node without `log/` or `ledger/`. The fault counts when the node logs
    /// `repair_waiting`, or exits.
    MissingFolder "missing-folder-*" Disks Detaches [Leader 3, Follower 3, Majority, All];
    /// Restarts the node on an empty directory, where its real data appears later. The fault counts
    /// when the node reports that it has no cluster, or exits.
    LateMount "late-mount-*" Disks Detaches [Leader 3, Follower 3, Majority, All];
    /// Restarts the node without its snapshots, or with empty manifests, and puts nothing back. The
    /// fault counts if the node had a snapshot. The node must not exit.
    LostSnapshots "lost-snapshots-*" Disks Detaches [Leader 3, Follower 3, Majority, All];
    /// Restarts the node on a disk that filled up while it ran. The fault counts when the node
    /// exits, and the code must be 20.
    NoSpace "no-space-*" Disks Detaches [Leader 3, Follower 3, Majority, All];
    /// Restarts the node on a read-only disk. The fault counts when the node exits, and the code
    /// must be 20.
    ReadOnly "read-only-*" Disks Detaches [Leader 3, Follower 3, Majority, All];

    /// Kills the node, and flips bits in its log. If the node notices nothing, the fault does not
    /// count.
    FlipLog "flip-log-*" Files Ends [Leader 3, Follower 3];
    /// Like `flip-log-…`, but in the ledger.
    FlipLedger "flip-ledger-*" Files Ends [Leader 3, Follower 3];
    /// Kills the node, and restarts it on a log that ends in half a record.
    TearLog "tear-log-*" Files Ends [Leader 2, Follower];
    /// Kills the node, and restarts it on a log whose unsynced last write lacks one page. The node
    /// sees a reboot, as after a power cut.
    TearPage "tear-page-*" Files Ends [Leader 3, Follower 3, All 3];
    /// Kills the node, and zeroes or truncates about half a second of acknowledged writes at the
    /// end of its log.
    LoseTail "lose-tail-*" Files Ends [Follower 3];
    /// Kills the node, and reverts its disk to a copy that lacks about half a second of
    /// acknowledged writes.
    OldDisk "old-disk-*" Files Ends [Follower 3];
    /// A follower loses the last entries of its log. It restarts together with the nodes that never
    /// received those entries. The nodes that still have the entries stay down until the fault
    /// ends. The damaged node must wait for them.
    LoseTailInOutage "lose-tail-in-outage" Files Ends [Cluster 3];
    /// Like `lose-tail-in-outage`, but the follower's disk is reverted to an old copy.
    OldDiskInOutage "old-disk-in-outage" Files Ends [Cluster 3];
    /// Kills the node, and wipes its disk. It loses its identity, and rejoins as a new member with
    /// a join token.
    LoseDisk "lose-disk-*" Files Detaches [Leader 3, Follower 3];
    /// Like `lose-disk-follower`, but the leader crashes in the middle of the membership change.
    InterruptReplacement "interrupt-replacement" CrashPoints Detaches [Follower 3];
    /// Kills all nodes, tears some logs and wipes the leader's disk. The other nodes wait until the
    /// operator gives up the wiped member. The wiped node then joins as a new member.
    GiveUpMember "give-up-member" Files Detaches [Cluster 3];

    /// Stops a node that runs the previous program with SIGTERM, and starts the new program.
    Upgrade "upgrade-node" Processes Ends [Node 3];
    /// Stops a node that runs the new program with SIGTERM, and starts the previous program.
    RollBack "roll-back-node" Processes Ends [Node 3];
    /// Raises the feature level, which ends an upgrade.
    FinalizeUpgrade "finalize-upgrade" Processes Degrades [Leader 3];
    /// Replaces the CA and every certificate of the nodes and clients, without a restart.
    RotateCertificates "rotate-certificates" Processes Degrades [Cluster];

    /// The clock jumps ahead by `offset`, and back.
    ClockAhead { offset: Span } "clock-ahead-*" Clocks Degrades [Leader 3, Follower 3];
    /// The clock jumps back by `offset`, and ahead again.
    ClockBehind { offset: Span } "clock-behind-*" Clocks Degrades [Leader 3, Follower 3];
    /// The clock alternates between correct and `offset` ahead every 200 ms.
    ClockStrobe { offset: Span } "clock-strobe-*" Clocks Degrades [Leader 3, Follower 3];
    /// The clock runs fast, so that it gains `offset` during the fault.
    ClockFast { offset: Span } "clock-fast-*" Clocks Degrades [Leader 3, Follower 3];
    /// Aborts the node when it next reaches `point`.
    Crash { point: CrashPoint } "crash-*" CrashPoints Ends [Leader, Follower];
    /// Keeps the node down until it needs a snapshot, then aborts it at three steps of the install.
    CrashInstall "crash-install-*" CrashPoints Ends [Follower 3];

    /// Throttles the node to the share `limit.cpu` of one core.
    LimitCpu { limit: Limit } "limit-cpu-*" Processors Degrades [Leader 3, Follower];
    /// Caps the node's memory, including the page cache, at `limit.memory`. The kernel reclaims
    /// what it can, and kills the process if that is not enough.
    LimitMemory { limit: Limit } "limit-memory-*" Memory Detaches [Leader, Follower];
    /// Allows the node `limit.descriptors` more file descriptors than it has open, and uses them up
    /// with idle connections.
    LimitDescriptors { limit: Limit } "limit-descriptors-*" Descriptors Detaches [Leader, Follower];

    /// The payment provider takes payments and withholds its notifications, then sends them all at
    /// once.
    ProviderDown "provider-down" Provider Degrades [Cluster];
    /// The payment provider delays each notification by `delay`.
    ProviderSlow { delay: Span } "provider-slow" Provider Degrades [Cluster];
}

impl Mechanism {
    /// Faults of one group cannot overlap, because undoing one would undo the other.
    pub(crate) const fn group(self) -> Self {
        match self {
            Self::Firewall => Self::Links,
            Self::Disks | Self::Files | Self::CrashPoints | Self::Memory | Self::Descriptors => {
                Self::Processes
            }
            other => other,
        }
    }
}

impl ActionKind {
    pub const fn mechanism(self) -> Mechanism {
        self.description().mechanism
    }

    pub const fn is_on_network(self) -> bool {
        matches!(self.mechanism(), Mechanism::Links | Mechanism::Firewall)
    }

    /// Whether the targets get SIGTERM, and must exit with 0.
    pub const fn is_orderly(self) -> bool {
        matches!(self, Self::Stop | Self::Upgrade | Self::RollBack)
    }

    pub const fn is_step_of_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::RollBack | Self::FinalizeUpgrade)
    }

    pub const fn is_never_undone(self) -> bool {
        self.is_step_of_upgrade() || matches!(self, Self::RotateCertificates)
    }

    /// Whether it is an operator's mistake: a change that loses nothing, and can be corrected.
    pub const fn is_mistake(self) -> bool {
        matches!(
            self,
            Self::DeniedFolder
                | Self::MissingFolder
                | Self::LateMount
                | Self::LostSnapshots
                | Self::NoSpace
                | Self::ReadOnly
        )
    }

    pub const fn flips_bits(self) -> bool {
        matches!(self, Self::FlipLog | Self::FlipLedger)
    }

    /// Whether a node is wiped, and rejoins as a new member.
    pub const fn loses_disk(self) -> bool {
        matches!(self, Self::LoseDisk | Self::InterruptReplacement | Self::GiveUpMember)
    }

    /// Whether a node restarts without some writes that it had synced.
    pub const fn loses_writes(self) -> bool {
        self.reverts_disk() || matches!(self, Self::LoseTail | Self::LoseTailInOutage)
    }

    pub const fn reverts_disk(self) -> bool {
        matches!(self, Self::OldDisk | Self::OldDiskInOutage)
    }

    pub const fn is_in_outage(self) -> bool {
        matches!(self, Self::LoseTailInOutage | Self::OldDiskInOutage)
    }
}
