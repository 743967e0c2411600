//! Released enums, and released structs whose fields are all public. This module only has to
//! compile.
//!
//! An error here means that a type has gained a field or a variant, which breaks a user's struct
//! literal or exhaustive match. Put the addition into a new type, and do not edit this recording;
//! see `docs/reference/compatibility.md`.
#![allow(deprecated, reason = "a deprecated type still works")]

use crate::support::rust_paths::{all_fields, all_variants};

all_fields! {
    stampede_chaos::checks::Evidence => facts calls placings payments fresh_write_ns moments faults
    processes statuses digests phases machine_syncs footprints series shown beyond_the_codes log
    scans gaps history_is_cut lacks_calls last_ns loss real_totals earlier_runs
}
all_variants! {
    stampede_chaos::checks::Invariant => Durability UniqueSerials NoPhantomSerials SerialAccounting
    IssuedOrRefunded MoneyBalances Reconciliation Idempotence NoEffect Monotonicity Linearizability
    UnknownsResolve ReplicasAgree Recovery SteadyState RaftSafety Notifications Expiry DiskFaults
    FaultCoverage WatchStream Overload BoundedResources Restore LostNotices RealLedger EarlierRuns
    BulkLoad AfterRestore RefundsPaidOnce DocumentsStampedOnce PortalEvents PortalShares
}
all_fields! { stampede_chaos::checks::ObjectiveResults => violations shown inconclusive }
all_fields! {
    stampede_chaos::checks::OfLots => findings failures accounts sums claims issued_ns
    payments_recovered bulk
}
all_fields! { stampede_chaos::checks::Violation => text ops log_index }
all_variants! {
    stampede_chaos::checks::case::NaturalId => Series(0) Order(0) Payment(0) Cancel(0) Void(0)
    Stamp(0 1) Settlement(0) Policy(0) Reversal(0 1) Correction(0) SellerVoid(0) RefundPolicy(0)
    RefundStep(0 1) Document(0) KeyRotation(0) WrongPayment(0) WrongSettlement(0)
}
all_fields! {
    stampede_chaos::checks::failures_2024::Failure2024 => name what shown_by checked violations
    shown inconclusive objectives
}
all_fields! {
    stampede_chaos::checks::fault_times::FaultTimes => fault kind nodes role injected_ms
    effective_ms healed_ms detected_after_ms new_leader_after_ms writes_after_ms recovered_after_ms
}
all_fields! {
    stampede_chaos::checks::fault_times::KindTimes => kind planned landed detected_ms new_leader_ms
    writes_ms recovered_ms
}
all_fields! { stampede_chaos::checks::growth::Growth => node resource medians }
all_variants! {
    stampede_chaos::checks::growth::Resource => MemoryKib Descriptors LogKib LedgerBytesPerOrder
}
all_fields! { stampede_chaos::checks::ledger::restore::OldCluster => findings hole }
all_fields! { stampede_chaos::checks::live::Narrowed => checks why }
all_fields! {
    stampede_chaos::checks::liveness::alerts::AlertHistory => expected firing_before spans
    longest_gap_ms
}
all_fields! {
    stampede_chaos::checks::liveness::alerts::AlertSpan => name instances fired_ms cleared_ms
}
all_fields! {
    stampede_chaos::checks::liveness::bulk::BulkResult => orders issued took_ms within_ms
}
all_fields! { stampede_chaos::checks::overload::Goodput => peak_per_s surge_per_s offered_per_s }
all_fields! { stampede_chaos::checks::timeline::Acknowledged => intended_ns invoked_ns returned_ns }
all_fields! {
    stampede_chaos::checks::timeline::Window => fault kind injected_ns fired_ns healthy_ns undone_ns
    on_leader targets
}
all_variants! { stampede_chaos::client::Answer => Sent(0 1) NotSent }
all_fields! { stampede_chaos::client::Call => session intended_ns node purpose request way }
all_variants! { stampede_chaos::client::Gateway => Midtrans Xendit }
all_fields! { stampede_chaos::client::GatewaySecrets => midtrans_server_key xendit_callback_token }
all_fields! { stampede_chaos::client::NodeAddress => node client admin webhook door }
all_fields! { stampede_chaos::client::ReversedCharge => order amount_idr fee_idr }
all_variants! {
    stampede_chaos::client::Transport => Unary(deadline_on_wire) Rest(deadline_on_wire) Stream
    Webhook(0) ReversalWebhook(0 1)
}
all_fields! { stampede_chaos::cluster::Binaries => node planted_bug tool previous }
all_fields! { stampede_chaos::cluster::Clock => ahead_ms gain_ppm }
all_fields! { stampede_chaos::cluster::Exit => code signal }
all_fields! { stampede_chaos::cluster::NodeUnavailable => 0 }
all_variants! { stampede_chaos::cluster::Nodes => Started(0) Found(file tool) }
all_fields! { stampede_chaos::cluster::UnexpectedExit => node exit }
all_variants! { stampede_chaos::cluster::target::Platform => Compose Kubernetes }
all_fields! {
    stampede_chaos::cluster::target::Target => platform project namespace release credentials
}
all_variants! { stampede_chaos::cluster::target::network_policy::Action => Cut Heal }
all_fields! { stampede_chaos::evidence::Answered => at_ns outcome is_late }
all_variants! {
    stampede_chaos::evidence::Asked => NewOrder Payment OtherWrite Read RefundsDue WeakRead
}
all_fields! {
    stampede_chaos::evidence::CallSummary => invoked_ns intended_ns ended_ns known_ns index op
    session node asked purpose ended known in_batch through_rest
}
all_fields! { stampede_chaos::evidence::Citations => ops entries }
all_fields! { stampede_chaos::evidence::Command => place request reply }
all_variants! {
    stampede_chaos::evidence::Ended => Unknown NotDone Refused RefusedThere Written Read
}
all_fields! { stampede_chaos::evidence::Expiry => place window_ms }
all_variants! {
    stampede_chaos::evidence::Known => Nothing NotDone Shed NotInTime DiskLow Placeless Executed
    Issued Replayed RefusedThere Read
}
all_fields! { stampede_chaos::evidence::Listed => op index shown }
all_fields! { stampede_chaos::evidence::Lots => count pieces scanned }
all_fields! { stampede_chaos::evidence::Op => nth invoke answers }
all_variants! { stampede_chaos::evidence::Page => Order(0) Payment(0) Refund(0) }
all_fields! { stampede_chaos::evidence::Parts => links lots pieces scans reads }
all_variants! {
    stampede_chaos::evidence::Piece => Call(0) Late(0 1) Listed(0) Provider(0) Command(0) Expired(0
    1) Recovery(0 1 2) Derived(0)
}
all_fields! { stampede_chaos::evidence::Scan => header series policies fingerprint kept_as }
all_fields! {
    stampede_chaos::evidence::ScanRecords => orders payments refunds stampings corrections doubled
}
all_variants! {
    stampede_chaos::evidence::Scanned => Order(0) Payment(0) Refund(0) Stamping(0 1 2) Correction(0)
}
all_fields! { stampede_chaos::evidence::loss::LostSerials => series first end order op is_issue }
all_fields! { stampede_chaos::evidence::loss::Verification => op code is_in_gap }
all_fields! { stampede_chaos::evidence::reads::ReadAt => index op request read }
all_fields! { stampede_chaos::faults::Injected => problems refused }
all_fields! { stampede_chaos::faults::InjectionContext => cluster provider recorder log }
all_fields! { stampede_chaos::faults::plan::Plan => faults when }
all_fields! {
    stampede_chaos::faults::plan::PlannedFault => number kind at_ms lasts_ms parameters choice
    beside
}
all_fields! {
    stampede_chaos::faults::plan::PlannedWhen => state required within_ms apart_ms rounds
}
all_fields! { stampede_chaos::figures::Spread => count p50 p95 max }
all_fields! { stampede_chaos::history::AnnouncedGap => series first_number end_number sealed }
all_fields! {
    stampede_chaos::history::Announcement => cluster_id old_cluster_id kept_through kept_audit_head
    restored_at_index gaps
}
all_fields! { stampede_chaos::history::Appended => 0 }
all_fields! {
    stampede_chaos::history::Bounds => first_success_ms p99_recovery_ms p99_factor p99_floor_ms
    known_within_ms whole_again_ms goodput_share growth_share memory_bytes
}
all_fields! { stampede_chaos::history::BulkFacts => series orders within_ms }
all_fields! { stampede_chaos::history::CodesSeen => count fold }
all_variants! { stampede_chaos::history::Consistency => Linearizable Stale }
all_fields! {
    stampede_chaos::history::CorrectionSeen => payment entry outcome order amount_idr reason
    stamps_voided voids_order loss_idr place corrected_at_ms
}
all_fields! { stampede_chaos::history::CursorRefusal => reason restored_at_index }
all_fields! { stampede_chaos::history::EarlierRun => drill_id registered found retried }
all_fields! { stampede_chaos::history::FaultEvent => at_ns fault stage kind node role term }
all_variants! { stampede_chaos::history::FaultStage => Planned Injected Effective Healed }
all_fields! {
    stampede_chaos::history::Footprint => pid resident_bytes resident_bytes_max descriptors
    log_bytes ledger_bytes
}
all_fields! { stampede_chaos::history::HistoryClosed => }
all_variants! {
    stampede_chaos::history::HistoryError => Io(0) Format Torn(after_records at_byte) Damaged(record
    at_byte what)
}
all_fields! {
    stampede_chaos::history::Invoke => op at_ns intended_ns session node purpose through_rest batch
    request
}
all_fields! {
    stampede_chaos::history::LedgerTotals => orders_awaiting_payment orders_issued orders_cancelled
    orders_expired serials_issued payments_applied payments_refund_due received_idr issued_value_idr
    refund_due_idr orders_voided serials_voided stampings refunds_due refunds_settled held_idr
    refunded_idr policy_version fees_idr reversed_idr lost_idr reversals corrections
}
all_fields! {
    stampede_chaos::history::LiveFacts => drill_id first_index ledger_time_ms skips_webhooks
}
all_fields! { stampede_chaos::history::MachineSync => at_ns took_ns }
all_variants! {
    stampede_chaos::history::NodeRole => Unknown Uninitialized Learner Follower Candidate Leader
    Shutdown
}
all_fields! { stampede_chaos::history::OpId => 0 }
all_fields! {
    stampede_chaos::history::OrderList => states account placed page_size page_token after as_of
}
all_fields! {
    stampede_chaos::history::OrderSeen => order account series quantity amount_idr state placed
    placed_at_ms expires_at_ms settled settled_at_ms serials paid_by issued_at_ms stamped revoked
}
all_variants! {
    stampede_chaos::history::OrderState => AwaitingPayment Issued Cancelled Expired Voided
}
all_variants! {
    stampede_chaos::history::Outcome => Written(0) Read(0) Refused(reason field place term)
    NotDone(reason) Unknown(why)
}
all_fields! { stampede_chaos::history::PaymentDetails => fee_idr other_ids exclusive_id method }
all_fields! {
    stampede_chaos::history::PaymentList => states gateway recorded page_size page_token after as_of
}
all_fields! { stampede_chaos::history::PaymentName => gateway payment_id }
all_variants! {
    stampede_chaos::history::PaymentOutcome => Applied OrderUnknown OrderCancelled OrderVoided
    AlreadyPaid WrongAmount NoStock
}
all_fields! { stampede_chaos::history::PaymentReversed => payment order reversal }
all_fields! {
    stampede_chaos::history::PaymentSeen => payment order amount_idr outcome recorded recorded_at_ms
    refund fee_idr aliases reversals lost_idr method open_disputes failures paid_links
}
all_variants! { stampede_chaos::history::PaymentState => Applied RefundDue Refunded Reversed }
all_fields! { stampede_chaos::history::Period => from_ms until_ms }
all_variants! { stampede_chaos::history::Phase => WarmUp Faults Heal Ask Drain Scan End }
all_fields! { stampede_chaos::history::Place => log_index offset }
all_fields! {
    stampede_chaos::history::PolicySeen => version void_refund_percent void_window_ms set set_at_ms
}
all_fields! { stampede_chaos::history::ProcessEvent => at_ns node step }
all_variants! { stampede_chaos::history::ProcessStep => Started(pid) Ready Exited(code signal) }
all_fields! { stampede_chaos::history::ProviderEvent => at_ns payment order amount_idr step }
all_variants! {
    stampede_chaos::history::ProviderStep => ChargeAccepted PaidOut(reference) NoticeSent(nth op)
    NoticeAnswered(nth op accepted) FeeAdded Returned(reference kind) NoticeLost TransferAsked(key)
    TransferAccepted(key reference is_link) TransferPaid(reference) TransferFailed(reference)
    TransferNotified(reference) Mishap(kind) LinkClaimed(reference disbursement address)
    AddressCorrected(address)
}
all_variants! {
    stampede_chaos::history::Purpose => Traffic Retry Duplicate Conflict Ask FreshWrite Forged
    Mistake Indirect
}
all_fields! { stampede_chaos::history::Read => read_index ledger_time_ms answer }
all_variants! {
    stampede_chaos::history::ReadAnswer => Absent Order(0) Payment(0) SerialForged SerialUnknown
    SerialInGap SerialIssued(order issued_at_ms) SerialUnconfirmed(order issued_at_ms)
    SerialStamped(order issued_at_ms stamped_at_ms document_matches) SerialVoided(order issued_at_ms
    voided_at_ms) Policy(0) RefundsDue(refunds next_page_token) Orders(orders next_page_token)
    Payments(payments next_page_token) Report(0)
}
all_fields! { stampede_chaos::history::RealTotals => at_ns node log_index totals }
all_fields! { stampede_chaos::history::Receipt => place replayed term }
all_fields! { stampede_chaos::history::ReconcileRun => after_index through_index exit }
all_variants! {
    stampede_chaos::history::Record => Invoke(0) Return(0) LateReturn(0) Fault(0) Process(0)
    Provider(0) Status(0) Digest(at_ns node log_index digest) Phase(at_ns phase) MachineSync(0)
    Footprint(at_ns node taken) RealTotals(0) Present(at_ns first state)
}
all_variants! {
    stampede_chaos::history::RefundReason => OrderUnknown OrderCancelled OrderVoided AlreadyPaid
    WrongAmount NoStock Void SellerFault ReversalUndone
}
all_fields! {
    stampede_chaos::history::RefundSeen => payment order amount_idr reason due due_at_ms settled
    returned_idr payout
}
all_variants! {
    stampede_chaos::history::Request => OpenSeries(series first_number capacity face_value_idr
    payment_window_ms) OpenSeriesWithFloor(series first_number capacity face_value_idr
    payment_window_ms floor) PlaceOrder(order account series quantity) RecordPayment(payment order
    amount_idr details) ReversePayment(payment reference kind amount) CorrectEntry(payment entry
    reason) VoidForSellerFault(order) CancelOrder(order) VoidOrder(order) StampDocument(order
    document) SettleRefund(payment amount_idr reference) SetPolicy(version void_refund_percent
    void_window_ms) SetRefundPolicy(0) Refund(payment step) RedeemReceipt(order stamping account
    receipt) GetOrder(order consistency) GetPayment(payment consistency) VerifySerial(code
    consistency document) GetPolicy ListRefundsDue(page_size page_token after) ListOrders(0)
    ListPayments(0) Document(0) Query(0) RotateSerialKey(from to)
}
all_fields! { stampede_chaos::history::RequiredFault => kind at_least role rounds }
all_fields! {
    stampede_chaos::history::RestoreFacts => announced floors kept_at_least exported_ns restored_ns
    old_audit_head new_audit_head lost_cursor
}
all_fields! { stampede_chaos::history::Retried => request first again }
all_fields! { stampede_chaos::history::Return => op at_ns outcome }
all_fields! {
    stampede_chaos::history::ReversalEffect => kind amount_idr refund_part_idr stamps_voided
    loss_idr
}
all_variants! { stampede_chaos::history::ReversalKind => Refund Chargeback }
all_fields! {
    stampede_chaos::history::ReversalSeen => reference effect settles_refund voids_order place
    reversed_at_ms
}
all_variants! { stampede_chaos::history::ReversedAmount => Part(0) Total(0) Rest }
all_fields! {
    stampede_chaos::history::RunFacts => schema scenario seed nodes serial_key live bounds
    required_faults requires_rest distrusts_restarts provoked payments_shed problems started_at_ms
    exit stopped_by command versions sizing bulk reconciliations required_refunds required_documents
    required_portals plan
}
all_fields! { stampede_chaos::history::SerialsSeen => series first_number quantity codes }
all_fields! { stampede_chaos::history::SettlementSeen => reference place settled_at_ms }
all_fields! { stampede_chaos::history::Sizing => capacity_per_s orders_per_s orders_per_s_max }
all_fields! { stampede_chaos::history::StampingSeen => series number place stamped_at_ms }
all_fields! {
    stampede_chaos::history::StatusSample => at_ns node role term voted_for leader last_log_index
    committed_index applied_index snapshot_index purged_index digest totals member installed_index
    uptime_ms repair
}
all_variants! {
    stampede_chaos::history::WriteAnswer => SeriesOpened Placed(amount_idr expires_at_ms)
    Recorded(outcome serials) Noticed(outcome) Cancelled Voided(refund_idr) Stamped(series number
    code) RefundSettled PolicySet Reversed(0) ReversalNoticed(0) Corrected(0) Redeemed(order code)
    StepTaken Claimed(amount_idr) TransferFailed(0) StampUsed(order series number code) SealRecorded
}
all_fields! { stampede_chaos::history::Written => receipt answer }
all_fields! { stampede_chaos::history::coded::Malformed => 0 }
all_fields! { stampede_chaos::judge::Judgement => exit violated reasons folder verdict }
all_variants! {
    stampede_chaos::model::Answer => SeriesOpened Placed(amount_idr expires_at_ms) Recorded(outcome
    serials) Cancelled Voided(refund_idr) Stamped(series number) RefundSettled PolicySet Reversed(0)
    Corrected(0) StepTaken Claimed(amount_idr) TransferFailed(0) Expired(orders) RestoreRecorded
    OfOtherLedger SerialsSkipped(first_number end_number) Recovered(steps is_surplus) Refused(reason
    differs) StampUsed(order serial) SealRecorded
}
all_fields! { stampede_chaos::model::Entry => term proposed_at_ms commands }
all_fields! {
    stampede_chaos::model::Issued => first_number paid_by at_ms place documents revoked
    revoked_at_ms
}
all_variants! {
    stampede_chaos::model::LoggedCommand => Client(0) ExpireOrders(limit)
    RecordRestore(old_cluster_id restored_at_ms) SkipSerials(series floor) OfOtherLedger Recovery(0)
    Document(0) SetQuota(0) Endpoint
}
all_fields! {
    stampede_chaos::model::Order => account series quantity amount_idr placed placed_at_ms
    expires_at_ms state settled issued
}
all_fields! {
    stampede_chaos::model::Payment => order amount_idr outcome recorded recorded_at_ms fee_idr
    aliases reversals lost_idr method
}
all_fields! { stampede_chaos::model::Policy => void_refund_percent void_window_ms set }
all_fields! { stampede_chaos::model::Refund => order amount_idr reason due settled returned_idr }
all_fields! { stampede_chaos::model::Reply => place replayed answer }
all_fields! {
    stampede_chaos::model::Series => first_number capacity face_value_idr payment_window_ms issued
    voided reserved opened gaps recovery
}
all_fields! { stampede_chaos::model::Settled => place at_ms }
all_variants! { stampede_chaos::network::Hit => Cut Reset Lost Late Reordered Duplicated Corrupted }
all_fields! {
    stampede_chaos::network::Impairment => delay jitter loss reorder duplicate corrupt bytes_per_s
}
all_variants! { stampede_chaos::network::LinkState => Free Cut Reset Impaired(0) }
all_fields! { stampede_chaos::planted::Options => planted sound only seeds clean_runs finds table }
all_fields! { stampede_chaos::planted::PlantedBug => number what scenario breaks }
all_variants! { stampede_chaos::progress::Live => Nothing Lines Screen }
all_fields! { stampede_chaos::run::Aftermath => problems left_behind reconciliations }
all_variants! { stampede_chaos::run::Ended => Complete(0) Guard(0) Interrupted LeftBehind(0) }
all_fields! { stampede_chaos::run::Options => scenario text seed out nodes live metrics command }
all_fields! {
    stampede_chaos::run::monitoring::Monitoring => prometheus alert_label abort_on_alert pushgateway
}
all_fields! {
    stampede_chaos::run::production::Consent => confirm allow_majority_loss allow_unhealthy
}
all_fields! { stampede_chaos::run::production::NotStarted => exit reason }
all_variants! { stampede_chaos::runs::Format => Table Json }
all_fields! { stampede_chaos::runs::PastRun => folder facts verdict }
all_fields! { stampede_chaos::runs::diff::Comparison => differences same }
all_fields! { stampede_chaos::runs::diff::Difference => what a b ratio }
all_fields! { stampede_chaos::scenario::Alerts => fire quiet abort wait }
all_variants! { stampede_chaos::scenario::Arrivals => Casn2024 Steady Surge }
all_variants! { stampede_chaos::scenario::BackEnd => Proxies Switch Nftables }
all_fields! { stampede_chaos::scenario::Bulk => orders series batch senders within }
all_fields! {
    stampede_chaos::scenario::Clients => attempt_deadline deadline_on_wire retry_pause
    retry_pause_max attempts_max buyers_in_flight_max connection_calls_max
}
all_fields! { stampede_chaos::scenario::Cluster => nodes cpu tls config }
all_fields! {
    stampede_chaos::scenario::Disaster => kind at lag floors successors hold complication
}
all_variants! { stampede_chaos::scenario::DisasterKind => LoseAll LoseMajority }
all_variants! {
    stampede_chaos::scenario::ExclusionGroup => Processes Pauses Links Clocks Processors Provider
    Sealers
}
all_variants! {
    stampede_chaos::scenario::FailureOf2024 => PaidButNoQuota PaidTwice BurnedStamp Unreachable
    Unknown
}
all_fields! {
    stampede_chaos::scenario::FaultAt => kind at every lasts delay packets offset point limit choice
    beside
}
all_variants! {
    stampede_chaos::scenario::FaultEffect => Ends Pauses Cuts Resets Slows LosesPackets
    CorruptsPackets CutsPower StallsDisks FailsDisks FillsDisks LowersDisks WrongsClocks Damages
    LosesDisks Crashes InterruptsInstalls EndsHandovers LimitsCpu LimitsMemory LimitsDescriptors
    SlowsDisks TearsLogs EndsStarts Drains StartsWrongly ChangesPrograms RaisesLevel
    ReplacesCertificates StopsNotices SlowsNotices LosesWrites EndsSealers MakesMistakes
}
all_variants! {
    stampede_chaos::scenario::FaultKind => KillLeader KillFollower KillMinority KillMajority KillAll
    StopLeader StopFollower PauseLeader PauseFollower IsolateLeader IsolateFollower IsolateMinority
    MuteLeader DeafenLeader MuteLeaderToOne Bridge MajoritiesRing FlapFollower ResetLeader
    SlowLeader LossyLinks CorruptLinks PowerCutLeader PowerCutFollower PowerCutAll StallDiskLeader
    StallDiskFollower FailDiskLeader FailDiskFollower FillDiskLeader FillDiskFollower LowDiskLeader
    LowDiskAll ClockAheadLeader ClockBehindLeader ClockStrobeLeader ClockFastLeader FlipLogFollower
    FlipLedgerFollower LoseDiskFollower CrashLeader CrashFollower CrashInstallFollower KillHandover
    LimitCpuLeader LimitCpuFollower LimitMemoryLeader LimitMemoryFollower LimitDescriptorsLeader
    LimitDescriptorsFollower SlowDiskLeader TearLogFollower CrashLoopLeader DrainLeader
    WrongIdFollower WrongDiskFollower OldDiskFollower UpgradeNode RollBackNode FinalizeUpgrade
    RotateCertificates ProviderDown ProviderSlow LoseTailFollower LoseTailInOutage OldDiskInOutage
    TearPageFollower TearPageAll KillSealer DeniedFolderLeader DeniedFolderMajority DeniedFolderAll
    MissingFolderLeader MissingFolderMajority MissingFolderAll LateMountLeader LateMountMajority
    LateMountAll LostSnapshotsLeader LostSnapshotsMajority LostSnapshotsAll NoSpaceLeader
    NoSpaceMajority NoSpaceAll ReadOnlyLeader ReadOnlyMajority ReadOnlyAll GiveUpMember
}
all_fields! {
    stampede_chaos::scenario::FaultWhen => kind after lasts delay packets offset point limit
}
all_fields! { stampede_chaos::scenario::Faults => random at when }
all_fields! { stampede_chaos::scenario::FaultsWhen => times required within apart state faults }
all_fields! {
    stampede_chaos::scenario::Guards => wall_time disk no_contact quorum_margin money_at_risk
    real_traffic
}
all_variants! { stampede_chaos::scenario::Limit => Cpu(0) Memory(0) Descriptors(0) }
all_variants! {
    stampede_chaos::scenario::Measure => OrdersAwaitingPayment OrdersIssued RefundsDue
    EntriesToApply EntriesSinceSnapshot EntriesBehind MembersNeedSnapshot Term
}
all_fields! { stampede_chaos::scenario::MoneyAtRisk => above_idr lasts }
all_fields! { stampede_chaos::scenario::Network => back_end }
all_fields! { stampede_chaos::scenario::Packets => loss reorder duplicate corrupt bytes_per_s }
all_fields! { stampede_chaos::scenario::Parameters => delay packets offset point limit }
all_fields! { stampede_chaos::scenario::Phases => warm_up faults settle }
all_fields! { stampede_chaos::scenario::Policy => void_refund_percent void_window }
all_fields! {
    stampede_chaos::scenario::RandomFaults => kind count lasts_min lasts_max delay offset point
    limit packets beside
}
all_fields! { stampede_chaos::scenario::RealTraffic => failing lasts }
all_fields! { stampede_chaos::scenario::Required => snapshot_installs faults }
all_fields! {
    stampede_chaos::scenario::Scenario => name hypothesis alone provokes cluster phases traffic
    clients network faults disaster refunds documents portals calls required bounds guards alerts
}
all_fields! { stampede_chaos::scenario::Series => code first_number capacity face_value_idr share }
all_fields! {
    stampede_chaos::scenario::Shares => through_stream through_rest through_webhook forged_notice
    cancel pay_after_cancel never_pay pay_late wrong_amount double_payment stray_payment
    repeated_notice concurrent_notice repeated_order same_id_other_body ask_order ask_stale
    ask_payment verify_serial void void_beside_stamp stamp stamp_again void_after_stamp
    believe_not_done settle_refund fee second_id reversal wrong_entry wrong_settlement seller_fault
    lost_notice
}
all_fields! { stampede_chaos::scenario::State => 0 }
all_fields! { stampede_chaos::scenario::Threshold => at_least again_below }
all_fields! {
    stampede_chaos::scenario::TimeBounds => first_success p99_back p99_factor p99_floor known
    whole_again goodput_share growth memory failed_calls
}
all_fields! {
    stampede_chaos::scenario::Traffic => arrivals orders times_served capacity_share prefill bulk
    stamps_per_order_min stamps_per_order_max accounts payment_window think_time_max
    notice_delay_max repeat_delay_max void_delay_max audit_interval notice_retry_max reconcile
    policy shares series
}
all_fields! { stampede_chaos::shrink::Options => binaries repeats runs_max time_max out }
all_variants! { stampede_chaos::shrink::search::Found => Nothing Smallest(kept is_minimal) }
all_variants! { stampede_chaos::shrink::search::Trial => Fails Holds Untried }
all_fields! { stampede_chaos::suite::Options => binaries seeds first_seed scenarios jobs }
all_variants! { stampede_chaos::traffic::charge::Loss => NeverSent AfterRetrying(0) }
all_variants! {
    stampede_chaos::traffic::incidents::Incident => Reversed(after_payout reversals then)
    WrongAmount WrongOrder(document) SellerFault
}
all_fields! {
    stampede_chaos::traffic::incidents::Reversal => reference kind amount_idr stated way is_repeated
}
all_fields! {
    stampede_chaos::traffic::persist::RetryableCall => session intended_ns purpose request
    first_node way
}
all_variants! {
    stampede_chaos::traffic::plan::AfterIssue => Keeps Voids(after_ms beside) Stamps(documents again
    then_voids)
}
all_fields! {
    stampede_chaos::traffic::plan::Buyer => number order account series quantity first_node
    through_stream deadline_on_wire think_ms ending payments repeats_order
    order_again_with_other_body payment_again_with_other_body asks_order asks_stale asks_payment
    verifies_serial after_issue pays_after_void believes_not_done incident
}
all_variants! {
    stampede_chaos::traffic::plan::Ending => Pays PaysLate(after_ms) Cancels(pays_all_the_same)
    Leaves
}
all_fields! { stampede_chaos::undo::Healed => undone left }
all_fields! { stampede_chaos::undo::Identity => pid started }
all_fields! { stampede_chaos::undo::Recall => what command }
all_variants! {
    stampede_chaos::undo::Undo => Thaw(at) Kill(0) Discard(at) Unmount(at) Namespaces(link)
    Group(at) Recall(0)
}
all_fields! {
    stampede_chaos::verdict::Availability => answered_percent seconds seconds_without_write
}
all_fields! { stampede_chaos::verdict::Calls => total written read refused not_done unknown }
all_fields! { stampede_chaos::verdict::CheckDurations => reading replaying lots whole }
all_variants! {
    stampede_chaos::verdict::Exit => Held Violated Inconclusive ToolFailed Guarded Residue Usage
    Interrupted
}
all_variants! { stampede_chaos::verdict::FailOn => Any Safety }
all_fields! { stampede_chaos::verdict::Latency => p50 p99 max }
all_variants! { stampede_chaos::verdict::Objectives => Met Missed Inconclusive }
all_fields! { stampede_chaos::verdict::Pause => median max count }
all_variants! { stampede_chaos::verdict::Ruling => Held Violated Inconclusive }
all_fields! {
    stampede_chaos::verdict::Verdict => schema verdict safety objectives explanation notes scenario
    seed drill_id narrowed orders_issued orders_per_s payments_recovered sizing bulk refunds
    documents portals faults leader_kills write_pause_ms stats invariants failures_2024 goodput
    footprints calls rest_calls latency_ms machine_sync_ms fault_times alerts availability traffic_s
    run_s judged_in_ms judging_ms command versions
}
all_fields! { stampede_chaos::view::RunHandles => scenario seed cluster gauges recorder progress }
all_fields! { stampede_chaos::view::model::Faults => on landed planned required }
all_fields! { stampede_chaos::view::model::Indicator => invariant what shows }
all_variants! { stampede_chaos::view::model::IndicatorState => Nothing(0) Held(0) Broken(at seen) }
all_fields! {
    stampede_chaos::view::model::Model => title phase elapsed nodes links faults traffic guards
    lights
}
all_fields! { stampede_chaos::view::model::NodeRow => node state said }
all_variants! { stampede_chaos::view::model::NodeState => Up Cut Paused Silent Down }
all_fields! {
    stampede_chaos::view::model::NodeStatus => member role term last_log_index committed_index
    applied_index snapshot_index behind
}
all_fields! {
    stampede_chaos::view::model::Traffic => issued_per_s p99_ms placed issued unknown shed
}
