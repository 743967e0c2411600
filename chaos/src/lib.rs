//! Fault-injection drills for a stampede cluster: simulated traffic, faults, and a black-box
//! checker.
//!
//! ```text
//! scenario → cluster + traffic + faults → history → checks → verdict → report
//! ```
//!
//! Each folder is a crate, `stampede-chaos-<folder>`, with its own `limits`:
//!
//! | folder | contents |
//! |---|---|
//! | `cli` | The command line of the drill tool |
//! | `commands` | The commands that plan, repeat, compare and clean up drills |
//! | `run` | One drill: its phases, guards, progress display and exit code |
//! | `scenario` | Scenario files: cluster, load, faults, bounds and guards |
//! | `cluster` | The nodes under test, local or external |
//! | `collect` | Collection of the nodes' status, log, events and ledgers |
//! | `faults` | Fault planning and injection |
//! | `host` | Disks and resource limits on this machine, and the undo journal |
//! | `network` | The fault-injectable network between the nodes |
//! | `traffic` | Simulated buyers, payment provider, refund clerk, operator and auditor |
//! | `client` | The gRPC, REST and webhook client, which records every call |
//! | `history` | The record of a run, and the folder that holds it |
//! | `model` | The reference model of the ledger |
//! | `checks` | The checker: invariants, evidence and the verdict |
//! | `report` | The HTML and JUnit reports of a verdict |
//! | `export` | A run's history as JSON lines, for other checkers |
//! | `proto` | The client that is generated from the proto files |
//! | `util` | Statistics, hash maps, task groups and printing |
//!
//! The `dev` profile optimises only the crates that work on every call or record. An `async fn` is
//! compiled in the crate that awaits it, so those crates return boxed futures to the others.
//!
//! Two things are deliberately absent:
//! - The stampede library. The client is generated from the proto files, the model is written from
//!   their comments, and the serial code from its specification. A defect of the system therefore
//!   cannot hide in shared code.
//! - Any check that needs a live cluster. [`run::recheck`] works from a run's folder alone.
//!
//! This crate is the facade. It lists the released paths, and the compatibility promise covers only
//! those. The hidden ones are old names.
#![allow(deprecated, reason = "the facade re-exports the deprecated functions")]

mod deprecated;
mod revision;

pub use stampede_chaos_util::{say, say_aside};

pub mod checks {
    pub use stampede_chaos_checks::{
        Case, Evidence, Finding, Invariant, ObjectiveResults, Replay, ShardResults, Violation,
        check_all,
    };

    pub mod case {
        pub use stampede_chaos_checks::case::{
            Case, CommitProgress, Groups, Mistakes, NaturalId, Sighting, groups,
        };

        pub mod commit_progress {
            pub use stampede_chaos_checks::case::commit_progress::CommitProgress;
        }

        pub mod revocations {}
    }

    pub mod consistency {
        pub mod idempotence {
            pub use stampede_chaos_checks::consistency::idempotence::{
                one_effect_per_notification, same_id_same_response, writes_were_sent,
            };
        }

        pub mod linearizability {
            pub use stampede_chaos_checks::consistency::linearizability::{
                linearizable, reads_match_model,
            };
        }

        pub mod linearizability_search {
            pub use stampede_chaos_checks::consistency::linearizability_search::search_orders;
        }

        pub mod no_effect {
            pub use stampede_chaos_checks::consistency::no_effect::refused_had_no_effect;
        }

        pub mod real_time_order {
            pub use stampede_chaos_checks::consistency::real_time_order::check_real_time_order;
        }

        pub mod sessions {
            pub use stampede_chaos_checks::consistency::sessions::transitions_are_valid;
        }

        pub mod unknowns {
            pub use stampede_chaos_checks::consistency::unknowns::unknowns_become_known;
        }
    }

    pub mod coverage {
        pub use stampede_chaos_checks::coverage::{faults_by_kind, faults_took_effect};

        #[doc(hidden)]
        pub use stampede_chaos_checks::coverage::faults_took_effect as faults_landed;
    }

    pub mod evidence {
        pub use stampede_chaos_checks::evidence::{
            Answered, CallSummary, Citations, Command, Common, Evidence, Expiry, Known, Listed,
            Loss, Op, OutcomeKind, Page, Parts, Piece, Reads, RequestKind, Scan, ScanRecords,
            ScanSorter, Scanned, Scratch, Shard, ShardKeys, Shards, Sorted, Sorter, ahead,
        };

        pub mod call_timing {
            pub use stampede_chaos_checks::evidence::call_timing::{
                CallSummary, DISK_LOW, Known, OutcomeKind, RequestKind,
            };
        }

        pub mod citations {
            pub use stampede_chaos_checks::evidence::citations::{Citations, places};
        }

        pub mod loss {
            pub use stampede_chaos_checks::evidence::loss::{Loss, LostSerials, Verification};
        }

        pub mod reads {
            pub use stampede_chaos_checks::evidence::reads::{IndexBuckets, ReadAt, Reads};
        }

        pub mod scans {
            pub use stampede_chaos_checks::evidence::scans::{
                Common, Scan, ScanRecords, ScanSorter, Scanned,
            };
        }

        pub mod shard_keys {
            pub use stampede_chaos_checks::evidence::shard_keys::ShardKeys;
        }

        pub mod shards {
            pub use stampede_chaos_checks::evidence::shards::{
                CONCURRENT_GROUPS, Command, Expiry, Listed, Page, Piece, Shard, Shards, shard_count,
            };
        }

        pub mod spill {
            pub use stampede_chaos_checks::evidence::spill::{Loaded, Scratch, Sorted, Sorter};
        }
    }

    pub mod failures_2024 {
        pub use stampede_chaos_checks::failures_2024::{Failure2024, OrderFailures, failures_2024};

