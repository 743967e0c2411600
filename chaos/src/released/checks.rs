//! The released paths below `stampede_chaos::checks`.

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
        Answered, CallSummary, Citations, Command, Common, Evidence, Expiry, Known, Listed, Loss,
        Op, OutcomeKind, Page, Parts, Piece, Reads, RequestKind, Scan, ScanRecords, ScanSorter,
        Scanned, Scratch, Shard, ShardKeys, Shards, Sorted, Sorter, ahead,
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
            Acknowledged, MS, Window, acknowledged_writes, arrivals_end, issues, partial_outages,
            windows, write_pauses,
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
        no_acknowledged_op_is_lost, replicas_match_log as replicas_are_whole, replicas_match_log,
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
        raft_invariants, response_terms_are_current, response_terms_are_current as terms_of_answers,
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
