//! Planted bugs: deliberate defects that the drill and the simulation must find.
//!
//! A build with the feature `planted-bugs` contains all of them, and the environment variable
//! [`VARIABLE`] activates one by its number. In any other build [`Bug::is_active`] is always
//! false, so the compiler removes them. See `docs/contributing/validation.md`.
//!
//! A bug takes one line at its site. If it needs a body or an explanation, those are in a module
//! named `planted` in the site's crate.

/// Returns a value from the enclosing function if a planted bug's condition holds, or if its
/// pattern matches.
#[macro_export]
macro_rules! return_if_planted {
    (let $pattern:pat = $planted:expr, $value:expr) => {
        if let $pattern = $planted {
            return $value;
        }
    };
    ($is_planted:expr, $value:expr) => {
        if $is_planted {
            return $value;
        }
    };
}

/// Environment variable that holds the number of a [`Bug`]. Without it no bug is active.
pub const VARIABLE: &str = "STAMPEDE_PLANTED_BUG";
pub const FIRST: u8 = Bug::RespondBeforeCommit as u8;
pub const LAST: u8 = SilentBug::HandOverOnce as u8;

/// A planted bug. Its number identifies it in [`VARIABLE`] and in the drill tool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Bug {
    /// Responds to a write before it is committed.
    RespondBeforeCommit = 1,
    /// Loses the serial counters when it installs a snapshot.
    SnapshotOmitsSerialCounter = 2,
    /// Forgets the recorded payments on restart.
    ForgetPaymentsOnRestart = 3,
    /// Decides refunds from local state, outside the log.
    RefundOutsideLog = 4,
    /// Does not fsync appended log entries.
    SkipLogFsync = 5,
    /// Keeps the vote in memory only.
    SkipVoteFsync = 6,
    /// Serves linearizable reads without confirming its leadership.
    DeposedLeaderReads = 7,
    /// Allocates serials from a block that stays in use after the term has changed.
    UnfencedSerialBlock = 8,
    /// Reads the node's own clock while it applies a payment.
    LocalClockInApply = 9,
    /// Writes changes and the applied index in separate batches.
    AppliedIndexWrittenSeparately = 10,
    /// Reports an unknown outcome as a rejection without effect.
    TimeoutAsRejection = 11,
    /// Acknowledges a webhook notification before its payment is committed.
    AcknowledgeWebhookBeforeCommit = 12,
    /// Takes the ledger time from the leader's clock, not from a quorum of clocks.
    TrustLeaderClock = 13,
    /// Purges the log before the snapshot is durable.
    PurgeBeforeSnapshotDurable = 14,
    /// Reads the ledger without verifying checksums.
    SkipReadChecksums = 15,
    /// Keeps its leadership while its disk stalls.
    LeadWithStalledDisk = 16,
    /// Reports the gaps of a restore, but does not record them in the new ledger.
    RestoreSkipsSerialRule = 17,
    /// Treats a known payment as new once its record has left the write buffer.
    ForgetUncachedPayments = 18,
}

impl Bug {
    /// Returns whether this process has the bug.
    #[inline]
    #[must_use]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that removes one safeguard against disk faults. The numbers continue [`Bug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum DiskBug {
    /// Starts on a log that ends before its log mark, or has a bad tail.
    IgnoreLostTail = 19,
    /// Votes while it waits for its repair.
    VoteWhileWaiting = 20,
    /// Accepts entries and snapshots while it waits for its repair.
    AcknowledgeWhileWaiting = 21,
    /// Starts elections during its repair.
    CampaignInRepair = 22,
    /// Votes for a candidate whose log ends before this node's minimum vote.
    VoteBelowFloor = 23,
    /// Derives a minimum vote from a majority of the voters, instead of from all of them.
    SurveyOnlyMajority = 24,
    /// Grants a minimum vote as the leader without committing an entry first.
    GrantWithoutCommit = 25,
    /// Ignores its peers' progress records, even if they show that this node has lost data.
    IgnoreMemberMarks = 26,
    /// Trusts a start on a disk that may be an old copy.
    TrustRestarts = 27,
    /// Follows a leader that contradicts its committed entries.
    IgnoreFork = 28,
    /// Checks no index of a ledger or a snapshot.
    SkipIndexCheck = 29,
    /// Grants a minimum vote that is too low to cover entries known to have been synced.
    IgnoreLostHistory = 30,
    /// Discards a diverged ledger while another node is in repair.
    RepairTogether = 31,
}