        #[doc(hidden)]
        pub use stampede_chaos_checks::failures_2024::OrderFailures as OfOrders;
    }

    pub mod finding {
        pub use stampede_chaos_checks::finding::{Finding, ObjectiveResults, Violation};
    }

    pub mod invariant {
        pub use stampede_chaos_checks::invariant::Invariant;
    }

    pub mod ledger {
        pub mod accounting {
            pub use stampede_chaos_checks::ledger::accounting::{
                Accounts, SerialCounts, accounts, serial_accounting,
            };
        }

        pub mod durability {
            pub use stampede_chaos_checks::ledger::durability::{
                no_acknowledged_op_is_lost, replicas_match_log,
            };
        }

        pub mod expiry {
            pub use stampede_chaos_checks::ledger::expiry::orders_expire_in_time;
        }

        pub mod issued_or_refunded {
            pub use stampede_chaos_checks::ledger::issued_or_refunded::{
                issued_or_refunded, no_policy_twice,
            };
        }

        pub mod lost_notices {
            pub use stampede_chaos_checks::ledger::lost_notices::{
                lost_notices_are_recovered, reconciliation_completes, recovered,
            };
        }

        pub mod money {
            pub use stampede_chaos_checks::ledger::money::{Sums, money_adds_up};
        }

        pub mod reconciliation {
            pub use stampede_chaos_checks::ledger::reconciliation::provider_and_ledger_agree;
        }

        pub mod restore {
            pub use stampede_chaos_checks::ledger::restore::{
                OldCluster, combine, loss_is_as_announced,
            };
        }

        pub mod serials {
            pub use stampede_chaos_checks::ledger::serials::{
                Claim, claims, claims_do_not_overlap, no_phantom_serial, serials_are_stable,
            };
        }
    }

    pub mod live {
        pub use stampede_chaos_checks::live::{
            Narrowed, earlier_requests_are_replayed, narrowed, real_totals_move_as_they_may,
        };
    }

    pub mod liveness {
        pub mod alerts {
            pub use stampede_chaos_checks::liveness::alerts::{AlertHistory, AlertSpan};
        }

        pub mod bulk {
            pub use stampede_chaos_checks::liveness::bulk::{BulkIssues, BulkResult};
        }

        pub mod fault_times {
            pub use stampede_chaos_checks::liveness::fault_times::{
                FaultTimes, KindTimes, by_kind, fault_times,
            };
        }

        pub mod overload {
            pub use stampede_chaos_checks::liveness::overload::{
                Goodput, goodput, overload_is_shed_in_order,
            };
        }

        pub mod recovery {
            pub use stampede_chaos_checks::liveness::recovery::bounded_recovery;
        }

        pub mod resource_growth {
            pub use stampede_chaos_checks::liveness::resource_growth::{
                Growth, Resource, growths, memory_is_bounded, nothing_grows,
            };
        }

        pub mod steady_state {
            pub use stampede_chaos_checks::liveness::steady_state::no_lasting_degradation;
        }

        pub mod timeline {
            pub use stampede_chaos_checks::liveness::timeline::{
                Acknowledged, MS, Window, acknowledged_writes, arrivals_end, issues,
                partial_outages, windows, write_pauses,
            };
        }
    }

    pub mod replay {
        pub use stampede_chaos_checks::replay::Replay;

        pub mod differences {
            pub use stampede_chaos_checks::replay::differences::{
                answer_difference, order_difference, payment_difference, policy_difference,
                refund_difference,
            };
        }
    }

    pub mod replication {
        pub mod corruption {
            pub use stampede_chaos_checks::replication::corruption::{
                corruption_is_reported, proved_by_exits,
            };
        }

        pub mod lost_disks {
            pub use stampede_chaos_checks::replication::lost_disks::wiped_nodes_rejoin;
        }

        pub mod raft {
            pub use stampede_chaos_checks::replication::raft::{
                raft_invariants, response_terms_are_current,
            };
        }

        pub mod replicas {
            pub use stampede_chaos_checks::replication::replicas::replicas_agree;
        }
    }

    pub mod sharded {
        pub use stampede_chaos_checks::sharded::ShardResults;
    }

    pub mod verdict {
        pub use stampede_chaos_checks::verdict::{
            Availability, Calls, CheckDurations, Exit, FailOn, Latency, Objectives, Pause, Ruling,
            VERDICT_SCHEMA, Verdict, is_answered,
        };
    }

    #[doc(hidden)]
    pub use crate::checks::consistency::{no_effect as effects, unknowns};
    #[doc(hidden)]
    pub use crate::checks::ledger::{
        expiry as clocks, issued_or_refunded, money, reconciliation as books,
    };
    #[doc(hidden)]
    pub use crate::checks::liveness::{
        fault_times, overload, recovery, resource_growth as growth, timeline,
    };
    #[doc(hidden)]
    pub use crate::checks::replay::differences;
    #[doc(hidden)]
    pub use crate::checks::replication::replicas;
    #[doc(hidden)]
    pub use stampede_chaos_checks::ShardResults as OfLots;

    #[doc(hidden)]
    pub mod accounting {
        pub use stampede_chaos_checks::ledger::accounting::{
            Accounts, SerialCounts as Held, SerialCounts, accounts, serial_accounting,
        };
    }

    #[doc(hidden)]
    pub mod damage {
        pub use stampede_chaos_checks::replication::corruption::{
            corruption_is_reported, corruption_is_reported as damage_is_told, proved_by_exits,
        };
    }

    #[doc(hidden)]
    pub mod durability {
        pub use stampede_chaos_checks::ledger::durability::{
            no_acknowledged_op_is_lost, replicas_match_log as replicas_are_whole,
            replicas_match_log,
        };
    }

