//! The released paths below `stampede_chaos::traffic`.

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
