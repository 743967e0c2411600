//! The released paths below `stampede_chaos::client`.

pub use stampede_chaos_client::{
    Call, CallResult, Channel, Client, ExtraRecord, Gateway, GatewaySecrets, NodeAddress,
    ReversedCharge, Transport, consistency, outcome_of_status,
};

#[doc(hidden)]
pub use stampede_chaos_client::{CallResult as Answer, ExtraRecord as Beside, Transport as Way};
