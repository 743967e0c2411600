//! Declarations of the gRPC methods, and their look-up by request path.
//!
//! The access check, load shedding, the call metrics and the REST router all read the one
//! [`table`]. Tests compare the table with the proto files. They also use it to generate the
//! manual's role table, and the list of write methods in the recording rules.

pub mod by_portal;
mod table;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use stampede_consensus::admission::PriorityClass;
use stampede_domain::Role;

/// The table's services, with their methods numbered.
static SERVICES: LazyLock<Vec<(&str, Vec<Method>)>> = LazyLock::new(|| {
    let mut indexes = 0..;
    let numbered = |(service, methods): &table::Service| {
        let methods = methods.iter().zip(&mut indexes);
        (*service, methods.map(|(method, index)| Method { index, ..*method }).collect())
    };
    table::COUNTED.iter().chain(table::UNCOUNTED).map(numbered).collect()
});

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Allowed {
    /// Needs neither TLS nor credentials.
    Anyone,
    /// Needs no credentials, and ignores any.
    Public,
    /// These roles, and `admin`.
    Roles(&'static [Role]),
    /// Only a node's certificate.
    Nodes,
}

impl Allowed {
    #[must_use]
    pub fn includes(self, role: Role) -> bool {
        match self {
            Self::Anyone | Self::Public => true,
            Self::Roles(roles) => role == Role::Admin || roles.contains(&role),
            Self::Nodes => false,
        }
    }
}

/// The ports that callers with a role use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    Client,
    Admin,
}

impl Port {
    /// Returns the port that serves a service. It is `None` for the peer service, and for health
    /// and reflection, which are on both ports.
    pub(crate) fn for_service(service: &str) -> Option<Self> {
        match service.strip_prefix("stampede.")?.split('.').next()? {
            "v1" => Some(Self::Client),
            "admin" | "drill" => Some(Self::Admin),
            _ => None,
        }
    }

    /// If the method in `path` is served on the other port, returns a message that says so.
    pub(crate) fn redirection(self, path: &str) -> Option<String> {
        let (name, default) =
            match Self::for_service(path.strip_prefix('/')?).filter(|port| *port != self)? {
                Self::Client => ("client", 7700),
                Self::Admin => ("admin", 7703),
            };
        let method = find(path)?.name;
        Some(format!(
            "{method} is not on this port: call it on the {name} port, {default} by default"
        ))
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Method {
    /// The position in [`all`], by which a call finds its metrics.
    pub(crate) index: usize,
    pub name: &'static str,
    pub allowed: Allowed,
    pub(crate) streams: Streams,
    /// The method's priority in load shedding. Only methods of the client port have a priority.
    pub kind: Option<CallKind>,
    pub route: Option<Route>,
    /// Whether a node serves this method even while it is too far behind to know of all revoked
    /// credentials.
    pub(crate) is_served_while_behind: bool,
    /// Whether the method concerns no ledger, so that a drill's call is served and counted like any
    /// other.
    pub(crate) is_shared_with_drills: bool,
}

/// Group of calls that share a limit, roughly from last shed to first shed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallKind {
    Confirmation,
    Stamping,
    Read,
    NewOrder,
    Batch,
    Stream,
    /// A payment gateway's webhook notification. It has the priority of a confirmation.
    Webhook,
    /// A check of a stamp that needs no credentials. It is shed first.
    Public,
    /// A request for a payout link. It waits for a gateway, so it does not count towards write
    /// latency.
    PayoutLink,
    /// A sealer's check before a stamping. It has the priority of a stamping, but writes nothing.
    SealingCheck,
}

pub const KINDS: usize = 10;

impl CallKind {
    pub const ALL: [Self; KINDS] = [
        Self::Confirmation,
        Self::Stamping,
        Self::Read,
        Self::NewOrder,
        Self::Batch,
        Self::Stream,
        Self::Webhook,
        Self::Public,
        Self::PayoutLink,
        Self::SealingCheck,
    ];

    /// Returns the priority class under which a shed call is counted. Reads have none. A stream
    /// counts as a batch because its contents are unknown.
    pub fn class(self) -> Option<PriorityClass> {
        match self {
            Self::Confirmation | Self::Webhook => Some(PriorityClass::Confirmation),
            Self::Stamping => Some(PriorityClass::Stamping),
            Self::Read | Self::Public | Self::PayoutLink | Self::SealingCheck => None,
            Self::NewOrder => Some(PriorityClass::NewOrder),
            Self::Batch | Self::Stream => Some(PriorityClass::Batch),
        }
    }

    /// Whether the limits of this kind are divided into fair shares among the callers. Payments are
    /// exempt because they have priority, and public checks because they are few.
    pub fn is_shared(self) -> bool {
        !matches!(self, Self::Confirmation | Self::Webhook | Self::Public)
    }
}

/// The sides of a call that send a stream of messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Streams {
    Neither,
    Server,
    Both,
}

/// The REST form of a method. A `{name}` in the path is the request's field of that name. The other
/// fields are the query parameters of a GET, or the JSON body of a POST.
#[derive(Debug, Clone, Copy)]
pub struct Route {
    pub method: &'static str,
    pub path: &'static str,
    pub output: Output,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Output {
    Json,
    /// The response's field `image`, whose type is in its field `content_type`.
    Image,
}

const fn client(name: &'static str, kind: CallKind, allowed: Allowed) -> Method {
    Method { kind: Some(kind), ..admin(name, allowed) }
}

const fn admin(name: &'static str, allowed: Allowed) -> Method {
    Method {
        index: 0,
        name,
        allowed,
        streams: Streams::Neither,
        kind: None,
        route: None,
        is_served_while_behind: false,
        is_shared_with_drills: false,
    }
}

const fn peer(name: &'static str) -> Method {
    admin(name, Allowed::Nodes)
}

impl Method {
    const fn streams(self, streams: Streams) -> Self {
        Self { streams, ..self }
    }

    /// Lets a node serve this method while it is behind. Use it only for methods that form the
    /// cluster or diagnose the node, and touch no order.
    const fn served_while_behind(self) -> Self {
        Self { is_served_while_behind: true, ..self }
    }

    const fn shared_with_drills(self) -> Self {
        Self { is_shared_with_drills: true, ..self }
    }

    const fn get(self, path: &'static str) -> Self {
        Self { route: Some(Route { method: "GET", path, output: Output::Json }), ..self }
    }

    const fn get_image(self, path: &'static str) -> Self {
        Self { route: Some(Route { method: "GET", path, output: Output::Image }), ..self }
    }

    const fn post(self, path: &'static str) -> Self {
        Self { route: Some(Route { method: "POST", path, output: Output::Json }), ..self }
    }
}

impl Streams {
    /// The value of the metric label `grpc_type`.
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Neither => "unary",
            Self::Server => "server_stream",
            Self::Both => "bidi_stream",
        }
    }
}

/// Returns the method of a request path, `/SERVICE/METHOD`.
pub fn find(path: &str) -> Option<&'static Method> {
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    let (_, methods) = SERVICES.iter().find(|(name, _)| *name == service)?;
    methods.iter().find(|row| row.name == method)
}

/// Returns every method, with its service.
pub fn all() -> impl Iterator<Item = (&'static str, &'static Method)> {
    SERVICES
        .iter()
        .flat_map(|(service, methods)| methods.iter().map(move |method| (*service, method)))
}

/// Returns the methods that have metrics. They are the first of [`all`].
pub(crate) fn counted() -> impl Iterator<Item = (&'static str, &'static Method)> {
    all().take(table::COUNTED.iter().map(|(_, methods)| methods.len()).sum())
}
