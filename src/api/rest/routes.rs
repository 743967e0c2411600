//! REST router: finds the gRPC method behind an HTTP path, by the routes in the table of methods.

use std::sync::Arc;

use hyper::http::uri::PathAndQuery;
use percent_encoding::percent_decode_str;
use prost_reflect::{DescriptorPool, MethodDescriptor};
use stampede_net::methods::{self, Allowed, Method, Output, Route};

/// A route, with the description of its gRPC method.
#[derive(Clone)]
pub(super) struct Operation {
    /// The name of the gRPC method.
    pub(super) name: &'static str,
    /// The OpenAPI `operationId`, which is unique.
    pub(super) id: String,
    pub(super) route: Route,
    /// The route's path. For the JSON form of an image, it has the suffix `.json`.
    pub(super) path: String,
    pub(super) allowed: Allowed,
    pub(super) rpc: MethodDescriptor,
    pub(super) grpc_path: PathAndQuery,
}

impl Operation {
    fn new(service: &str, method: &Method, pool: &DescriptorPool) -> Option<Self> {
        let rpc =
            pool.get_service_by_name(service)?.methods().find(|rpc| rpc.name() == method.name)?;
        let grpc_path = format!("/{service}/{}", method.name).parse().ok()?;
        let name = method.name;
        let route = method.route?;
        let operation = Self {
            name,
            id: name.to_owned(),
            route,
            path: route.path.to_owned(),
            allowed: method.allowed,
            rpc,
            grpc_path,
        };
        let is_complete = operation
            .path_fields()
            .all(|field| operation.rpc.input().get_field_by_name(field).is_some());
        is_complete.then_some(operation)
    }

    /// For a route that returns an image, returns a second operation that gives the whole response
    /// as JSON. It serves clients that can read only JSON.
    fn json_form(&self) -> Option<Self> {
        (self.route.output == Output::Image).then(|| Self {
            id: format!("{}Json", self.id),
            route: Route { output: Output::Json, ..self.route },
            path: format!("{}.json", self.path),
            ..self.clone()
        })
    }

    pub(super) fn path_fields(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.route
            .path
            .split('/')
            .filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'))
    }

    pub(super) fn has_body(&self) -> bool {
        self.route.method == "POST"
    }
}

/// Names and values of the fields in a path.
pub(super) type PathFields = Vec<(String, String)>;

/// Returns the id in a path segment. HTTP clients remove the segments `.` and `..`, so these two
/// ids are written as `~.` and `~..`. No id contains a `~`.
pub fn id_in(segment: &str) -> String {
    let id = percent_decode_str(segment).decode_utf8_lossy();
    id.strip_prefix('~').filter(|dots| [".", ".."].contains(dots)).unwrap_or(&id).to_owned()
}

pub(super) struct Router {
    /// Maps a request's path to its route's path template. Several operations may share a template,
    /// with different HTTP methods.
    paths: matchit::Router<String>,
    operations: Vec<Arc<Operation>>,
}

impl Router {
    /// Returns the router of the services in a proto package.
    pub(super) fn new(package: &str, descriptors: &[u8]) -> Result<Self, String> {
        let pool = DescriptorPool::decode(descriptors).map_err(|error| error.to_string())?;
        let mut router = Self { paths: matchit::Router::new(), operations: Vec::new() };
        for (service, method) in methods::all()
            .filter(|(service, it)| service.starts_with(package) && it.route.is_some())
        {
            let operation = Operation::new(service, method, &pool);
            let operation =
                operation.ok_or_else(|| format!("the route of {} does not fit it", method.name))?;
            operation
                .json_form()
                .into_iter()
                .chain([operation])
                .try_for_each(|operation| router.add(operation))?;
        }
        Ok(router)
    }

    fn add(&mut self, operation: Operation) -> Result<(), String> {
        let method = operation.route.method;
        let path = &operation.path;
        if self.at(path).any(|other| other.route.method == method) {
            return Err(format!("{method} {path} is the route of two methods"));
        }
        if self.at(path).next().is_none() {
            self.paths.insert(path, path.clone()).map_err(|error| error.to_string())?;
        }
        self.operations.push(Arc::new(operation));
        Ok(())
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.operations.iter().map(Arc::as_ref)
    }

    fn at(&self, path: &str) -> impl Iterator<Item = &Arc<Operation>> {
        self.operations.iter().filter(move |operation| operation.path == path)
    }

    /// Returns the operations at a path, one for each HTTP method.
    pub(super) fn find(&self, path: &str) -> Option<(Vec<&Arc<Operation>>, PathFields)> {
        let found = self.paths.at(path).ok()?;
        let decoded = |(name, segment): (&str, &str)| (name.to_owned(), id_in(segment));
        Some((self.at(found.value).collect(), found.params.iter().map(decoded).collect()))
    }
}
