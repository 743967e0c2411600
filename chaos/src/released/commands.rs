//! The released paths below `stampede_chaos::commands`.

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
        pub use stampede_chaos_commands::runs::diff::{Comparison, Difference, compare, render};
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
