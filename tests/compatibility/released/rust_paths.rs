//! Public paths of the released crate. This module only has to compile.
//!
//! An error here means that a released path is gone. Restore it, for example with `pub use`; see `docs/reference/compatibility.md`.
#![allow(deprecated, reason = "a deprecated path still works")]

use crate::support::rust_paths::{fields, methods, paths};

methods! {
    [T: stampede::consensus::PeerLink<Snapshot: Sized>] T => append digest inspect install_snapshot level pre_vote propose
    read_index refuses_connections transfer_leader vote
}
methods! { [T: stampede::consensus::Peers<Link: Sized>] T => link moved_to }
methods! {
    [T: stampede::domain::LedgerView<Error: Sized>] T => account_stamping alias approval correction document drill endpoint
    expiring first_series holder next_unused order payment policy quota quota_or_unused refund refunds_due seals series
    series_list stamping stamping_with totals
}
methods! {
    [T: stampede::domain::invariants::Tables<Error: Sized>] T => aliases corrections orders_by_id payments_by_order
    policies_by_version quotas_by_holder refunds seals_by_stamp serial_ranges series_by_code stampings_by_order
    stampings_by_reference stampings_by_stamp unpaid_by_holder view
}
methods! { [T: stampede::operations::backup::Observer] T => advance begin note }
methods! { [T: stampede::operations::metrics::Observed] T => access counters ledger quotas repairs status unheard_voters }
methods! {
    [T: stampede::operations::node::stop::LeadershipTransfer] T => attempt_timeout hears_a_majority status transfer_leader
}
methods! { [T: stampede::storage::LedgerState] T => indexed meta of_drill }
methods! {
    [T: stampede::storage::LedgerStore<View: Sized, Snapshot: Sized>] T => apply audit_record build_snapshot current_snapshot
    drills_with_expired has_expired install_snapshot meta pledge_level pledged_level recent_digests supported_level view
}
methods! { [T: stampede::storage::LogStore] T => integrity member_marks read repair_policy save_member_marks state write }
methods! {
    [T: stampede::transport::LedgerNode<View: Sized>] T => applied_index client_address disk_low indexed level read
    refuses_new_orders shed submit submit_on view_of_drill
}
methods! {
    [T: stampede::transport::support::LooksInside] T => complete_report debug_files details log_level metrics_page set_log_level
}
paths! { stampede => clock consensus counters domain limits operations planted proto storage transport }
paths! { stampede::clock => unix_ms }
#[cfg(feature = "drill-controls")]
paths! { stampede::clock => set_wrong }
paths! {
    stampede::consensus => AsyncRuntime Clock Consistency ExportError InitError LevelSurvey LinkError LogBudget MemberChange
    MemberError MemberLevels MemberPlan MemberStatus Metrics Node NodeLevels NodeSettings NodeStatus PeerError PeerLink Peers
    Quorum Read ReadError RetryReason Role Safeguard SnapshotError SnapshotSendError StartError StatusChanges StreamOrder
    SubmitError Submitted TokioRuntime TransferError UnknownReason admission api levels members metrics node peer_link
}
paths! { stampede::consensus::Consistency => Linearizable Stale }
paths! { stampede::consensus::ExportError => Purged Storage }
fields! { stampede::consensus::ExportError::Purged => first_index }
fields! { stampede::consensus::ExportError::Storage => 0 }
paths! { stampede::consensus::InitError => AlreadyInitialized Members Stopped }
fields! { stampede::consensus::InitError::Members => 0 }
fields! { stampede::consensus::InitError::Stopped => 0 }
fields! { stampede::consensus::LevelSurvey => members }
methods! { stampede::consensus::LevelSurvey => check highest_supported level }
paths! { stampede::consensus::LinkError => NoAnswer Refused Unreachable }
fields! { stampede::consensus::LinkError::NoAnswer => 0 }
fields! { stampede::consensus::LinkError::Refused => 0 }
fields! { stampede::consensus::LinkError::Unreachable => 0 }
fields! { stampede::consensus::LogBudget => catch_up_bytes kept_bytes snapshot_after_bytes }
paths! { stampede::consensus::MemberChange => Promote Remove Replace }
fields! { stampede::consensus::MemberChange::Promote => node_id }
fields! { stampede::consensus::MemberChange::Remove => node_id }
fields! { stampede::consensus::MemberChange::Replace => new old }
paths! {
    stampede::consensus::MemberError => AddressInUse Behind Deadline FinalizeIncomplete Full InProgress LeaderChanged
    LedgersDisagree LevelTooLow LevelUnsupported NotLeader QuorumAtRisk Running Silent Stopped Token Unknown
}
fields! { stampede::consensus::MemberError::AddressInUse => address node_id }
fields! { stampede::consensus::MemberError::Behind => lag node_id }
fields! { stampede::consensus::MemberError::FinalizeIncomplete => 0 }
fields! { stampede::consensus::MemberError::Full => 0 }
fields! { stampede::consensus::MemberError::InProgress => 0 }
fields! { stampede::consensus::MemberError::LevelTooLow => 0 }
fields! { stampede::consensus::MemberError::LevelUnsupported => 0 }
fields! { stampede::consensus::MemberError::NotLeader => leader }
fields! { stampede::consensus::MemberError::QuorumAtRisk => 0 }
fields! { stampede::consensus::MemberError::Running => address node_id }
fields! { stampede::consensus::MemberError::Silent => 0 }
fields! { stampede::consensus::MemberError::Stopped => 0 }
fields! { stampede::consensus::MemberError::Token => 0 }
fields! { stampede::consensus::MemberError::Unknown => 0 }
fields! { stampede::consensus::MemberLevels => levels node_id voter }
fields! { stampede::consensus::MemberPlan => after before change is_begun is_done }
fields! {
    stampede::consensus::MemberStatus => client_address clock_ahead_ms disk_low heard ledger_differs matched node_id
    peer_address voter
}
fields! {
    stampede::consensus::Metrics => apply_entries apply_us batch_commands batches_forwarded batches_repeated commands_answered
    commit_us disk_low_step_downs disk_stall_step_downs entries_in_flight entries_proposed installed_snapshot_index issued_after
    not_in_time queue_us queued_commands read_rounds reads_answered reads_retry refused_disk_low replayed_cancellations
    replayed_orders replayed_payments replayed_policies replayed_series replayed_settlements replayed_stampings replayed_voids
    shed snapshot_build_us snapshot_install_us submits_answered submits_overloaded submits_retry submits_unknown
}
fields! { stampede::consensus::NodeLevels => applied pledged supported }
fields! {
    stampede::consensus::NodeSettings => append_entries_max cluster_name election_timeout_max election_timeout_min
    entries_in_flight_max entries_kept_after_snapshot heartbeat node_id snapshot_after_entries
}
fields! {
    stampede::consensus::NodeStatus => applied committed digest disk_low draining fatal hears_leader initialized joint
    last_log_index leader leader_committed ledgers_disagree level members node_id purged refuses_new_orders removed role
    snapshot supported_level term voted_for
}
methods! { stampede::consensus::NodeStatus => apply_lag leads ledger_differs }
paths! { stampede::consensus::PeerError => Refused Stopped Unknown }
fields! { stampede::consensus::PeerError::Refused => 0 }
fields! { stampede::consensus::PeerError::Stopped => 0 }
fields! { stampede::consensus::PeerError::Unknown => 0 }
fields! { stampede::consensus::Quorum => heard voters }
methods! { stampede::consensus::Quorum => holds size tolerance }
fields! { stampede::consensus::Read::<()> => index term view }
paths! { stampede::consensus::ReadError => Retry Stopped }
fields! { stampede::consensus::ReadError::Retry => leader reason }
fields! { stampede::consensus::ReadError::Stopped => 0 }
paths! { stampede::consensus::RetryReason => DiskLow Draining LeaderUnreachable LedgerDiffers NoLeader NotInTime Overloaded }
paths! { stampede::consensus::Role => Candidate Follower Leader Learner Shutdown Uninitialized }
paths! { stampede::consensus::Safeguard => NoLeaderRestore PreVote QuorumLossProbe }
paths! { stampede::consensus::SnapshotError => Deadline NothingApplied Stopped }
fields! { stampede::consensus::SnapshotError::Stopped => 0 }
paths! { stampede::consensus::SnapshotSendError => Link Unread }
fields! { stampede::consensus::SnapshotSendError::Link => 0 }
fields! { stampede::consensus::SnapshotSendError::Unread => 0 }
paths! { stampede::consensus::StartError => Consensus Settings Storage }
fields! { stampede::consensus::StartError::Consensus => 0 }
fields! { stampede::consensus::StartError::Settings => 0 }
fields! { stampede::consensus::StartError::Storage => 0 }
methods! { [RT: openraft::AsyncRuntime] stampede::consensus::StatusChanges<RT> => changed }
paths! { stampede::consensus::SubmitError => LevelTooLow Retry Stopped Unknown }
fields! { stampede::consensus::SubmitError::LevelTooLow => 0 }
fields! { stampede::consensus::SubmitError::Retry => leader reason }
fields! { stampede::consensus::SubmitError::Stopped => 0 }
fields! { stampede::consensus::SubmitError::Unknown => leader reason }
fields! { stampede::consensus::Submitted => replies term }
paths! { stampede::consensus::TransferError => Deadline NotEligible NotLeader Stopped }
fields! { stampede::consensus::TransferError::NotEligible => 0 }
fields! { stampede::consensus::TransferError::NotLeader => leader }
fields! { stampede::consensus::TransferError::Stopped => 0 }
paths! { stampede::consensus::UnknownReason => Deadline LeaderChanged }
paths! { stampede::consensus::admission => ByClass Class ClassCounters PriorityClass QueueDepths Waiting }
methods! { stampede::consensus::admission::ClassCounters => of }
methods! { stampede::consensus::admission::PriorityClass => ALL name queue_commands_max }
paths! { stampede::consensus::admission::PriorityClass => Batch Confirmation NewOrder Stamping }
methods! { stampede::consensus::admission::QueueDepths => get of }
paths! {
    stampede::consensus::api => Clock Consistency ExportError InitError LogBudget MemberStatus NodeSettings NodeStatus PeerError
    Read ReadError RetryReason Role Safeguard SnapshotError StartError SubmitError Submitted TransferError UnknownReason
}
paths! { stampede::consensus::levels => LevelSurvey MemberLevels NodeLevels }
paths! { stampede::consensus::members => MemberChange MemberError MemberPlan Quorum with_addresses }
paths! { stampede::consensus::metrics => Counter Gauge Histogram Latencies Metrics }
paths! { stampede::consensus::node => Node StatusChanges }
paths! { stampede::consensus::peer_link => LinkError PeerLink Peers SnapshotSendError }
paths! { stampede::counters => Counter Gauge Histogram Latencies }
methods! { stampede::counters::Counter => get }
methods! { stampede::counters::Gauge => get }
methods! { stampede::counters::Histogram => buckets sum }
methods! { stampede::counters::Latencies => buckets sum_us }
paths! {
    stampede::domain => AccountId Caller Change Command Correction CorrectionReason Credential Decision DocumentDigest DrillId
    FeatureLevel Gateway Issue KeyCheck LedgerTime LedgerView LevelTooLow MemoryLedger Order OrderId OrderState Outcome Overlay
    Payment PaymentCounts PaymentDetails PaymentId PaymentName PaymentOutcome Percent Place Policy PolicyTerms Quantity Refund
    RefundReason Refusal Reply Reversal ReversalKind ReversedAmount ReversedPayment Revoked Role Rupiah SerialGap SerialRange
    Series SeriesCode Settlement SettlementReference StampNumber Stamping Totals Undone apply apply_at_level caller clamp_time
    command commands decision drill invariants ledger level names order payment policy refund restore serial_code serial_keys
    series stamping totals
}
methods! { stampede::domain::AccountId => as_str new }
fields! { stampede::domain::Caller => credential role }
methods! { stampede::domain::Caller => accounts may_give name new sees_account sees_codes with_accounts }
methods! { stampede::domain::Change => in_drill in_ledger }
paths! {
    stampede::domain::Change => Approval Correction Drill Endpoint Order Payment PaymentRemoved Policy Quota QuotaRemoved Refund
    RefundRemoved Seals Series Stamping Totals
}
fields! { stampede::domain::Change::Approval => 0 }
fields! { stampede::domain::Change::Correction => 0 }
fields! { stampede::domain::Change::Drill => 0 }
fields! { stampede::domain::Change::Endpoint => 0 }
fields! { stampede::domain::Change::Order => 0 }
fields! { stampede::domain::Change::Payment => 0 }
fields! { stampede::domain::Change::PaymentRemoved => 0 }
fields! { stampede::domain::Change::Policy => 0 }
fields! { stampede::domain::Change::Quota => 0 }
fields! { stampede::domain::Change::QuotaRemoved => 0 }
fields! { stampede::domain::Change::Refund => 0 }
fields! { stampede::domain::Change::RefundRemoved => 0 }
fields! { stampede::domain::Change::Seals => 0 }
fields! { stampede::domain::Change::Series => 0 }
fields! { stampede::domain::Change::Stamping => 0 }
fields! { stampede::domain::Change::Totals => 0 }
methods! { stampede::domain::Command => action caller given_by in_drill in_ledger level record_payment }
paths! {
    stampede::domain::Command => Attributed CancelOrder CorrectEntry Document Drill ExpireOrders OpenSeries PlaceOrder Portal
    RecordDetailedPayment RecordPayment RecordRestore Recovery Refund ReversePayment RotateSerialKey SetPolicy SettleRefund
    SkipSerials StampDocument StampFromAccount VoidForSellerFault VoidOrder
}
fields! { stampede::domain::Command::Attributed => 0 }
fields! { stampede::domain::Command::CancelOrder => order }
fields! { stampede::domain::Command::CorrectEntry => entry payment reason }
fields! { stampede::domain::Command::Document => 0 }
fields! { stampede::domain::Command::Drill => 0 }
fields! { stampede::domain::Command::ExpireOrders => limit }
fields! { stampede::domain::Command::OpenSeries => 0 }
fields! { stampede::domain::Command::PlaceOrder => account order quantity series }
fields! { stampede::domain::Command::Portal => 0 }
fields! { stampede::domain::Command::RecordDetailedPayment => amount details order payment }
fields! { stampede::domain::Command::RecordPayment => amount order payment }
fields! { stampede::domain::Command::RecordRestore => at_ms old_cluster }
fields! { stampede::domain::Command::Recovery => 0 }
fields! { stampede::domain::Command::Refund => 0 }
fields! { stampede::domain::Command::ReversePayment => amount kind payment reference }
fields! { stampede::domain::Command::RotateSerialKey => from to }
fields! { stampede::domain::Command::SetPolicy => 0 }
fields! { stampede::domain::Command::SettleRefund => amount payment reference }
fields! { stampede::domain::Command::SkipSerials => floor series }
fields! { stampede::domain::Command::StampDocument => document order }
fields! { stampede::domain::Command::StampFromAccount => account document }
fields! { stampede::domain::Command::VoidForSellerFault => order }
fields! { stampede::domain::Command::VoidOrder => order }
fields! { stampede::domain::Correction => amount at entry loss order payment place reason stamps_voided undone voids_order }
methods! { stampede::domain::CorrectionReason => as_str new }
methods! { stampede::domain::Credential => ALL name }
paths! { stampede::domain::Credential => ApiKey Certificate LocalSocket SignedNotice }
fields! { stampede::domain::Decision => changes reply }
methods! { stampede::domain::DocumentDigest => as_bytes from_bytes new }
methods! { stampede::domain::DrillId => get new parse }
fields! { stampede::domain::FeatureLevel => 0 }
methods! { stampede::domain::FeatureLevel => BASE LATEST ONE require }
methods! { stampede::domain::Gateway => as_str new }
fields! { stampede::domain::Issue => at first paid_by place }
fields! { stampede::domain::LedgerTime => 0 }
fields! { stampede::domain::LevelTooLow => in_force needed }
methods! {
    stampede::domain::MemoryLedger => absorb all_corrections all_drills all_orders all_payments all_policies all_refunds
    all_series all_stampings into_changes peek_correction peek_order peek_payment peek_refund peek_series
}
fields! { stampede::domain::Order => account amount expires_at id placed placed_at portal quantity revoked series state }
methods! {
    stampede::domain::Order => is_awaiting_payment is_issued issue revoked_stamps serials settled stamp_number stamped
    unused_stamps valid_stamps value_of voided_at
}
methods! { stampede::domain::OrderId => as_bytes from_bytes parse }
paths! { stampede::domain::OrderState => AwaitingPayment Cancelled Expired Issued Voided }
fields! { stampede::domain::OrderState::Cancelled => at place }
fields! { stampede::domain::OrderState::Expired => at place }
fields! { stampede::domain::OrderState::Issued => issue stamped }
fields! { stampede::domain::OrderState::Voided => at issue place }
paths! {
    stampede::domain::Outcome => DocumentStamped EntryCorrected OrderCancelled OrderPlaced OrderVoided OrdersExpired
    PaymentRecorded PaymentReversed PolicySet PortalUpdated Recovery Refund RefundSettled Refused RestoreRecorded SealRecorded
    SerialKeyRotated SerialsSkipped SeriesOpened StampedFromAccount
}
fields! { stampede::domain::Outcome::DocumentStamped => number series }
fields! { stampede::domain::Outcome::EntryCorrected => 0 }
fields! { stampede::domain::Outcome::OrderPlaced => amount expires_at }
fields! { stampede::domain::Outcome::OrderVoided => refund }
fields! { stampede::domain::Outcome::OrdersExpired => count }
fields! { stampede::domain::Outcome::PaymentRecorded => 0 }
fields! { stampede::domain::Outcome::PaymentReversed => 0 }
fields! { stampede::domain::Outcome::Recovery => 0 }
fields! { stampede::domain::Outcome::Refund => 0 }
fields! { stampede::domain::Outcome::Refused => 0 }
fields! { stampede::domain::Outcome::SealRecorded => count }
fields! { stampede::domain::Outcome::SerialsSkipped => 0 }
fields! { stampede::domain::Outcome::StampedFromAccount => number order series }
methods! { [V: stampede::domain::LedgerView] stampede::domain::Overlay<'_, V> => absorb new take_edits }
fields! {
    stampede::domain::Payment => aliases amount disputes failures fee lost method name order outcome paid_links recorded
    recorded_at reversals
}
methods! { stampede::domain::Payment => alias_names reversed withdrawn }
fields! {
    stampede::domain::PaymentCounts => already_paid applied no_stock order_cancelled order_unknown order_voided wrong_amount
}
methods! { stampede::domain::PaymentCounts => refund_due }
fields! { stampede::domain::PaymentDetails => exclusive_id fee method other_ids }
methods! { stampede::domain::PaymentDetails => check }
methods! { stampede::domain::PaymentId => as_str new }
fields! { stampede::domain::PaymentName => gateway payment_id }
methods! { stampede::domain::PaymentName => with_id }
paths! { stampede::domain::PaymentOutcome => AlreadyPaid Applied NoStock OrderCancelled OrderUnknown OrderVoided WrongAmount }
fields! { stampede::domain::PaymentOutcome::Applied => 0 }
methods! { stampede::domain::Percent => get new }
fields! { stampede::domain::Place => log_index offset }
fields! { stampede::domain::Policy => set set_at terms }
methods! { stampede::domain::PolicyTerms => INITIAL allows_void refund_of version void_refund_percent void_window_ms }
methods! { stampede::domain::Quantity => get new }
fields! { stampede::domain::Refund => amount due due_at order payment payout reason returned settled }
methods! { stampede::domain::Refund => total }
methods! { stampede::domain::RefundReason => ALL name of }
paths! {
    stampede::domain::RefundReason => AlreadyPaid NoStock OrderCancelled OrderUnknown OrderVoided ReversalUndone SellerFault
    Void WrongAmount
}
methods! { stampede::domain::Refusal => field may_pass of_reason reason }
paths! {
    stampede::domain::Refusal => AccountQuotaExceeded ApprovalRequired AttemptOpen AttemptStale BalanceExhausted CallerUnknown
    CorrectionReused DailyCapReached DocumentRefReused EndpointStale EndpointUnknown EntryUnknown FloorRequired LeaseExhausted
    LeaseStale LevelTooLow NewKeyRequired NoReplacement NotPermitted NotRestored OrderExhausted OrderExpired OrderIdReused
    OrderIssued OrderNotIssued OrderStamped OrderUnknown OrderVoided OtherSerialKey PaymentDisputed PaymentIdReused
    PaymentReversed PaymentUnknown PolicyVersionReused PolicyVersionSkipped PortalQuotaExceeded QuotaStale ReceiptConflict
    RecoveryOpen RefundAmountWrong RefundClaimed RefundNotAutomatic RefundReused RefundSettled RefundUnknown Rehearsal
    ReversalReused ReversalTooLarge ReversalsFull SealsFull SerialKeyReused SeriesReused SeriesUnknown StampNotOnDocument
    StockExhausted TrafficHeld TransferFailed TransfersFull VoidWindowClosed
}
fields! { stampede::domain::Refusal::CorrectionReused => field }
fields! { stampede::domain::Refusal::DocumentRefReused => field }
fields! { stampede::domain::Refusal::OrderIdReused => field }
fields! { stampede::domain::Refusal::PaymentIdReused => field }
fields! { stampede::domain::Refusal::PolicyVersionReused => field }
fields! { stampede::domain::Refusal::RefundReused => field }
fields! { stampede::domain::Refusal::ReversalReused => field }
fields! { stampede::domain::Refusal::SeriesReused => field }
fields! { stampede::domain::Reply => outcome place replayed }
fields! {
    stampede::domain::Reversal => amount at kind loss place reference refund_part settles_refund stamps_voided voids_order
}
methods! { stampede::domain::ReversalKind => name }
paths! { stampede::domain::ReversalKind => Chargeback Refund }
paths! { stampede::domain::ReversedAmount => Part Total Whole }
fields! { stampede::domain::ReversedAmount::Part => 0 }
fields! { stampede::domain::ReversedAmount::Total => 0 }
fields! { stampede::domain::ReversedPayment => order payment reversal }
fields! { stampede::domain::Revoked => at stamps }
methods! { stampede::domain::Role => ALL name named }
paths! { stampede::domain::Role => Admin Auditor Clerk Drill Gateway Operator Portal Sealer Verifier }
methods! { stampede::domain::Rupiah => ZERO as_idr from_idr minus payment }
fields! { stampede::domain::SerialGap => end first }
fields! { stampede::domain::SerialRange => first quantity series }
methods! { stampede::domain::SerialRange => contains numbers }
fields! {
    stampede::domain::Series => capacity code face_value first_number gaps issued key_check opened payment_window_ms recovery
    reserved voided
}
methods! { stampede::domain::Series => end_number expiry free given_out next_number opened remaining skipped }
methods! { stampede::domain::SeriesCode => as_bytes as_str new }
fields! { stampede::domain::Settlement => at place reference }
methods! { stampede::domain::SettlementReference => as_str new }
methods! { stampede::domain::StampNumber => get new }
fields! { stampede::domain::Stamping => at document number order place recovery reference series }
fields! {
    stampede::domain::Totals => corrections due_ever fees held issued_ever key_rotations ledger_time lost
    orders_awaiting_payment orders_cancelled orders_expired orders_issued orders_voided payments payouts policy_version received
    recovery refunded refunds refunds_settled restored_at_index reversals reversed serials_issued serials_voided stampings
    voided_value
}
methods! {
    stampede::domain::Totals => count_order count_payment count_refund count_settlement is_restored issued_value orders
    paid_not_issued refund_due refunds_due
}
paths! { stampede::domain::Undone => Payment Settlement }
fields! { stampede::domain::Undone::Payment => 0 }
paths! { stampede::domain::caller => Caller Credential Role ShortText }
methods! { stampede::domain::caller::ShortText<1> => as_str new }
paths! { stampede::domain::command => Command }
paths! { stampede::domain::commands => apply apply_at_level clamp_time }
paths! { stampede::domain::decision => Change Decision Outcome Refusal Reply }
paths! { stampede::domain::drill => DrillId SERIAL_KEY }
paths! {
    stampede::domain::invariants => Contradiction Rows Tables Violation a_document_has_one_stamp account_indexes_match_records
    contradictions each_order_is_priced_and_paid_exactly each_payment_counts_once issued_or_refunded_never_both money_adds_up
    no_serial_twice order_moved_along_arrows order_transition_is_valid payment_never_changed policies_follow_each_other
    policy_never_changed policy_versions_are_consecutive refund_only_settled reversals_and_corrections_add_up
    serials_within_their_series stamping_never_changed stampings_are_consistent stock_adds_up totals_are_the_sums
    totals_match_records violations violations_in
}
methods! { stampede::domain::invariants::Contradiction => ALL name }
paths! { stampede::domain::invariants::Contradiction => IssuedWithoutPayment Money Stock }
paths! {
    stampede::domain::invariants::Violation => AmountWrong AppliedWithoutIssue DuplicateSerial IndexWrong IssuedWithoutPayment
    MoneyUnaccounted OrderStrayed PaymentChanged PaymentCountedTwice PolicyMisplaced QuotaWrong RefundChanged RefundMisplaced
    SealsWrong SerialOutsideRange StampMisplaced StampingChanged StockUnaccounted TotalsWrong
}
fields! { stampede::domain::invariants::Violation::AmountWrong => order }
fields! { stampede::domain::invariants::Violation::AppliedWithoutIssue => order payment }
fields! { stampede::domain::invariants::Violation::DuplicateSerial => first number second series }
fields! { stampede::domain::invariants::Violation::IndexWrong => account index }
fields! { stampede::domain::invariants::Violation::IssuedWithoutPayment => order }
fields! {
    stampede::domain::invariants::Violation::MoneyUnaccounted => fees held issued_value lost received refund_due refunded
    reversed
}
fields! { stampede::domain::invariants::Violation::OrderStrayed => order strayed }
fields! { stampede::domain::invariants::Violation::PaymentChanged => changed payment }
fields! { stampede::domain::invariants::Violation::PaymentCountedTwice => first order second }
fields! { stampede::domain::invariants::Violation::PolicyMisplaced => version }
fields! { stampede::domain::invariants::Violation::QuotaWrong => counted holder kept }
fields! { stampede::domain::invariants::Violation::RefundChanged => changed payment }
fields! { stampede::domain::invariants::Violation::RefundMisplaced => conflict payment }
fields! { stampede::domain::invariants::Violation::SealsWrong => conflict number series }
fields! { stampede::domain::invariants::Violation::SerialOutsideRange => order }
fields! { stampede::domain::invariants::Violation::StampMisplaced => conflict document order }
fields! { stampede::domain::invariants::Violation::StampingChanged => changed document order }
fields! { stampede::domain::invariants::Violation::StockUnaccounted => counted kept series what }
fields! { stampede::domain::invariants::Violation::TotalsWrong => counted field kept }
paths! { stampede::domain::ledger => DrillView Edit LedgerView MemoryLedger Overlay payment_ids }
fields! { stampede::domain::ledger::Edit => after before }
paths! { stampede::domain::ledger::payment_ids => find implied_alias recorded_as }
paths! { stampede::domain::level => FeatureLevel LevelTooLow }
paths! {
    stampede::domain::names => AccountId DocumentDigest Gateway InvalidValue LedgerTime OrderId PaymentId PaymentName Percent
    Place Quantity Rupiah SeriesCode SettlementReference StampNumber
}
paths! { stampede::domain::names::InvalidValue => Characters Length Range Sha256 Uuid }
fields! { stampede::domain::names::InvalidValue::Characters => allowed }
fields! { stampede::domain::names::InvalidValue::Length => got max min }
fields! { stampede::domain::names::InvalidValue::Range => got max min }
fields! { stampede::domain::names::InvalidValue::Sha256 => got }
paths! { stampede::domain::order => Issue Order OrderState Revoked }
paths! {
    stampede::domain::payment => Balance Correction CorrectionReason Payment PaymentDetails PaymentOutcome Reversal ReversalKind
    ReversedAmount ReversedPayment Undone refund
}
fields! { stampede::domain::payment::Balance => fees held lost reversed }
methods! { stampede::domain::payment::Balance => of }
paths! { stampede::domain::payment::refund => Refund RefundReason Settlement }
paths! { stampede::domain::policy => InvalidPolicy Policy PolicyTerms }
fields! { stampede::domain::policy::InvalidPolicy => field limit }
paths! { stampede::domain::refund => Refund RefundReason Settlement }
paths! { stampede::domain::restore => Discarded FloorError SeriesGap commands gaps is_in_gap }
fields! { stampede::domain::restore::Discarded => payments }
methods! { stampede::domain::restore::Discarded => keys_after note }
paths! { stampede::domain::restore::FloorError => BeyondEnd SeriesUnknown TooLow }
fields! { stampede::domain::restore::FloorError::BeyondEnd => end floor series }
fields! { stampede::domain::restore::FloorError::SeriesUnknown => 0 }
fields! { stampede::domain::restore::FloorError::TooLow => floor lowest series }
fields! { stampede::domain::restore::SeriesGap => command gap is_sealed series }
paths! { stampede::domain::serial_code => Forged SerialCode SerialKey encode normalize normalize_series verify }
paths! { stampede::domain::serial_code::Forged => Malformed Mistyped NotOurs }
methods! { stampede::domain::serial_code::SerialCode => as_str has_check_as_typed }
methods! { stampede::domain::serial_code::SerialKey => derive from_bytes key_check }
paths! { stampede::domain::serial_keys => KeyRing KeyRotation of_ledger of_records }
methods! { stampede::domain::serial_keys::KeyRing => checks first get holds insert keys missing new }
fields! { stampede::domain::serial_keys::KeyRotation => from place to }
paths! { stampede::domain::series => InvalidTerm KeyCheck SerialGap SerialRange Series SeriesTerms }
fields! { stampede::domain::series::InvalidTerm => field limit }
methods! {
    stampede::domain::series::SeriesTerms => capacity code end_number face_value first_number floor key_check payment_window_ms
    with_floor
}
paths! { stampede::domain::stamping => Stamping }
paths! { stampede::domain::totals => PaymentCounts Totals }
paths! {
    stampede::limits => ACCEPT_BACKOFF ACCEPT_PAUSE ACCOUNT_ID_CHARS_MAX ACCOUNT_PREFIX_CHARS_MAX ADDRESS_CHARS_MAX
    ANSWER_CODES_MAX API_KEYS_MAX APPEND_ANSWER_WITHIN APPEND_BYTES_MAX APPEND_ENTRIES_MERGED_MAX APPEND_TIMEOUT
    APPLY_COMMANDS_MAX APPLY_ENTRIES_MAX ARCHIVE_SEGMENT_BYTES AUDIT_LINE_BYTES_MAX AUDIT_PAGE_BYTES BACKUP_ABANDONED_AFTER
    BACKUP_CALLS_MAX BACKUP_CLOCK_TOLERANCE BACKUP_IDLE_TIMEOUT BACKUP_MANIFEST_BYTES_MAX BACKUP_MARKER_RENEWAL
    BACKUP_PARTS_IN_FLIGHT BACKUP_PART_BYTES BACKUP_POLL_INTERVAL BACKUP_PRUNE_LEASE BACKUP_RATE_DEFAULT BACKUP_RATE_MAX
    BACKUP_READS_PER_SECOND BACKUP_READ_BYTES_MAX BACKUP_REQUEST_TIMEOUT BACKUP_RETRY_DELAY BACKUP_SMALL_REQUESTS_MAX
    BATCHES_BYTES_HIGH BATCHES_BYTES_MAX BATCH_COMMANDS_MAX BATCH_COMMAND_BYTES CALLS_MAX CALLS_NEW_ORDER_MAX CALLS_READ_MAX
    CALLS_STAMPING_MAX CALL_BODY_TIMEOUT CALL_BODY_WITHIN CALL_BUFFER_BYTES CALL_BYTES_MAX CALL_DEADLINE_DEFAULT
    CALL_DEADLINE_MAX CALL_DEADLINE_RESERVE CATCH_UP_LOG_BYTES_DEFAULT CERTIFICATE_BACKDATE CERTIFICATE_LIFETIME_MAX
    CLIENT_CONNECTIONS_MAX CLIENT_MESSAGE_BYTES_MAX CLIENT_SOCKETS_MAX CLI_ATTEMPT_TIMEOUT CLI_CONNECT_TIMEOUT CLI_RETRY_DELAY
    CLI_RETRY_PAUSE CLUSTER_NAME_CHARS_MAX CODES_PER_YIELD CODES_PRINTED_AT_ONCE COMMITTED_SAVE_INTERVAL
    CONNECTION_BROKEN_CALLS_MAX CONNECTION_CALLS_MAX CONNECTION_ERROR_RESETS_MAX CONSOLE_CLUSTER_MAX_AGE CONSOLE_MONEY_MAX_AGE
    CONSOLE_PEER_TIMEOUT CONSOLE_RATE_WINDOW CONSOLE_REFUNDS_AGED_MAX CONSOLE_REFUNDS_LISTED_MAX CONSOLE_REFUND_AGES_HOURS
    CORRECTION_REASON_BYTES_MAX CUT_OFF_AFTER_ELECTIONS DEBUG_BUNDLES_MAX DEBUG_CHUNKS_AHEAD DEBUG_CHUNK_BYTES DEBUG_DIGESTS_MAX
    DEBUG_FILE_BYTES_MAX DEBUG_METRICS_APART_MAX DEBUG_METRICS_INTERVAL_MAX DEBUG_NAMES_MAX DEBUG_NODE_BYTES_MAX
    DIGESTS_LISTED_MAX DIGEST_INTERVAL DIGEST_TIMEOUT DIGEST_WITHIN DISK_FLOOR_BYTES_DEFAULT DISK_FLOOR_BYTES_MAX
    DISK_FLOOR_HYSTERESIS_DIVISOR DISK_FLOOR_MARGIN_PARTS DISK_LOOK_INTERVAL DISK_LOW_HAND_OVER_PAUSE DISK_LOW_TRANSFER_INTERVAL
    DISK_POLL_INTERVAL DISK_ROOM_INTERVAL DISK_SPACE_POLL_INTERVAL DISK_STALL_MAX DRAIN_LOOK_INTERVAL DRAIN_POLL_INTERVAL
    EMPTY_RANGES_MAX EXPIRE_ORDERS_MAX EXPIRY_POLL_INTERVAL EXPIRY_PROPOSE_TIMEOUT EXPIRY_PROPOSE_WITHIN EXPORT_ENTRIES_PAGE
    FACE_VALUE_IDR_MAX FIGURES_INTERVAL FORWARDS_IN_FLIGHT_MAX FORWARD_ANSWER_WITHIN FORWARD_TIMEOUT_MIN GATEWAY_CHARS_MAX
    GATEWAY_SECRETS_MAX HAND_OVER_RETRY_PAUSE HAND_OVER_TRY_WITHIN HEALTH_INTERVAL HEALTH_LOOK_PAUSE HEALTH_LOOK_WITHIN
    HEALTH_POLL_INTERVAL HEALTH_POLL_TIMEOUT HISTOGRAM_BUCKETS HISTORY_ENTRIES_AHEAD HISTORY_READ_THREADS HTTP1_BUFFER_BYTES_MAX
    HTTP1_CONNECTIONS_MAX HTTP1_CONNECTIONS_WAITING_MAX HTTP1_DISCARD_TIMEOUT HTTP1_EVICTION_GRACE HTTP1_IDLE_TIMEOUT
    HTTP1_WRITE_TIMEOUT HTTP2_CONNECTION_WINDOW_BYTES HTTP2_KEEP_ALIVE_INTERVAL HTTP2_KEEP_ALIVE_TIMEOUT HTTP2_PREFACE_TIMEOUT
    HTTP2_PREFACE_WITHIN HTTP2_STREAM_WINDOW_BYTES INITIAL_LEVEL_TIMEOUT INLINE_APPLY_COMMANDS_MAX
    ISOLATED_AFTER_ELECTION_TIMEOUTS JOIN_RETRY_DELAY JOIN_RETRY_PAUSE JOIN_TIMEOUT JOIN_TOKENS_MAX JOIN_TOKEN_VALID_MS_MAX
    JOIN_TOKEN_VALID_MS_MIN JOIN_WITHIN JSON_VALUES_MAX LATENCY_BOUNDS_US LEARNERS_MAX LEDGER_BLOCK_CACHE_BYTES
    LEDGER_BLOOM_BITS_PER_KEY LEDGER_BOTTOMMOST_COMPACTION_DELAY LEDGER_COMPACTION_FILES LEDGER_FILES_MAX LEDGER_FILES_SLOW
    LEDGER_FLUSH_DELAY_MAX LEDGER_FLUSH_INTERVAL_MAX LEDGER_LEVEL0_FILES_MAX LEDGER_LEVEL0_FILES_SLOWDOWN LEDGER_MERGE_FILES_MIN
    LEDGER_POLL_INTERVAL LEDGER_QUEUE_JOBS_MAX LEDGER_QUIET_UNMERGED_FILES_MAX LEDGER_READ_BACK_BYTES LEDGER_REWRITE_AFTER
    LEDGER_SCAN_CACHE_BYTES LEDGER_SORT_STEP_KEYS LEDGER_STALL_POLL_INTERVAL LEDGER_TABLE_BYTES LEDGER_UNMERGED_FILES_MAX
    LEDGER_WRITE_BUFFERS LEDGER_WRITE_BUFFER_BLOOM_SHARE LEDGER_WRITE_BUFFER_BYTES LEVEL_PLEDGE_TIMEOUT LEVEL_SURVEY_TIMEOUT
    LISTS_KEPT_MAX LIST_IDLE_BEFORE_EVICTION LIST_IDLE_TIMEOUT LIST_KEPT_FOR LIST_RECORDS_EXAMINED_MAX LOG_BACKGROUND_JOBS
    LOG_BLOB_BYTES_MIN LOG_BLOCK_CACHE_BYTES LOG_BYTES_DEFAULT LOG_COMPACTION_INTERVAL LOG_FILTER_CHARS_MAX
    LOG_FILTER_DURATION_MAX LOG_FILTER_FOR_MAX LOG_FLUSH_TIMEOUT LOG_GROUP_BYTES_MAX LOG_LINES_KEPT_BYTES
    LOG_LINE_KEPT_BYTES_MAX LOG_QUEUE_BYTES_MAX LOG_QUEUE_WRITES_MAX LOG_READ_ENTRIES_MAX LOG_REPEATS_REMEMBERED_MAX
    LOG_REPEAT_INTERVAL LOG_SIZE_MARK_BYTES LOG_SIZE_SAMPLES LOG_TAIL_BYTES_MAX LOG_TAIL_ENTRIES_MAX LOG_TORN_BYTES_MAX
    LOG_WRITE_BUFFERS LOG_WRITE_BUFFER_BYTES LONG_ANSWERS_MAX LONG_ANSWER_READ_WITHIN LONG_ANSWER_RECORDS_AHEAD LOOK_EVERY_MAX
    LOOK_EVERY_MIN LOW_DISK_LOG_DIVISOR MEMBERS_MAX MEMBER_CONTACT_TIMEOUT MEMBER_HEARD_WITHIN MEMBER_LOOK_PAUSE
    MEMBER_POLL_INTERVAL MIDTRANS_IDLE_TIMEOUT MIDTRANS_POLLS_PER_SECOND_MAX MIDTRANS_POLL_INTERVAL MIDTRANS_POLL_LEAD_MS
    MIDTRANS_STATUS_TIMEOUT MIDTRANS_STATUS_WITHIN MISSES_PER_EMPTY_RANGE MemoryBudget NEW_ORDER_ANSWER_TARGET
    NEW_ORDER_ANSWER_TARGET_MIN NEW_ORDER_CALLS_MAX NEW_ORDER_CALLS_MIN NEW_ORDER_LATENCY_TARGET NEW_ORDER_LATENCY_TARGET_MIN
    NEW_ORDER_RETRY_DELAYS NODE_ID_MAX NODE_NAME_CHARS_MAX OPEN_LISTS_MAX ORDER_PAYMENTS_SHOWN_MAX ORDER_QUANTITY_MAX
    PAGE_SIZE_DEFAULT PAGE_SIZE_MAX PARTIAL_REVERSALS_MAX PAYMENT_AMOUNT_IDR_MAX PAYMENT_ID_CHARS_MAX PAYMENT_OTHER_IDS_MAX
    PAYMENT_WINDOW_MS_MAX PAYMENT_WINDOW_MS_MIN PAYMENT_WINDOW_USUAL_MIN PAYOUTS_MAX PEERS_LOOK_INTERVAL PEERS_POLL_INTERVAL
    PEER_BACKOFF PEER_CLOCK_AGE_MAX PEER_CONNECT_TIMEOUT PEER_MESSAGE_BYTES_MAX PEER_PROBE_DECLINED_PAUSE
    PEER_PROBE_FAILURES_MIN PEER_PROBE_TIMEOUT PEER_RECONNECT_INTERVAL PEER_TCP_USER_TIMEOUT PEER_UNACKNOWLEDGED_MAX
    PEM_FILE_BYTES_MAX PROMOTE_LAG_ENTRIES_MAX PROPOSE_AGAIN_AFTER PROPOSE_RETRY_DELAY PUBLIC_CALLS_MAX
    PUBLIC_CONNECTION_WINDOW_BYTES PUBLIC_STREAM_WINDOW_BYTES QR_MODULE_PIXELS QUEUE_BATCH_COMMANDS_MAX QUEUE_COMMANDS_MAX
    QUEUE_NEW_ORDER_COMMANDS_MAX QUEUE_STAMPING_COMMANDS_MAX QUOTED_CHARS_MAX RAFT_POLL_INTERVAL READS_WAITING_MAX
    READY_APPLY_LAG_ENTRIES_MAX READ_INDEX_TIMEOUT READ_INDEX_WITHIN READ_THREADS RECENT_DIGESTS_MAX RECENT_GATEWAYS_MAX
    RECENT_ORDERS_MAX RECENT_PAYMENTS_MAX RECONCILE_PARTITIONS RECORD_BYTES_TYPICAL REFRESH_INTERVAL_MAX REFRESH_INTERVAL_MIN
    REFUNDS_COUNTED_AT_ONCE REFUNDS_COUNT_PAGE_SIZE REFUSED_BODIES_MAX REFUSED_CONNECTION_RESTS RELOAD_INTERVAL
    REPLAY_FILE_BYTES_MAX REPLAY_NOTIFICATION_BYTES_MAX REQUEST_CHARS_MAX RESPONSE_CODES_MAX RETRY_DELAY RETRY_DELAY_DISK_LOW
    RETRY_DELAY_OVERLOADED REVOCATION_CHECK_INTERVAL ROCKSDB_INFO_LOGS ROCKSDB_INFO_LOG_BYTES ROCKSDB_OPEN_FILES_MAX
    ROWS_IN_FLIGHT RUNTIME_SHUTDOWN_TIMEOUT SCRUB_PASS_INTERVAL SCRUB_START_DELAY SCRUB_STEP_CHUNKS SCRUB_STEP_INTERVAL
    SEARCH_CORRECTIONS_MAX SEARCH_GATEWAYS_MAX SEARCH_PAYMENTS_MAX SEARCH_QUERY_BYTES_MAX SERIAL_KEYS_MAX SERIAL_KEY_INTERVAL
    SERIAL_KEY_SURVEY_TIMEOUT SERIES_CAPACITY_MAX SETTLEMENT_REFERENCE_CHARS_MAX SHED_BODIES_MAX SHED_CONNECTION_PAUSE
    SNAPSHOTS_KEPT SNAPSHOT_BACKOFF_MAX SNAPSHOT_CHUNKS_AHEAD SNAPSHOT_CHUNK_BYTES SNAPSHOT_EARLY_PERCENT
    SNAPSHOT_EARLY_PERCENT_STEP SNAPSHOT_FILES_MAX SNAPSHOT_HEADROOM_DIVISOR SNAPSHOT_INSTALL_TIMEOUT SNAPSHOT_INSTALL_WITHIN
    SNAPSHOT_OPEN_FILES_MAX SNAPSHOT_PROGRESS_INTERVAL SNAPSHOT_RATE_DEFAULT SNAPSHOT_RATE_MIN SNAPSHOT_READ_ATTEMPTS
    SNAPSHOT_RESUME_TIMEOUT SNAPSHOT_STALL_TIMEOUT SNAPSHOT_TRIGGER_INTERVAL SNAPSHOT_TURN_MS SNAPSHOT_TURN_START_MS
    STAMP_NUMBER_MAX STATEMENT_TIME_TOLERANCE_MS STATS_REFRESH_INTERVAL STATUS_POLL_INTERVAL STORAGE_MEMORY_BYTES
    STREAMING_READ_TIMEOUT STREAMING_RECORDS_AHEAD STREAMING_RESPONSES_MAX STREAM_BATCHES_IN_FLIGHT_MAX STREAM_CALLS_MAX
    STREAM_COMMANDS_IN_FLIGHT_MAX TABLE_ROW_BYTES_MAX TIMING_SAMPLES_MIN TIMING_WINDOW TLS_ACCEPTANCE_WAIT TLS_DISTRUST_GRACE
    TLS_HANDSHAKE_TIMEOUT TRANSFER_ATTEMPT_TIMEOUT TRANSFER_LAG_ENTRIES_MAX TRANSFER_RETRY_DELAY UNCONFIRMED_FEE_IDR_DEFAULT
    UNREAD_BYTES_MAX VERIFY_PAGE_BYTES VERIFY_SORT_BYTES VERIFY_SORT_RUNS_MAX VERIFY_VIOLATIONS_MAX VOID_REFUND_PERCENT_DEFAULT
    VOID_WINDOW_MS_DEFAULT VOID_WINDOW_MS_MAX VOID_WINDOW_MS_MIN WATCHES_MAX WATCH_INTERVAL WATCH_PROGRESS_INTERVAL
    WEBHOOKS_IN_FLIGHT_MAX WEBHOOK_ANSWER_WITHIN WEBHOOK_BODY_BYTES_MAX WEBHOOK_CONNECTIONS_MAX WEBHOOK_EVICTION_GRACE
    WEBHOOK_HEADER_TIMEOUT WEBHOOK_HEAD_WITHIN WEBHOOK_KEPT_FOR WEBHOOK_MESSAGE_CHARS_MAX WEBHOOK_NOTICES_MAX
    WEBHOOK_RESPONSE_TIMEOUT WORKBOOK_BYTES_MAX WORKBOOK_EXPANSION_MAX WORKBOOK_METADATA_BYTES_MAX WORKBOOK_PARTS_MAX
    WORKBOOK_SHEETS_MAX WORKBOOK_STRINGS_BYTES_MAX WRITE_BACK_BYTES scaled_timeout
}
fields! { stampede::limits::MemoryBudget => 0 }
paths! {
    stampede::operations => backup build cli config disk_floor exit figures gateway_secrets health http metrics node peer_watch
    restore serial_key status_watcher storage_stats support telemetry tls_dir watch
}
paths! { stampede::operations::backup => Amount Observer archive catalog create location manifest prune schedule target verify }
paths! { stampede::operations::backup::Amount => Bytes Entries }
fields! { stampede::operations::backup::Amount::Bytes => 0 }
fields! { stampede::operations::backup::Amount::Entries => 0 }
paths! { stampede::operations::backup::archive => Reader Segment follow reach segments }
fields! { stampede::operations::backup::archive::Reader => last_index }
methods! { stampede::operations::backup::archive::Reader<'_> => after next }
fields! { stampede::operations::backup::archive::Segment => first_index last_index size_bytes }
paths! { stampede::operations::backup::catalog => Entry Owner StoredFiles entries find owner }
fields! { stampede::operations::backup::catalog::Owner => cluster_id cluster_name }
methods! { stampede::operations::backup::catalog::StoredFiles => check list }
paths! { stampede::operations::backup::create => Created Options create }
fields! { stampede::operations::backup::create::Created => backup bytes_sent files_sent }
fields! { stampede::operations::backup::create::Options => bytes_per_second is_full }
paths! { stampede::operations::backup::location => Location }
paths! { stampede::operations::backup::location::Location => Folder S3 }
fields! { stampede::operations::backup::location::Location::Folder => 0 }
fields! { stampede::operations::backup::location::Location::S3 => bucket prefix }
paths! { stampede::operations::backup::manifest => Backup LedgerFile Manifest Member State VERSION }
fields! { stampede::operations::backup::manifest::Backup => id manifest }
fields! { stampede::operations::backup::manifest::LedgerFile => blake3 name size_bytes }
fields! {
    stampede::operations::backup::manifest::Manifest => cluster_id cluster_name data_format files key_check later_key_checks
    node_id program_version state taken_at_ms version
}
methods! { stampede::operations::backup::manifest::Manifest => key_checks size_bytes }
fields! { stampede::operations::backup::manifest::Member => client_address node_id peer_address }
fields! {
    stampede::operations::backup::manifest::State => audit_head digest ledger_time_ms log_index log_term members voter_sets
}
methods! { stampede::operations::backup::manifest::State => of }
paths! { stampede::operations::backup::prune => Pruned Retention prune }
fields! {
    stampede::operations::backup::prune::Pruned => bytes_removed files_removed in_progress kept removed segments_removed
    verified
}
fields! { stampede::operations::backup::prune::Retention => last within }
paths! { stampede::operations::backup::schedule => BackupStats Schedule }
fields! {
    stampede::operations::backup::schedule::BackupStats => archive_failures archive_interval archived_at_ms backup_at_ms
    backup_failures interval
}
fields! { stampede::operations::backup::schedule::Schedule => bytes_per_second location source stats }
methods! { stampede::operations::backup::schedule::Schedule => run }
paths! { stampede::operations::backup::target => Target }
methods! { stampede::operations::backup::target::Target => open open_or_create }
paths! { stampede::operations::backup::verify => check_replayed fetch verify }
paths! { stampede::operations::build => REVISION features }
paths! { stampede::operations::cli => run }
paths! {
    stampede::operations::config => Advertise Backup Cluster Config ConfigError Gateways Listen Loaded LoadedConfig Log
    LogFormat LogLevel MemberAddresses Node Origin Profile Raft Roles Security Serials Size Sources Timing effective load
    reference
}
fields! { stampede::operations::config::Advertise => client peer }
fields! {
    stampede::operations::config::Backup => archive_interval check_interval interval lease_ahead lease_stamps_min max_rate
    recipients serial_leases target
}
fields! { stampede::operations::config::Cluster => members name }
fields! {
    stampede::operations::config::Config => advertise backup cluster gateways listen log node raft refunds repair security
    serials
}
methods! { stampede::operations::config::Config => local_socket }
fields! { stampede::operations::config::ConfigError => problems }
fields! {
    stampede::operations::config::Gateways => midtrans_ca_file midtrans_fee_max_idr midtrans_keys_file midtrans_polls_per_second
    midtrans_snap_key_file midtrans_status_address midtrans_status_url tls tls_dir xendit_api_address xendit_api_key_file
    xendit_api_url xendit_ca_file xendit_tokens_file
}
fields! { stampede::operations::config::Listen => admin client local_socket metrics peer webhook }
fields! { stampede::operations::config::LoadedConfig => config mistakes warnings }
methods! { stampede::operations::config::LoadedConfig => files }
fields! { stampede::operations::config::Log => format level }
paths! { stampede::operations::config::LogFormat => Json Text }
paths! { stampede::operations::config::LogLevel => Debug Error Info Trace Warn }
fields! { stampede::operations::config::MemberAddresses => admin client dial id peer }
fields! { stampede::operations::config::Node => data_dir disk_floor id name shutdown_timeout storage_memory worker_threads }
paths! { stampede::operations::config::Origin => Default Environment File Flag Profile }
fields! { stampede::operations::config::Origin::Environment => 0 }
fields! { stampede::operations::config::Origin::File => 0 }
fields! { stampede::operations::config::Origin::Profile => 0 }
methods! { stampede::operations::config::Profile => ALL name timing }
paths! { stampede::operations::config::Profile => Local Region Zone }
fields! {
    stampede::operations::config::Raft => append_entries_max election_timeout_max election_timeout_min entries_in_flight_max
    entries_kept_after_snapshot heartbeat log_kept_after_snapshot log_kept_for_catch_up profile snapshot_after_entries
    snapshot_after_log snapshot_max_rate
}
methods! { stampede::operations::config::Raft => timing }
paths! { stampede::operations::config::Roles => Auto Enforce Open }
fields! { stampede::operations::config::Security => insecure metrics_tls roles tls tls_dir }
methods! { stampede::operations::config::Security => enforces_roles requires_tls }
fields! { stampede::operations::config::Serials => key_file more_key_files public_url }
methods! { stampede::operations::config::Size => bytes of }
fields! { stampede::operations::config::Sources => environment files flags }
methods! { stampede::operations::config::Sources => of_process }
fields! { stampede::operations::config::Timing => election_timeout_max election_timeout_min heartbeat }
paths! { stampede::operations::disk_floor => DiskFloor }
methods! { stampede::operations::disk_floor::DiskFloor => judge new }
paths! { stampede::operations::exit => Code Failure }
methods! { stampede::operations::exit::Code => ALL number }
paths! {
    stampede::operations::exit::Code => Configuration ConsensusStopped Degraded Denied Failed NotFound OutcomeUnknown
    RefusedForSafety Removed StorageCorrupt StorageIo StorageUnusable TimedOut Unhealthy Unreachable Usage VerificationFailed
}
fields! { stampede::operations::exit::Failure => code message next }
paths! { stampede::operations::figures => Answer Figures StorageSample StorageStatsCache }
paths! { stampede::operations::gateway_secrets => midtrans_status read }
paths! { stampede::operations::health => Check Lifecycle READINESS readiness }
fields! { stampede::operations::health::Check => detail is_ok name }
methods! { stampede::operations::health::Lifecycle => set_missing_serial_keys set_series_of_other_keys started stopping }
paths! { stampede::operations::http => serve }
paths! {
    stampede::operations::metrics => LedgerFigures LedgerStats Metrics Names NodeLabels Observed Reloaded Runtimes SecurityStats
}
fields! { stampede::operations::metrics::LedgerStats => oldest_refund_due_at refunds_due series totals }
fields! {
    stampede::operations::metrics::Metrics::<()> => backups calls disk_floor_bytes features figures findings lifecycle log_times
    names notices observed on_storage_error peers runtimes scrape_us security seen started_at_ms
}
methods! { [O: stampede::operations::metrics::Observed] stampede::operations::metrics::Metrics<O> => readiness render }
fields! { stampede::operations::metrics::NodeLabels => cluster_id cluster_name node_id node_name }
methods! { stampede::operations::metrics::Reloaded => name }
paths! { stampede::operations::metrics::Reloaded => GatewaySecrets NodeCertificates WebhookCertificate }
methods! { stampede::operations::metrics::Runtimes => new }
fields! { stampede::operations::metrics::SecurityStats => denials node webhook }
methods! { stampede::operations::metrics::SecurityStats => is_reload_failing new }
paths! {
    stampede::operations::node => fatal midtrans_status read_certificates read_gateway_secrets read_key read_keys run stop
}
paths! { stampede::operations::node::fatal => of_consensus of_start of_storage }
paths! { stampede::operations::node::stop => LeadershipTransfer Leads StopRequests hand_over }
methods! { stampede::operations::node::stop::StopRequests => insisted listen next }
paths! { stampede::operations::peer_watch => Findings PeerWatch SharedFindings TIMING }
fields! { stampede::operations::peer_watch::Findings => problems round_trips timing_usage }
methods! { stampede::operations::peer_watch::PeerWatch => new }
paths! { stampede::operations::restore => Floors Loss NewNode Restored from_backup source_failure survivors }
fields! { stampede::operations::restore::Loss => discarded_payments gaps kept last_known_index old_cluster_id }
methods! { stampede::operations::restore::NewNode => of }
fields! { stampede::operations::restore::Restored => cluster_id loss restored_at_index }
paths! { stampede::operations::restore::from_backup => RestorePoint Source restore }
paths! { stampede::operations::restore::from_backup::RestorePoint => End Index Time }
fields! { stampede::operations::restore::from_backup::RestorePoint::Index => 0 }
fields! { stampede::operations::restore::from_backup::RestorePoint::Time => 0 }
fields! { stampede::operations::restore::from_backup::Source => backup point target with_archive }
paths! { stampede::operations::restore::survivors => Survivor Survivors }
fields! { stampede::operations::restore::survivors::Survivor => dir node }
methods! { stampede::operations::restore::survivors::Survivors => all are_a_majority best open plan recover }
paths! { stampede::operations::serial_key => KeyFile read read_all }
fields! { stampede::operations::serial_key::KeyFile => is_for_development key }
paths! { stampede::operations::status_watcher => StatusWatcher }
methods! { stampede::operations::status_watcher::StatusWatcher => leader_changes note peers }
paths! { stampede::operations::storage_stats => StorageSample StorageStatsCache }
fields! { stampede::operations::storage_stats::StorageSample => at_ms contradictions disk ledger log paid_not_issued_since_ms }
methods! { stampede::operations::storage_stats::StorageStatsCache => last take violations }
paths! { stampede::operations::support => Inside NodeInternals }
fields! { stampede::operations::support::NodeInternals => data loaded log log_store metrics node }
paths! { stampede::operations::telemetry => LogControl LogFilter LogState RecentLines start }
methods! { stampede::operations::telemetry::LogControl => recent reset set state }
methods! { stampede::operations::telemetry::LogFilter => of_level }
fields! { stampede::operations::telemetry::LogState => configured filter left }
methods! { stampede::operations::telemetry::RecentLines => keep text }
paths! { stampede::operations::tls_dir => AUTHORITIES CERTIFICATE FILES KEY certificates key_pair of_node read_pem within }
paths! { stampede::operations::watch => Seen StatusWatcher }
paths! { stampede::planted => Bug FIRST LAST VARIABLE chosen is }
methods! { stampede::planted::Bug => is_active }
paths! {
    stampede::planted::Bug => AcknowledgeWebhookBeforeCommit AppliedIndexWrittenSeparately DeposedLeaderReads
    ForgetPaymentsOnRestart ForgetUncachedPayments LeadWithStalledDisk LocalClockInApply PurgeBeforeSnapshotDurable
    RefundOutsideLog RespondBeforeCommit RestoreSkipsSerialRule SkipLogFsync SkipReadChecksums SkipVoteFsync
    SnapshotOmitsSerialCounter TimeoutAsRejection TrustLeaderClock UnfencedSerialBlock
}
paths! { stampede::proto => CLIENT_DESCRIPTORS OPERATOR_DESCRIPTORS admin raft stampede storage v1 }
#[cfg(feature = "drill-controls")]
paths! { stampede::proto => drill }
paths! {
    stampede::proto::admin => admin_service_client admin_service_server backup_service_client backup_service_server
    change_endpoint_request console_service_client console_service_server credential_service_client credential_service_server
    drill_ledger_service_client drill_ledger_service_server endpoint_service_client endpoint_service_server key_service_client
    key_service_server lease_service_client lease_service_server ledger_event logged_command manual_entry member_service_client
    member_service_server order_event payment_service_client payment_service_server quota_limit quota_service_client
    quota_service_server read_backup_request read_backup_response recovery_command recovery_service_client
    recovery_service_server refund_command refund_service_client refund_service_server report_service_client
    report_service_server reverse_payment_request scan_ledger_response support_service_client support_service_server
}
paths! { stampede::proto::admin::manual_entry => reversal }
paths! { stampede::proto::admin::refund_command => record_payout }
#[cfg(feature = "drill-controls")]
paths! { stampede::proto::drill => drill_service_client drill_service_server }
paths! {
    stampede::proto::raft => admit_response append_response peer_service_client peer_service_server propose_response
    read_index_response snapshot_progress snapshot_request
}
paths! { stampede::proto::stampede => admin raft storage v1 }
#[cfg(feature = "drill-controls")]
paths! { stampede::proto::stampede => drill }
paths! { stampede::proto::stampede::admin => v1 }
paths! {
    stampede::proto::stampede::admin::v1 => admin_service_client admin_service_server backup_service_client
    backup_service_server change_endpoint_request console_service_client console_service_server credential_service_client
    credential_service_server drill_ledger_service_client drill_ledger_service_server endpoint_service_client
    endpoint_service_server key_service_client key_service_server lease_service_client lease_service_server ledger_event
    logged_command manual_entry member_service_client member_service_server order_event payment_service_client
    payment_service_server quota_limit quota_service_client quota_service_server read_backup_request read_backup_response
    recovery_command recovery_service_client recovery_service_server refund_command refund_service_client refund_service_server
    report_service_client report_service_server reverse_payment_request scan_ledger_response support_service_client
    support_service_server
}
paths! { stampede::proto::stampede::admin::v1::manual_entry => reversal }
paths! { stampede::proto::stampede::admin::v1::refund_command => record_payout }
#[cfg(feature = "drill-controls")]
paths! { stampede::proto::stampede::drill => v1 }
#[cfg(feature = "drill-controls")]
paths! { stampede::proto::stampede::drill::v1 => drill_service_client drill_service_server }
paths! { stampede::proto::stampede::raft => v1 }
paths! {
    stampede::proto::stampede::raft::v1 => admit_response append_response peer_service_client peer_service_server
    propose_response read_index_response snapshot_progress snapshot_request
}
paths! { stampede::proto::stampede::storage => v1 }
paths! {
    stampede::proto::stampede::storage::v1 => audit_record change_endpoint cluster_command cluster_outcome command log_entry
    manual_entry order_record portal_command quota_limit quota_record recovery_command recovery_outcome refund_command reply
    reverse_payment seals_record stamp_with_reference stated_amount
}
paths! {
    stampede::proto::stampede::v1 => command command_result document_service_client document_service_server event_service_client
    event_service_server issuance_service_client issuance_service_server payout_link_service_client payout_link_service_server
    receipt_service_client receipt_service_server stamp_service_client stamp_service_server
}
paths! {
    stampede::proto::storage => audit_record change_endpoint cluster_command cluster_outcome command log_entry manual_entry
    order_record portal_command quota_limit quota_record recovery_command recovery_outcome refund_command reply reverse_payment
    seals_record stamp_with_reference stated_amount
}
paths! {
    stampede::proto::v1 => command command_result document_service_client document_service_server event_service_client
    event_service_server issuance_service_client issuance_service_server payout_link_service_client payout_link_service_server
    receipt_service_client receipt_service_server stamp_service_client stamp_service_server
}
paths! {
    stampede::storage => AppliedEntry AuditHash AuditName BalancePage ClusterCommand ClusterState CommandBatch CommittedEntry
    DataDir DiskFigures DiskStats Due DueTotal EntryBody LedgerMeta LedgerScan LedgerState LedgerStore LogRecord LogState
    LogStore LogWrite MemoryBudget OrderPayments Page RefundsDue RocksLedger RocksLog RocksSnapshot RocksView SnapshotReceiver
    StateDigest StorageError StoreDiagnostics StoreFigures StoreReport StoreStats WriteCallback WriteDone access apply
    apply_entry audit cluster codec crash_point data_dir digest end_of_file keys ledger log offline read_file_tail snapshot
}
fields! { stampede::storage::AppliedEntry => audit edits records replies }
fields! { stampede::storage::AuditHash => 0 }
methods! { stampede::storage::AuditHash => GENESIS as_bytes of }
fields! { stampede::storage::BalancePage => next unused }
methods! { stampede::storage::ClusterCommand => caller }
paths! { stampede::storage::ClusterCommand => AdmitNode ChangeAccess IssueToken RaiseLevel RecordRequest }
fields! { stampede::storage::ClusterCommand::AdmitNode => joiner token }
fields! { stampede::storage::ClusterCommand::ChangeAccess => caller change }
fields! { stampede::storage::ClusterCommand::IssueToken => secret token valid_for_ms }
fields! { stampede::storage::ClusterCommand::RaiseLevel => level }
fields! { stampede::storage::ClusterCommand::RecordRequest => caller request }
fields! { stampede::storage::ClusterState => access level next_node_id tokens }
methods! { stampede::storage::ClusterState => next_node_id was_removed }
fields! { stampede::storage::CommandBatch => cluster commands proposed_at }
methods! { stampede::storage::CommandBatch => decode encoded new of_cluster }
fields! { stampede::storage::CommittedEntry => body position }
methods! {
    stampede::storage::DataDir => disk_figures identity identity_at is_joining ledger_path log_path open open_stores
    open_stores_with_memory path set_cluster snapshots_path
}
fields! { stampede::storage::DiskStats => free_bytes size_bytes }
fields! { stampede::storage::DueTotal => amount_idr refunds }
paths! { stampede::storage::EntryBody => Blank Commands Membership }
fields! { stampede::storage::EntryBody::Commands => 0 }
fields! { stampede::storage::EntryBody::Membership => 0 }
fields! { stampede::storage::LedgerMeta => applied audit_head cluster digest membership }
methods! { stampede::storage::LedgerMeta => members membership_index }
methods! { stampede::storage::LedgerScan => digest meta of_ledger totals }
fields! { stampede::storage::LogRecord => bytes index }
fields! { stampede::storage::LogState => committed last purged vote }
paths! { stampede::storage::LogWrite => Append Purge SaveCommitted SaveVote Truncate }
fields! { stampede::storage::LogWrite::Append => 0 }
fields! { stampede::storage::LogWrite::Purge => through }
fields! { stampede::storage::LogWrite::SaveCommitted => 0 }
fields! { stampede::storage::LogWrite::SaveVote => 0 }
fields! { stampede::storage::LogWrite::Truncate => from_index }
fields! { stampede::storage::OrderPayments => has_more payments }
fields! { stampede::storage::Page::<()> => next records }
methods! { stampede::storage::RefundsDue => by_reason }
methods! {
    stampede::storage::RocksLedger => access figures flush open open_with_memory pinner receive_snapshot report resume_snapshot
    scan scrubber verify_received
}
methods! { stampede::storage::RocksLog => figures open open_counting_syncs read_state report times }
methods! { stampede::storage::RocksSnapshot => chunks chunks_of manifest meta name verify }
methods! {
    stampede::storage::RocksView => all_series audit_page balance_page gateways index ledger_time_at meta of_ledger
    payments_of_order refunds_due_by_reason stampings_of_order
}
methods! { stampede::storage::SnapshotReceiver => finish missing_files write }
fields! { stampede::storage::StateDigest => 0 }
methods! { stampede::storage::StateDigest => add from_bytes remove replace replace_audit_head to_bytes }
paths! { stampede::storage::StorageError => Corrupt Io Unusable }
fields! { stampede::storage::StorageError::Corrupt => cause what }
fields! { stampede::storage::StorageError::Io => cause operation }
fields! { stampede::storage::StorageError::Unusable => 0 }
fields! { stampede::storage::StoreDiagnostics => own_log statistics }
fields! {
    stampede::storage::StoreStats => background_errors block_cache_bytes compactions_running delayed_write_rate_bytes
    flushes_running is_write_stopped keys level0_files memtables_bytes memtables_waiting open_snapshots pending_compaction_bytes
    tables_bytes
}
paths! { stampede::storage::access => AccessChange AccessRefusal AccessState ApiKey KeyId PublicKeyHash RevokedCertificate }
paths! { stampede::storage::access::AccessChange => CreateKey LifeCycle NodeKey RevokeCertificate RevokeKey }
fields! { stampede::storage::access::AccessChange::CreateKey => holder id secret }
fields! { stampede::storage::access::AccessChange::LifeCycle => 0 }
fields! { stampede::storage::access::AccessChange::NodeKey => 0 }
fields! { stampede::storage::access::AccessChange::RevokeCertificate => public_key revoked }
fields! { stampede::storage::access::AccessChange::RevokeKey => id }
paths! { stampede::storage::access::AccessRefusal => KeyIdReused KeyUnknown KeysFull }
fields! { stampede::storage::access::AccessState => keys life_cycles node_keys revoked_certificates }
methods! { stampede::storage::access::AccessState => apply }
fields! { stampede::storage::access::ApiKey => created_at holder revoked_at secret }
fields! { stampede::storage::access::RevokedCertificate => expires_at holder }
paths! { stampede::storage::apply => AppliedEntry apply_entry }
paths! { stampede::storage::audit => AuditBody AuditHash AuditName AuditRecord AuditedCommand Chain Replay ReplayError }
methods! { stampede::storage::audit::AuditBody => commands }
paths! { stampede::storage::audit::AuditBody => Blank Commands Membership }
fields! { stampede::storage::audit::AuditBody::Commands => batch cluster commands }
fields! { stampede::storage::audit::AuditBody::Membership => 0 }
fields! { stampede::storage::audit::AuditRecord => body ledger_time position previous }
methods! { stampede::storage::audit::AuditRecord => entry }
fields! { stampede::storage::audit::AuditedCommand => command expired reply }
methods! { stampede::storage::audit::Chain => behind follow follow_unread from_anywhere from_genesis head }
methods! { stampede::storage::audit::Replay => feed ledger meta violations }
paths! { stampede::storage::audit::ReplayError => Damaged Differs EntryDiffers LevelUnsupported }
fields! { stampede::storage::audit::ReplayError::Damaged => 0 }
fields! { stampede::storage::audit::ReplayError::Differs => place recorded ruled }
fields! { stampede::storage::audit::ReplayError::EntryDiffers => index what }
fields! { stampede::storage::audit::ReplayError::LevelUnsupported => index level }
paths! {
    stampede::storage::cluster => Admitted AdmittedNode ClusterCommand ClusterOutcome ClusterRefusal ClusterState Joiner
    JoinerId Token TokenId
}
fields! { stampede::storage::cluster::AdmittedNode => joiner node_id was_member }
paths! { stampede::storage::cluster::ClusterOutcome => Done LevelRaised NodeAdmitted Refused TokenIssued }
fields! { stampede::storage::cluster::ClusterOutcome::LevelRaised => level }
fields! { stampede::storage::cluster::ClusterOutcome::NodeAdmitted => node_id }
fields! { stampede::storage::cluster::ClusterOutcome::Refused => 0 }
fields! { stampede::storage::cluster::ClusterOutcome::TokenIssued => expires_at }
methods! { stampede::storage::cluster::ClusterRefusal => ALL name }
paths! { stampede::storage::cluster::ClusterRefusal => Access IdsExhausted TokenExpired TokenUnknown TokenUsed TokensFull }
fields! { stampede::storage::cluster::ClusterRefusal::Access => 0 }
fields! { stampede::storage::cluster::Token => admitted expires_at secret }
paths! {
    stampede::storage::codec => command_from_proto command_to_proto decode_audit_link decode_audit_record decode_correction
    decode_entry decode_meta decode_order decode_payment decode_policy decode_refund decode_series decode_stamping decode_totals
    encode_audit_record encode_correction encode_entry encode_meta encode_order encode_payment encode_policy encode_refund
    encode_series encode_stamping encode_totals entry_from_proto entry_to_proto meta_from_proto meta_to_proto reply_from_proto
    reply_to_proto
}
paths! { stampede::storage::crash_point => POINTS VARIABLE reach }
#[cfg(feature = "drill-controls")]
paths! { stampede::storage::crash_point => arm }
paths! {
    stampede::storage::data_dir => DataDir FORMAT_VERSION FORMAT_VERSION_READ_MIN check_fit check_no_gap format_of
    supported_level
}
paths! { stampede::storage::digest => EncodedRecord }
fields! { stampede::storage::digest::EncodedRecord => key value }
methods! { stampede::storage::digest::EncodedRecord => of }
paths! {
    stampede::storage::keys => DRILL_PREFIX_BYTES LOG_COMMITTED LOG_ENTRIES_END LOG_PURGED LOG_VOTE META TOTALS Table alias
    audit correction decode_alias_value decode_document_value decode_drill decode_expiry decode_holder_first decode_holder_value
    decode_order decode_payment_id document expiry holder holder_value in_ledger log_entry order payment payments_of policy
    refund refund_due series stamping unpaid_drill
}
methods! { stampede::storage::keys::Table => end start }
paths! {
    stampede::storage::keys::Table => AccountDocuments AccountStampings Accounts Aliases Approvals Audit Corrections Documents
    Drills Endpoints Expiry Holders IssuedOrders Meta Orders Payments PlacedOrders Policies Quotas Refunds RefundsDue Seals
    Series Stampings Totals UnappliedPayments UnpaidDrills UnusedOrders
}
paths! {
    stampede::storage::ledger => BalancePage Due DueTotal LedgerScan OrderPayments Page RefundsDue RocksLedger RocksView
    snapshot
}
paths! { stampede::storage::ledger::snapshot => RocksSnapshot Scrubber SnapshotReceiver backup }
paths! { stampede::storage::ledger::snapshot::backup => LedgerSummary OfflineLedger PinnedLedger TableHashes }
paths! { stampede::storage::log => DamagedWrite LAST_WRITE LogLatencies LogRepair LogTimes RocksLog SyncCount }
fields! { stampede::storage::log::DamagedWrite => bytes file offset }
methods! { stampede::storage::log::DamagedWrite => copy }
fields! { stampede::storage::log::LogLatencies => persist_us sync_us }
fields! { stampede::storage::log::LogRepair => damaged identity kept }
methods! { stampede::storage::log::LogRepair => cut examine }
methods! { stampede::storage::log::SyncCount => get }
paths! {
    stampede::storage::offline => Committed Replayed RestoredDir ScratchDir StoppedNode Verifier VerifyError is_restore_vote
    violations_on_disk
}
fields! { stampede::storage::offline::Committed => meta series totals }
methods! { stampede::storage::offline::Committed => position }
fields! { stampede::storage::offline::Replayed => keys meta totals violations }
methods! { stampede::storage::offline::RestoredDir => create finish ledger scratch }
methods! { stampede::storage::offline::ScratchDir => create default_parent path }
fields! { stampede::storage::offline::StoppedNode => committed identity log_error }
methods! { stampede::storage::offline::StoppedNode => audit_page last_index open }
methods! {
    stampede::storage::offline::Verifier => accept check feed first_needed flush in_memory reject resume resumed_after temporary
}
paths! { stampede::storage::offline::VerifyError => EndsEarly Local OtherHistory Record }
fields! { stampede::storage::offline::VerifyError::EndsEarly => index }
fields! { stampede::storage::offline::VerifyError::Local => 0 }
fields! { stampede::storage::offline::VerifyError::OtherHistory => index }
fields! { stampede::storage::offline::VerifyError::Record => cause index }
paths! { stampede::storage::snapshot => RocksSnapshot Scrubber SnapshotReceiver backup }
methods! { stampede::storage::snapshot::Scrubber => step }
paths! { stampede::storage::snapshot::backup => LedgerSummary OfflineLedger PinnedLedger TableHashes }
fields! { stampede::storage::snapshot::backup::LedgerSummary => key_checks ledger_time meta }
methods! { stampede::storage::snapshot::backup::OfflineLedger => audit_page digest open summary }
fields! { stampede::storage::snapshot::backup::PinnedLedger => data_format files summary }
methods! { stampede::storage::snapshot::backup::PinnedLedger => read }
paths! {
    stampede::transport => CallMetrics ClusterIdentity ClusterNode Edge GrpcPeers Handler LedgerNode Listener OnStorageError
    ServeError Signals admin calls deadline drill_ledger edge errors gateways handler issuance ledger_node lists members metrics
    peer_service peers read_threads security serve_admin serve_client serve_peers server support validate wire
}
fields! {
    stampede::transport::CallMetrics => admit append cancel_order check_stamp client_connections_turned_away collect_debug_files
    correct_entry create_join_token create_key digest export_audit export_log finalize_upgrade get_balance get_cluster
    get_log_level get_metrics get_money get_order get_payment get_policy get_serial_keys get_stamp_qr get_status get_stock
    get_upgrade_status get_webhook_secret identify init install_snapshot join level list_account_orders list_digests list_keys
    list_members list_orders list_payments list_refunds_due list_series open_series peer_transfer_leader place_order pre_vote
    promote_member propose read_backup read_index record_payment remove_member replace_member reverse_payment revoke_certificate
    revoke_key rotate_serial_key scan_ledger search set_drained set_log_level set_member_address set_policy settle_refund
    stamp_document stamp_from_account stock_exhausted submit_batch submit_stream summary transfer_leader transfer_snapshot
    trigger_snapshot verify_serial void_for_seller_fault void_order vote watch_ledger
}
methods! { stampede::transport::CallMetrics => all new of_drills }
methods! { stampede::transport::ClusterIdentity => addresses banned data reached_at with_dialer with_serial_keys }
methods! {
    stampede::transport::ClusterNode => admit admit_supporting applied begin_stop change_access change_members entries_behind
    export_log finalize_upgrade hears_a_majority hears_leader initialize issue_token ledger ledger_differs level metrics
    on_append on_digest on_install_snapshot on_level on_pre_vote on_propose on_read_index on_transfer_leader on_vote
    raise_initial_level read recent_digests record_addresses record_request refuses_new_orders require_level restored_members
    set_address set_disk_low set_drained settings shutdown start start_within start_without status status_changes
    storage_failure submit submit_on survey_levels transfer_leader trigger_snapshot unheard_voters was_removed
}
methods! { stampede::transport::GrpcPeers => figures new probe with_heartbeat with_snapshot_rate }
methods! {
    [N: stampede::transport::LedgerNode] stampede::transport::Handler<N> => key_check missing_keys node series_of_other_keys
    start start_with_keys
}
methods! { stampede::transport::Handler<stampede::transport::ClusterNode> => meet_all_series }
fields! { stampede::transport::Listener => acceptor access local public_url tcp }
paths! { stampede::transport::ServeError => Listener Reflection }
fields! { stampede::transport::ServeError::Listener => 0 }
fields! { stampede::transport::ServeError::Reflection => 0 }
fields! { stampede::transport::Signals => serving stop }
paths! { stampede::transport::admin => Admin backup members pagination support }
methods! { stampede::transport::admin::Admin => backup_source new with_peers }
paths! { stampede::transport::admin::backup => BackupSource PinnedBackup }
methods! { stampede::transport::admin::backup::BackupSource => audit_page catch_up identity is_leader pin }
fields! { stampede::transport::admin::backup::PinnedBackup => header }
methods! { stampede::transport::admin::backup::PinnedBackup => read }
paths! { stampede::transport::admin::members => Members }
paths! { stampede::transport::admin::pagination => Paginator }
paths! { stampede::transport::admin::support => Diagnostics Support }
paths! { stampede::transport::calls => CODE_NAMES Call CallMetrics MethodCalls }
paths! { stampede::transport::deadline => asked budget requested within }
paths! { stampede::transport::drill_ledger => METADATA_KEY }
paths! { stampede::transport::edge => Edge Handler OnStorageError read_pool }
paths! { stampede::transport::edge::read_pool => ReadPool ReadPoolError }
paths! { stampede::transport::errors => ERROR_DOMAIN Effect Failure Reason }
methods! { stampede::transport::errors::Effect => name }
paths! { stampede::transport::errors::Effect => None Retry Unknown }
fields! { stampede::transport::errors::Failure => field message reason receipt }
methods! {
    stampede::transport::errors::Failure => command_error error_info of_executed refused status with_leader with_retry_delay
}
methods! { stampede::transport::errors::Reason => ALL code effect name }
paths! {
    stampede::transport::errors::Reason => AccessRevoked AccountQuotaExceeded AddressInUse AlreadyInitialized ApprovalRequired
    AttemptOpen AttemptStale BalanceExhausted CallerUnknown CatchingUp ChangeInProgress CorrectionReused CredentialsInvalid
    DailyCapReached DiskCopied DiskLow DocumentRefReused Draining EndpointStale EndpointUnknown EntryUnknown FinalizeIncomplete
    FloorRequired GatewayRejected GatewayUnavailable InitIncomplete InvalidField KeyIdReused KeyUnknown KeysFull LeaderChanged
    LeaderUnreachable LeaseExhausted LeaseStale LedgerDiffers LedgersDisagree LevelTooLow LevelUnsupported ListExpired LogPurged
    MalformedRequest MemberBehind MemberRemoved MemberRunning MemberUnknown MembersFull MembersInvalid MessageTooLarge
    NewKeyRequired NoLeader NoReplacement NodeStopped NotEligible NotInTime NotLeader NotPermitted NotRestored NothingApplied
    OrderExhausted OrderExpired OrderIdReused OrderIssued OrderNotIssued OrderStamped OrderUnknown OrderVoided OtherCluster
    OtherSerialKey OutcomeUnknown Overloaded PaymentDisputed PaymentIdReused PaymentReversed PaymentUnknown PeerRefused
    PolicyVersionReused PolicyVersionSkipped PortalQuotaExceeded PositionAhead PositionGone QuorumAtRisk QuotaStale
    ReceiptConflict RecoveryOpen RefundAmountWrong RefundClaimed RefundNotAutomatic RefundReused RefundSettled RefundUnknown
    Rehearsal ReversalReused ReversalTooLarge ReversalsFull SameNode SealsFull SerialKeyMismatch SerialKeyMissing
    SerialKeyReused SeriesReused SeriesUnknown StampNotOnDocument StampUnknown StockExhausted StorageFailed TlsRequired
    TokenRefused TrafficHeld TransferFailed TransfersFull Unsupported VoidWindowClosed
}
paths! {
    stampede::transport::gateways => About ForeignIds Gateways MidtransSettings Notice NoticeMetrics Notification
    NotificationIds OTHER_GATEWAY Outcome Polling Rejected ReportedReversal ReportedStatus Secret Secrets SharedSecrets Source
    StatusClient Told WebhookMetrics http midtrans xendit
}
methods! { stampede::transport::gateways::ForeignIds => may_include of }
fields! { stampede::transport::gateways::Gateways => midtrans_status secrets }
fields! { stampede::transport::gateways::MidtransSettings => polling status unconfirmed_fee_max }
fields! { stampede::transport::gateways::Notification => about charge details extends reversal told }
fields! { stampede::transport::gateways::NotificationIds => order payment transaction }
methods! { stampede::transport::gateways::Outcome => ALL name }
paths! {
    stampede::transport::gateways::Outcome => Conflict Forged Ignored Malformed NotConfigured Oversized Recorded RefundDue
    Replayed ReversalRecorded Reversed Unavailable Unknown Unusable
}
fields! { stampede::transport::gateways::Polling => is_leader per_second }
paths! { stampede::transport::gateways::Rejected => Forged Malformed Unusable }
fields! { stampede::transport::gateways::Rejected::Forged => 0 }
fields! { stampede::transport::gateways::Rejected::Malformed => 0 }
fields! { stampede::transport::gateways::Rejected::Unusable => 0 1 }
fields! { stampede::transport::gateways::ReportedReversal => amount kind names reference }
paths! { stampede::transport::gateways::ReportedStatus => Ended NotYet Paid Reversed Unknown }
fields! { stampede::transport::gateways::ReportedStatus::Ended => 0 }
fields! { stampede::transport::gateways::ReportedStatus::Paid => 0 }
fields! { stampede::transport::gateways::ReportedStatus::Reversed => 0 }
fields! { stampede::transport::gateways::ReportedStatus::Unknown => 0 }
fields! { stampede::transport::gateways::Secrets => midtrans xendit }
methods! { stampede::transport::gateways::Secrets => is_empty }
methods! { stampede::transport::gateways::Source => ALL name }
paths! { stampede::transport::gateways::Source => Midtrans Xendit }
methods! { stampede::transport::gateways::StatusClient => over_https through_proxy }
fields! {
    stampede::transport::gateways::WebhookMetrics => elsewhere made_room polled_paid polled_unpaid polls_failed turned_away
}
methods! { stampede::transport::gateways::WebhookMetrics => of }
paths! { stampede::transport::gateways::http => serve_webhooks serve_with_shared_secrets }
paths! { stampede::transport::gateways::midtrans => Charge StatusClient read }
paths! { stampede::transport::gateways::xendit => TOKEN_HEADER read }
paths! { stampede::transport::handler => Handler OnStorageError read_pool }
paths! { stampede::transport::handler::read_pool => ReadPool ReadPoolError }
paths! { stampede::transport::issuance => Issuance }
methods! { [N: stampede::transport::LedgerNode] stampede::transport::issuance::Issuance<N> => new }
paths! { stampede::transport::ledger_node => ClusterNode LedgerNode }
paths! { stampede::transport::lists => Lists OrderFilter Paginator PaymentFilter Period }
fields! { stampede::transport::lists::OrderFilter => account placed states }
fields! { stampede::transport::lists::PaymentFilter => account gateway order recorded states }
fields! { stampede::transport::lists::Period => from until }
paths! { stampede::transport::members => Members }
methods! { stampede::transport::members::Members => new }
paths! { stampede::transport::metrics => CODE_NAMES Call CallMetrics MethodCalls }
methods! { stampede::transport::metrics::Call => end }
fields! { stampede::transport::metrics::MethodCalls => kind method service }
methods! { stampede::transport::metrics::MethodCalls => handled start started took }
paths! { stampede::transport::peer_service => Peers }
methods! { stampede::transport::peer_service::Peers => new with_diagnostics }
paths! {
    stampede::transport::peers => Addresses Ban Cause ClusterIdentity Dial DialOverrides Fault GrpcPeerLink GrpcPeers
    PeerFigures PeerMetrics PeerProbe Probed client contact server token
}
methods! { stampede::transport::peers::Addresses => set_overrides }
paths! { stampede::transport::peers::Ban => Copied Foreign Removed }
fields! { stampede::transport::peers::Ban::Copied => 0 }
fields! { stampede::transport::peers::Ban::Foreign => 0 }
fields! { stampede::transport::peers::Ban::Removed => 0 }
methods! { stampede::transport::peers::Cause => name next_step }
paths! { stampede::transport::peers::Cause => Dns Network NoCluster Refused SerialKey Timeout Tls WrongPeer }
fields! { stampede::transport::peers::DialOverrides => by_id by_peer_address }
fields! { stampede::transport::peers::Fault => cause }
methods! { stampede::transport::peers::Fault => of_error }
methods! { stampede::transport::peers::PeerMetrics => of }
fields! { stampede::transport::peers::PeerProbe => address }
methods! { stampede::transport::peers::PeerProbe => run }
fields! { stampede::transport::peers::Probed => fault round_trip }
paths! { stampede::transport::peers::client => Dial DialOverrides GrpcPeerLink GrpcPeers }
paths! {
    stampede::transport::peers::contact => AdvertisedAddresses ConfiguredMembers JoinRefusal Named ReachedAt check_disk
    present_token request_admission
}
fields! { stampede::transport::peers::contact::AdvertisedAddresses => client peer }
fields! { stampede::transport::peers::contact::ConfiguredMembers => dial members }
methods! { stampede::transport::peers::contact::ConfiguredMembers => watch_for_foreign_disk }
fields! { stampede::transport::peers::contact::JoinRefusal => is_about_serial_key message }
paths! { stampede::transport::peers::server => Peers }
paths! { stampede::transport::peers::token => SECRET_BYTES encode parse }
paths! { stampede::transport::read_threads => NotRun ReadPool ReadPoolError ReadThreads }
paths! { stampede::transport::read_threads::NotRun => Overloaded Panicked }
methods! { stampede::transport::read_threads::ReadThreads => is_full start }
paths! {
    stampede::transport::security => Acceptor Access Certificate Connector Denial Denials Dialer HandshakeError Holder
    HttpsCertificate Identity KeyPair NodeCertificates Port Remote Rights Stream Tls TlsMode Validity api_key read_certificates
    table trusts
}
methods! { stampede::transport::security::Acceptor => accept accept_local }
paths! { stampede::transport::security::Acceptor => Https Node Plaintext }
fields! { stampede::transport::security::Acceptor::Https => 0 1 }
fields! { stampede::transport::security::Acceptor::Node => 0 1 2 }
fields! {
    stampede::transport::security::Certificate => hosts identity is_ca issuer not_after not_before public_key subject uris
}
methods! { stampede::transport::security::Certificate => check_node_of holder_in parse }
paths! { stampede::transport::security::Connector => Local Tcp }
fields! { stampede::transport::security::Connector::Local => 0 }
fields! { stampede::transport::security::Connector::Tcp => 0 1 }
methods! { stampede::transport::security::Denial => ALL name }
paths! { stampede::transport::security::Denial => CredentialsInvalid Handshake NotPermitted TlsRequired }
fields! { stampede::transport::security::Denials => unprotected_calls }
methods! { stampede::transport::security::Denials => count }
methods! { stampede::transport::security::Dialer => of_client of_node secure }
paths! { stampede::transport::security::Dialer => Client Node Plaintext }
fields! { stampede::transport::security::Dialer::Client => 0 }
fields! { stampede::transport::security::Dialer::Node => 0 }
paths! { stampede::transport::security::Holder => Client Node }
fields! { stampede::transport::security::Holder::Client => 0 }
fields! { stampede::transport::security::HttpsCertificate => validity }
fields! { stampede::transport::security::Identity => cluster holder }
methods! { stampede::transport::security::KeyPair => certificate from_pem }
fields! { stampede::transport::security::NodeCertificates => ca_validity cluster validity }
methods! { stampede::transport::security::NodeCertificates => new }
paths! { stampede::transport::security::Port => Grpc Http Peer }
fields! { stampede::transport::security::Tls => mode }
methods! { stampede::transport::security::Tls => current new replace }
paths! { stampede::transport::security::TlsMode => Accept Prefer Require }
fields! { stampede::transport::security::Validity => not_after not_before }
paths! { stampede::transport::security::api_key => PREFIX SecretKey }
fields! { stampede::transport::security::api_key::SecretKey => id }
methods! { stampede::transport::security::api_key::SecretKey => generate hash parse reveal }
paths! { stampede::transport::security::table => Allowed TABLE row }
methods! { stampede::transport::security::table::Allowed => includes }
paths! { stampede::transport::security::table::Allowed => Anyone Nodes Public Roles }
fields! { stampede::transport::security::table::Allowed::Roles => 0 }
paths! { stampede::transport::server => ServeError Signals serve_admin serve_client serve_peer_service serve_peers }
paths! { stampede::transport::support => Diagnostics LooksInside Support }
methods! { stampede::transport::support::Support => new }
paths! {
    stampede::transport::validate => BadField account_id asked_document batch_command batch_size cancel_order cluster_name
    consistency correct_entry fixed_bytes is_host_port key_check log_filter_duration log_filter_for metrics_apart
    metrics_interval open_series optional_document order_filter order_id order_states page_after page_size payment_filter
    payment_name place_order record_payment reverse_payment set_policy settle_refund stamp_document stamp_from_account
    token_validity void_for_seller_fault void_order
}
methods! { stampede::transport::validate::BadField => under }
paths! {
    stampede::transport::wire => correction deadline filters idr key_rotation logged_command ms order order_state payment
    payment_name payment_outcome payment_state payment_state_of policy position receipt refund refund_reason reversed_payment
    serial_gap serial_range series series_stock stamping totals validate
}
paths! { stampede::transport::wire::deadline => budget requested }
paths! { stampede::transport::wire::filters => OrderFilter PaymentFilter Period }
paths! {
    stampede::transport::wire::validate => BadField account_id batch_command batch_size cancel_order cluster_name consistency
    correct_entry fixed_bytes is_host_port key_check log_filter_duration metrics_interval open_series optional_document
    order_filter order_id order_states page_after page_size payment_filter payment_name place_order record_payment
    reverse_payment set_policy settle_refund stamp_document stamp_from_account token_validity void_for_seller_fault void_order
}
