//! Route tables: the gRPC method behind each HTTP method and path.
//!
//! A `{name}` in a path is the request's field of that name. The other fields are the query
//! parameters of a GET, or the JSON body of a POST.

use std::sync::Arc;

use hyper::http::uri::PathAndQuery;
use percent_encoding::percent_decode_str;
use prost_reflect::{DescriptorPool, MethodDescriptor};

pub(super) const CLIENT: &[Route] = &[
    post("/v1/orders", "stampede.v1.IssuanceService/PlaceOrder"),
    get("/v1/orders/{order_id}", "stampede.v1.IssuanceService/GetOrder"),
    post("/v1/orders/{order_id}/cancel", "stampede.v1.IssuanceService/CancelOrder"),
    post("/v1/orders/{order_id}/void", "stampede.v1.IssuanceService/VoidOrder"),
    post("/v1/orders/{order_id}/stamps", "stampede.v1.IssuanceService/StampDocument"),
    post("/v1/payments", "stampede.v1.IssuanceService/RecordPayment"),
    get("/v1/payments/{gateway}/{payment_id}", "stampede.v1.IssuanceService/GetPayment"),
    post("/v1/batches", "stampede.v1.IssuanceService/SubmitBatch"),
    get("/v1/accounts/{account_id}/orders", "stampede.v1.IssuanceService/ListAccountOrders"),
    get("/v1/accounts/{account_id}/balance", "stampede.v1.IssuanceService/GetBalance"),
    post("/v1/accounts/{account_id}/stamps", "stampede.v1.IssuanceService/StampFromAccount"),
    get("/v1/stock", "stampede.v1.IssuanceService/GetStock"),
    get("/v1/stamps/{code}", "stampede.v1.IssuanceService/VerifySerial"),
    Route { output: Output::Image, ..get("/v1/stamps/{code}/qr", "stampede.v1.StampService/GetStampQr") },
    get("/verify/api/{code}", "stampede.v1.StampService/CheckStamp"),
];

/// The console's routes. It is read-only, so all are GETs.
pub(super) const ADMIN: &[Route] = &[
    get("/console/api/cluster", "stampede.admin.v1.ConsoleService/GetCluster"),
    get("/console/api/money", "stampede.admin.v1.ConsoleService/GetMoney"),
    get("/console/api/search", "stampede.admin.v1.ConsoleService/Search"),
];

#[derive(Debug, Clone, Copy)]
pub(super) struct Route {
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    /// `SERVICE/METHOD`
    pub(super) rpc: &'static str,
    pub(super) output: Output,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Output {
    Json,
    /// The response's field `image`, whose type is in its field `content_type`.
    Image,
}

const fn get(path: &'static str, rpc: &'static str) -> Route {
    Route { method: "GET", path, rpc, output: Output::Json }
}

const fn post(path: &'static str, rpc: &'static str) -> Route {
    Route { method: "POST", ..get(path, rpc) }
}

/// A route, with the description of its gRPC method.
pub(super) struct Operation {
    pub(super) route: Route,
    pub(super) rpc: MethodDescriptor,
    pub(super) grpc_path: PathAndQuery,
}

impl Operation {
    fn new(route: Route, pool: &DescriptorPool) -> Option<Self> {
        let (service, method) = route.rpc.split_once('/')?;
        let rpc = pool.get_service_by_name(service)?.methods().find(|rpc| rpc.name() == method)?;
        let operation = Self { route, rpc, grpc_path: format!("/{}", route.rpc).parse().ok()? };
        let is_complete = operation.path_fields().all(|field| operation.rpc.input().get_field_by_name(field).is_some());
        is_complete.then_some(operation)
    }

    pub(super) fn path_fields(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.route.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'))
    }

    pub(super) fn has_body(&self) -> bool {
        self.route.method == "POST"
    }
}

/// Names and values of the fields in a path.
pub(super) type PathFields = Vec<(String, String)>;

pub(super) struct Router {
    paths: matchit::Router<Arc<Operation>>,
    operations: Vec<Arc<Operation>>,
}

impl Router {
    pub(super) fn new(routes: &[Route], descriptors: &[u8]) -> Result<Self, String> {
        let pool = DescriptorPool::decode(descriptors).map_err(|error| error.to_string())?;
        let mut router = Self { paths: matchit::Router::new(), operations: Vec::new() };
        for route in routes {
            let operation =
                Operation::new(*route, &pool).ok_or_else(|| format!("{} does not fit {}", route.path, route.rpc))?;
            let operation = Arc::new(operation);
            router.paths.insert(route.path, operation.clone()).map_err(|error| error.to_string())?;
            router.operations.push(operation);
        }
        Ok(router)
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.operations.iter().map(Arc::as_ref)
    }

    pub(super) fn find(&self, path: &str) -> Option<(Arc<Operation>, PathFields)> {
        let found = self.paths.at(path).ok()?;
        let decoded =
            |(name, value): (&str, &str)| (name.to_owned(), percent_decode_str(value).decode_utf8_lossy().into_owned());
        Some((found.value.clone(), found.params.iter().map(decoded).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto;

    #[test]
    fn every_unary_method_of_the_client_port_has_a_route() {
        let router = Router::new(CLIENT, proto::CLIENT_DESCRIPTORS).unwrap();
        let pool = DescriptorPool::decode(proto::CLIENT_DESCRIPTORS).unwrap();
        for service in pool.services() {
            for rpc in service.methods().filter(|rpc| !rpc.is_client_streaming() && !rpc.is_server_streaming()) {
                assert!(router.operations().any(|known| known.rpc.full_name() == rpc.full_name()), "{}", rpc.full_name());
            }
        }
    }

    #[test]
    fn admin_routes_only_read() {
        assert!(Router::new(ADMIN, proto::OPERATOR_DESCRIPTORS).unwrap().operations().all(|known| !known.has_body()));
    }
}