impl DiskBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that removes one safeguard of a restore. The numbers continue [`DiskBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum RestoreBug {
    /// Issues serials that its lease does not cover.
    IssueAboveCeiling = 32,
    /// Puts an order's own serial on a document, although the stamp is unconfirmed and needs a
    /// replacement code.
    ReuseUnconfirmedStamps = 33,
    /// Lets a buyer void an order while the recovery is open.
    VoidUnconfirmedStamps = 34,
    /// Offers and settles refunds while the recovery is open.
    SettleWhileOpen = 35,
    /// Does not apply a payment that arrived before its lost order was put back, so the payment's
    /// refund stays due.
    RefundEarlyPayment = 36,
    /// Acknowledges the receipt of a stamping, but does not put the stamping back.
    IgnoreReceipts = 37,
    /// Restores without writing a restore record to the backup target.
    RestoreLeavesNoMark = 38,
    /// Ignores the restore record that an earlier restore left in the backup target.
    IgnoreEarlierRestore = 39,
    /// Restores although members of the old cluster answer.
    IgnoreLiveMembers = 40,
    /// Ignores the serial lease's ceiling when it chooses a floor, and relies only on the surviving
    /// records.
    RestoreBelowCeiling = 41,
    /// Ignores a restore record in the backup target. The old cluster keeps issuing serials, and
    /// reacquires the serial lease from its replacement.
    IgnoreRestoreMark = 42,
    /// Keeps issuing serials although the archive has a longer history than the cluster.
    IgnoreArchiveAhead = 43,
}

impl RestoreBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that removes one safeguard of automatic refunds. The numbers continue
/// [`RestoreBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum RefundBug {
    /// Sends or resends the request of an attempt without first looking up the refunds that the
    /// gateway already has.
    SendWithoutLookUp = 44,
}

impl RefundBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that removes one safeguard of stamped documents. The numbers continue
/// [`RefundBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum DocumentBug {
    /// A sealer responds without waiting until its seal is recorded.
    RespondBeforeSeal = 45,
    /// The ledger treats a known document reference as new if the document's digest differs.
    IgnoreKnownReference = 46,
}

impl DocumentBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug in the quotas or the webhooks of portals. The numbers continue [`DocumentBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum PortalBug {
    /// Keeps counting an expired order against its quotas.
    ExpiryKeepsQuota = 47,
    /// Admits an order that exceeds its account's quota.
    IgnoreAccountQuota = 48,
    /// Advances an endpoint's recorded cursor past events that are not yet delivered.
    RecordCursorBeforeDelivery = 49,
    /// Delivers the events of all accounts to each endpoint.
    DeliverToEveryPortal = 50,
}

impl PortalBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that treats a repeated request as new. The numbers continue [`PortalBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum RepeatBug {
    /// Forgets a stamping once it has left the write buffer.
    ForgetUncachedStampings = 51,
    /// Forgets the settlement of a refund once it has left the write buffer.
    ForgetUncachedSettlements = 52,
    /// Uses a second stamp for a repeated `StampFromAccount`.
    StampFromAccountAgain = 53,
    /// Does not find a payment by its second id.
    IgnoreSecondId = 54,
}

impl RepeatBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that only a later read can reveal, because the responses to writes look correct.
/// The numbers continue [`RepeatBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum ReadBackBug {
    /// Drops one entry of the index of orders by account at each flush.
    FlushDropsIndexEntry = 55,
    /// Acknowledges the receipt of a sealed file, but does not put the seal back.
    IgnoreSealReceipts = 56,
}

impl ReadBackBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug in the ledger's key filter. The numbers continue [`ReadBackBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum FilterBug {
    /// Does not add flushed payments to the filter, which then reports them as absent.
    FlushOmitsPayments = 57,
}

impl FilterBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// A planted bug that leaves the ledger correct. The numbers continue [`FilterBug`]'s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum SilentBug {
    /// A sealer prints a wrong code. The QR code and the signature have the right one.
    MisprintLabel = 58,
    /// A sealer reports that it used no stamp, while its call to a node is still on the way.
    DenyLateStamp = 59,
    /// A leader does not transfer leadership when it is drained.
    LeadWhileDrained = 60,
    /// Once the proposer has throttled new orders, it never raises their limit again.
    StayThrottled = 61,
    /// An unfit leader hands over only once in the life of its process.
    HandOverOnce = 62,
}

impl SilentBug {
    #[inline]
    pub fn is_active(self) -> bool {
        is(self as u8)
    }
}

/// Returns the wall clock's time if [`Bug::LocalClockInApply`] is active. The ledger's crate may
/// not read a clock itself.
#[inline]
pub fn local_time_ms() -> Option<u64> {
    Bug::LocalClockInApply.is_active().then(crate::clock::unix_ms)
}

/// Whether a [`Bug`] is active. The safeguards against disk faults are then off, because they would
/// stop or repair the node before a checker could see the damage.
#[inline]
pub fn disables_repair() -> bool {
    chosen().is_some_and(|number| number < DiskBug::IgnoreLostTail as u8)
}

/// Returns whether this process has the bug with that number.
#[cfg(feature = "planted-bugs")]
#[must_use]
pub fn is(number: u8) -> bool {
    chosen() == Some(number)
}

/// Returns whether this process has the bug with that number.
#[cfg(not(feature = "planted-bugs"))]
#[must_use]
pub const fn is(_number: u8) -> bool {
    false
}

/// Returns the number of the active bug. The variable is read once per process.
///
/// # Panics
/// The variable holds no bug's number. A typing error would otherwise give a bug-free node, which
/// looks like a bug that the drill cannot find.
#[cfg(feature = "planted-bugs")]
#[must_use]
pub fn chosen() -> Option<u8> {
    static CHOSEN: std::sync::OnceLock<Option<u8>> = std::sync::OnceLock::new();
    *CHOSEN.get_or_init(|| {
        let text = std::env::var_os(VARIABLE)?;
        let number = text
            .to_str()
            .and_then(|text| text.parse().ok())
            .filter(|number| (FIRST..=LAST).contains(number));
        Some(number.unwrap_or_else(|| {
            panic!("{VARIABLE} must be a number from {FIRST} to {LAST}, not {}", text.display())
        }))
    })
}

/// Returns the number of the active bug.
#[cfg(not(feature = "planted-bugs"))]
#[must_use]
pub const fn chosen() -> Option<u8> {
    None
}
