//! Public paths of the released crate. This module only has to compile.
//!
//! An error here means that a released path is gone. Restore it, for example with `pub use`; see `docs/reference/compatibility.md`.
#![allow(deprecated, reason = "a deprecated path still works")]

use crate::support::rust_paths::{fields, methods, paths};

methods! { [T: stampede_chaos::history::coded::Coded] T => get put }
paths! {
    stampede_chaos => auditor checks clerk client cluster collect commands crowd damage disk doctor drill evidence faults
    figures hash heal history host interrupt judge limits model network operator plan_text planted probe progress proto provider
    recheck report resources run runs say say_aside scenario serial_code shrink suite traffic undo util verdict view
}
paths! { stampede_chaos::auditor => Auditor }
methods! { stampede_chaos::auditor::Auditor => new work }
paths! {
    stampede_chaos::checks => Case Evidence Finding Invariant ObjectiveResults OfLots Replay ShardResults Violation accounting
    books case check_all clocks consistency coverage damage differences durability effects evidence failures_2024 fault_times
    finding growth idempotence invariant issued_or_refunded lasting ledger live liveness lost_disks lots money overload raft
    reach recovery replay replicas replication search serials sessions sharded sweep timeline unknowns verdict witness
}
fields! { stampede_chaos::checks::Case => codes evidence groups log_is_short lot mistakes nothing reach revocable sightings }
methods! { stampede_chaos::checks::Case<'_> => new scans }
fields! {
    stampede_chaos::checks::Evidence => beyond_the_codes calls digests earlier_runs facts faults footprints fresh_write_ns gaps
    history_is_cut lacks_calls last_ns log loss machine_syncs moments payments phases placings processes real_totals scans
    series shown statuses
}
methods! { stampede_chaos::checks::Evidence => distinct_scans phase_start read read_old_cluster }
fields! { stampede_chaos::checks::Finding => checked id inconclusive measurements name not_provoked objectives shown violations }
methods! {
    stampede_chaos::checks::Finding => conclude doubt is_safety_inconclusive merge missed new of only_missed_objectives
    safety_violations unsure_if_empty
}
methods! { stampede_chaos::checks::Invariant => ALL description from_id id title }
paths! {
    stampede_chaos::checks::Invariant => AfterRestore BoundedResources BulkLoad DiskFaults DocumentsStampedOnce Durability
    EarlierRuns Expiry FaultCoverage Idempotence IssuedOrRefunded Linearizability LostNotices MoneyBalances Monotonicity
    NoEffect NoPhantomSerials Notifications Overload PortalEvents PortalShares RaftSafety RealLedger Reconciliation Recovery
    RefundsPaidOnce ReplicasAgree Restore SerialAccounting SteadyState UniqueSerials UnknownsResolve WatchStream
}
fields! { stampede_chaos::checks::ObjectiveResults => inconclusive shown violations }
fields! {
    stampede_chaos::checks::Replay => read_faults reads_beyond reads_checked records restore_commands scans_beyond unbalanced_at
    wrong_refund_lists
}
methods! { stampede_chaos::checks::Replay => run totals_at }
fields! { stampede_chaos::checks::ShardResults => accounts bulk claims failures findings issued_ns payments_recovered sums }
methods! { stampede_chaos::checks::ShardResults => judge }
fields! { stampede_chaos::checks::Violation => log_index ops text }
paths! { stampede_chaos::checks::accounting => Accounts Held SerialCounts accounts serial_accounting }
methods! { stampede_chaos::checks::accounting::Accounts => merge }
paths! { stampede_chaos::checks::books => provider_and_ledger_agree }
paths! {
    stampede_chaos::checks::case => Case CommitProgress Groups Mistakes NaturalId Sighting commit_progress groups revocations
}
methods! { stampede_chaos::checks::case::CommitProgress => before committed_by end of }
methods! { stampede_chaos::checks::case::Mistakes<'_> => id_of includes is_correction is_entry is_left_uncorrected of }
paths! {
    stampede_chaos::checks::case::NaturalId => Cancel Correction Document KeyRotation Order Payment Policy RefundPolicy
    RefundStep Reversal SellerVoid Series Settlement Stamp Void WrongPayment WrongSettlement
}
fields! { stampede_chaos::checks::case::NaturalId::Cancel => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Correction => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Document => 0 }
fields! { stampede_chaos::checks::case::NaturalId::KeyRotation => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Order => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Payment => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Policy => 0 }
fields! { stampede_chaos::checks::case::NaturalId::RefundPolicy => 0 }
fields! { stampede_chaos::checks::case::NaturalId::RefundStep => 0 1 }
fields! { stampede_chaos::checks::case::NaturalId::Reversal => 0 1 }
fields! { stampede_chaos::checks::case::NaturalId::SellerVoid => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Series => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Settlement => 0 }
fields! { stampede_chaos::checks::case::NaturalId::Stamp => 0 1 }
fields! { stampede_chaos::checks::case::NaturalId::Void => 0 }
fields! { stampede_chaos::checks::case::NaturalId::WrongPayment => 0 }
fields! { stampede_chaos::checks::case::NaturalId::WrongSettlement => 0 }
methods! { stampede_chaos::checks::case::NaturalId<'_> => of }
paths! { stampede_chaos::checks::case::commit_progress => CommitProgress }
paths! { stampede_chaos::checks::clocks => orders_expire_in_time }
paths! {
    stampede_chaos::checks::consistency => idempotence linearizability linearizability_search no_effect real_time_order sessions
    unknowns
}
paths! {
    stampede_chaos::checks::consistency::idempotence => one_effect_per_notification same_id_same_response writes_were_sent
}
paths! { stampede_chaos::checks::consistency::linearizability => linearizable reads_match_model }
paths! { stampede_chaos::checks::consistency::linearizability_search => search_orders }
paths! { stampede_chaos::checks::consistency::no_effect => refused_had_no_effect }
paths! { stampede_chaos::checks::consistency::real_time_order => check_real_time_order }
paths! { stampede_chaos::checks::consistency::sessions => transitions_are_valid }
paths! { stampede_chaos::checks::consistency::unknowns => unknowns_become_known }
paths! { stampede_chaos::checks::coverage => faults_by_kind faults_landed faults_took_effect }
paths! { stampede_chaos::checks::damage => corruption_is_reported damage_is_told proved_by_exits }
paths! {
    stampede_chaos::checks::differences => answer_difference order_difference payment_difference policy_difference
    refund_difference
}
paths! { stampede_chaos::checks::durability => no_acknowledged_op_is_lost replicas_are_whole replicas_match_log }
paths! { stampede_chaos::checks::effects => refused_had_no_effect }
paths! {
    stampede_chaos::checks::evidence => Answered CallSummary Citations Command Common Evidence Expiry Known Listed Loss Op
    OutcomeKind Page Parts Piece Reads RequestKind Scan ScanRecords ScanSorter Scanned Scratch Shard ShardKeys Shards Sorted
    Sorter ahead call_timing citations loss reads scans shard_keys shards spill
}
paths! { stampede_chaos::checks::evidence::call_timing => CallSummary DISK_LOW Known OutcomeKind RequestKind }
paths! { stampede_chaos::checks::evidence::citations => Citations places }
paths! { stampede_chaos::checks::evidence::loss => Loss LostSerials Verification }
paths! { stampede_chaos::checks::evidence::reads => IndexBuckets ReadAt Reads }
paths! { stampede_chaos::checks::evidence::scans => Common Scan ScanRecords ScanSorter Scanned }
paths! { stampede_chaos::checks::evidence::shard_keys => ShardKeys }
paths! {
    stampede_chaos::checks::evidence::shards => CONCURRENT_GROUPS Command Expiry Listed Page Piece Shard Shards shard_count
}
paths! { stampede_chaos::checks::evidence::spill => Loaded Scratch Sorted Sorter }
paths! { stampede_chaos::checks::failures_2024 => Failure2024 OfOrders OrderFailures failures_2024 }
fields! {
    stampede_chaos::checks::failures_2024::Failure2024 => checked inconclusive name objectives shown shown_by violations what
}
methods! { stampede_chaos::checks::failures_2024::Failure2024 => finding state }
methods! { stampede_chaos::checks::failures_2024::OrderFailures => merge of }
paths! { stampede_chaos::checks::fault_times => FaultTimes KindTimes by_kind fault_times }
fields! {
    stampede_chaos::checks::fault_times::FaultTimes => detected_after_ms effective_ms fault healed_ms injected_ms kind
    new_leader_after_ms nodes recovered_after_ms role writes_after_ms
}
fields! {
    stampede_chaos::checks::fault_times::KindTimes => detected_ms kind landed new_leader_ms planned recovered_ms writes_ms
}
paths! { stampede_chaos::checks::finding => Finding ObjectiveResults Violation }
paths! { stampede_chaos::checks::growth => Growth Resource growths memory_is_bounded nothing_grows }
fields! { stampede_chaos::checks::growth::Growth => medians node resource }
paths! { stampede_chaos::checks::growth::Resource => Descriptors LedgerBytesPerOrder LogKib MemoryKib }
paths! {
    stampede_chaos::checks::idempotence => Groups NaturalId groups one_effect_a_notice one_effect_per_notification
    same_id_same_answer same_id_same_response writes_were_sent
}
paths! { stampede_chaos::checks::invariant => Invariant }
paths! { stampede_chaos::checks::issued_or_refunded => issued_or_refunded no_policy_twice }
paths! { stampede_chaos::checks::lasting => no_lasting_damage no_lasting_degradation }
paths! {
    stampede_chaos::checks::ledger => accounting durability expiry issued_or_refunded lost_notices money reconciliation restore
    serials
}
paths! { stampede_chaos::checks::ledger::accounting => Accounts SerialCounts accounts serial_accounting }
paths! { stampede_chaos::checks::ledger::durability => no_acknowledged_op_is_lost replicas_match_log }
paths! { stampede_chaos::checks::ledger::expiry => orders_expire_in_time }
paths! { stampede_chaos::checks::ledger::issued_or_refunded => issued_or_refunded no_policy_twice }
paths! { stampede_chaos::checks::ledger::lost_notices => lost_notices_are_recovered reconciliation_completes recovered }
paths! { stampede_chaos::checks::ledger::money => Sums money_adds_up }
paths! { stampede_chaos::checks::ledger::reconciliation => provider_and_ledger_agree }
paths! { stampede_chaos::checks::ledger::restore => OldCluster combine loss_is_as_announced }
fields! { stampede_chaos::checks::ledger::restore::OldCluster => findings hole }
paths! { stampede_chaos::checks::ledger::serials => Claim claims claims_do_not_overlap no_phantom_serial serials_are_stable }
paths! { stampede_chaos::checks::live => Narrowed earlier_requests_are_replayed narrowed real_totals_move_as_they_may }
fields! { stampede_chaos::checks::live::Narrowed => checks why }
paths! { stampede_chaos::checks::liveness => alerts bulk fault_times overload recovery resource_growth steady_state timeline }
paths! { stampede_chaos::checks::liveness::alerts => AlertHistory AlertSpan }
fields! { stampede_chaos::checks::liveness::alerts::AlertHistory => expected firing_before longest_gap_ms spans }
methods! { stampede_chaos::checks::liveness::alerts::AlertHistory => check is_complete read write }
fields! { stampede_chaos::checks::liveness::alerts::AlertSpan => cleared_ms fired_ms instances name }
paths! { stampede_chaos::checks::liveness::bulk => BulkIssues BulkResult }
fields! { stampede_chaos::checks::liveness::bulk::BulkResult => issued orders took_ms within_ms }
paths! { stampede_chaos::checks::liveness::fault_times => FaultTimes KindTimes by_kind fault_times }
paths! { stampede_chaos::checks::liveness::overload => Goodput goodput overload_is_shed_in_order }
paths! { stampede_chaos::checks::liveness::recovery => bounded_recovery }
paths! { stampede_chaos::checks::liveness::resource_growth => Growth Resource growths memory_is_bounded nothing_grows }
paths! { stampede_chaos::checks::liveness::steady_state => no_lasting_degradation }
paths! {
    stampede_chaos::checks::liveness::timeline => Acknowledged MS Window acknowledged_writes arrivals_end issues partial_outages
    windows write_pauses
}
paths! { stampede_chaos::checks::lost_disks => lost_disks_come_back_anew wiped_nodes_rejoin }
paths! { stampede_chaos::checks::lots => Case OfLots ShardResults }
paths! { stampede_chaos::checks::money => Sums money_adds_up }
methods! { stampede_chaos::checks::money::Sums => merge of }
paths! { stampede_chaos::checks::overload => Goodput goodput overload_is_shed_in_order }
fields! { stampede_chaos::checks::overload::Goodput => offered_per_s peak_per_s surge_per_s }
paths! { stampede_chaos::checks::raft => raft_invariants response_terms_are_current terms_of_answers }
paths! { stampede_chaos::checks::reach => CommitProgress Reach }
paths! { stampede_chaos::checks::recovery => bounded_recovery }
paths! { stampede_chaos::checks::replay => Replay differences }
paths! {
    stampede_chaos::checks::replay::differences => answer_difference order_difference payment_difference policy_difference
    refund_difference
}
paths! { stampede_chaos::checks::replicas => replicas_agree }
paths! { stampede_chaos::checks::replication => corruption lost_disks raft replicas }
paths! { stampede_chaos::checks::replication::corruption => corruption_is_reported proved_by_exits }
paths! { stampede_chaos::checks::replication::lost_disks => wiped_nodes_rejoin }
paths! { stampede_chaos::checks::replication::raft => raft_invariants response_terms_are_current }
paths! { stampede_chaos::checks::replication::replicas => replicas_agree }
paths! { stampede_chaos::checks::search => orders_can_be_explained search_orders }
paths! {
    stampede_chaos::checks::serials => Claim Sighting an_order_has_its_serials claims claims_do_not_overlap no_phantom_serial
    serials_are_stable
}
paths! { stampede_chaos::checks::sessions => arrows transitions_are_valid }
paths! { stampede_chaos::checks::sharded => ShardResults }
paths! { stampede_chaos::checks::sweep => check_real_time_order in_real_time }
paths! {
    stampede_chaos::checks::timeline => Acknowledged MS Window acknowledged_writes arrivals_end issues partial_outages windows
    write_pauses
}
fields! { stampede_chaos::checks::timeline::Acknowledged => intended_ns invoked_ns returned_ns }
methods! { stampede_chaos::checks::timeline::Acknowledged => latency_ns }
fields! { stampede_chaos::checks::timeline::Window => fault fired_ns healthy_ns injected_ns kind on_leader targets undone_ns }
methods! { stampede_chaos::checks::timeline::Window => is_leader_kill }
paths! { stampede_chaos::checks::unknowns => unknowns_become_known }
paths! {
    stampede_chaos::checks::verdict => Availability Calls CheckDurations Exit FailOn Latency Objectives Pause Ruling
    VERDICT_SCHEMA Verdict is_answered
}
paths! { stampede_chaos::checks::witness => linearizable reads_fit reads_match_model }
paths! { stampede_chaos::clerk => Clerk }
methods! { stampede_chaos::clerk::Clerk => new with_mistakes work }
paths! {
    stampede_chaos::client => Answer Beside Call CallResult Channel Client ExtraRecord Gateway GatewaySecrets NodeAddress
    ReversedCharge Transport Way consistency outcome_of_status
}
fields! { stampede_chaos::client::Call => intended_ns node purpose request session way }
methods! { stampede_chaos::client::CallResult => found_node_away }
paths! { stampede_chaos::client::CallResult => NotSent Sent }
fields! { stampede_chaos::client::CallResult::Sent => 0 1 }
methods! { stampede_chaos::client::Client => new node_ids oddities recorder send wait_silent }
methods! { stampede_chaos::client::Gateway => name }
paths! { stampede_chaos::client::Gateway => Midtrans Xendit }
fields! { stampede_chaos::client::GatewaySecrets => midtrans_server_key xendit_callback_token }
fields! { stampede_chaos::client::NodeAddress => admin client door node webhook }
fields! { stampede_chaos::client::ReversedCharge => amount_idr fee_idr order }
paths! { stampede_chaos::client::Transport => Rest ReversalWebhook Stream Unary Webhook }
fields! { stampede_chaos::client::Transport::Rest => deadline_on_wire }
fields! { stampede_chaos::client::Transport::ReversalWebhook => 0 1 }
fields! { stampede_chaos::client::Transport::Unary => deadline_on_wire }
fields! { stampede_chaos::client::Transport::Webhook => 0 }
paths! {
    stampede_chaos::cluster => AdminApi AdminClient Binaries Clock Cluster ClusterFile DRILL_CONTROLS Exit Health Links
    MemberCommands Node NodeUnavailable Nodes NotThere PLANTED_BUG_VARIABLE UnexpectedExit collect find_node_binary node_version
    remove_data target watchdog
}
fields! { stampede_chaos::cluster::Binaries => node planted_bug previous tool }
methods! { stampede_chaos::cluster::Binaries => sound tool_call }
fields! { stampede_chaos::cluster::Clock => ahead_ms gain_ppm }
methods! { stampede_chaos::cluster::Clock => RIGHT }
methods! {
    stampede_chaos::cluster::Cluster => addresses attach connect form gateways heal kill leader links live member_commands
    network node nodes prepare release_disks release_groups release_network serial_key started_by_others statuses stop
    unexpected_exits wait_leader
}
methods! { stampede_chaos::cluster::ClusterFile => confirmed load load_confirmed parse parse_confirmed resized serves }
fields! { stampede_chaos::cluster::Exit => code signal }
methods! { stampede_chaos::cluster::Exit => is_success }
fields! { stampede_chaos::cluster::Health => webhook_problem }
methods! { stampede_chaos::cluster::Health => cluster_name is_test_cluster obstacle of problems reason_for_no_rest }
methods! { stampede_chaos::cluster::Links => cut join }
methods! { stampede_chaos::cluster::MemberCommands => add replace }
methods! {
    stampede_chaos::cluster::Node => address admin admin_api answers_newcomers arm data disk ended_by_itself footprint group
    has_previous_program id install_program is_local is_running is_short_of_descriptors is_told_to_end kill last_words
    leave_descriptors lift_descriptors lose_disk metrics pause resume set_clock start start_armed start_joining start_wrongly
    status stop trigger_snapshot unexpected_exits wait_down wait_ready will_end will_go_on
}
fields! { stampede_chaos::cluster::NodeUnavailable => 0 }
methods! { stampede_chaos::cluster::Nodes => confirmed version }
paths! { stampede_chaos::cluster::Nodes => Found Started }
fields! { stampede_chaos::cluster::Nodes::Found => file tool }
fields! { stampede_chaos::cluster::Nodes::Started => 0 }
fields! { stampede_chaos::cluster::UnexpectedExit => exit node }
paths! {
    stampede_chaos::cluster::collect => EventTail LogFile LogTail payments_shed read_all_data record_status sample_status scan
    watch_footprints watch_node
}
paths! { stampede_chaos::cluster::target => Discovered Leftover Platform Target network_policy }
fields! { stampede_chaos::cluster::target::Discovered => leftovers text }
fields! { stampede_chaos::cluster::target::Leftover => what }
methods! { stampede_chaos::cluster::target::Leftover => undo }
paths! { stampede_chaos::cluster::target::Platform => Compose Kubernetes }
fields! { stampede_chaos::cluster::target::Target => credentials namespace platform project release }
methods! { stampede_chaos::cluster::target::Target => discover flags }
paths! { stampede_chaos::cluster::target::network_policy => Action COMMAND Link }
paths! { stampede_chaos::cluster::target::network_policy::Action => Cut Heal }
methods! { stampede_chaos::cluster::target::network_policy::Link => change }
paths! { stampede_chaos::cluster::watchdog => COMMAND Watchdog run }
methods! { stampede_chaos::cluster::watchdog::Watchdog => start thawed will_freeze }
paths! {
    stampede_chaos::collect => EventTail LogFile LogTail note_status payments_shed read_all_data read_through record_status
    sample_status scan watch_footprints watch_node
}
methods! { stampede_chaos::collect::EventTail => create finish follow }
methods! { stampede_chaos::collect::LogFile => create }
methods! { stampede_chaos::collect::LogTail => finish follow new }
paths! { stampede_chaos::commands => doctor heal plan planted runs shrink suite }
paths! { stampede_chaos::commands::doctor => examine_and_print missing }
paths! { stampede_chaos::commands::heal => heal_and_print }
paths! { stampede_chaos::commands::plan => plan plan_on_live_cluster }
paths! { stampede_chaos::commands::planted => CLEAN_RUNS Options PLANTED_BUGS PlantedBug SEEDS_MAX run }
paths! { stampede_chaos::commands::runs => Format PastRun diff find list newest show }
paths! { stampede_chaos::commands::runs::diff => Comparison Difference compare render }
paths! { stampede_chaos::commands::runs::list => read render }
paths! { stampede_chaos::commands::runs::show => render }
paths! { stampede_chaos::commands::shrink => FailedRun Options REPEATS REPEATS_MAX RUNS RUNS_MAX search shrink }
paths! { stampede_chaos::commands::shrink::search => Found Trial repeated smallest }
paths! { stampede_chaos::commands::suite => Options default_jobs run run_failing_on }
paths! { stampede_chaos::crowd => Crowd TaskGroup }
methods! { stampede_chaos::crowd::Crowd => enter new send_away wait_empty }
paths! { stampede_chaos::damage => BitFlips Damage tear }
methods! { stampede_chaos::damage::Damage => draw file turn_over }
paths! { stampede_chaos::disk => Disk probe thaw unmount }
methods! {
    stampede_chaos::disk::Disk => IMAGE at cut_power fail fill freeze is_dead is_mounted leave make make_room mount revive thaw
    unmount
}
paths! { stampede_chaos::doctor => examine_and_print missing }
paths! { stampede_chaos::drill => drill drill_failing_on drill_watching }
paths! {
    stampede_chaos::evidence => Answered Asked CallSummary Citations Command Common Ended Evidence Expiry Known Links Listed
    Loss Lot Lots Moment Op OutcomeKind Page Parts Piece Pointed Reads RequestKind Scan ScanRecords ScanSorter Scanned Scratch
    Shard ShardKeys Shards Sorted Sorter ahead call_timing citations links loss lots moment pointed reads scans shard_keys
    shards spill
}
fields! { stampede_chaos::evidence::Answered => at_ns is_late outcome }
paths! { stampede_chaos::evidence::Asked => NewOrder OtherWrite Payment Read RefundsDue WeakRead }
fields! { stampede_chaos::evidence::Command => place reply request }
fields! { stampede_chaos::evidence::Common => policies series }
paths! { stampede_chaos::evidence::Ended => NotDone Read Refused RefusedThere Unknown Written }
fields! { stampede_chaos::evidence::Expiry => place window_ms }
paths! {
    stampede_chaos::evidence::Known => DiskLow Executed Issued NotDone NotInTime Nothing Placeless Read RefusedThere Replayed
    Shed
}
methods! { stampede_chaos::evidence::Links => of_call of_event of_order of_payment of_request read }
fields! { stampede_chaos::evidence::Listed => index op shown }
fields! { stampede_chaos::evidence::Loss => new_issues restore serials verifications }
methods! { stampede_chaos::evidence::Loss => count_as_served covers_refund covers_write is_old kept_through }
fields! { stampede_chaos::evidence::Lot => commands expired listed ops provider scans }
methods! { stampede_chaos::evidence::Lot => at }
fields! { stampede_chaos::evidence::Lots => count pieces scanned }
methods! { stampede_chaos::evidence::Lots => stacks }
fields! {
    stampede_chaos::evidence::Moment => asked ended ended_ns in_batch index intended_ns invoked_ns known known_ns node op
    purpose session through_rest
}
methods! { stampede_chaos::evidence::Moment => is_write is_written of }
fields! { stampede_chaos::evidence::Op => answers invoke nth }
methods! { stampede_chaos::evidence::Op => ended_ns id known }
paths! { stampede_chaos::evidence::Page => Order Payment Refund }
fields! { stampede_chaos::evidence::Page::Order => 0 }
fields! { stampede_chaos::evidence::Page::Payment => 0 }
fields! { stampede_chaos::evidence::Page::Refund => 0 }
fields! { stampede_chaos::evidence::Parts => links lots pieces reads scans }
methods! { stampede_chaos::evidence::Parts => into_lots }
paths! { stampede_chaos::evidence::Piece => Call Command Derived Expired Late Listed Provider Recovery }
fields! { stampede_chaos::evidence::Piece::Call => 0 }
fields! { stampede_chaos::evidence::Piece::Command => 0 }
fields! { stampede_chaos::evidence::Piece::Derived => 0 }
fields! { stampede_chaos::evidence::Piece::Expired => 0 1 }
fields! { stampede_chaos::evidence::Piece::Late => 0 1 }
fields! { stampede_chaos::evidence::Piece::Listed => 0 }
fields! { stampede_chaos::evidence::Piece::Provider => 0 }
fields! { stampede_chaos::evidence::Piece::Recovery => 0 1 2 }
fields! { stampede_chaos::evidence::Pointed => entries ops }
methods! { stampede_chaos::evidence::Pointed => read }
methods! { stampede_chaos::evidence::Reads => next_below next_of_all }
fields! { stampede_chaos::evidence::Scan => fingerprint header kept_as policies series }
fields! { stampede_chaos::evidence::ScanRecords => corrections doubled orders payments refunds stampings }
paths! { stampede_chaos::evidence::Scanned => Correction Order Payment Refund Stamping }
fields! { stampede_chaos::evidence::Scanned::Correction => 0 }
fields! { stampede_chaos::evidence::Scanned::Order => 0 }
fields! { stampede_chaos::evidence::Scanned::Payment => 0 }
fields! { stampede_chaos::evidence::Scanned::Refund => 0 }
fields! { stampede_chaos::evidence::Scanned::Stamping => 0 1 2 }
methods! { stampede_chaos::evidence::Scratch => create }
methods! { [T: stampede_chaos::history::coded::Coded] stampede_chaos::evidence::Sorted<T> => announce load }
methods! { [T: stampede_chaos::history::coded::Coded + 'static] stampede_chaos::evidence::Sorter<T> => create finish put }
paths! { stampede_chaos::evidence::call_timing => CallSummary DISK_LOW Known OutcomeKind RequestKind }
paths! { stampede_chaos::evidence::citations => Citations places }
paths! { stampede_chaos::evidence::links => Links ShardKeys }
paths! { stampede_chaos::evidence::loss => Loss LostSerials Verification }
fields! { stampede_chaos::evidence::loss::LostSerials => end first is_issue op order series }
fields! { stampede_chaos::evidence::loss::Verification => code is_in_gap op }
paths! {
    stampede_chaos::evidence::lots => CONCURRENT_GROUPS Command Expiry Listed Lot Lots Page Piece STACKS_AT_ONCE Shard Shards
    lots_of shard_count
}
paths! { stampede_chaos::evidence::moment => Asked CallSummary DISK_LOW Ended Known Moment OutcomeKind RequestKind }
paths! { stampede_chaos::evidence::pointed => Citations Pointed places }
paths! { stampede_chaos::evidence::reads => IndexBuckets ReadAt Reads Shelves }
fields! { stampede_chaos::evidence::reads::ReadAt => index op read request }
methods! { stampede_chaos::evidence::reads::Shelves => create finish }
paths! { stampede_chaos::evidence::scans => Common Scan ScanRecords ScanSorter Scanned }
paths! { stampede_chaos::evidence::shard_keys => ShardKeys }
paths! { stampede_chaos::evidence::shards => CONCURRENT_GROUPS Command Expiry Listed Page Piece Shard Shards shard_count }
paths! { stampede_chaos::evidence::spill => Loaded Scratch Sorted Sorter }
paths! { stampede_chaos::faults => Injected InjectionContext InjectionReport Surroundings inject plan }
fields! { stampede_chaos::faults::InjectionContext => cluster log provider recorder }
fields! { stampede_chaos::faults::InjectionReport => problems refused }
paths! { stampede_chaos::faults::plan => Plan PlannedFault PlannedWhen plan }
fields! { stampede_chaos::faults::plan::Plan => faults when }
methods! { stampede_chaos::faults::plan::Plan => required_by_conditions }
fields! { stampede_chaos::faults::plan::PlannedFault => at_ms beside choice kind lasts_ms number parameters }
methods! { stampede_chaos::faults::plan::PlannedFault => at lasts }
fields! { stampede_chaos::faults::plan::PlannedWhen => apart_ms required rounds state within_ms }
paths! { stampede_chaos::figures => MS Spread duration float grouped moment ms percent percentile tenths timestamp wall_time }
fields! { stampede_chaos::figures::Spread => count max p50 p95 }
methods! { stampede_chaos::figures::Spread => durations }
paths! { stampede_chaos::hash => Map Set Table }
paths! { stampede_chaos::heal => heal_and_print }
paths! {
    stampede_chaos::history => ActiveFaults AnnouncedGap Announcement Appended Bounds BulkFacts CodesSeen Consistency
    CorrectionSeen CursorRefusal DelimitedReader DelimitedWriter Digest EarlierRun FaultEvent FaultStage FaultsOn Footprint
    HistoryClosed HistoryError HistoryReader HistoryWriter Invoke LedgerTotals LiveFacts MachineSync NodeRole OpId OrderId
    OrderList OrderSeen OrderState Outcome PaymentDetails PaymentId PaymentList PaymentName PaymentOutcome PaymentReversed
    PaymentSeen PaymentState Period Phase Place PolicySeen ProcessEvent ProcessStep ProviderEvent ProviderStep Purpose Read
    ReadAnswer RealTotals Receipt ReconcileRun Record Recorder RefundReason RefundSeen Request RequiredFault RestoreFacts
    Retried Return ReversalEffect ReversalKind ReversalSeen ReversedAmount RunClock RunFacts RunFolder SerialsSeen SeriesCode
    SettlementSeen Sizing StampingSeen StatusSample Text WriteAnswer Written active_faults cluster coded delimited faults_on
    folder lists observed order_id order_text payments reader record restore seen series_code series_text wire withdrawn_idr
    writer
}
methods! { stampede_chaos::history::ActiveFaults => fired landed now }
fields! { stampede_chaos::history::AnnouncedGap => end_number first_number sealed series }
fields! {
    stampede_chaos::history::Announcement => cluster_id gaps kept_audit_head kept_through old_cluster_id restored_at_index
}
methods! { stampede_chaos::history::Announcement => gaps_of }
fields! { stampede_chaos::history::Appended => 0 }
fields! {
    stampede_chaos::history::Bounds => first_success_ms goodput_share growth_share known_within_ms memory_bytes p99_factor
    p99_floor_ms p99_recovery_ms whole_again_ms
}
fields! { stampede_chaos::history::BulkFacts => orders series within_ms }
fields! { stampede_chaos::history::CodesSeen => count fold }
paths! { stampede_chaos::history::Consistency => Linearizable Stale }
fields! {
    stampede_chaos::history::CorrectionSeen => amount_idr corrected_at_ms entry loss_idr order outcome payment place reason
    stamps_voided voids_order
}
fields! { stampede_chaos::history::CursorRefusal => reason restored_at_index }
methods! { [M: prost::Message + Default] stampede_chaos::history::DelimitedReader<M> => fingerprint_of_the_rest open }
methods! { stampede_chaos::history::DelimitedWriter => create finish }
fields! { stampede_chaos::history::EarlierRun => drill_id found registered retried }
methods! { stampede_chaos::history::EarlierRun => read_all write_all }
fields! { stampede_chaos::history::FaultEvent => at_ns fault kind node role stage term }
paths! { stampede_chaos::history::FaultStage => Effective Healed Injected Planned }
fields! { stampede_chaos::history::Footprint => descriptors ledger_bytes log_bytes pid resident_bytes resident_bytes_max }
paths! { stampede_chaos::history::HistoryError => Damaged Format Io Torn }
fields! { stampede_chaos::history::HistoryError::Damaged => at_byte record what }
fields! { stampede_chaos::history::HistoryError::Io => 0 }
fields! { stampede_chaos::history::HistoryError::Torn => after_records at_byte }
methods! { stampede_chaos::history::HistoryReader => open }
methods! { [R: std::io::Read] stampede_chaos::history::HistoryReader<R> => new next_recorded_payment }
methods! { stampede_chaos::history::HistoryWriter => create finish }
fields! { stampede_chaos::history::Invoke => at_ns batch intended_ns node op purpose request session through_rest }
fields! {
    stampede_chaos::history::LedgerTotals => corrections fees_idr held_idr issued_value_idr lost_idr orders_awaiting_payment
    orders_cancelled orders_expired orders_issued orders_voided payments_applied payments_refund_due policy_version received_idr
    refund_due_idr refunded_idr refunds_due refunds_settled reversals reversed_idr serials_issued serials_voided stampings
}
methods! { stampede_chaos::history::LedgerTotals => unaccounted_idr }
fields! { stampede_chaos::history::LiveFacts => drill_id first_index ledger_time_ms skips_webhooks }
fields! { stampede_chaos::history::MachineSync => at_ns took_ns }
methods! { stampede_chaos::history::MachineSync => end_ns }
methods! { stampede_chaos::history::NodeRole => has_vote name takes_part }
paths! { stampede_chaos::history::NodeRole => Candidate Follower Leader Learner Shutdown Uninitialized Unknown }
fields! { stampede_chaos::history::OpId => 0 }
fields! { stampede_chaos::history::OrderList => account after as_of page_size page_token placed states }
fields! {
    stampede_chaos::history::OrderSeen => account amount_idr expires_at_ms issued_at_ms order paid_by placed placed_at_ms
    quantity revoked serials series settled settled_at_ms stamped state
}
methods! { stampede_chaos::history::OrderSeen => face_value_idr valid_stamps valid_value_idr }
paths! { stampede_chaos::history::OrderState => AwaitingPayment Cancelled Expired Issued Voided }
paths! { stampede_chaos::history::Outcome => NotDone Read Refused Unknown Written }
fields! { stampede_chaos::history::Outcome::NotDone => reason }
fields! { stampede_chaos::history::Outcome::Read => 0 }
fields! { stampede_chaos::history::Outcome::Refused => field place reason term }
fields! { stampede_chaos::history::Outcome::Unknown => why }
fields! { stampede_chaos::history::Outcome::Written => 0 }
fields! { stampede_chaos::history::PaymentDetails => exclusive_id fee_idr method other_ids }
methods! { stampede_chaos::history::PaymentDetails => fee_of stated }
fields! { stampede_chaos::history::PaymentList => after as_of gateway page_size page_token recorded states }
fields! { stampede_chaos::history::PaymentName => gateway payment_id }
paths! {
    stampede_chaos::history::PaymentOutcome => AlreadyPaid Applied NoStock OrderCancelled OrderUnknown OrderVoided WrongAmount
}
fields! { stampede_chaos::history::PaymentReversed => order payment reversal }
fields! {
    stampede_chaos::history::PaymentSeen => aliases amount_idr failures fee_idr lost_idr method open_disputes order outcome
    paid_links payment recorded recorded_at_ms refund reversals
}
paths! { stampede_chaos::history::PaymentState => Applied RefundDue Refunded Reversed }
fields! { stampede_chaos::history::Period => from_ms until_ms }
methods! { stampede_chaos::history::Period => holds }
paths! { stampede_chaos::history::Phase => Ask Drain End Faults Heal Scan WarmUp }
fields! { stampede_chaos::history::Place => log_index offset }
fields! { stampede_chaos::history::PolicySeen => set set_at_ms version void_refund_percent void_window_ms }
fields! { stampede_chaos::history::ProcessEvent => at_ns node step }
paths! { stampede_chaos::history::ProcessStep => Exited Ready Started }
fields! { stampede_chaos::history::ProcessStep::Exited => code signal }
fields! { stampede_chaos::history::ProcessStep::Started => pid }
fields! { stampede_chaos::history::ProviderEvent => amount_idr at_ns order payment step }
paths! {
    stampede_chaos::history::ProviderStep => ChargeAccepted FeeAdded Mishap NoticeAnswered NoticeLost NoticeSent PaidOut
    Returned TransferAccepted TransferAsked TransferFailed TransferNotified TransferPaid
}
fields! { stampede_chaos::history::ProviderStep::Mishap => kind }
fields! { stampede_chaos::history::ProviderStep::NoticeAnswered => accepted nth op }
fields! { stampede_chaos::history::ProviderStep::NoticeSent => nth op }
fields! { stampede_chaos::history::ProviderStep::PaidOut => reference }
fields! { stampede_chaos::history::ProviderStep::Returned => kind reference }
fields! { stampede_chaos::history::ProviderStep::TransferAccepted => is_link key reference }
fields! { stampede_chaos::history::ProviderStep::TransferAsked => key }
fields! { stampede_chaos::history::ProviderStep::TransferFailed => reference }
fields! { stampede_chaos::history::ProviderStep::TransferNotified => reference }
fields! { stampede_chaos::history::ProviderStep::TransferPaid => reference }
paths! { stampede_chaos::history::Purpose => Ask Conflict Duplicate Forged FreshWrite Indirect Mistake Retry Traffic }
fields! { stampede_chaos::history::Read => answer ledger_time_ms read_index }
paths! {
    stampede_chaos::history::ReadAnswer => Absent Order Orders Payment Payments Policy RefundsDue Report SerialForged
    SerialInGap SerialIssued SerialStamped SerialUnconfirmed SerialUnknown SerialVoided
}
fields! { stampede_chaos::history::ReadAnswer::Order => 0 }
fields! { stampede_chaos::history::ReadAnswer::Orders => next_page_token orders }
fields! { stampede_chaos::history::ReadAnswer::Payment => 0 }
fields! { stampede_chaos::history::ReadAnswer::Payments => next_page_token payments }
fields! { stampede_chaos::history::ReadAnswer::Policy => 0 }
fields! { stampede_chaos::history::ReadAnswer::RefundsDue => next_page_token refunds }
fields! { stampede_chaos::history::ReadAnswer::Report => 0 }
fields! { stampede_chaos::history::ReadAnswer::SerialIssued => issued_at_ms order }
fields! { stampede_chaos::history::ReadAnswer::SerialStamped => document_matches issued_at_ms order stamped_at_ms }
fields! { stampede_chaos::history::ReadAnswer::SerialUnconfirmed => issued_at_ms order }
fields! { stampede_chaos::history::ReadAnswer::SerialVoided => issued_at_ms order voided_at_ms }
fields! { stampede_chaos::history::RealTotals => at_ns log_index node totals }
fields! { stampede_chaos::history::Receipt => place replayed term }
fields! { stampede_chaos::history::ReconcileRun => after_index exit through_index }
methods! { stampede_chaos::history::ReconcileRun => DIFFERS is_complete wrote }
paths! {
    stampede_chaos::history::Record => Digest Fault Footprint Invoke LateReturn MachineSync Phase Present Process Provider
    RealTotals Return Status
}
fields! { stampede_chaos::history::Record::Digest => at_ns digest log_index node }
fields! { stampede_chaos::history::Record::Fault => 0 }
fields! { stampede_chaos::history::Record::Footprint => at_ns node taken }
fields! { stampede_chaos::history::Record::Invoke => 0 }
fields! { stampede_chaos::history::Record::LateReturn => 0 }
fields! { stampede_chaos::history::Record::MachineSync => 0 }
fields! { stampede_chaos::history::Record::Phase => at_ns phase }
fields! { stampede_chaos::history::Record::Present => at_ns first state }
fields! { stampede_chaos::history::Record::Process => 0 }
fields! { stampede_chaos::history::Record::Provider => 0 }
fields! { stampede_chaos::history::Record::RealTotals => 0 }
fields! { stampede_chaos::history::Record::Return => 0 }
fields! { stampede_chaos::history::Record::Status => 0 }
methods! { stampede_chaos::history::Recorder => clock faults next_op now_ns ops_so_far record }
methods! { stampede_chaos::history::RefundReason => is_void of }
paths! {
    stampede_chaos::history::RefundReason => AlreadyPaid NoStock OrderCancelled OrderUnknown OrderVoided ReversalUndone
    SellerFault Void WrongAmount
}
fields! { stampede_chaos::history::RefundSeen => amount_idr due due_at_ms order payment payout reason returned_idr settled }
methods! { stampede_chaos::history::RefundSeen => total_idr }
methods! { stampede_chaos::history::Request => is_linearizable is_write placed_order }
paths! {
    stampede_chaos::history::Request => CancelOrder CorrectEntry Document GetOrder GetPayment GetPolicy ListOrders ListPayments
    ListRefundsDue OpenSeries OpenSeriesWithFloor PlaceOrder Query RecordPayment RedeemReceipt Refund ReversePayment
    RotateSerialKey SetPolicy SetRefundPolicy SettleRefund StampDocument VerifySerial VoidForSellerFault VoidOrder
}
fields! { stampede_chaos::history::Request::CancelOrder => order }
fields! { stampede_chaos::history::Request::CorrectEntry => entry payment reason }
fields! { stampede_chaos::history::Request::Document => 0 }
fields! { stampede_chaos::history::Request::GetOrder => consistency order }
fields! { stampede_chaos::history::Request::GetPayment => consistency payment }
fields! { stampede_chaos::history::Request::ListOrders => 0 }
fields! { stampede_chaos::history::Request::ListPayments => 0 }
fields! { stampede_chaos::history::Request::ListRefundsDue => after page_size page_token }
fields! { stampede_chaos::history::Request::OpenSeries => capacity face_value_idr first_number payment_window_ms series }
fields! {
    stampede_chaos::history::Request::OpenSeriesWithFloor => capacity face_value_idr first_number floor payment_window_ms series
}
fields! { stampede_chaos::history::Request::PlaceOrder => account order quantity series }
fields! { stampede_chaos::history::Request::Query => 0 }
fields! { stampede_chaos::history::Request::RecordPayment => amount_idr details order payment }
fields! { stampede_chaos::history::Request::RedeemReceipt => account order receipt stamping }
fields! { stampede_chaos::history::Request::Refund => payment step }
fields! { stampede_chaos::history::Request::ReversePayment => amount kind payment reference }
fields! { stampede_chaos::history::Request::RotateSerialKey => from to }
fields! { stampede_chaos::history::Request::SetPolicy => version void_refund_percent void_window_ms }
fields! { stampede_chaos::history::Request::SetRefundPolicy => 0 }
fields! { stampede_chaos::history::Request::SettleRefund => amount_idr payment reference }
fields! { stampede_chaos::history::Request::StampDocument => document order }
fields! { stampede_chaos::history::Request::VerifySerial => code consistency document }
fields! { stampede_chaos::history::Request::VoidForSellerFault => order }
fields! { stampede_chaos::history::Request::VoidOrder => order }
fields! { stampede_chaos::history::RequiredFault => at_least kind role rounds }
fields! {
    stampede_chaos::history::RestoreFacts => announced exported_ns floors kept_at_least lost_cursor new_audit_head
    old_audit_head restored_ns
}
methods! { stampede_chaos::history::RestoreFacts => read write }
fields! { stampede_chaos::history::Retried => again first request }
fields! { stampede_chaos::history::Return => at_ns op outcome }
fields! { stampede_chaos::history::ReversalEffect => amount_idr kind loss_idr refund_part_idr stamps_voided }
methods! { stampede_chaos::history::ReversalKind => name }
paths! { stampede_chaos::history::ReversalKind => Chargeback Refund }
fields! { stampede_chaos::history::ReversalSeen => effect place reference reversed_at_ms settles_refund voids_order }
paths! { stampede_chaos::history::ReversedAmount => Part Rest Total }
fields! { stampede_chaos::history::ReversedAmount::Part => 0 }
fields! { stampede_chaos::history::ReversedAmount::Total => 0 }
methods! { stampede_chaos::history::RunClock => now_ns ns_of start }
fields! {
    stampede_chaos::history::RunFacts => bounds bulk command distrusts_restarts exit live nodes payments_shed plan problems
    provoked reconciliations required_documents required_faults required_portals required_refunds requires_rest scenario schema
    seed serial_key sizing started_at_ms stopped_by versions
}
methods! { stampede_chaos::history::RunFacts => majority note_exit read write }
methods! {
    stampede_chaos::history::RunFolder => create events facts history junit log nodes old_events old_log open report restore
    root scan scans scenario scratch statement verdict
}
fields! { stampede_chaos::history::SerialsSeen => codes first_number quantity series }
fields! { stampede_chaos::history::SettlementSeen => place reference settled_at_ms }
fields! { stampede_chaos::history::Sizing => capacity_per_s orders_per_s orders_per_s_max }
fields! { stampede_chaos::history::StampingSeen => number place series stamped_at_ms }
fields! {
    stampede_chaos::history::StatusSample => applied_index at_ns committed_index digest installed_index last_log_index leader
    member node purged_index repair role snapshot_index term totals uptime_ms voted_for
}
methods! { stampede_chaos::history::StatusSample => member }
methods! { stampede_chaos::history::WriteAnswer => payment_outcome }
paths! {
    stampede_chaos::history::WriteAnswer => Cancelled Claimed Corrected Noticed Placed PolicySet Recorded Redeemed RefundSettled
    ReversalNoticed Reversed SealRecorded SeriesOpened StampUsed Stamped StepTaken TransferFailed Voided
}
fields! { stampede_chaos::history::WriteAnswer::Claimed => amount_idr }
fields! { stampede_chaos::history::WriteAnswer::Corrected => 0 }
fields! { stampede_chaos::history::WriteAnswer::Noticed => outcome }
fields! { stampede_chaos::history::WriteAnswer::Placed => amount_idr expires_at_ms }
fields! { stampede_chaos::history::WriteAnswer::Recorded => outcome serials }
fields! { stampede_chaos::history::WriteAnswer::Redeemed => code order }
fields! { stampede_chaos::history::WriteAnswer::ReversalNoticed => 0 }
fields! { stampede_chaos::history::WriteAnswer::Reversed => 0 }
fields! { stampede_chaos::history::WriteAnswer::StampUsed => code number order series }
fields! { stampede_chaos::history::WriteAnswer::Stamped => code number series }
fields! { stampede_chaos::history::WriteAnswer::TransferFailed => 0 }
fields! { stampede_chaos::history::WriteAnswer::Voided => refund_idr }
fields! { stampede_chaos::history::Written => answer receipt }
paths! { stampede_chaos::history::active_faults => ActiveFaults }
paths! {
    stampede_chaos::history::cluster => Appended FaultEvent FaultStage Footprint NodeRole Phase ProcessEvent ProcessStep
    StatusSample
}
paths! { stampede_chaos::history::coded => Coded Decoded Malformed }
fields! { stampede_chaos::history::coded::Malformed => 0 }
paths! { stampede_chaos::history::delimited => DelimitedReader DelimitedWriter }
paths! { stampede_chaos::history::faults_on => ActiveFaults FaultsOn }
paths! {
    stampede_chaos::history::folder => Bounds BulkFacts DRILLS RUN_SCHEMA ReconcileRun RequiredFault RunFacts RunFolder Sizing
}
paths! { stampede_chaos::history::lists => OrderList PaymentList PaymentState Period }
paths! {
    stampede_chaos::history::observed => CodesSeen LedgerTotals OrderSeen OrderState PaymentOutcome PaymentSeen PolicySeen
    RefundReason RefundSeen SerialsSeen SettlementSeen StampingSeen
}
paths! {
    stampede_chaos::history::payments => CorrectionSeen PaymentDetails PaymentReversed ReversalEffect ReversalKind ReversalSeen
    ReversedAmount withdrawn_idr
}
paths! { stampede_chaos::history::reader => HistoryError HistoryReader }
paths! {
    stampede_chaos::history::record => Consistency Digest Invoke MachineSync OpId OrderId Outcome PaymentName Place
    ProviderEvent ProviderStep Purpose Read ReadAnswer Receipt Record Request Return SeriesCode Text WriteAnswer Written
}
paths! { stampede_chaos::history::restore => AnnouncedGap Announcement CursorRefusal RestoreFacts }
paths! {
    stampede_chaos::history::seen => CodesSeen LedgerTotals OrderSeen OrderState PaymentOutcome PaymentSeen PolicySeen
    RefundReason RefundSeen SerialsSeen SettlementSeen StampingSeen
}
paths! {
    stampede_chaos::history::wire => correct_entry correct_entry_request correction correction_message digest name_message
    node_role open_series open_series_request order order_state outcome_number payment payment_name payment_outcome
    payment_reversed payment_reversed_message place policy receipt record_payment record_payment_request refund reversal
    reversal_message reverse_payment reverse_payment_request serials stamping totals
}
paths! { stampede_chaos::history::writer => HistoryClosed HistoryWriter Recorder RunClock }
paths! { stampede_chaos::host => bit_flip disk network probe resources undo watchdog }
paths! { stampede_chaos::host::bit_flip => BitFlips tear }
paths! { stampede_chaos::host::disk => Disk probe thaw unmount }
paths! {
    stampede_chaos::host::network => Dialer Direction Impairment LinkEffect LinkMatrix LinkState Namespace Network host probe
}
paths! { stampede_chaos::host::network::probe => probe }
paths! { stampede_chaos::host::probe => within }
paths! { stampede_chaos::host::resources => ControlGroup descriptors footprint groups_of is_in_a_group_of probe remove_of }
paths! { stampede_chaos::host::resources::descriptors => are_exhausted lift limit_to_spare }
paths! { stampede_chaos::host::resources::footprint => bytes_below of }
paths! { stampede_chaos::host::resources::probe => descriptors groups }
paths! {
    stampede_chaos::host::undo => ConfirmedCommands Healed Journal ProcessIdentity Undo UndoCommand has_journal heal is_alive
    is_mounted is_run_active name_of pending scan unreadable
}
paths! { stampede_chaos::host::watchdog => COMMAND Watchdog run }
paths! { stampede_chaos::interrupt => Interrupt }
methods! { stampede_chaos::interrupt::Interrupt => comes_within listen never wait }
paths! { stampede_chaos::judge => Judgement RunResult check_run judge recheck_and_print recheck_failing_on }
fields! { stampede_chaos::judge::Judgement => exit folder reasons verdict violated }
methods! { stampede_chaos::judge::Judgement => of_failure print summary }
paths! {
    stampede_chaos::limits => ACCOUNTS_MAX ADMIN_DEADLINE ALERT_POLL_INTERVAL ANSWER_CODES_MAX ARRIVAL_TICK ASK_IN_FLIGHT_MAX
    ATTEMPTS_MAX AUDIT_PAGES_MAX AUDIT_PAGE_MAX BACKUP_AGE BATCH_COMMANDS_MAX BATCH_TIMEOUT BULK_ORDERS_MAX BULK_SENDERS_MAX
    BUYERS_IN_FLIGHT_MAX CALLERS_AT_ONCE CALLERS_MAX CAPACITY_PROBE_BUYERS CAPACITY_PROBE_LENGTH CAPACITY_PROBE_WARM_UP
    CAUGHT_UP_WITHIN CERT_COMMAND_DEADLINE CLOCK_OFFSET_MAX CLOCK_SLACK_MS COMMAND_DEADLINE CONCURRENT_SCRAPES_MAX
    CONDITION_INTERVAL CONNECTION_CALLS_MAX CONNECT_DEADLINE CONTROL_DEADLINE CONVERGE_DEADLINE CORRUPTION_EXIT_TIMEOUT
    CPU_SHARE_MIN CRASH_LOOP_LIFE_MAX CRASH_POINT_REACHED CRASH_POINT_TIMEOUT DAMAGE_TOLD DELAY_MAX DESCRIPTORS_SPARE_MAX
    DIGEST_INTERVAL DIGEST_STRIDE DISK_BYTES DISK_FAILURE_EXIT_TIMEOUT DISK_FAILURE_NOTICED DISK_FLOOR DISK_LOW_NOTICED
    DISTRUSTED_WITHIN DOUBLE_PAYMENTS_EXPECTED_MIN DOUBLE_PAYMENTS_SURE DRAINED_WITHIN EARLIER_PAYMENTS_MAX
    EARLIER_RUNS_LISTED_MAX ENDING_DEADLINE EXITING_TIMEOUT EXPIRED_WITHIN_MS EXPORT_INTERVAL EXTERNAL_CONNECT_DEADLINE
    FAILED_CALLS_SHOWN_MAX FAULTS_MAX FEES_IDR FEE_IDR_MAX FINISH_DEADLINE FLAP_INTERVAL FOOTPRINT_INTERVAL FORM_DEADLINE
    FREEZE_SLACK FRESH_ORDERS GUARD_INTERVAL GUARD_LOOK_INTERVAL GUARD_POLL_INTERVAL HANDOVER_BEGUN HANDOVER_START_TIMEOUT
    HEALTHY_LAG_ENTRIES_MAX HEALTH_WAIT HEAL_DEADLINE IDLE_CONNECTIONS_MAX IDLE_CONNECTIONS_PER_ROUND INTERRUPT_HEARD
    INTERRUPT_WAIT JOBS_MAX JOINED_WITHIN KEEP_ALIVE_INTERVAL KEEP_ALIVE_TIMEOUT KILL_DEADLINE LATE_ANSWER_MAX LATE_CALLS_MAX
    LATE_PAYMENT_MAX LATE_RESPONSE_TIMEOUT LINK_BYTES_PER_S_MAX LINK_BYTES_PER_S_MIN LINK_DELAY_MAX LIVE_RESTART_DEADLINE
    LIVE_RETRY_PAUSE LOOKUPS_IN_FLIGHT_MAX LOST_ISSUES_VERIFIED_MAX LOW_DISK_BYTES LOW_DISK_REACTION_TIMEOUT MACHINE_SYNC_BYTES
    MACHINE_SYNC_INTERVAL MACHINE_SYNC_MAX MEMBER_COMMAND_DEADLINE MEMORY_BYTES_MAX MEMORY_BYTES_MIN MESSAGE_BYTES_MAX
    METRICS_BYTES_MAX MISSED_POLLS_UNTIL_DOWN MONITORING_BYTES_MAX MONITORING_DEADLINE NAME_CHARS_MAX NODES_MAX
    NOTICES_AT_ONCE_MAX NOTICE_DEADLINE ODDITIES_MAX OPEN_FILES_WANTED ORDERS_PER_S_MAX ORPHANS_SHOWN ORPHAN_WAIT
    OVERLAPPING_FAULT_MAX OVERLAPPING_LASTS_MAX PACE_BEGINS PACE_BUYERS PACE_LASTS PACKETS_AFFECTED_MAX PACKETS_HIT_MAX
    PAYMENT_WINDOW_MAX PHASE_MAX PREFILL_BUYERS PREFILL_ORDERS_MAX PREFILL_RETRY_INTERVAL PROBE_DEADLINE PROBE_DISK_BYTES
    PROBE_LIMIT_FELT PROBE_LIMIT_TIMEOUT PROMETHEUS_SILENCE_MAX PROTOCOL_VIOLATIONS_MAX PURGED_WITHIN READY_DEADLINE
    RECALL_PAUSE RECONCILE_DEADLINE REFUND_INTERVAL REFUND_PAGE REFUSAL_TIMEOUT REFUSAL_TOLD RESOLVE_DEADLINE RESPONSE_CODES_MAX
    RESTORE_COMMAND_DEADLINE RESTORE_QUIET REST_CALLS_IN_FLIGHT_MAX REST_IDLE_TIMEOUT ROTATION_PROBE_INTERVAL
    ROTATION_STEP_DEADLINE SCAN_DEADLINE SCRAPES_AT_ONCE_MAX SCRAPE_ACCEPT_PAUSE SCRAPE_DEADLINE SEND_LAG_MAX SERIES_MAX
    SERIES_STAMPS_MAX SERVER_DEADLINE SERVER_DEADLINE_MAX SETTLEMENTS_IN_FLIGHT_MAX SILENT_LOOKS SILENT_WATCH_MAX
    SLOW_DISK_WORKS_FOR STAMPS_PER_ORDER_MAX STATUS_DEADLINE STATUS_INTERVAL STOP_DEADLINE STREAM_BATCHES_IN_FLIGHT_MAX
    STREAM_BATCH_MAX STREAM_LINGER STREAM_QUEUE_MAX STREAM_REOPEN_PAUSE STREAM_UNANSWERED_MAX STROBE_INTERVAL SURGE_FACTOR_MAX
    SURGE_PROBE_BUYERS TARGET_WAIT_MAX TIMES_SERVED_MAX UNDO_COMMAND_RETRY_INTERVAL VOID_WINDOW_MAX VOTE_KNOWN_WITHIN
    WALL_TIME_MAX WATCH_IDLE_TIMEOUT WEBHOOKS_IN_FLIGHT_MAX WEBHOOK_ANSWER_BYTES_MAX WEBHOOK_IDLE_TIMEOUT
    WEBHOOK_RESPONSE_BYTES_MAX WEBHOOK_TIMEOUT WHEN_TIMES_MAX
}
paths! {
    stampede_chaos::model => Answer Entry Issued Ledger Log LoggedCommand Order Outline Payment Policy Refund Reply Series
    Settled event_of events_of expired order_id order_text restore_event serial_code series_code series_text
}
methods! { stampede_chaos::model::Answer => has_effect }
paths! {
    stampede_chaos::model::Answer => Cancelled Claimed Corrected Expired OfOtherLedger Placed PolicySet Recorded Recovered
    RefundSettled Refused RestoreRecorded Reversed SealRecorded SerialsSkipped SeriesOpened StampUsed Stamped StepTaken
    TransferFailed Voided
}
fields! { stampede_chaos::model::Answer::Claimed => amount_idr }
fields! { stampede_chaos::model::Answer::Corrected => 0 }
fields! { stampede_chaos::model::Answer::Expired => orders }
fields! { stampede_chaos::model::Answer::Placed => amount_idr expires_at_ms }
fields! { stampede_chaos::model::Answer::Recorded => outcome serials }
fields! { stampede_chaos::model::Answer::Recovered => is_surplus steps }
fields! { stampede_chaos::model::Answer::Refused => differs reason }
fields! { stampede_chaos::model::Answer::Reversed => 0 }
fields! { stampede_chaos::model::Answer::SerialsSkipped => end_number first_number }
fields! { stampede_chaos::model::Answer::StampUsed => order serial }
fields! { stampede_chaos::model::Answer::Stamped => number series }
fields! { stampede_chaos::model::Answer::TransferFailed => 0 }
fields! { stampede_chaos::model::Answer::Voided => refund_idr }
fields! { stampede_chaos::model::Entry => commands proposed_at_ms term }
fields! { stampede_chaos::model::Issued => at_ms documents first_number paid_by revoked revoked_at_ms }
fields! {
    stampede_chaos::model::Ledger => aliases corrections now_ms orders payments policies refunds refunds_due restored_at_index
    series totals
}
methods! { stampede_chaos::model::Ledger => apply find_payment policy rows_up_to take_time with_room }
fields! { stampede_chaos::model::Log => compared conflicts first_index hole }
methods! { stampede_chaos::model::Log => entry holds last_index outlines read read_entries read_some unreadable }
methods! { stampede_chaos::model::LoggedCommand => is_of_restore payment }
paths! {
    stampede_chaos::model::LoggedCommand => Client Document Endpoint ExpireOrders OfOtherLedger RecordRestore Recovery SetQuota
    SkipSerials
}
fields! { stampede_chaos::model::LoggedCommand::Client => 0 }
fields! { stampede_chaos::model::LoggedCommand::Document => 0 }
fields! { stampede_chaos::model::LoggedCommand::ExpireOrders => limit }
fields! { stampede_chaos::model::LoggedCommand::RecordRestore => old_cluster_id restored_at_ms }
fields! { stampede_chaos::model::LoggedCommand::Recovery => 0 }
fields! { stampede_chaos::model::LoggedCommand::SetQuota => 0 }
fields! { stampede_chaos::model::LoggedCommand::SkipSerials => floor series }
fields! {
    stampede_chaos::model::Order => account amount_idr expires_at_ms issued placed placed_at_ms quantity series settled state
}
methods! { stampede_chaos::model::Order => valid_stamps }
fields! { stampede_chaos::model::Outline => commands other_commands term }
fields! {
    stampede_chaos::model::Payment => aliases amount_idr fee_idr lost_idr order outcome recorded recorded_at_ms reversals
}
fields! { stampede_chaos::model::Policy => set void_refund_percent void_window_ms }
fields! { stampede_chaos::model::Refund => amount_idr due order reason returned_idr settled }
fields! { stampede_chaos::model::Reply => answer place replayed }
fields! {
    stampede_chaos::model::Series => capacity face_value_idr first_number gaps issued opened payment_window_ms reserved voided
}
methods! { stampede_chaos::model::Series => given_out has_issued is_in_gap next_number }
fields! { stampede_chaos::model::Settled => at_ms place }
paths! { stampede_chaos::model::serial_code => SerialCodes }
paths! {
    stampede_chaos::network => Dialer Direction Door Hit Impairment LinkEffect LinkMatrix LinkState Matrix Namespace Network
    Passage host probe
}
methods! { stampede_chaos::network::Door => connect to }
paths! { stampede_chaos::network::Hit => Corrupted Cut Duplicated Late Lost Reordered Reset }
fields! { stampede_chaos::network::Impairment => bytes_per_s corrupt delay duplicate jitter loss reorder }
methods! { stampede_chaos::network::Network => dial has_hit heal namespace nftables passages proxies release switch }
paths! { stampede_chaos::network::Passage => Cut Free Impaired Reset }
fields! { stampede_chaos::network::Passage::Impaired => 0 }
paths! { stampede_chaos::network::probe => probe }
paths! { stampede_chaos::operator => open_series set_policy }
paths! { stampede_chaos::plan_text => plan plan_on_live_cluster }
paths! { stampede_chaos::planted => CLEAN_RUNS Options PLANTED_BUGS PlantedBug SEEDS_MAX run }
fields! { stampede_chaos::planted::Options => clean_runs finds only planted seeds sound table }
fields! { stampede_chaos::planted::PlantedBug => breaks number scenario what }
paths! { stampede_chaos::probe => within }
paths! { stampede_chaos::progress => Live Progress ProgressMode }
paths! { stampede_chaos::progress::Live => Lines Nothing Screen }
fields! { stampede_chaos::progress::Progress => faults_landed }
methods! { stampede_chaos::progress::Progress => enter is_on_screen live new phase print say }
paths! { stampede_chaos::proto => admin drill stampede storage v1 }
paths! {
    stampede_chaos::proto::admin => admin_service_client change_endpoint_request console_service_client
    drill_ledger_service_client endpoint_service_client ledger_event logged_command manual_entry member_service_client
    order_event payment_service_client quota_limit quota_service_client recovery_command recovery_service_client refund_command
    refund_service_client report_service_client reverse_payment_request scan_ledger_response support_service_client
}
paths! { stampede_chaos::proto::admin::manual_entry => reversal }
paths! { stampede_chaos::proto::admin::refund_command => record_payout }
paths! { stampede_chaos::proto::drill => drill_service_client }
paths! { stampede_chaos::proto::stampede => admin drill v1 }
paths! { stampede_chaos::proto::stampede::admin => v1 }
paths! {
    stampede_chaos::proto::stampede::admin::v1 => admin_service_client change_endpoint_request console_service_client
    drill_ledger_service_client endpoint_service_client ledger_event logged_command manual_entry member_service_client
    order_event payment_service_client quota_limit quota_service_client recovery_command recovery_service_client refund_command
    refund_service_client report_service_client reverse_payment_request scan_ledger_response support_service_client
}
paths! { stampede_chaos::proto::stampede::admin::v1::manual_entry => reversal }
paths! { stampede_chaos::proto::stampede::admin::v1::refund_command => record_payout }
paths! { stampede_chaos::proto::stampede::drill => v1 }
paths! { stampede_chaos::proto::stampede::drill::v1 => drill_service_client }
paths! {
    stampede_chaos::proto::stampede::v1 => command command_result document_service_client event_service_client
    issuance_service_client payout_link_service_client receipt_service_client stamp_service_client
}
paths! {
    stampede_chaos::proto::storage => audit_record change_endpoint cluster_command cluster_outcome command log_entry
    manual_entry order_record portal_command quota_limit quota_record recovery_command recovery_outcome refund_command reply
    reverse_payment seals_record stamp_with_reference stated_amount
}
paths! {
    stampede_chaos::proto::v1 => command command_result document_service_client event_service_client issuance_service_client
    payout_link_service_client receipt_service_client stamp_service_client
}
paths! { stampede_chaos::provider => Provider ProviderFault Trouble }
methods! { stampede_chaos::provider::Provider => charge give_up trouble wait_delivered }
methods! { stampede_chaos::provider::Trouble<'_> => keeps_one_back }
paths! { stampede_chaos::recheck => recheck }
paths! { stampede_chaos::report => junit page }
paths! { stampede_chaos::report::junit => render }
paths! { stampede_chaos::report::page => render }
paths! { stampede_chaos::resources => ControlGroup Group descriptors footprint groups_of is_in_a_group_of probe remove_of }
methods! {
    stampede_chaos::resources::Group => killed_for_memory lift limit_cpu limit_memory make release take_in times_short_of_memory
    times_throttled
}
paths! { stampede_chaos::resources::descriptors => are_exhausted are_gone leave lift limit_to_spare }
paths! { stampede_chaos::resources::footprint => bytes_below of }
paths! { stampede_chaos::resources::probe => descriptors groups }
paths! {
    stampede_chaos::run => Aftermath Ended Options RunEnd RunProblems default_folder drill interrupt monitoring outcome
    production progress recheck run tui wall_clock
}
fields! { stampede_chaos::run::Options => command live metrics nodes out scenario seed text }
methods! { stampede_chaos::run::RunEnd => left_behind }
paths! { stampede_chaos::run::RunEnd => Complete Guard Interrupted LeftBehind }
fields! { stampede_chaos::run::RunEnd::Complete => 0 }
fields! { stampede_chaos::run::RunEnd::Guard => 0 }
fields! { stampede_chaos::run::RunEnd::LeftBehind => 0 }
fields! { stampede_chaos::run::RunProblems => left_behind problems reconciliations }
paths! { stampede_chaos::run::drill => drill drill_failing_on drill_watching }
paths! { stampede_chaos::run::interrupt => Interrupt }
paths! { stampede_chaos::run::monitoring => AlertWatch Endpoint Monitoring push_result }
fields! { stampede_chaos::run::monitoring::Monitoring => abort_on_alert alert_label prometheus pushgateway }
methods! { stampede_chaos::run::monitoring::Monitoring => flags prepare }
paths! { stampede_chaos::run::outcome => RunResult check_run recheck_and_print recheck_failing_on }
paths! { stampede_chaos::run::production => Consent NotStarted }
fields! { stampede_chaos::run::production::Consent => allow_majority_loss allow_unhealthy confirm }
methods! { stampede_chaos::run::production::Consent => admit guard }
fields! { stampede_chaos::run::production::NotStarted => exit reason }
methods! { stampede_chaos::run::production::NotStarted => unfit usage }
paths! { stampede_chaos::run::progress => Progress ProgressMode }
paths! { stampede_chaos::run::recheck => recheck }
paths! { stampede_chaos::run::tui => RunHandles is_interactive model show }
paths! {
    stampede_chaos::run::tui::model => CURVE_SECONDS Faults Indicator IndicatorState Model NodeRow NodeState NodeStatus Traffic
}
paths! { stampede_chaos::runs => Format PastRun diff find list newest show }
paths! { stampede_chaos::runs::Format => Json Table }
fields! { stampede_chaos::runs::PastRun => facts folder verdict }
methods! { stampede_chaos::runs::PastRun => exit name read ruling }
paths! { stampede_chaos::runs::diff => Comparison Difference compare render }
fields! { stampede_chaos::runs::diff::Comparison => differences same }
fields! { stampede_chaos::runs::diff::Difference => a b ratio what }
paths! { stampede_chaos::runs::list => read render }
paths! { stampede_chaos::runs::show => render }
paths! {
    stampede_chaos::scenario => Alerts Arrivals BUILT_IN BackEnd Bulk Clients Cluster CrashPoint Disaster DisasterKind
    ExclusionGroup FailureOf2024 FaultAt FaultEffect FaultKind FaultWhen Faults FaultsWhen Guards Hurt Limit Means Measure
    MoneyAtRisk Network Packets Parameters Phases Policy RandomFaults Rate RealTraffic Required Scenario Series Share Shares
    Size Span State Threshold TimeBounds Traffic arrivals units
}
fields! { stampede_chaos::scenario::Alerts => abort fire quiet wait }
methods! { stampede_chaos::scenario::Alerts => OTHERS check is_empty names }
methods! { stampede_chaos::scenario::Arrivals => share_by }
paths! { stampede_chaos::scenario::Arrivals => Casn2024 Steady Surge }
methods! { stampede_chaos::scenario::BackEnd => name }
paths! { stampede_chaos::scenario::BackEnd => Nftables Proxies Switch }
fields! { stampede_chaos::scenario::Bulk => batch orders senders series within }
fields! {
    stampede_chaos::scenario::Clients => attempt_deadline attempts_max buyers_in_flight_max connection_calls_max
    deadline_on_wire retry_pause retry_pause_max
}
fields! { stampede_chaos::scenario::Cluster => config cpu nodes tls }
methods! { stampede_chaos::scenario::CrashPoint => ALL is_of_snapshots name }
fields! { stampede_chaos::scenario::Disaster => at floors kind lag successors }
methods! { stampede_chaos::scenario::DisasterKind => name }
paths! { stampede_chaos::scenario::DisasterKind => LoseAll LoseMajority }
paths! { stampede_chaos::scenario::ExclusionGroup => Clocks Links Pauses Processes Processors Provider Sealers }
methods! { stampede_chaos::scenario::FailureOf2024 => ALL name }
paths! { stampede_chaos::scenario::FailureOf2024 => BurnedStamp PaidButNoQuota PaidTwice Unknown Unreachable }
fields! { stampede_chaos::scenario::FaultAt => at beside choice delay every kind lasts limit offset packets point }
methods! { stampede_chaos::scenario::FaultAt => parameters }
methods! { stampede_chaos::scenario::FaultEffect => means }
paths! {
    stampede_chaos::scenario::FaultEffect => ChangesPrograms CorruptsPackets Crashes Cuts CutsPower Damages Drains Ends
    EndsHandovers EndsSealers EndsStarts FailsDisks FillsDisks InterruptsInstalls LimitsCpu LimitsDescriptors LimitsMemory
    LosesDisks LosesPackets LosesWrites LowersDisks Pauses RaisesLevel ReplacesCertificates Resets Slows SlowsDisks SlowsNotices
    StallsDisks StartsWrongly StopsNotices TearsLogs WrongsClocks
}
methods! {
    stampede_chaos::scenario::FaultKind => ALL can_be_beside ends hurt is_orderly leaves_majority_alone name named nodes_hit
    nodes_left nodes_min role takes_away
}
paths! {
    stampede_chaos::scenario::FaultKind => Bridge ClockAheadLeader ClockBehindLeader ClockFastLeader ClockStrobeLeader
    CorruptLinks CrashFollower CrashInstallFollower CrashLeader CrashLoopLeader DeafenLeader DrainLeader FailDiskFollower
    FailDiskLeader FillDiskFollower FillDiskLeader FinalizeUpgrade FlapFollower FlipLedgerFollower FlipLogFollower
    IsolateFollower IsolateLeader IsolateMinority KillAll KillFollower KillHandover KillLeader KillMajority KillMinority
    KillSealer LimitCpuFollower LimitCpuLeader LimitDescriptorsFollower LimitDescriptorsLeader LimitMemoryFollower
    LimitMemoryLeader LoseDiskFollower LoseTailFollower LoseTailInOutage LossyLinks LowDiskAll LowDiskLeader MajoritiesRing
    MuteLeader MuteLeaderToOne OldDiskFollower OldDiskInOutage PauseFollower PauseLeader PowerCutAll PowerCutFollower
    PowerCutLeader ProviderDown ProviderSlow ResetLeader RollBackNode RotateCertificates SlowDiskLeader SlowLeader
    StallDiskFollower StallDiskLeader StopFollower StopLeader TearLogFollower TearPageAll TearPageFollower UpgradeNode
    WrongDiskFollower WrongIdFollower
}
fields! { stampede_chaos::scenario::FaultWhen => after delay kind lasts limit offset packets point }
methods! { stampede_chaos::scenario::FaultWhen => parameters }
fields! { stampede_chaos::scenario::Faults => at random when }
methods! { stampede_chaos::scenario::Faults => need_controls need_descriptors need_disks need_groups need_network upgrade }
fields! { stampede_chaos::scenario::FaultsWhen => apart faults required state times within }
methods! { stampede_chaos::scenario::FaultsWhen => fire_after fires_within length }
fields! { stampede_chaos::scenario::Guards => disk money_at_risk no_contact quorum_margin real_traffic wall_time }
methods! { stampede_chaos::scenario::Guards => nodes_left_min }
methods! { stampede_chaos::scenario::Limit => hurt }
paths! { stampede_chaos::scenario::Limit => Cpu Descriptors Memory }
fields! { stampede_chaos::scenario::Limit::Cpu => 0 }
fields! { stampede_chaos::scenario::Limit::Descriptors => 0 }
fields! { stampede_chaos::scenario::Limit::Memory => 0 }
methods! { stampede_chaos::scenario::Measure => of }
paths! {
    stampede_chaos::scenario::Measure => EntriesBehind EntriesSinceSnapshot EntriesToApply MembersNeedSnapshot
    OrdersAwaitingPayment OrdersIssued RefundsDue Term
}
fields! { stampede_chaos::scenario::MoneyAtRisk => above_idr lasts }
fields! { stampede_chaos::scenario::Network => back_end }
fields! { stampede_chaos::scenario::Packets => bytes_per_s corrupt duplicate loss reorder }
fields! { stampede_chaos::scenario::Parameters => delay limit offset packets point }
fields! { stampede_chaos::scenario::Phases => faults settle warm_up }
fields! { stampede_chaos::scenario::Policy => void_refund_percent void_window }
fields! { stampede_chaos::scenario::RandomFaults => beside count delay kind lasts_max lasts_min limit offset packets point }
methods! { stampede_chaos::scenario::RandomFaults => parameters }
methods! { stampede_chaos::scenario::Rate => per_second }
fields! { stampede_chaos::scenario::RealTraffic => failing lasts }
fields! { stampede_chaos::scenario::Required => faults snapshot_installs }
methods! { stampede_chaos::scenario::Required => SNAPSHOT_INSTALLS }
fields! {
    stampede_chaos::scenario::Scenario => alerts alone bounds clients cluster disaster faults guards hypothesis name network
    phases provokes required traffic
}
methods! {
    stampede_chaos::scenario::Scenario => buyers judge_bounds load needs_groups needs_network parse provoked required_faults
    stay_max traffic_length where_served with_tls
}
fields! { stampede_chaos::scenario::Series => capacity code face_value_idr first_number share }
methods! { stampede_chaos::scenario::Share => WHOLE from_percent ppm }
fields! {
    stampede_chaos::scenario::Shares => ask_order ask_payment ask_stale believe_not_done cancel concurrent_notice double_payment
    fee forged_notice lost_notice never_pay pay_after_cancel pay_late repeated_notice repeated_order reversal same_id_other_body
    second_id seller_fault settle_refund stamp stamp_again stray_payment through_rest through_stream through_webhook
    verify_serial void void_after_stamp void_beside_stamp wrong_amount wrong_entry wrong_settlement
}
methods! { stampede_chaos::scenario::Size => bytes }
methods! { stampede_chaos::scenario::Span => from_millis get ms }
fields! { stampede_chaos::scenario::State => 0 }
fields! { stampede_chaos::scenario::Threshold => again_below at_least }
fields! {
    stampede_chaos::scenario::TimeBounds => failed_calls first_success goodput_share growth known memory p99_back p99_factor
    p99_floor whole_again
}
methods! { stampede_chaos::scenario::TimeBounds => need_footprints }
fields! {
    stampede_chaos::scenario::Traffic => accounts arrivals audit_interval bulk capacity_share notice_delay_max notice_retry_max
    orders payment_window policy prefill reconcile repeat_delay_max series shares stamps_per_order_max stamps_per_order_min
    think_time_max times_served void_delay_max
}
methods! { stampede_chaos::scenario::Traffic => loses_notices uses_rest }
paths! { stampede_chaos::scenario::arrivals => Arrivals CASN2024_TOTALS applicants_by arrived_by draw mean_of_surge }
paths! { stampede_chaos::scenario::units => Rate Share Size Span }
paths! { stampede_chaos::serial_code => SerialCodes }
methods! { stampede_chaos::serial_code::SerialCodes => code fold forged from_hex new read }
paths! { stampede_chaos::shrink => Failed FailedRun Options REPEATS REPEATS_MAX RUNS RUNS_MAX search shrink }
methods! { stampede_chaos::shrink::Failed => read }
fields! { stampede_chaos::shrink::Options => binaries out repeats runs_max time_max }
paths! { stampede_chaos::shrink::search => Found Trial repeated smallest }
paths! { stampede_chaos::shrink::search::Found => Nothing Smallest }
fields! { stampede_chaos::shrink::search::Found::Smallest => is_minimal kept }
paths! { stampede_chaos::shrink::search::Trial => Fails Holds Untried }
paths! { stampede_chaos::suite => Options default_jobs jobs_here run run_failing_on }
fields! { stampede_chaos::suite::Options => binaries first_seed jobs scenarios seeds }
paths! {
    stampede_chaos::traffic => Gauges Market Workload arrive auditor buyer capacity_probe charge clerk gauges incidents operator
    pace persist plan provider retry run_arrivals
}
fields! { stampede_chaos::traffic::Gauges => issued placed shed unknown unknown_now }
methods! { stampede_chaos::traffic::Gauges => order_placed take_p99_ms }
methods! {
    stampede_chaos::traffic::Workload => close history_is_closed new until_known until_known_there until_told wait_finished
}
paths! { stampede_chaos::traffic::auditor => Auditor }
paths! { stampede_chaos::traffic::capacity_probe => measure_capacity }
paths! { stampede_chaos::traffic::charge => Charge Loss }
fields! {
    stampede_chaos::traffic::charge::Charge => amount_idr concurrent fee_idr first_node forgery has_second_id loss
    notice_delay_ms order overtaken_by payment repeat_after_ms way
}
methods! { stampede_chaos::traffic::charge::Charge => forged_notice notice notice_with_other_body }
paths! { stampede_chaos::traffic::charge::Loss => AfterRetrying NeverSent }
fields! { stampede_chaos::traffic::charge::Loss::AfterRetrying => 0 }
paths! { stampede_chaos::traffic::clerk => Clerk }
paths! { stampede_chaos::traffic::gauges => Gauges }
paths! { stampede_chaos::traffic::incidents => Incident Reversal }
paths! { stampede_chaos::traffic::incidents::Incident => Reversed SellerFault WrongAmount WrongOrder }
fields! { stampede_chaos::traffic::incidents::Incident::Reversed => after_payout reversals then }
fields! { stampede_chaos::traffic::incidents::Incident::WrongOrder => document }
fields! { stampede_chaos::traffic::incidents::Reversal => amount_idr is_repeated kind reference stated way }
paths! { stampede_chaos::traffic::operator => open_series set_policy }
paths! { stampede_chaos::traffic::pace => measure_capacity served }
paths! { stampede_chaos::traffic::persist => RetryableCall Wish }
paths! { stampede_chaos::traffic::plan => AfterIssue Buyer Ending buyer }
paths! { stampede_chaos::traffic::plan::AfterIssue => Keeps Stamps Voids }
fields! { stampede_chaos::traffic::plan::AfterIssue::Stamps => again documents then_voids }
fields! { stampede_chaos::traffic::plan::AfterIssue::Voids => after_ms beside }
fields! {
    stampede_chaos::traffic::plan::Buyer => account after_issue asks_order asks_payment asks_stale believes_not_done
    deadline_on_wire ending first_node incident number order order_again_with_other_body payment_again_with_other_body payments
    pays_after_void quantity repeats_order series think_ms through_stream verifies_serial
}
methods! { stampede_chaos::traffic::plan::Buyer => place place_with_other_body wants_serials }
paths! { stampede_chaos::traffic::plan::Ending => Cancels Leaves Pays PaysLate }
fields! { stampede_chaos::traffic::plan::Ending::Cancels => pays_all_the_same }
fields! { stampede_chaos::traffic::plan::Ending::PaysLate => after_ms }
paths! { stampede_chaos::traffic::provider => Provider ProviderFault }
paths! { stampede_chaos::traffic::retry => RetryableCall }
fields! { stampede_chaos::traffic::retry::RetryableCall => first_node intended_ns purpose request session way }
paths! {
    stampede_chaos::undo => Confirmed ConfirmedCommands Healed Identity Journal ProcessIdentity Recall Undo UndoCommand
    has_journal heal is_alive is_at_work is_mounted is_run_active left lives name_of pending scan unreadable
}
fields! { stampede_chaos::undo::Healed => left undone }
fields! { stampede_chaos::undo::Identity => pid started }
methods! { stampede_chaos::undo::Identity => of }
methods! { stampede_chaos::undo::Journal => create done will }
fields! { stampede_chaos::undo::Recall => command what }
paths! { stampede_chaos::undo::Undo => Discard Group Kill Namespaces Recall Thaw Unmount }
fields! { stampede_chaos::undo::Undo::Discard => at }
fields! { stampede_chaos::undo::Undo::Group => at }
fields! { stampede_chaos::undo::Undo::Kill => 0 }
fields! { stampede_chaos::undo::Undo::Namespaces => link }
fields! { stampede_chaos::undo::Undo::Recall => 0 }
fields! { stampede_chaos::undo::Undo::Thaw => at }
fields! { stampede_chaos::undo::Undo::Unmount => at }
paths! { stampede_chaos::util => hash stats task_group }
paths! { stampede_chaos::util::hash => Map Set Table }
paths! { stampede_chaos::util::stats => MS Spread duration float grouped ms percent percentile tenths timestamp wall_time }
paths! { stampede_chaos::util::task_group => TaskGroup }
paths! {
    stampede_chaos::verdict => Availability Calls CheckDurations Exit FailOn JudgingMs Latency Objectives Pause Ruling
    VERDICT_SCHEMA Verdict is_answered
}
fields! { stampede_chaos::verdict::Availability => answered_percent seconds seconds_without_write }
fields! { stampede_chaos::verdict::Calls => not_done read refused total unknown written }
methods! { stampede_chaos::verdict::Exit => meaning of }
paths! { stampede_chaos::verdict::Exit => Guarded Held Inconclusive Interrupted Residue ToolFailed Usage Violated }
methods! { stampede_chaos::verdict::FailOn => flag }
paths! { stampede_chaos::verdict::FailOn => Any Safety }
fields! { stampede_chaos::verdict::JudgingMs => lots reading replaying whole }
fields! { stampede_chaos::verdict::Latency => max p50 p99 }
methods! { stampede_chaos::verdict::Objectives => word }
paths! { stampede_chaos::verdict::Objectives => Inconclusive Met Missed }
fields! { stampede_chaos::verdict::Pause => count max median }
methods! { stampede_chaos::verdict::Ruling => exit word }
paths! { stampede_chaos::verdict::Ruling => Held Inconclusive Violated }
fields! {
    stampede_chaos::verdict::Verdict => alerts availability bulk calls command drill_id failures_2024 fault_times faults
    footprints goodput invariants judged_in_ms judging_ms latency_ms leader_kills machine_sync_ms narrowed objectives
    orders_issued orders_per_s payments_recovered rest_calls run_s safety scenario schema seed sizing traffic_s verdict versions
    write_pause_ms
}
methods! {
    stampede_chaos::verdict::Verdict => exit exit_on findings headline objectives_text of only_objectives_failed rest_on
    safety_text
}
paths! { stampede_chaos::view => RunHandles Watched is_interactive is_there model show }
fields! { stampede_chaos::view::Watched => cluster gauges progress recorder scenario seed }
paths! {
    stampede_chaos::view::model => CURVE_SECONDS Faults Indicator IndicatorState Light Model NodeRow NodeState NodeStatus Said
    Shows Traffic
}
fields! { stampede_chaos::view::model::Faults => landed on planned required }
fields! { stampede_chaos::view::model::Light => invariant shows what }
fields! { stampede_chaos::view::model::Model => elapsed faults guards lights links nodes phase title traffic }
fields! { stampede_chaos::view::model::NodeRow => node said state }
methods! { stampede_chaos::view::model::NodeState => answers }
paths! { stampede_chaos::view::model::NodeState => Cut Down Paused Silent Up }
fields! {
    stampede_chaos::view::model::Said => applied_index behind committed_index last_log_index member role snapshot_index term
}
paths! { stampede_chaos::view::model::Shows => Broken Held Nothing }
fields! { stampede_chaos::view::model::Shows::Broken => at seen }
fields! { stampede_chaos::view::model::Shows::Held => 0 }
fields! { stampede_chaos::view::model::Shows::Nothing => 0 }
fields! { stampede_chaos::view::model::Traffic => issued issued_per_s p99_ms placed shed unknown }
