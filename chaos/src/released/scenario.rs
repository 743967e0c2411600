//! The released paths below `stampede_chaos::scenario`.

pub use stampede_chaos_scenario::{
    Alerts, Arrivals, BackEnd, Bulk, Clients, Cluster, CrashPoint, Disaster, DisasterKind,
    ExclusionGroup, FailureOf2024, FaultAt, FaultEffect, FaultKind, FaultWhen, Faults, FaultsWhen,
    Guards, Limit, Measure, MoneyAtRisk, Network, Packets, Parameters, Phases, Policy,
    RandomFaults, Rate, RealTraffic, Required, Scenario, Series, Share, Shares, Size, Span, State,
    Threshold, TimeBounds, Traffic,
};

/// The name and text of each scenario that release 0.4.0 had built in. The length is part of the
/// released type, so later scenarios are left out. [`Scenario::load`] finds those too.
pub const BUILT_IN: [(&str, &str); 56] = {
    let mut released = [("", ""); 56];
    let mut count = 0;
    let mut rest = stampede_chaos_scenario::BUILT_IN.as_slice();

    while let [(name, text), others @ ..] = rest {
        if !matches!(name.as_bytes(), b"front-door" | b"grey-failures" | b"replace-interrupted") {
            assert!(count < released.len(), "add the new scenario's name to the line above");
            released[count] = (*name, *text);
            count += 1;
        }
        rest = others;
    }

    assert!(count == released.len(), "a released scenario is missing");
    released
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
