//! The released paths below `stampede_chaos::provider`.

pub use stampede_chaos_traffic::provider::{Provider, ProviderFault, ProviderFault as Trouble};
