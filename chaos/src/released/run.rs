//! The released paths below `stampede_chaos::run`.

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
    pub use stampede_chaos_run::monitoring::{AlertWatch, Endpoint, Monitoring};

    #[doc(hidden)]
    pub use crate::deprecated::push_result;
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