    #[doc(hidden)]
    pub mod idempotence {
        pub use stampede_chaos_checks::case::{Groups, NaturalId, groups};
        pub use stampede_chaos_checks::consistency::idempotence::{
            one_effect_per_notification as one_effect_a_notice, one_effect_per_notification,
            same_id_same_response as same_id_same_answer, same_id_same_response, writes_were_sent,
        };
    }

    #[doc(hidden)]
    pub mod lasting {
        pub use stampede_chaos_checks::liveness::steady_state::{
            no_lasting_degradation as no_lasting_damage, no_lasting_degradation,
        };
    }

    #[doc(hidden)]
    pub mod lost_disks {
        pub use stampede_chaos_checks::replication::lost_disks::{
            wiped_nodes_rejoin as lost_disks_come_back_anew, wiped_nodes_rejoin,
        };
    }

    #[doc(hidden)]
    pub mod lots {
        pub use stampede_chaos_checks::case::Case;
        pub use stampede_chaos_checks::sharded::{ShardResults as OfLots, ShardResults};
    }

    #[doc(hidden)]
    pub mod raft {
        pub use stampede_chaos_checks::replication::raft::{
            raft_invariants, response_terms_are_current,
            response_terms_are_current as terms_of_answers,
        };
    }

    #[doc(hidden)]
    pub mod reach {
        pub use stampede_chaos_checks::case::commit_progress::{
            CommitProgress, CommitProgress as Reach,
        };
    }

    #[doc(hidden)]
    pub mod search {
        pub use stampede_chaos_checks::consistency::linearizability_search::{
            search_orders as orders_can_be_explained, search_orders,
        };
    }

    #[doc(hidden)]
    pub mod serials {
        pub use stampede_chaos_checks::case::Sighting;
        pub use stampede_chaos_checks::ledger::serials::{
            Claim, claims, claims_do_not_overlap, no_phantom_serial,
            serials_are_stable as an_order_has_its_serials, serials_are_stable,
        };
    }

    #[doc(hidden)]
    pub mod sessions {
        pub use stampede_chaos_checks::consistency::sessions::{
            transitions_are_valid as arrows, transitions_are_valid,
        };
    }

    #[doc(hidden)]
    pub mod sweep {
        pub use stampede_chaos_checks::consistency::real_time_order::{
            check_real_time_order, check_real_time_order as in_real_time,
        };
    }

    #[doc(hidden)]
    pub mod witness {
        pub use stampede_chaos_checks::consistency::linearizability::{
            linearizable, reads_match_model as reads_fit, reads_match_model,
        };
    }
}

pub mod client {
    pub use stampede_chaos_client::{
        Call, CallResult, Channel, Client, ExtraRecord, Gateway, GatewaySecrets, NodeAddress,
        ReversedCharge, Transport, consistency, outcome_of_status,
    };

    #[doc(hidden)]
    pub use stampede_chaos_client::{
        CallResult as Answer, ExtraRecord as Beside, Transport as Way,
    };
}

pub mod cluster {
    pub use stampede_chaos_cluster::{
        AdminApi, Binaries, Clock, Cluster, ClusterFile, DRILL_CONTROLS, Exit, Health, Links,
        MemberCommands, Node, NodeUnavailable, Nodes, PLANTED_BUG_VARIABLE, UnexpectedExit,
        find_node_binary, node_version, remove_data,
    };

    pub mod collect {
        pub use stampede_chaos_collect::{
            EventTail, LogFile, LogTail, payments_shed, read_all_data, record_status,
            sample_status, scan, watch_footprints, watch_node,
        };
    }

    pub mod target {
        pub use stampede_chaos_cluster::target::{Discovered, Leftover, Platform, Target};

        pub mod network_policy {
            pub use stampede_chaos_cluster::target::network_policy::{Action, COMMAND, Link};
        }
    }

    #[doc(hidden)]
    pub use crate::host::watchdog;
    #[doc(hidden)]
    pub use stampede_chaos_cluster::NodeUnavailable as NotThere;

    #[doc(hidden)]
    pub type AdminClient =
        crate::proto::admin::admin_service_client::AdminServiceClient<tonic::transport::Channel>;
}

pub mod commands {
    pub mod doctor {
        pub use stampede_chaos_commands::doctor::{examine_and_print, missing};
    }

    pub mod heal {
        pub use stampede_chaos_commands::heal::heal_and_print;
    }

    pub mod plan {
        pub use stampede_chaos_commands::plan::{plan, plan_on_live_cluster};
    }

    pub mod planted {
        pub use crate::revision::run_planted as run;
        pub use stampede_chaos_commands::planted::{
            CLEAN_RUNS, Options, PLANTED_BUGS, PlantedBug, SEEDS_MAX,
        };
    }

    pub mod runs {
        pub use stampede_chaos_commands::runs::{Format, PastRun, find, newest};

        pub mod diff {
            pub use stampede_chaos_commands::runs::diff::{
                Comparison, Difference, compare, render,
            };
        }

        pub mod list {
            pub use stampede_chaos_commands::runs::list::{read, render};
        }

        pub mod show {
            pub use stampede_chaos_commands::runs::show::render;
        }
    }

    pub mod shrink {
        pub use crate::revision::shrink_run as shrink;
        pub use stampede_chaos_commands::shrink::{
            FailedRun, Options, REPEATS, REPEATS_MAX, RUNS, RUNS_MAX,
        };

        pub mod search {
            pub use stampede_chaos_commands::shrink::search::{Found, Trial, repeated, smallest};
        }
    }

    pub mod suite {
        pub use crate::revision::run_failing_on;
        pub use stampede_chaos_commands::suite::{Options, default_jobs};

        #[doc(hidden)]
        pub use crate::deprecated::run_suite as run;
    }
}

pub mod faults {
    pub use stampede_chaos_faults::{InjectionContext, InjectionReport};

