//! Released enums, and released structs whose fields are all public. This module only has to
//! compile.
//!
//! An error here means that a type has gained a field or a variant, which breaks a user's struct
//! literal or exhaustive match. Put the addition into a new type, and do not edit this recording;
//! see `docs/reference/compatibility.md`.
#![allow(deprecated, reason = "a deprecated type still works")]

use crate::support::rust_paths::{all_fields, all_variants};

all_variants! { stampede::consensus::Consistency => Linearizable Stale }
all_variants! { stampede::consensus::ExportError => Purged(first_index) Storage(0) }
all_variants! { stampede::consensus::InitError => AlreadyInitialized Members(0) Stopped(0) }
all_fields! { stampede::consensus::LevelSurvey => members }
all_variants! { stampede::consensus::LinkError => Unreachable(0) NoAnswer(0) Refused(0) }
all_fields! { stampede::consensus::LogBudget => snapshot_after_bytes kept_bytes catch_up_bytes }
all_variants! {
    stampede::consensus::MemberChange => Promote(node_id) Remove(node_id) Replace(old new)
}
all_variants! {
    stampede::consensus::MemberError => NotLeader(leader) InProgress(0) Unknown(0) Full(0)
    LedgersDisagree Behind(node_id lag) Silent(0) QuorumAtRisk(0) AddressInUse(address node_id)
    Running(node_id address) LevelTooLow(0) Token(0) LevelUnsupported(0) FinalizeIncomplete(0)
    Deadline LeaderChanged Stopped(0)
}
all_fields! { stampede::consensus::MemberLevels => node_id voter levels }
all_fields! { stampede::consensus::MemberPlan => change before after is_done is_begun }
all_fields! {
    stampede::consensus::MemberStatus => node_id peer_address client_address voter heard matched
    clock_ahead_ms disk_low ledger_differs
}
all_fields! {
    stampede::consensus::Metrics => submits_answered submits_retry submits_overloaded
    submits_unknown shed not_in_time refused_disk_low commands_answered replayed_series
    replayed_orders replayed_payments replayed_cancellations replayed_voids replayed_stampings
    replayed_settlements replayed_policies issued_after queued_commands entries_in_flight
    entries_proposed batches_forwarded batches_repeated disk_stall_step_downs disk_low_step_downs
    appends_damaged batch_commands queue_us commit_us apply_us apply_entries snapshot_build_us
    snapshot_install_us installed_snapshot_index reads_answered reads_retry read_rounds
}
all_fields! { stampede::consensus::NodeLevels => supported pledged applied }
all_fields! {
    stampede::consensus::NodeSettings => node_id cluster_name heartbeat election_timeout_min
    election_timeout_max snapshot_after_entries entries_kept_after_snapshot append_entries_max
    entries_in_flight_max
}
all_fields! {
    stampede::consensus::NodeStatus => node_id role term voted_for leader hears_leader
    last_log_index committed leader_committed applied snapshot purged digest level supported_level
    members joint removed initialized draining disk_low refuses_new_orders ledgers_disagree fatal
}
all_variants! { stampede::consensus::PeerError => Refused(0) Unknown(0) Stopped(0) }
all_fields! { stampede::consensus::Quorum => voters heard }
all_fields! { stampede::consensus::Read<()> => view index term }
all_variants! { stampede::consensus::ReadError => Retry(leader reason) Stopped(0) }
all_variants! {
    stampede::consensus::RetryReason => NoLeader LeaderUnreachable Overloaded DiskLow NotInTime
    Draining LedgerDiffers
}
all_variants! {
    stampede::consensus::Role => Uninitialized Learner Follower Candidate Leader Shutdown
}
all_variants! { stampede::consensus::Safeguard => NoLeaderRestore PreVote QuorumLossProbe }
all_variants! { stampede::consensus::SnapshotError => Deadline NothingApplied Stopped(0) }
all_variants! { stampede::consensus::SnapshotSendError => Link(0) Unread(0) }
all_variants! { stampede::consensus::StartError => Settings(0) Storage(0) Consensus(0) }
all_variants! {
    stampede::consensus::SubmitError => Retry(leader reason) Unknown(leader reason) LevelTooLow(0)
    Stopped(0)
}
all_fields! { stampede::consensus::Submitted => term replies }
all_variants! {
    stampede::consensus::TransferError => NotLeader(leader) NotEligible(0) Deadline Stopped(0)
}
all_variants! { stampede::consensus::UnknownReason => Deadline LeaderChanged }
all_variants! { stampede::consensus::admission::Class => Confirmation Stamping NewOrder Batch }
all_variants! {
    stampede::domain::Change => Series(0) Order(0) Payment(0) Refund(0) Stamping(0) Policy(0)
    Totals(0) Correction(0) PaymentRemoved(0) RefundRemoved(0) Drill(0) Approval(0) Seals(0)
    Quota(0) QuotaRemoved(0) Endpoint(0)
}
all_variants! {
    stampede::domain::Command => OpenSeries(0) PlaceOrder(order account series quantity)
    RecordPayment(payment order amount) CancelOrder(order) VoidOrder(order) StampDocument(order
    document) SettleRefund(payment amount reference) SetPolicy(0) ExpireOrders(limit)
    RecordRestore(old_cluster at_ms) SkipSerials(series floor) RotateSerialKey(from to)
    Attributed(0) RecordDetailedPayment(payment order amount details) ReversePayment(payment
    reference kind amount) CorrectEntry(payment entry reason) VoidForSellerFault(order)
    StampFromAccount(account document) Drill(0) Recovery(0) Refund(0) Document(0) Portal(0)
}
all_fields! {
    stampede::domain::Correction => entry undone payment order amount reason stamps_voided
    voids_order loss place at
}
all_variants! { stampede::domain::Credential => Certificate ApiKey LocalSocket SignedNotice }
all_fields! { stampede::domain::Decision => reply changes }
all_fields! { stampede::domain::FeatureLevel => 0 }
all_fields! { stampede::domain::Issue => first paid_by place at }
all_fields! { stampede::domain::LedgerTime => 0 }
all_fields! { stampede::domain::LevelTooLow => needed in_force }
all_fields! {
    stampede::domain::Order => id account series quantity amount placed placed_at expires_at state
    revoked portal
}
all_variants! {
    stampede::domain::OrderState => AwaitingPayment Issued(issue stamped) Cancelled(place at)
    Expired(place at) Voided(issue place at)
}
all_variants! {
    stampede::domain::Outcome => SeriesOpened OrderPlaced(amount expires_at) PaymentRecorded(0)
    OrderCancelled OrderVoided(refund) DocumentStamped(series number) RefundSettled PolicySet
    OrdersExpired(count) RestoreRecorded SerialsSkipped(0) SerialKeyRotated Refused(0)
    PaymentReversed(0) EntryCorrected(0) StampedFromAccount(order series number) Recovery(0)
    Refund(0) SealRecorded(count) PortalUpdated
}
all_fields! {
    stampede::domain::Payment => name order amount outcome recorded recorded_at fee aliases
    reversals lost method disputes failures paid_links
}
all_fields! {
    stampede::domain::PaymentCounts => applied order_unknown order_cancelled order_voided
    already_paid wrong_amount no_stock
}
all_fields! { stampede::domain::PaymentDetails => fee other_ids exclusive_id method }
all_fields! { stampede::domain::PaymentName => gateway payment_id }
all_variants! {
    stampede::domain::PaymentOutcome => Applied(0) OrderUnknown OrderCancelled OrderVoided
    AlreadyPaid WrongAmount NoStock
}
all_fields! { stampede::domain::Place => log_index offset }
all_fields! { stampede::domain::Policy => terms set set_at }
all_fields! {
    stampede::domain::Refund => payment order amount reason due due_at settled returned payout
}
all_variants! {
    stampede::domain::RefundReason => OrderUnknown OrderCancelled OrderVoided AlreadyPaid
    WrongAmount NoStock Void SellerFault ReversalUndone
}
all_variants! {
    stampede::domain::Refusal => LevelTooLow NotPermitted Rehearsal TrafficHeld NotRestored
    LeaseStale QuotaStale EndpointStale EndpointUnknown TransferFailed SeriesReused(field)
    OrderIdReused(field) PaymentIdReused(field) RefundReused(field) PolicyVersionReused(field)
    ReversalReused(field) CorrectionReused(field) DocumentRefReused(field) SerialKeyReused
    OtherSerialKey FloorRequired NewKeyRequired SeriesUnknown StockExhausted AccountQuotaExceeded
    PortalQuotaExceeded OrderUnknown RefundUnknown OrderNotIssued OrderIssued OrderExpired
    OrderVoided OrderStamped OrderExhausted BalanceExhausted NoReplacement StampNotOnDocument
    SealsFull AttemptStale AttemptOpen RefundClaimed RecoveryOpen PaymentDisputed RefundNotAutomatic
    DailyCapReached VoidWindowClosed RefundAmountWrong PolicyVersionSkipped PaymentUnknown
    EntryUnknown PaymentReversed RefundSettled ReversalTooLarge ReversalsFull TransfersFull
    CallerUnknown ReceiptConflict LeaseExhausted ApprovalRequired
}
all_fields! { stampede::domain::Reply => place replayed outcome }
all_fields! {
    stampede::domain::Reversal => reference kind amount refund_part settles_refund stamps_voided
    voids_order loss place at
}
all_variants! { stampede::domain::ReversalKind => Refund Chargeback }
all_variants! { stampede::domain::ReversedAmount => Part(0) Total(0) Whole }
all_fields! { stampede::domain::ReversedPayment => payment order reversal }
all_fields! { stampede::domain::Revoked => stamps at }
all_variants! {
    stampede::domain::Role => Portal Gateway Verifier Clerk Auditor Operator Admin Drill Sealer
}
all_fields! { stampede::domain::SerialGap => first end }
all_fields! { stampede::domain::SerialRange => series first quantity }
all_fields! {
    stampede::domain::Series => code first_number capacity face_value payment_window_ms key_check
    issued voided reserved opened gaps recovery
}
all_fields! { stampede::domain::Settlement => reference place at }
all_fields! {
    stampede::domain::Stamping => order document series number place at recovery reference
}
all_fields! {
    stampede::domain::Totals => orders_awaiting_payment orders_issued orders_cancelled
    orders_expired orders_voided serials_issued serials_voided stampings payments refunds
    refunds_settled received issued_ever voided_value held due_ever refunded policy_version
    ledger_time restored_at_index key_rotations fees reversed lost reversals corrections recovery
    payouts
}
all_variants! { stampede::domain::Undone => Payment(0) Settlement }
all_variants! { stampede::domain::invariants::Contradiction => Money IssuedWithoutPayment Stock }
all_variants! {
    stampede::domain::invariants::Violation => DuplicateSerial(series number first second)
    SerialOutsideRange(order) StockUnaccounted(series what kept counted) MoneyUnaccounted(received
    issued_value held refund_due refunded fees reversed lost) IssuedWithoutPayment(order)
    AppliedWithoutIssue(payment order) PaymentCountedTwice(order first second)
    RefundMisplaced(payment conflict) PolicyMisplaced(version) StampMisplaced(order document
    conflict) AmountWrong(order) TotalsWrong(field kept counted) OrderStrayed(order strayed)
    PaymentChanged(payment changed) RefundChanged(payment changed) StampingChanged(order document
    changed) IndexWrong(account index) SealsWrong(series number conflict) QuotaWrong(holder kept
    counted)
}
all_fields! { stampede::domain::ledger::Edit => before after }
all_variants! {
    stampede::domain::names::InvalidValue => Length(min max got) Characters(allowed) Range(min max
    got) Uuid Sha256(got)
}
all_fields! { stampede::domain::payment::Balance => reversed fees held lost }
all_fields! { stampede::domain::policy::InvalidPolicy => field limit }
all_variants! {
    stampede::domain::restore::FloorError => SeriesUnknown(0) TooLow(series floor lowest)
    BeyondEnd(series floor end)
}
all_fields! { stampede::domain::restore::SeriesGap => series gap is_sealed command }
all_variants! { stampede::domain::serial_code::Forged => Malformed Mistyped NotOurs }
all_fields! { stampede::domain::serial_keys::KeyRotation => from to place }
all_fields! { stampede::domain::series::InvalidTerm => field limit }
all_fields! { stampede::limits::MemoryBudget => 0 }
all_variants! { stampede::operations::backup::Amount => Bytes(0) Entries(0) }
all_fields! { stampede::operations::backup::create::Created => backup files_sent bytes_sent }
all_fields! { stampede::operations::backup::create::Options => bytes_per_second is_full }
all_variants! { stampede::operations::backup::location::Location => Folder(0) S3(bucket prefix) }
all_fields! { stampede::operations::backup::manifest::Backup => id manifest }
all_fields! { stampede::operations::backup::manifest::LedgerFile => name size_bytes blake3 }
all_fields! {
    stampede::operations::backup::manifest::Manifest => version cluster_id cluster_name node_id
    program_version taken_at_ms data_format key_check later_key_checks state files
}
all_fields! {
    stampede::operations::backup::manifest::Member => node_id peer_address client_address
}
all_fields! {
    stampede::operations::backup::manifest::State => log_index log_term ledger_time_ms digest
    audit_head voter_sets members
}
all_fields! {
    stampede::operations::backup::prune::Pruned => removed kept in_progress verified files_removed
    segments_removed bytes_removed
}
all_fields! { stampede::operations::backup::prune::Retention => last within }
all_fields! {
    stampede::operations::backup::schedule::BackupStats => interval archive_interval backup_at_ms
    archived_at_ms backup_failures archive_failures
}
all_fields! {
    stampede::operations::backup::schedule::Schedule => source location bytes_per_second stats
}
all_fields! { stampede::operations::config::Advertise => client peer }
all_fields! {
    stampede::operations::config::Backup => target interval archive_interval max_rate serial_leases
    lease_ahead lease_stamps_min recipients check_interval
}
all_fields! { stampede::operations::config::Cluster => name members }
all_fields! {
    stampede::operations::config::Config => node cluster listen advertise raft repair serials
    gateways refunds backup security log
}
all_fields! { stampede::operations::config::ConfigError => problems }
all_fields! {
    stampede::operations::config::Gateways => midtrans_keys_file midtrans_snap_key_file
    midtrans_status_url midtrans_ca_file midtrans_status_address midtrans_fee_max_idr
    midtrans_polls_per_second xendit_tokens_file xendit_api_url xendit_api_key_file xendit_ca_file
    xendit_api_address tls tls_dir
}
all_fields! {
    stampede::operations::config::Listen => client peer webhook admin metrics local_socket
}
all_fields! { stampede::operations::config::Log => level format }
all_variants! { stampede::operations::config::LogFormat => Json Text }
all_variants! { stampede::operations::config::LogLevel => Error Warn Info Debug Trace }
all_fields! { stampede::operations::config::MemberAddresses => id client peer admin dial }
all_fields! {
    stampede::operations::config::Node => id name data_dir worker_threads disk_floor storage_memory
    shutdown_timeout
}
all_variants! {
    stampede::operations::config::Origin => Default File(0) Environment(0) Flag Profile(0)
}
all_variants! { stampede::operations::config::Profile => Local Zone Region }
all_fields! {
    stampede::operations::config::Raft => profile heartbeat election_timeout_min
    election_timeout_max snapshot_after_entries snapshot_after_log append_entries_max
    entries_in_flight_max entries_kept_after_snapshot log_kept_after_snapshot log_kept_for_catch_up
    snapshot_max_rate
}
all_variants! { stampede::operations::config::Roles => Auto Enforce Open }
all_fields! { stampede::operations::config::Security => tls_dir tls roles metrics_tls insecure }
all_fields! { stampede::operations::config::Serials => key_file more_key_files public_url }
all_fields! { stampede::operations::config::Sources => files environment flags }
all_fields! {
    stampede::operations::config::Timing => heartbeat election_timeout_min election_timeout_max
}
all_variants! {
    stampede::operations::exit::Code => Failed Usage Unreachable Denied RefusedForSafety
    OutcomeUnknown NotFound TimedOut Configuration Unhealthy Degraded VerificationFailed StorageIo
    StorageCorrupt StorageUnusable ConsensusStopped Removed
}
all_fields! { stampede::operations::exit::Failure => code message next }
all_fields! {
    stampede::operations::figures::Answer => disk log ledger contradictions at_ms
    paid_not_issued_since_ms
}
all_fields! { stampede::operations::health::Check => name is_ok detail }
all_fields! {
    stampede::operations::metrics::LedgerFigures => totals series refunds_due oldest_refund_due_at
}
all_fields! {
    stampede::operations::metrics::Metrics<()> => observed names calls notices peers runtimes
    log_times figures findings backups security scrape_us lifecycle seen disk_floor_bytes
    started_at_ms features on_storage_error
}
all_fields! { stampede::operations::metrics::Names => node_id node_name cluster_id cluster_name }
all_variants! {
    stampede::operations::metrics::Reloaded => GatewaySecrets NodeCertificates WebhookCertificate
}
all_fields! { stampede::operations::peer_watch::Findings => round_trips timing_usage problems }
all_fields! { stampede::operations::restore::Restored => cluster_id restored_at_index loss }
all_variants! { stampede::operations::restore::from_backup::RestorePoint => End Index(0) Time(0) }
all_fields! {
    stampede::operations::restore::from_backup::Source => target backup point with_archive
}
all_fields! { stampede::operations::restore::survivors::Survivor => dir node }
all_fields! { stampede::operations::serial_key::KeyFile => key is_for_development }
all_fields! { stampede::operations::support::Inside => node log_store data metrics loaded log }
all_fields! { stampede::operations::telemetry::LogState => filter configured left }
all_variants! {
    stampede::planted::Bug => RespondBeforeCommit SnapshotOmitsSerialCounter ForgetPaymentsOnRestart
    RefundOutsideLog SkipLogFsync SkipVoteFsync DeposedLeaderReads UnfencedSerialBlock
    LocalClockInApply AppliedIndexWrittenSeparately TimeoutAsRejection
    AcknowledgeWebhookBeforeCommit TrustLeaderClock PurgeBeforeSnapshotDurable SkipReadChecksums
    LeadWithStalledDisk RestoreSkipsSerialRule ForgetUncachedPayments
}
all_fields! { stampede::storage::AppliedEntry => replies edits records audit }
all_fields! { stampede::storage::AuditHash => 0 }
all_fields! { stampede::storage::BalancePage => unused next }
all_variants! {
    stampede::storage::ClusterCommand => IssueToken(token secret valid_for_ms) AdmitNode(token
    joiner) RaiseLevel(level) ChangeAccess(change caller) RecordRequest(request caller)
}
all_fields! { stampede::storage::ClusterState => next_node_id tokens level access }
all_fields! { stampede::storage::CommittedEntry => position body }
all_fields! { stampede::storage::DiskFigures => size_bytes free_bytes }
all_fields! { stampede::storage::Due => refunds amount_idr }
all_variants! { stampede::storage::EntryBody => Blank Commands(0) Membership(0) }
all_fields! { stampede::storage::LedgerMeta => applied membership digest audit_head cluster }
all_fields! { stampede::storage::LogRecord => index bytes }
all_fields! { stampede::storage::LogState => vote committed purged last }
all_variants! {
    stampede::storage::LogWrite => Append(0) Truncate(from_index) Purge(through) SaveVote(0)
    SaveCommitted(0)
}
all_fields! { stampede::storage::OrderPayments => payments has_more }
all_fields! { stampede::storage::Page<()> => records next }
all_fields! { stampede::storage::StateDigest => 0 }
all_variants! {
    stampede::storage::StorageError => Io(operation cause) Corrupt(what cause) Unusable(0)
}
all_fields! { stampede::storage::StoreDiagnostics => own_log statistics }
all_fields! {
    stampede::storage::StoreFigures => tables_bytes memtables_bytes memtables_waiting
    pending_compaction_bytes flushes_running compactions_running level0_files is_write_stopped
    delayed_write_rate_bytes background_errors block_cache_bytes keys open_snapshots
}
all_variants! {
    stampede::storage::access::AccessChange => CreateKey(id secret holder) RevokeKey(id)
    RevokeCertificate(public_key revoked) LifeCycle(0) NodeKey(0)
}
all_variants! { stampede::storage::access::AccessRefusal => KeyUnknown KeyIdReused KeysFull }
all_fields! {
    stampede::storage::access::AccessState => keys revoked_certificates life_cycles node_keys
}
all_fields! { stampede::storage::access::ApiKey => secret holder created_at revoked_at }
all_fields! { stampede::storage::access::RevokedCertificate => holder expires_at }
all_variants! {
    stampede::storage::audit::AuditBody => Blank Commands(batch commands cluster) Membership(0)
}
all_fields! { stampede::storage::audit::AuditRecord => position previous ledger_time body }
all_fields! { stampede::storage::audit::AuditedCommand => command reply expired }
all_variants! {
    stampede::storage::audit::ReplayError => Damaged(0) Differs(place recorded ruled)
    EntryDiffers(index what) LevelUnsupported(index level)
}
all_fields! { stampede::storage::cluster::Admitted => joiner node_id was_member }
all_variants! {
    stampede::storage::cluster::ClusterOutcome => TokenIssued(expires_at) NodeAdmitted(node_id)
    LevelRaised(level) Done Refused(0)
}
all_variants! {
    stampede::storage::cluster::ClusterRefusal => TokenUnknown TokenUsed TokenExpired TokensFull
    IdsExhausted Access(0)
}
all_fields! { stampede::storage::cluster::Token => secret expires_at admitted }
all_fields! { stampede::storage::digest::EncodedRecord => key value }
all_variants! {
    stampede::storage::keys::Table => Meta Totals Series Orders Payments Refunds Stampings Policies
    Expiry Holders RefundsDue Documents Audit Corrections Aliases Drills UnpaidDrills Accounts
    UnappliedPayments PlacedOrders IssuedOrders AccountStampings Approvals Seals Quotas Endpoints
    UnusedOrders AccountDocuments RunningSums Movements AccountRows OrderPages
}
all_fields! { stampede::storage::log::LogLatencies => sync_us persist_us }
all_fields! { stampede::storage::offline::Committed => meta totals series }
all_fields! { stampede::storage::offline::Replayed => meta totals keys violations }
all_variants! {
    stampede::storage::offline::VerifyError => Record(index cause) OtherHistory(index)
    EndsEarly(index) Local(0)
}
all_fields! { stampede::storage::snapshot::backup::LedgerSummary => meta ledger_time key_checks }
all_fields! { stampede::transport::Listener => tcp acceptor access local public_url }
all_variants! { stampede::transport::ServeError => Listener(0) Reflection(0) }
all_fields! { stampede::transport::Signals => serving stop }
all_variants! { stampede::transport::errors::Effect => None Retry Unknown }
all_variants! {
    stampede::transport::errors::Reason => InvalidField Unsupported MalformedRequest MessageTooLarge
    TlsRequired CredentialsInvalid LevelTooLow NotPermitted Rehearsal NotRestored LeaseStale
    QuotaStale EndpointStale EndpointUnknown TransferFailed SeriesReused OrderIdReused
    PaymentIdReused RefundReused PolicyVersionReused ReversalReused CorrectionReused
    DocumentRefReused SerialKeyReused OtherSerialKey SerialKeyMissing FloorRequired NewKeyRequired
    SeriesUnknown StockExhausted AccountQuotaExceeded PortalQuotaExceeded OrderUnknown RefundUnknown
    OrderNotIssued OrderIssued OrderExpired OrderVoided OrderStamped OrderExhausted BalanceExhausted
    NoReplacement StampNotOnDocument SealsFull AttemptStale AttemptOpen RefundClaimed RecoveryOpen
    PaymentDisputed RefundNotAutomatic DailyCapReached VoidWindowClosed RefundAmountWrong
    PolicyVersionSkipped PaymentUnknown EntryUnknown PaymentReversed RefundSettled ReversalTooLarge
    ReversalsFull TransfersFull CallerUnknown ReceiptConflict ApprovalRequired StampUnknown
    GatewayRejected AlreadyInitialized MembersInvalid TargetInUse TargetUnreadable NotEligible
    NothingApplied LogPurged PositionGone PositionAhead ListExpired ChangeInProgress MemberUnknown
    MembersFull MemberBehind QuorumAtRisk AddressInUse MemberRunning GiveUpRefused LedgersDisagree
    LevelUnsupported KeyUnknown KeyIdReused KeysFull SameNode OtherCluster PeerRefused MemberRemoved
    DiskCopied TokenRefused NoLeader LeaderUnreachable Overloaded DiskLow NotInTime Draining
    LedgerDiffers CatchingUp NotLeader TrafficHeld LeaseExhausted OutcomeUnknown LeaderChanged
    SerialKeyMismatch StorageFailed NodeStopped AccessRevoked GatewayUnavailable InitIncomplete
    FinalizeIncomplete
}
all_fields! { stampede::transport::gateways::About => payment order transaction }
all_fields! { stampede::transport::gateways::Gateways => secrets midtrans_status }
all_fields! {
    stampede::transport::gateways::MidtransSettings => status unconfirmed_fee_max polling
}
all_fields! { stampede::transport::gateways::Notice => about told charge extends details reversal }
all_variants! {
    stampede::transport::gateways::Outcome => Recorded RefundDue Replayed Ignored Reversed Unknown
    Forged Malformed Unusable Oversized Conflict Unavailable NotConfigured ReversalRecorded
}
all_fields! { stampede::transport::gateways::Polling => per_second is_leader }
all_variants! { stampede::transport::gateways::Rejected => Forged(0) Malformed(0) Unusable(0 1) }
all_fields! { stampede::transport::gateways::ReportedReversal => names reference kind amount }
all_variants! {
    stampede::transport::gateways::ReportedStatus => Paid(0) NotYet Ended(0) Reversed(0) Unknown(0)
}
all_fields! { stampede::transport::gateways::Secrets => midtrans xendit }
all_variants! { stampede::transport::gateways::Source => Midtrans Xendit }
all_fields! { stampede::transport::gateways::StatusClient => endpoint }
all_fields! { stampede::transport::lists::OrderFilter => states account placed }
all_fields! { stampede::transport::lists::PaymentFilter => states gateway account order recorded }
all_fields! { stampede::transport::lists::Period => from until }
all_variants! { stampede::transport::peers::Ban => Removed(0) Copied(0) Foreign(0) }
all_variants! {
    stampede::transport::peers::Cause => Dns Refused Timeout WrongPeer NoCluster SerialKey Tls
    Network
}
all_fields! { stampede::transport::peers::Dial => by_id by_peer_address }
all_fields! { stampede::transport::peers::Probed => round_trip fault }
all_fields! { stampede::transport::peers::contact::AdvertisedAddresses => peer client }
all_fields! { stampede::transport::peers::contact::ConfiguredMembers => members dial }
all_fields! { stampede::transport::peers::contact::JoinRefusal => message is_about_serial_key }
all_variants! { stampede::transport::read_threads::NotRun => Overloaded Panicked }
all_variants! { stampede::transport::security::Acceptor => Plaintext Node(0 1 2) Https(0 1) }
all_fields! {
    stampede::transport::security::Certificate => identity subject issuer uris hosts is_ca
    not_before not_after public_key
}
all_variants! { stampede::transport::security::Connector => Tcp(0 1) Local(0) }
all_variants! {
    stampede::transport::security::Denial => Handshake TlsRequired CredentialsInvalid NotPermitted
}
all_variants! { stampede::transport::security::Dialer => Plaintext Node(0) Client(0) }
all_variants! { stampede::transport::security::Holder => Node Client(0) }
all_fields! { stampede::transport::security::Identity => cluster holder }
all_variants! { stampede::transport::security::Port => Peer Grpc Http }
all_variants! { stampede::transport::security::TlsMode => Accept Prefer Require }
all_fields! { stampede::transport::security::Validity => not_before not_after }
all_variants! { stampede::transport::security::table::Allowed => Anyone Public Roles(0) Nodes }
