//! Old public paths, kept so that programs written against a release still compile.
//!
//! Each module here holds the old names of one module of the crate, which re-exports them with
//! `#[doc(hidden)]`. New code uses the new paths. Old functions and methods are in `deprecated`.
#![allow(deprecated, reason = "this module re-exports the deprecated functions")]

mod deprecated;

pub(crate) mod root {
    pub use crate::commands::doctor;
    pub use crate::commands::heal;
    pub use crate::commands::plan as plan_text;
    pub use crate::commands::planted;
    pub use crate::commands::runs;
    pub use crate::host::disk;
    pub use crate::host::probe;
    pub use crate::model::serial_code;
    pub use crate::run::drill;
    pub use crate::run::interrupt;
    pub use crate::run::recheck;
    pub use crate::traffic::auditor;
    pub use crate::traffic::clerk;
    pub use crate::traffic::operator;
    pub use crate::util::hash;
    pub mod collect {
        pub use crate::cluster::collect::read_all_data as read_through;
        pub use crate::cluster::collect::record_status as note_status;
        pub use crate::cluster::collect::*;
    }
    pub mod crowd {
        pub use crate::util::task_group::TaskGroup as Crowd;
        pub use crate::util::task_group::*;
    }
    pub mod damage {
        pub use crate::host::bit_flip::BitFlips as Damage;
        pub use crate::host::bit_flip::*;
    }
    pub mod evidence {
        pub use crate::checks::evidence::CallSummary as Moment;
        pub use crate::checks::evidence::Citations as Pointed;
        pub use crate::checks::evidence::OutcomeKind as Ended;
        pub use crate::checks::evidence::RequestKind as Asked;
        pub use crate::checks::evidence::Shard as Lot;
        pub use crate::checks::evidence::ShardKeys as Links;
        pub use crate::checks::evidence::Shards as Lots;
        pub use crate::checks::evidence::*;
        pub mod links {
            pub use crate::checks::evidence::shard_keys::ShardKeys as Links;
            pub use crate::checks::evidence::shard_keys::*;
        }
        pub mod lots {
            pub use crate::checks::evidence::shards::CONCURRENT_GROUPS as STACKS_AT_ONCE;
            pub use crate::checks::evidence::shards::Shard as Lot;
            pub use crate::checks::evidence::shards::Shards as Lots;
            pub use crate::checks::evidence::shards::shard_count as lots_of;
            pub use crate::checks::evidence::shards::*;
        }
        pub mod moment {
            pub use crate::checks::evidence::call_timing::CallSummary as Moment;
            pub use crate::checks::evidence::call_timing::OutcomeKind as Ended;
            pub use crate::checks::evidence::call_timing::RequestKind as Asked;
            pub use crate::checks::evidence::call_timing::*;
        }
        pub mod pointed {
            pub use crate::checks::evidence::citations::Citations as Pointed;
            pub use crate::checks::evidence::citations::*;
        }
        pub mod reads {
            pub use crate::checks::evidence::reads::IndexBuckets as Shelves;
            pub use crate::checks::evidence::reads::*;
        }
    }
    pub mod figures {
        pub use crate::util::stats::timestamp as moment;
        pub use crate::util::stats::*;
    }
    pub mod judge {
        pub use crate::run::outcome::RunResult as Judgement;
        pub use crate::run::outcome::check_run as judge;
        pub use crate::run::outcome::*;
    }
    pub mod network {
        pub use crate::host::network::Dialer as Door;
        pub use crate::host::network::LinkEffect as Hit;
        pub use crate::host::network::LinkMatrix as Matrix;
        pub use crate::host::network::LinkState as Passage;
        pub use crate::host::network::*;
    }
    pub mod progress {
        pub use crate::run::progress::ProgressMode as Live;
        pub use crate::run::progress::*;
    }
    pub mod provider {
        pub use crate::traffic::provider::ProviderFault as Trouble;
        pub use crate::traffic::provider::*;
    }
    pub mod resources {
        pub use crate::host::resources::ControlGroup as Group;
        pub use crate::host::resources::*;
        pub mod descriptors {
            pub use crate::host::resources::descriptors::are_exhausted as are_gone;
            pub use crate::host::resources::descriptors::limit_to_spare as leave;
            pub use crate::host::resources::descriptors::*;
        }
    }
    pub mod shrink {
        pub use crate::commands::shrink::FailedRun as Failed;
        pub use crate::commands::shrink::*;
    }
    pub mod suite {
        pub use crate::commands::suite::default_jobs as jobs_here;
        pub use crate::commands::suite::*;
    }
    pub mod undo {
        pub use crate::host::undo::ConfirmedCommands as Confirmed;
        pub use crate::host::undo::ProcessIdentity as Identity;
        pub use crate::host::undo::UndoCommand as Recall;
        pub use crate::host::undo::is_alive as lives;
        pub use crate::host::undo::is_run_active as is_at_work;
        pub use crate::host::undo::pending as left;
        pub use crate::host::undo::*;
    }
    pub mod verdict {
        pub use crate::checks::verdict::CheckDurations as JudgingMs;
        pub use crate::checks::verdict::*;
    }
    pub mod view {
        pub use crate::run::tui::RunHandles as Watched;
        pub use crate::run::tui::is_interactive as is_there;
        pub use crate::run::tui::*;
        pub mod model {
            pub use crate::run::tui::model::Indicator as Light;
            pub use crate::run::tui::model::IndicatorState as Shows;
            pub use crate::run::tui::model::NodeStatus as Said;
            pub use crate::run::tui::model::*;
        }
    }
}