    pub mod plan {
        pub use stampede_chaos_faults::plan::{Plan, PlannedFault, PlannedWhen, plan};
    }

    #[doc(hidden)]
    pub use crate::deprecated::inject;
    #[doc(hidden)]
    pub use stampede_chaos_faults::{
        InjectionContext as Surroundings, InjectionReport as Injected,
    };
}

pub mod history {
    pub use stampede_chaos_history::{
        ActiveFaults, AnnouncedGap, Announcement, Appended, Bounds, BulkFacts, CodesSeen,
        Consistency, CorrectionSeen, CursorRefusal, DelimitedReader, DelimitedWriter, Digest,
        EarlierRun, FaultEvent, FaultStage, Footprint, HistoryClosed, HistoryError, HistoryReader,
        HistoryWriter, Invoke, LedgerTotals, LiveFacts, MachineSync, NodeRole, OpId, OrderId,
        OrderList, OrderSeen, OrderState, Outcome, PaymentDetails, PaymentId, PaymentList,
        PaymentName, PaymentOutcome, PaymentReversed, PaymentSeen, PaymentState, Period, Phase,
        Place, PolicySeen, ProcessEvent, ProcessStep, ProviderEvent, ProviderStep, Purpose, Read,
        ReadAnswer, RealTotals, Receipt, ReconcileRun, Record, Recorder, RefundReason, RefundSeen,
        Request, RequiredFault, RestoreFacts, Retried, Return, ReversalEffect, ReversalKind,
        ReversalSeen, ReversedAmount, RunClock, RunFacts, RunFolder, SerialsSeen, SeriesCode,
        SettlementSeen, Sizing, StampingSeen, StatusSample, Text, WriteAnswer, Written, order_id,
        order_text, series_code, series_text, withdrawn_idr,
    };

    pub mod active_faults {
        pub use stampede_chaos_history::active_faults::ActiveFaults;
    }

    pub mod cluster {
        pub use stampede_chaos_history::cluster::{
            Appended, FaultEvent, FaultStage, Footprint, NodeRole, Phase, ProcessEvent,
            ProcessStep, StatusSample,
        };
    }

    pub mod coded {
        pub use stampede_chaos_history::coded::{Coded, Decoded, Malformed};
    }

    pub mod delimited {
        pub use stampede_chaos_history::delimited::{DelimitedReader, DelimitedWriter};
    }

    pub mod folder {
        pub use stampede_chaos_history::folder::{
            Bounds, BulkFacts, DRILLS, RUN_SCHEMA, ReconcileRun, RequiredFault, RunFacts,
            RunFolder, Sizing,
        };
    }

    pub mod lists {
        pub use stampede_chaos_history::lists::{OrderList, PaymentList, PaymentState, Period};
    }

    pub mod observed {
        pub use stampede_chaos_history::observed::{
            CodesSeen, LedgerTotals, OrderSeen, OrderState, PaymentOutcome, PaymentSeen,
            PolicySeen, RefundReason, RefundSeen, SerialsSeen, SettlementSeen, StampingSeen,
        };
    }

    pub mod payments {
        pub use stampede_chaos_history::payments::{
            CorrectionSeen, PaymentDetails, PaymentReversed, ReversalEffect, ReversalKind,
            ReversalSeen, ReversedAmount, withdrawn_idr,
        };
    }

    pub mod reader {
        pub use stampede_chaos_history::reader::{HistoryError, HistoryReader};
    }

    pub mod record {
        pub use stampede_chaos_history::record::{
            Consistency, Digest, Invoke, MachineSync, OpId, OrderId, Outcome, PaymentName, Place,
            ProviderEvent, ProviderStep, Purpose, Read, ReadAnswer, Receipt, Record, Request,
            Return, SeriesCode, Text, WriteAnswer, Written,
        };
    }

    pub mod restore {
        pub use stampede_chaos_history::restore::{
            AnnouncedGap, Announcement, CursorRefusal, RestoreFacts,
        };
    }

    pub mod wire {
        pub use stampede_chaos_history::wire::{
            correct_entry, correct_entry_request, correction, correction_message, digest,
            name_message, node_role, open_series, open_series_request, order, order_state,
            outcome_number, payment, payment_name, payment_outcome, payment_reversed,
            payment_reversed_message, place, policy, receipt, record_payment,
            record_payment_request, refund, reversal, reversal_message, reverse_payment,
            reverse_payment_request, serials, stamping, totals,
        };
    }

    pub mod writer {
        pub use stampede_chaos_history::writer::{
            HistoryClosed, HistoryWriter, Recorder, RunClock,
        };
    }

    #[doc(hidden)]
    pub use crate::history::observed as seen;
    #[doc(hidden)]
    pub use stampede_chaos_history::ActiveFaults as FaultsOn;

    #[doc(hidden)]
    pub mod faults_on {
        pub use stampede_chaos_history::active_faults::{ActiveFaults, ActiveFaults as FaultsOn};
    }
}

pub mod host {
    pub mod bit_flip {
        pub use stampede_chaos_host::bit_flip::{BitFlips, tear};
    }

    pub mod disk {
        pub use stampede_chaos_host::disk::{Disk, probe, thaw, unmount};
    }

    pub mod network {
        pub use stampede_chaos_network::{
            Dialer, Direction, Impairment, LinkEffect, LinkMatrix, LinkState, Namespace, Network,
            host,
        };

        pub mod probe {
            pub use stampede_chaos_network::probe::probe;
        }
    }

    pub mod probe {
        pub use stampede_chaos_host::probe::within;
    }

    pub mod resources {
        pub use stampede_chaos_host::resources::{
            ControlGroup, groups_of, is_in_a_group_of, remove_of,
        };

