//! The released paths below `stampede_chaos::faults`.

pub use stampede_chaos_faults::{InjectionContext, InjectionReport};

pub mod plan {
    pub use stampede_chaos_faults::plan::{Plan, PlannedFault, PlannedWhen, plan};
}

#[doc(hidden)]
pub use crate::deprecated::inject;
#[doc(hidden)]
pub use stampede_chaos_faults::{InjectionContext as Surroundings, InjectionReport as Injected};
