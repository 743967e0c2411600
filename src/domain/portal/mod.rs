//! Portals: their names, their quotas of unpaid stamps, and their webhook endpoints.

pub(crate) mod command;
pub(crate) mod endpoint;
pub(crate) mod name;
pub(crate) mod quota;

pub(crate) use command::{DeliveryReport, EndpointChange, PortalCommand};
pub(crate) use endpoint::{
    DeliveryProblem, DeliveryProgress, Endpoint, EndpointState, EndpointTarget, FailedDelivery,
    FeedPosition, SecretSeed,
};
pub(crate) use name::PortalName;
pub(crate) use quota::{Limit, Quota, QuotaHolder, QuotaSetting, QuotaTerms};