        pub mod descriptors {
            pub use stampede_chaos_host::resources::descriptors::{
                are_exhausted, lift, limit_to_spare,
            };
        }

        pub mod footprint {
            pub use stampede_chaos_host::resources::footprint::{bytes_below, of};
        }

        pub mod probe {
            pub use stampede_chaos_host::resources::probe::{descriptors, groups};
        }
    }

    pub mod undo {
        pub use stampede_chaos_host::undo::{
            ConfirmedCommands, Healed, Journal, ProcessIdentity, Undo, UndoCommand, has_journal,
            heal, is_alive, is_mounted, is_run_active, name_of, pending, unreadable,
        };

        pub mod scan {}
    }

    pub mod watchdog {
        pub use stampede_chaos_host::watchdog::{COMMAND, Watchdog, run};
    }
}

pub mod limits {
    pub use stampede_chaos_checks::limits::{
        EXPIRED_WITHIN_MS, MACHINE_SYNC_BYTES, MACHINE_SYNC_MAX, PROMETHEUS_SILENCE_MAX,
        RESPONSE_CODES_MAX, SEND_LAG_MAX,
    };
    pub use stampede_chaos_client::limits::{
        ADMIN_DEADLINE, BATCH_TIMEOUT, FAILED_CALLS_SHOWN_MAX, FORM_DEADLINE, KEEP_ALIVE_INTERVAL,
        KEEP_ALIVE_TIMEOUT, LATE_CALLS_MAX, LATE_RESPONSE_TIMEOUT, MESSAGE_BYTES_MAX,
        PROTOCOL_VIOLATIONS_MAX, REST_CALLS_IN_FLIGHT_MAX, REST_IDLE_TIMEOUT, STATUS_INTERVAL,
        STREAM_BATCH_MAX, STREAM_BATCHES_IN_FLIGHT_MAX, STREAM_LINGER, STREAM_QUEUE_MAX,
        STREAM_REOPEN_PAUSE, WEBHOOK_IDLE_TIMEOUT, WEBHOOK_RESPONSE_BYTES_MAX, WEBHOOK_TIMEOUT,
        WEBHOOKS_IN_FLIGHT_MAX,
    };
    pub use stampede_chaos_cluster::limits::{
        CAUGHT_UP_WITHIN, CERT_COMMAND_DEADLINE, CONTROL_DEADLINE, DISK_BYTES, DISK_FLOOR,
        EARLIER_PAYMENTS_MAX, EARLIER_RUNS_LISTED_MAX, GUARD_POLL_INTERVAL, HEALTH_WAIT,
        HEALTHY_LAG_ENTRIES_MAX, LIVE_RESTART_DEADLINE, LIVE_RETRY_PAUSE, MEMBER_COMMAND_DEADLINE,
        MISSED_POLLS_UNTIL_DOWN, READY_DEADLINE, RECONCILE_DEADLINE, RESTORE_COMMAND_DEADLINE,
        STATUS_DEADLINE,
    };
    pub use stampede_chaos_collect::limits::{
        DIGEST_INTERVAL, DIGEST_STRIDE, FOOTPRINT_INTERVAL, METRICS_BYTES_MAX, SCAN_DEADLINE,
        WATCH_IDLE_TIMEOUT,
    };
    pub use stampede_chaos_commands::limits::JOBS_MAX;
    pub use stampede_chaos_faults::limits::{
        BACKUP_AGE, CONDITION_INTERVAL, CORRUPTION_EXIT_TIMEOUT, CRASH_LOOP_LIFE_MAX,
        CRASH_POINT_TIMEOUT, DISK_FAILURE_EXIT_TIMEOUT, DISTRUSTED_WITHIN, DRAINED_WITHIN,
        FLAP_INTERVAL, HANDOVER_START_TIMEOUT, IDLE_CONNECTIONS_MAX, IDLE_CONNECTIONS_PER_ROUND,
        JOINED_WITHIN, LOW_DISK_BYTES, LOW_DISK_REACTION_TIMEOUT, PURGED_WITHIN, REFUSAL_TIMEOUT,
        ROTATION_PROBE_INTERVAL, ROTATION_STEP_DEADLINE, SLOW_DISK_WORKS_FOR, STROBE_INTERVAL,
        TARGET_WAIT_MAX, VOTE_KNOWN_WITHIN,
    };
    pub use stampede_chaos_host::limits::{
        COMMAND_DEADLINE, EXITING_TIMEOUT, FREEZE_SLACK, HEAL_DEADLINE, KILL_DEADLINE, ORPHAN_WAIT,
        PROBE_DISK_BYTES, PROBE_LIMIT_TIMEOUT, STOP_DEADLINE, UNDO_COMMAND_RETRY_INTERVAL,
    };
    pub use stampede_chaos_network::limits::{
        CONNECT_DEADLINE, EXTERNAL_CONNECT_DEADLINE, PROBE_DEADLINE, RESOLVE_DEADLINE,
    };
    pub use stampede_chaos_run::limits::{
        ALERT_POLL_INTERVAL, CONCURRENT_SCRAPES_MAX, CONVERGE_DEADLINE, FINISH_DEADLINE,
        GUARD_INTERVAL, INTERRUPT_WAIT, MACHINE_SYNC_INTERVAL, MONITORING_BYTES_MAX,
        MONITORING_DEADLINE, OPEN_FILES_WANTED, RESTORE_QUIET, SCRAPE_DEADLINE,
    };
    pub use stampede_chaos_scenario::limits::{
        ACCOUNTS_MAX, ATTEMPTS_MAX, BATCH_COMMANDS_MAX, BULK_ORDERS_MAX, BULK_SENDERS_MAX,
        BUYERS_IN_FLIGHT_MAX, CAPACITY_PROBE_LENGTH, CAPACITY_PROBE_WARM_UP, CLOCK_OFFSET_MAX,
        CLOCK_SLACK_MS, CONNECTION_CALLS_MAX, CPU_SHARE_MIN, DELAY_MAX, DESCRIPTORS_SPARE_MAX,
        DOUBLE_PAYMENTS_EXPECTED_MIN, EXPORT_INTERVAL, FAULTS_MAX, FEE_IDR_MAX, FEES_IDR,
        LATE_PAYMENT_MAX, LINK_BYTES_PER_S_MAX, LINK_BYTES_PER_S_MIN, LINK_DELAY_MAX,
        MEMORY_BYTES_MAX, MEMORY_BYTES_MIN, NAME_CHARS_MAX, NODES_MAX, ORDERS_PER_S_MAX,
        OVERLAPPING_FAULT_MAX, PACKETS_AFFECTED_MAX, PAYMENT_WINDOW_MAX, PHASE_MAX,
        PREFILL_ORDERS_MAX, SERIES_MAX, SERIES_STAMPS_MAX, STAMPS_PER_ORDER_MAX, SURGE_FACTOR_MAX,
        VOID_WINDOW_MAX, WALL_TIME_MAX, WHEN_TIMES_MAX,
    };
    pub use stampede_chaos_traffic::limits::{
        ARRIVAL_TICK, AUDIT_PAGE_MAX, AUDIT_PAGES_MAX, CAPACITY_PROBE_BUYERS, FRESH_ORDERS,
        LOOKUPS_IN_FLIGHT_MAX, LOST_ISSUES_VERIFIED_MAX, PREFILL_BUYERS, PREFILL_RETRY_INTERVAL,
        REFUND_INTERVAL, REFUND_PAGE, SCRAPE_ACCEPT_PAUSE, SERVER_DEADLINE, SERVER_DEADLINE_MAX,
        SETTLEMENTS_IN_FLIGHT_MAX, SURGE_PROBE_BUYERS,
    };

