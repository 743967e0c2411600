//! Records of `portals.bin`: the operator's calls about quotas and endpoints, the pages of each
//! portal's feed, and every webhook that arrived. The portals' orders are in the history.

use prost::{Message, Oneof};
use stampede_chaos_proto::admin::{ListQuotasResponse, SetQuotaRequest};
use stampede_chaos_proto::v1::{Event, Position};

/// The portal that floods the cluster.
pub const NOISY: &str = "noisy";

/// These keys of `RunFacts::required_portals` hold settings of the run. All other keys hold
/// minimum counts.
pub const PORTALS: &str = "portals";
pub const FLOOD_MULTIPLE: &str = "flood_multiple";
pub const KEPT_PPM: &str = "kept_ppm";
pub const DELIVERY_MS: &str = "delivery_ms";
pub const SURGE_DELIVERY_MS: &str = "surge_delivery_ms";

/// The name of the portal at this index.
pub fn portal_name(index: u32) -> String {
    format!("portal-{}", index + 1)
}

/// The index of the portal through which a buyer orders. A buyer's number is its session.
pub const fn portal_index(buyer: u32, portals: u32) -> u32 {
    buyer % portals
}

#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    #[prost(oneof = "Seen", tags = "1, 2, 3, 4, 5, 6, 7, 14, 15")]
    pub seen: Option<Seen>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum Seen {
    #[prost(message, tag = "1")]
    QuotaSet(QuotaSet),
    #[prost(message, tag = "2")]
    QuotaList(ListQuotasResponse),
    #[prost(message, tag = "3")]
    Secret(Secret),
    #[prost(message, tag = "4")]
    Delivery(Delivery),
    #[prost(message, tag = "5")]
    Page(PortalFeedPage),
    #[prost(message, tag = "6")]
    Progress(Progress),
    /// Every feed was read to its end after this log index was committed.
    #[prost(uint64, tag = "7")]
    FeedsReadThrough(u64),
    /// The Unix time in milliseconds of a disaster. Earlier records are from the old cluster.
    #[prost(int64, tag = "14")]
    ClusterLost(i64),
    /// The Unix time in milliseconds from which the admin enables the restored endpoints.
    #[prost(int64, tag = "15")]
    HoldEnded(i64),
}

/// A `SetQuota` with its final response. The tool sends `SetQuota` and `ListQuotas` calls one at a
/// time.
#[derive(Clone, PartialEq, Message)]
pub struct QuotaSet {
    #[prost(message, required, tag = "1")]
    pub request: SetQuotaRequest,
    #[prost(message, required, tag = "2")]
    pub position: Position,
    #[prost(bool, tag = "3")]
    pub replayed: bool,
    /// The reason for the refusal, or empty if the call succeeded.
    #[prost(string, tag = "4")]
    pub refusal: String,
}

/// An endpoint's first secret, or the one that a rotation made. It is safe to store, because only
/// this drill uses it.
#[derive(Clone, PartialEq, Message)]
pub struct Secret {
    #[prost(string, tag = "1")]
    pub portal: String,
    #[prost(string, tag = "2")]
    pub secret: String,
    /// The index of the log entry that created the secret.
    #[prost(uint64, tag = "3")]
    pub log_index: u64,
    /// How long webhooks are still signed with the previous secret as well.
    #[prost(int64, tag = "4")]
    pub overlap_ms: i64,
}

/// One request that reached a portal's endpoint.
#[derive(Clone, PartialEq, Message)]
pub struct Delivery {
    #[prost(string, tag = "1")]
    pub portal: String,
    /// This field and the next two hold the headers `webhook-id`, `webhook-timestamp` and
    /// `webhook-signature`.
    #[prost(string, tag = "2")]
    pub id: String,
    #[prost(string, tag = "3")]
    pub timestamp: String,
    #[prost(string, tag = "4")]
    pub signatures: String,
    #[prost(bytes = "vec", tag = "5")]
    pub body: Vec<u8>,
    /// Unix time.
    #[prost(int64, tag = "6")]
    pub received_at_ms: i64,
    #[prost(enumeration = "Reaction", tag = "7")]
    pub reaction: i32,
}

/// What an endpoint did with a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub enum Reaction {
    /// The endpoint kept the connection open, and never responded.
    Silence = 0,
    Accepted = 1,
    Error = 2,
    /// The endpoint closed the connection without a response.
    LostResponse = 3,
    /// The endpoint answered 400, as it does to every event of that type.
    Refused = 4,
}

impl Reaction {
    /// The name under which the verdict counts this reaction.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Silence => "unanswered",
            Self::Accepted => "accepted",
            Self::Error => "errors",
            Self::LostResponse => "lost_responses",
            Self::Refused => "refused",
        }
    }
}

/// A page of a portal's feed that has events. Each page continues the previous one.
#[derive(Clone, PartialEq, Message)]
pub struct PortalFeedPage {
    #[prost(string, tag = "1")]
    pub portal: String,
    #[prost(message, repeated, tag = "2")]
    pub events: Vec<Event>,
}

/// The progress of deliveries to one endpoint, as the cluster reports it at the end of the run.
#[derive(Clone, PartialEq, Message)]
pub struct Progress {
    #[prost(string, tag = "1")]
    pub portal: String,
    #[prost(uint64, tag = "2")]
    pub next_log_index: u64,
    /// The ids of the events in the endpoint's list of failures.
    #[prost(string, repeated, tag = "3")]
    pub failures: Vec<String>,
    /// The event types that the operator chose for the endpoint. Empty means all types.
    #[prost(string, repeated, tag = "4")]
    pub event_types: Vec<String>,
}
