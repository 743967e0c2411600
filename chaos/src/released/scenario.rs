//! The released paths below `stampede_chaos::scenario`.

pub use stampede_chaos_scenario::{
    Alerts, Arrivals, BUILT_IN, BackEnd, Bulk, Clients, Cluster, CrashPoint, Disaster,
    DisasterKind, ExclusionGroup, FailureOf2024, FaultAt, FaultEffect, FaultKind, FaultWhen,
    Faults, FaultsWhen, Guards, Limit, Measure, MoneyAtRisk, Network, Packets, Parameters, Phases,
    Policy, RandomFaults, Rate, RealTraffic, Required, Scenario, Series, Share, Shares, Size, Span,
    State, Threshold, TimeBounds, Traffic,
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
