//! The released paths below `stampede_chaos::view`.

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