    #[doc(hidden)]
    pub use stampede_chaos_checks::limits::RESPONSE_CODES_MAX as ANSWER_CODES_MAX;
    #[doc(hidden)]
    pub use stampede_chaos_client::limits::{
        LATE_RESPONSE_TIMEOUT as LATE_ANSWER_MAX, PROTOCOL_VIOLATIONS_MAX as ODDITIES_MAX,
        STREAM_BATCHES_IN_FLIGHT_MAX as STREAM_UNANSWERED_MAX,
        WEBHOOK_RESPONSE_BYTES_MAX as WEBHOOK_ANSWER_BYTES_MAX, WEBHOOK_TIMEOUT as NOTICE_DEADLINE,
        WEBHOOKS_IN_FLIGHT_MAX as NOTICES_AT_ONCE_MAX,
    };
    #[doc(hidden)]
    pub use stampede_chaos_cluster::limits::{
        GUARD_POLL_INTERVAL as GUARD_LOOK_INTERVAL, MISSED_POLLS_UNTIL_DOWN as SILENT_LOOKS,
    };
    #[doc(hidden)]
    pub use stampede_chaos_collect::limits::WATCH_IDLE_TIMEOUT as SILENT_WATCH_MAX;
    #[doc(hidden)]
    pub use stampede_chaos_faults::limits::{
        CORRUPTION_EXIT_TIMEOUT as DAMAGE_TOLD, CRASH_POINT_TIMEOUT as CRASH_POINT_REACHED,
        DISK_FAILURE_EXIT_TIMEOUT as DISK_FAILURE_NOTICED,
        HANDOVER_START_TIMEOUT as HANDOVER_BEGUN, IDLE_CONNECTIONS_MAX as CALLERS_MAX,
        IDLE_CONNECTIONS_PER_ROUND as CALLERS_AT_ONCE,
        LOW_DISK_REACTION_TIMEOUT as DISK_LOW_NOTICED, REFUSAL_TIMEOUT as REFUSAL_TOLD,
    };
    #[doc(hidden)]
    pub use stampede_chaos_host::limits::{
        EXITING_TIMEOUT as ENDING_DEADLINE, ORPHAN_WAIT as ORPHANS_SHOWN,
        PROBE_LIMIT_TIMEOUT as PROBE_LIMIT_FELT, UNDO_COMMAND_RETRY_INTERVAL as RECALL_PAUSE,
    };
    #[doc(hidden)]
    pub use stampede_chaos_run::limits::{
        CONCURRENT_SCRAPES_MAX as SCRAPES_AT_ONCE_MAX, INTERRUPT_WAIT as INTERRUPT_HEARD,
    };
    #[doc(hidden)]
    pub use stampede_chaos_scenario::limits::{
        CAPACITY_PROBE_LENGTH as PACE_LASTS, CAPACITY_PROBE_WARM_UP as PACE_BEGINS,
        DOUBLE_PAYMENTS_EXPECTED_MIN as DOUBLE_PAYMENTS_SURE,
        OVERLAPPING_FAULT_MAX as OVERLAPPING_LASTS_MAX, PACKETS_AFFECTED_MAX as PACKETS_HIT_MAX,
        SURGE_FACTOR_MAX as TIMES_SERVED_MAX,
    };
    #[doc(hidden)]
    pub use stampede_chaos_traffic::limits::{
        LOOKUPS_IN_FLIGHT_MAX as ASK_IN_FLIGHT_MAX, SURGE_PROBE_BUYERS as PACE_BUYERS,
    };
}

pub mod model {
    pub use stampede_chaos_model::{
        Answer, Entry, Issued, Ledger, Log, LoggedCommand, Order, Outline, Payment, Policy, Refund,
        Reply, Series, Settled, event_of, events_of, expired, order_id, order_text, restore_event,
        series_code, series_text,
    };