pub(crate) mod checks {
    pub use crate::checks::ShardResults as OfLots;
    pub use crate::checks::consistency::no_effect as effects;
    pub use crate::checks::consistency::unknowns;
    pub use crate::checks::ledger::expiry as clocks;
    pub use crate::checks::ledger::issued_or_refunded;
    pub use crate::checks::ledger::money;
    pub use crate::checks::ledger::reconciliation as books;
    pub use crate::checks::liveness::fault_times;
    pub use crate::checks::liveness::overload;
    pub use crate::checks::liveness::recovery;
    pub use crate::checks::liveness::resource_growth as growth;
    pub use crate::checks::liveness::timeline;
    pub use crate::checks::replay::differences;
    pub use crate::checks::replication::replicas;
    pub mod accounting {
        pub use crate::checks::ledger::accounting::SerialCounts as Held;
        pub use crate::checks::ledger::accounting::*;
    }
    pub mod damage {
        pub use crate::checks::replication::corruption::corruption_is_reported as damage_is_told;
        pub use crate::checks::replication::corruption::*;
    }
    pub mod durability {
        pub use crate::checks::ledger::durability::replicas_match_log as replicas_are_whole;
        pub use crate::checks::ledger::durability::*;
    }
    pub mod idempotence {
        pub use crate::checks::case::Groups;
        pub use crate::checks::case::NaturalId;
        pub use crate::checks::case::groups;
        pub use crate::checks::consistency::idempotence::one_effect_per_notification as one_effect_a_notice;
        pub use crate::checks::consistency::idempotence::same_id_same_response as same_id_same_answer;
        pub use crate::checks::consistency::idempotence::*;
    }
    pub mod lasting {
        pub use crate::checks::liveness::steady_state::no_lasting_degradation as no_lasting_damage;
        pub use crate::checks::liveness::steady_state::*;
    }
    pub mod lost_disks {
        pub use crate::checks::replication::lost_disks::wiped_nodes_rejoin as lost_disks_come_back_anew;
        pub use crate::checks::replication::lost_disks::*;
    }
    pub mod lots {
        pub use crate::checks::case::Case;
        pub use crate::checks::sharded::ShardResults as OfLots;
        pub use crate::checks::sharded::*;
    }
    pub mod raft {
        pub use crate::checks::replication::raft::response_terms_are_current as terms_of_answers;
        pub use crate::checks::replication::raft::*;
    }
    pub mod reach {
        pub use crate::checks::case::commit_progress::CommitProgress as Reach;
        pub use crate::checks::case::commit_progress::*;
    }
    pub mod search {
        pub use crate::checks::consistency::linearizability_search::search_orders as orders_can_be_explained;
        pub use crate::checks::consistency::linearizability_search::*;
    }
    pub mod serials {
        pub use crate::checks::case::Sighting;
        pub use crate::checks::ledger::serials::serials_are_stable as an_order_has_its_serials;
        pub use crate::checks::ledger::serials::*;
    }
    pub mod sessions {
        pub use crate::checks::consistency::sessions::transitions_are_valid as arrows;
        pub use crate::checks::consistency::sessions::*;
    }
    pub mod sweep {
        pub use crate::checks::consistency::real_time_order::check_real_time_order as in_real_time;
        pub use crate::checks::consistency::real_time_order::*;
    }
    pub mod witness {
        pub use crate::checks::consistency::linearizability::reads_match_model as reads_fit;
        pub use crate::checks::consistency::linearizability::*;
    }
}

pub(crate) mod checks_coverage {
    pub use crate::checks::coverage::faults_took_effect as faults_landed;
}

pub(crate) mod checks_failures_2024 {
    pub use crate::checks::failures_2024::OrderFailures as OfOrders;
}

pub(crate) mod client {
    pub use crate::client::CallResult as Answer;
    pub use crate::client::ExtraRecord as Beside;
    pub use crate::client::Transport as Way;
}

pub(crate) mod cluster {
    pub use crate::cluster::NodeUnavailable as NotThere;
    pub use crate::host::watchdog;

    pub type AdminClient =
        crate::proto::admin::admin_service_client::AdminServiceClient<tonic::transport::Channel>;

    impl crate::cluster::Node {
        #[doc(hidden)]
        #[deprecated(
            note = "use `admin_api`: this client sends neither the drill's id nor an API key"
        )]
        #[must_use]
        pub fn admin(&self) -> AdminClient {
            let address = self.address();
            AdminClient::new(crate::client::channel_without_metadata(&address.admin, &address.door))
                .max_decoding_message_size(crate::limits::MESSAGE_BYTES_MAX)
        }
    }
}

