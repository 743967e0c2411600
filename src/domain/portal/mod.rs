//! Portals: their names, their quotas of unpaid stamps, and their webhook endpoints.

pub mod command;
pub mod endpoint;
pub mod name;
pub mod quota;

pub use command::{DeliveryReport, EndpointChange, PortalCommand};
pub use endpoint::{
    DeliveryProblem, DeliveryProgress, Endpoint, EndpointState, EndpointTarget, FailedDelivery,
    FailureRange, FeedPosition, SecretSeed,
};
pub use name::PortalName;
pub use quota::{Limit, Quota, QuotaHolder, QuotaSetting, QuotaTerms};