    pub mod serial_code {
        pub use stampede_chaos_model::serial_code::SerialCodes;
    }
}

pub mod proto {
    pub use stampede_chaos_proto::*;
}

pub mod report {
    pub mod junit {
        pub use stampede_chaos_report::junit::render;
    }

    pub mod page {
        pub use stampede_chaos_report::page::render;
    }
}

pub mod run {
    pub use stampede_chaos_run::{Options, RunEnd, RunProblems, default_folder, wall_clock};

    pub mod drill {
        pub use crate::revision::drill_watching;

        #[doc(hidden)]
        pub use crate::deprecated::{drill, drill_failing_on};
    }

    pub mod interrupt {
        pub use stampede_chaos_run::interrupt::Interrupt;
    }

    pub mod monitoring {
        pub use stampede_chaos_run::monitoring::{AlertWatch, Endpoint, Monitoring, push_result};
    }

    pub mod outcome {
        pub use stampede_chaos_run::outcome::{RunResult, check_run, recheck_failing_on};

        #[doc(hidden)]
        pub use crate::deprecated::recheck_and_print;
    }

    pub mod production {
        pub use stampede_chaos_run::production::{Consent, NotStarted};
    }

    pub mod progress {
        pub use stampede_chaos_run::progress::{Progress, ProgressMode};
    }

    pub mod recheck {
        pub use stampede_chaos_run::recheck::recheck;
    }

    pub mod tui {
        pub use stampede_chaos_run::tui::{RunHandles, is_interactive, show};

        pub mod model {
            pub use stampede_chaos_run::tui::model::{
                CURVE_SECONDS, Faults, Indicator, IndicatorState, Model, NodeRow, NodeState,
                NodeStatus, Traffic,
            };
        }
    }

    #[doc(hidden)]
    pub use crate::deprecated::run;
    #[doc(hidden)]
    pub use stampede_chaos_run::{RunEnd as Ended, RunProblems as Aftermath};
}

pub mod scenario {
    pub use stampede_chaos_scenario::{
        Alerts, Arrivals, BUILT_IN, BackEnd, Bulk, Clients, Cluster, CrashPoint, Disaster,
        DisasterKind, ExclusionGroup, FailureOf2024, FaultAt, FaultEffect, FaultKind, FaultWhen,
        Faults, FaultsWhen, Guards, Limit, Measure, MoneyAtRisk, Network, Packets, Parameters,
        Phases, Policy, RandomFaults, Rate, RealTraffic, Required, Scenario, Series, Share, Shares,
        Size, Span, State, Threshold, TimeBounds, Traffic,
    };

    pub mod arrivals {
        pub use stampede_chaos_scenario::arrivals::{
            Arrivals, CASN2024_TOTALS, applicants_by, arrived_by, draw, mean_of_surge,
        };
    }

    pub mod units {
        pub use stampede_chaos_scenario::units::{Rate, Share, Size, Span};
    }

    #[doc(hidden)]
    pub use stampede_chaos_scenario::{ExclusionGroup as Means, FaultEffect as Hurt};
}

pub mod traffic {
    pub use stampede_chaos_traffic::{Gauges, Workload, run_arrivals};

    pub mod auditor {
        pub use stampede_chaos_traffic::auditor::Auditor;
    }

    pub mod buyer {}

    pub mod capacity_probe {
        pub use stampede_chaos_traffic::capacity_probe::measure_capacity;
    }

    pub mod charge {
        pub use stampede_chaos_traffic::charge::{Charge, Loss};
    }

    pub mod clerk {
        pub use stampede_chaos_traffic::clerk::Clerk;
    }

    pub mod gauges {
        pub use stampede_chaos_traffic::gauges::Gauges;
    }

    pub mod incidents {
        pub use stampede_chaos_traffic::incidents::{Incident, Reversal};
    }

    pub mod operator {
        pub use stampede_chaos_traffic::operator::{open_series, set_policy};
    }

    pub mod plan {
        pub use stampede_chaos_traffic::plan::{AfterIssue, Buyer, Ending, buyer};
    }

    pub mod provider {
        pub use stampede_chaos_traffic::provider::{Provider, ProviderFault};
    }

    pub mod retry {
        pub use stampede_chaos_traffic::retry::RetryableCall;
    }

    #[doc(hidden)]
    pub use stampede_chaos_traffic::{Workload as Market, run_arrivals as arrive};

    #[doc(hidden)]
    pub mod pace {
        pub use stampede_chaos_traffic::capacity_probe::{
            measure_capacity, measure_capacity as served,
        };
    }

    #[doc(hidden)]
    pub mod persist {
        pub use stampede_chaos_traffic::retry::{RetryableCall, RetryableCall as Wish};
    }
}

pub mod util {
    pub mod hash {
        pub use stampede_chaos_util::hash::{Map, Set, Table};
    }

    pub mod stats {
        pub use stampede_chaos_util::stats::{
            MS, Spread, duration, float, grouped, ms, percent, percentile, tenths, timestamp,
            wall_time,
        };
    }

    pub mod task_group {
        pub use stampede_chaos_util::task_group::TaskGroup;
    }
}

#[doc(hidden)]
pub use crate::commands::{doctor, heal, plan as plan_text, planted, runs};
#[doc(hidden)]
pub use crate::host::{disk, probe};
#[doc(hidden)]
pub use crate::model::serial_code;
#[doc(hidden)]
pub use crate::run::{drill, interrupt, recheck};
#[doc(hidden)]
pub use crate::traffic::{auditor, clerk, operator};
#[doc(hidden)]
pub use crate::util::hash;

#[doc(hidden)]
pub mod collect {
    pub use stampede_chaos_collect::{
        EventTail, LogFile, LogTail, payments_shed, read_all_data, read_all_data as read_through,
        record_status as note_status, record_status, sample_status, scan, watch_footprints,
        watch_node,
    };
}

