//! Old public paths, kept so that programs written against a release still compile.
//!
//! Each module here holds the old names of one module of the crate, which re-exports them with
//! `#[doc(hidden)]`. New code uses the new paths.

pub(crate) mod root {
    pub use crate::checks::verdict;
    pub use crate::cluster::collect;
    pub use crate::commands::doctor;
    pub use crate::commands::heal;
    pub use crate::commands::plan as plan_text;
    pub use crate::commands::planted;
    pub use crate::commands::runs;
    pub use crate::commands::shrink;
    pub use crate::commands::suite;
    pub use crate::host::bit_flip as damage;
    pub use crate::host::disk;
    pub use crate::host::network;
    pub use crate::host::probe;
    pub use crate::host::resources;
    pub use crate::host::undo;
    pub use crate::model::serial_code;
    pub use crate::run::drill;
    pub use crate::run::interrupt;
    pub use crate::run::outcome as judge;
    pub use crate::run::progress;
    pub use crate::run::recheck;
    pub use crate::run::tui as view;
    pub use crate::traffic::auditor;
    pub use crate::traffic::clerk;
    pub use crate::traffic::operator;
    pub use crate::traffic::provider;
    pub use crate::util::hash;
    pub use crate::util::stats as figures;
    pub use crate::util::task_group as crowd;
    pub mod evidence {
        pub use crate::checks::evidence::call_timing as moment;
        pub use crate::checks::evidence::citations as pointed;
        pub use crate::checks::evidence::shard_keys as links;
        pub use crate::checks::evidence::shards as lots;
        pub use crate::checks::evidence::*;
    }
}

pub(crate) mod checks {
    pub use crate::checks::consistency::commit_progress as reach;
    pub use crate::checks::consistency::idempotence;
    pub use crate::checks::consistency::linearizability as witness;
    pub use crate::checks::consistency::linearizability_search as search;
    pub use crate::checks::consistency::no_effect as effects;
    pub use crate::checks::consistency::real_time_order as sweep;
    pub use crate::checks::consistency::sessions;
    pub use crate::checks::consistency::unknowns;
    pub use crate::checks::ledger::accounting;
    pub use crate::checks::ledger::durability;
    pub use crate::checks::ledger::expiry as clocks;
    pub use crate::checks::ledger::issued_or_refunded;
    pub use crate::checks::ledger::money;
    pub use crate::checks::ledger::reconciliation as books;
    pub use crate::checks::ledger::serials;
    pub use crate::checks::liveness::fault_times;
    pub use crate::checks::liveness::overload;
    pub use crate::checks::liveness::recovery;
    pub use crate::checks::liveness::resource_growth as growth;
    pub use crate::checks::liveness::steady_state as lasting;
    pub use crate::checks::liveness::timeline;
    pub use crate::checks::replay::differences;
    pub use crate::checks::replication::corruption as damage;
    pub use crate::checks::replication::lost_disks;
    pub use crate::checks::replication::raft;
    pub use crate::checks::replication::replicas;
    pub use crate::checks::sharded as lots;
}

pub(crate) mod cluster {
    pub use crate::host::watchdog;
}

pub(crate) mod history {
    pub use crate::history::active_faults as faults_on;
    pub use crate::history::observed as seen;
}

pub(crate) mod traffic {
    pub use crate::traffic::capacity_probe as pace;
    pub use crate::traffic::retry as persist;
}