pub(crate) mod commands_suite {
    pub use super::deprecated::run_suite as run;
}

pub(crate) mod faults {
    pub use super::deprecated::inject;
    pub use crate::faults::InjectionContext as Surroundings;
    pub use crate::faults::InjectionReport as Injected;
}

pub(crate) mod history {
    pub use crate::history::ActiveFaults as FaultsOn;
    pub use crate::history::observed as seen;
    pub mod faults_on {
        pub use crate::history::active_faults::ActiveFaults as FaultsOn;
        pub use crate::history::active_faults::*;
    }
}

pub(crate) mod limits {
    pub use crate::limits::CAPACITY_PROBE_LENGTH as PACE_LASTS;
    pub use crate::limits::CAPACITY_PROBE_WARM_UP as PACE_BEGINS;
    pub use crate::limits::CONCURRENT_SCRAPES_MAX as SCRAPES_AT_ONCE_MAX;
    pub use crate::limits::CORRUPTION_EXIT_TIMEOUT as DAMAGE_TOLD;
    pub use crate::limits::CRASH_POINT_TIMEOUT as CRASH_POINT_REACHED;
    pub use crate::limits::DISK_FAILURE_EXIT_TIMEOUT as DISK_FAILURE_NOTICED;
    pub use crate::limits::DOUBLE_PAYMENTS_EXPECTED_MIN as DOUBLE_PAYMENTS_SURE;
    pub use crate::limits::EXITING_TIMEOUT as ENDING_DEADLINE;
    pub use crate::limits::GUARD_POLL_INTERVAL as GUARD_LOOK_INTERVAL;
    pub use crate::limits::HANDOVER_START_TIMEOUT as HANDOVER_BEGUN;
    pub use crate::limits::IDLE_CONNECTIONS_MAX as CALLERS_MAX;
    pub use crate::limits::IDLE_CONNECTIONS_PER_ROUND as CALLERS_AT_ONCE;
    pub use crate::limits::INTERRUPT_WAIT as INTERRUPT_HEARD;
    pub use crate::limits::LATE_RESPONSE_TIMEOUT as LATE_ANSWER_MAX;
    pub use crate::limits::LOOKUPS_IN_FLIGHT_MAX as ASK_IN_FLIGHT_MAX;
    pub use crate::limits::LOW_DISK_REACTION_TIMEOUT as DISK_LOW_NOTICED;
    pub use crate::limits::MISSED_POLLS_UNTIL_DOWN as SILENT_LOOKS;
    pub use crate::limits::ORPHAN_WAIT as ORPHANS_SHOWN;
    pub use crate::limits::OVERLAPPING_FAULT_MAX as OVERLAPPING_LASTS_MAX;
    pub use crate::limits::PACKETS_AFFECTED_MAX as PACKETS_HIT_MAX;
    pub use crate::limits::PROBE_LIMIT_TIMEOUT as PROBE_LIMIT_FELT;
    pub use crate::limits::PROTOCOL_VIOLATIONS_MAX as ODDITIES_MAX;
    pub use crate::limits::REFUSAL_TIMEOUT as REFUSAL_TOLD;
    pub use crate::limits::RESPONSE_CODES_MAX as ANSWER_CODES_MAX;
    pub use crate::limits::STREAM_BATCHES_IN_FLIGHT_MAX as STREAM_UNANSWERED_MAX;
    pub use crate::limits::SURGE_FACTOR_MAX as TIMES_SERVED_MAX;
    pub use crate::limits::SURGE_PROBE_BUYERS as PACE_BUYERS;
    pub use crate::limits::UNDO_COMMAND_RETRY_INTERVAL as RECALL_PAUSE;
    pub use crate::limits::WATCH_IDLE_TIMEOUT as SILENT_WATCH_MAX;
    pub use crate::limits::WEBHOOK_RESPONSE_BYTES_MAX as WEBHOOK_ANSWER_BYTES_MAX;
    pub use crate::limits::WEBHOOK_TIMEOUT as NOTICE_DEADLINE;
    pub use crate::limits::WEBHOOKS_IN_FLIGHT_MAX as NOTICES_AT_ONCE_MAX;
}

pub(crate) mod run {
    pub use super::deprecated::run;
    pub use crate::run::RunEnd as Ended;
    pub use crate::run::RunProblems as Aftermath;
}

pub(crate) mod run_drill {
    pub use super::deprecated::{drill, drill_failing_on};
}

pub(crate) mod run_outcome {
    pub use super::deprecated::recheck_and_print;
}

pub(crate) mod scenario {
    pub use crate::scenario::ExclusionGroup as Means;
    pub use crate::scenario::FaultEffect as Hurt;
}

pub(crate) mod traffic {
    pub use crate::traffic::Workload as Market;
    pub use crate::traffic::run_arrivals as arrive;
    pub mod pace {
        pub use crate::traffic::capacity_probe::measure_capacity as served;
        pub use crate::traffic::capacity_probe::*;
    }
    pub mod persist {
        pub use crate::traffic::retry::RetryableCall as Wish;
        pub use crate::traffic::retry::*;
    }
}