#[doc(hidden)]
pub mod crowd {
    pub use stampede_chaos_util::task_group::{TaskGroup as Crowd, TaskGroup};
}

#[doc(hidden)]
pub mod damage {
    pub use stampede_chaos_host::bit_flip::{BitFlips, BitFlips as Damage, tear};
}

#[doc(hidden)]
pub mod evidence {
    pub use crate::checks::evidence::{
        call_timing, citations, loss, scans, shard_keys, shards, spill,
    };
    pub use stampede_chaos_checks::evidence::{
        Answered, CallSummary, CallSummary as Moment, Citations, Citations as Pointed, Command,
        Common, Evidence, Expiry, Known, Listed, Loss, Op, OutcomeKind as Ended, OutcomeKind, Page,
        Parts, Piece, Reads, RequestKind as Asked, RequestKind, Scan, ScanRecords, ScanSorter,
        Scanned, Scratch, Shard as Lot, Shard, ShardKeys as Links, ShardKeys, Shards as Lots,
        Shards, Sorted, Sorter, ahead,
    };

    pub mod links {
        pub use stampede_chaos_checks::evidence::shard_keys::{ShardKeys as Links, ShardKeys};
    }

    pub mod lots {
        pub use stampede_chaos_checks::evidence::shards::{
            CONCURRENT_GROUPS, CONCURRENT_GROUPS as STACKS_AT_ONCE, Command, Expiry, Listed, Page,
            Piece, Shard as Lot, Shard, Shards as Lots, Shards, shard_count as lots_of,
            shard_count,
        };
    }

    pub mod moment {
        pub use stampede_chaos_checks::evidence::call_timing::{
            CallSummary, CallSummary as Moment, DISK_LOW, Known, OutcomeKind as Ended, OutcomeKind,
            RequestKind as Asked, RequestKind,
        };
    }

    pub mod pointed {
        pub use stampede_chaos_checks::evidence::citations::{
            Citations, Citations as Pointed, places,
        };
    }

    pub mod reads {
        pub use stampede_chaos_checks::evidence::reads::{
            IndexBuckets, IndexBuckets as Shelves, ReadAt, Reads,
        };
    }
}

#[doc(hidden)]
pub mod figures {
    pub use stampede_chaos_util::stats::{
        MS, Spread, duration, float, grouped, ms, percent, percentile, tenths, timestamp as moment,
        timestamp, wall_time,
    };
}

#[doc(hidden)]
pub mod judge {
    pub use crate::deprecated::recheck_and_print;
    pub use stampede_chaos_run::outcome::{
        RunResult as Judgement, RunResult, check_run, check_run as judge, recheck_failing_on,
    };
}

#[doc(hidden)]
pub mod network {
    pub use crate::host::network::probe;
    pub use stampede_chaos_network::{
        Dialer, Dialer as Door, Direction, Impairment, LinkEffect as Hit, LinkEffect, LinkMatrix,
        LinkMatrix as Matrix, LinkState, LinkState as Passage, Namespace, Network, host,
    };
}

#[doc(hidden)]
pub mod progress {
    pub use stampede_chaos_run::progress::{Progress, ProgressMode as Live, ProgressMode};
}

#[doc(hidden)]
pub mod provider {
    pub use stampede_chaos_traffic::provider::{Provider, ProviderFault, ProviderFault as Trouble};
}

#[doc(hidden)]
pub mod resources {
    pub use crate::host::resources::{footprint, probe};
    pub use stampede_chaos_host::resources::{
        ControlGroup, ControlGroup as Group, groups_of, is_in_a_group_of, remove_of,
    };

    pub mod descriptors {
        pub use stampede_chaos_host::resources::descriptors::{
            are_exhausted, are_exhausted as are_gone, lift, limit_to_spare as leave, limit_to_spare,
        };
    }
}

#[doc(hidden)]
pub mod shrink {
    pub use crate::commands::shrink::search;
    pub use crate::revision::shrink_run as shrink;
    pub use stampede_chaos_commands::shrink::{
        FailedRun as Failed, FailedRun, Options, REPEATS, REPEATS_MAX, RUNS, RUNS_MAX,
    };
}

#[doc(hidden)]
pub mod suite {
    pub use crate::deprecated::run_suite as run;
    pub use crate::revision::run_failing_on;
    pub use stampede_chaos_commands::suite::{Options, default_jobs, default_jobs as jobs_here};
}

#[doc(hidden)]
pub mod undo {
    pub use crate::host::undo::scan;
    pub use stampede_chaos_host::undo::{
        ConfirmedCommands as Confirmed, ConfirmedCommands, Healed, Journal,
        ProcessIdentity as Identity, ProcessIdentity, Undo, UndoCommand as Recall, UndoCommand,
        has_journal, heal, is_alive, is_alive as lives, is_mounted, is_run_active as is_at_work,
        is_run_active, name_of, pending as left, pending, unreadable,
    };
}

#[doc(hidden)]
pub mod verdict {
    pub use stampede_chaos_checks::verdict::{
        Availability, Calls, CheckDurations, CheckDurations as JudgingMs, Exit, FailOn, Latency,
        Objectives, Pause, Ruling, VERDICT_SCHEMA, Verdict, is_answered,
    };
}

#[doc(hidden)]
pub mod view {
    pub use stampede_chaos_run::tui::{
        RunHandles, RunHandles as Watched, is_interactive, is_interactive as is_there, show,
    };

    pub mod model {
        pub use stampede_chaos_run::tui::model::{
            CURVE_SECONDS, Faults, Indicator, Indicator as Light, IndicatorState,
            IndicatorState as Shows, Model, NodeRow, NodeState, NodeStatus, NodeStatus as Said,
            Traffic,
        };
    }
}
