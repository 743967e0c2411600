//! REST and JSON, as a transcoder in front of the gRPC services.
//!
//! A request becomes a call of the gRPC method that its route names, and then takes the same path
//! as any other call: access check, load shedding, validation and the ledger. So no rule is
//! implemented here. The protobuf descriptors drive both the JSON mapping and the OpenAPI document.

pub mod discard;
pub mod envelope;
mod from_json;
mod json_check;
pub mod openapi;
pub mod problem;
mod request;
mod routes;
pub(crate) mod to_json;

use std::convert::Infallible;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use envelope::Envelope;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::header::CONTENT_TYPE;
use hyper::{Method, Request, Response, StatusCode, Version};
use openapi::Reference;
use problem::Problem;
pub use routes::id_in;
use routes::{Operation, Router};
use stampede_net::connection::listener::Listener;
use stampede_net::connection::request_log::LogIndex;
use stampede_net::errors::{Failure, Reason};
use stampede_net::methods::Output;
use stampede_net::metrics::CallMetrics;
use stampede_net::security::{Acceptor, Access, Remote, TlsMode};
use stampede_proto as proto;
use stampede_web::response;
use tonic::body::Body;
use tonic::codegen::StdError;
use tonic::{Code, Status};

use crate::admission::body_limit::PREFIX_BYTES;
use crate::limits;

pub const JSON: &str = "application/json";
const OPENAPI_PATH: &str = "/openapi.json";

/// Returns the page or static file at a path, if there is one.
type Pages = Box<dyn Fn(&str) -> Option<Response<Body>> + Send + Sync>;

/// The HTTP routes and pages of one port.
pub struct Rest {
    router: Arc<Router>,
    pages: Pages,
    access: Access,
    requires_tls: bool,
    /// Set on the client port, whose orders and payments are counted.
    calls: Option<Arc<CallMetrics>>,
}

/// Returns whether a request is a gRPC call. The content type matters: a form on another site could
/// otherwise make a browser call a method with its user's client certificate.
pub fn is_grpc<B>(request: &Request<B>) -> bool {
    request.version() == Version::HTTP_2
        && request
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

impl Rest {
    /// # Errors
    /// A route does not match the descriptors.
    pub(crate) fn for_client_port(
        listener: &Listener,
        calls: Arc<CallMetrics>,
    ) -> Result<Self, String> {
        let router = Arc::new(Router::new("stampede.v1", proto::CLIENT_DESCRIPTORS)?);
        let described = router.clone();
        let reference = LazyLock::new(move || Reference::for_router(&described));
        let pages =
            move |path: &str| stampede_web::client_port_page(path).or_else(|| reference.at(path));
        Ok(Self { calls: Some(calls), ..Self::new(listener, router, Box::new(pages)) })
    }

    /// # Errors
    /// A route does not match the descriptors.
    pub fn for_admin_port(listener: &Listener) -> Result<Self, String> {
        let router = Router::new("stampede.admin.v1", proto::OPERATOR_DESCRIPTORS)?;
        Ok(Self::new(listener, Arc::new(router), Box::new(stampede_web::admin_port_page)))
    }

    fn new(listener: &Listener, router: Arc<Router>, pages: Pages) -> Self {
        let requires_tls =
            matches!(&listener.acceptor, Acceptor::Node(tls, ..) if tls.mode == TlsMode::Require);
        Self { router, pages, access: listener.access.clone(), requires_tls, calls: None }
    }

    /// Responds to a request. `call` makes a gRPC call, whose body is still to be decoded.
    pub fn respond<B, F>(
        &self,
        request: Request<B>,
        remote: &Remote,
        call: impl FnOnce(Request<Body>) -> F,
    ) -> BoxFuture<'static, Response<Body>>
    where
        B: hyper::body::Body<Data = Bytes, Error: Into<StdError>> + Send + 'static,
        F: Future<Output = Result<Response<Body>, Infallible>> + Send + 'static,
    {
        let is_head = request.method() == Method::HEAD;
        let mut envelope = Envelope::new(&request, remote, self.requires_tls);
        let (request, unread) =
            discard::rest_of_body_on_drop(request, limits::HTTP1_DISCARD_TIMEOUT);
        let dispatched = self.dispatch(request, remote, &mut envelope, call);

        async move {
            let responded = match dispatched {
                Ok(Dispatch::Page(page)) => Ok(page),
                Ok(Dispatch::Call(operation, called)) => {
                    let called = envelope.trace.spans().scope(called);
                    called.then(|Ok(response)| transcode(&operation, response)).await
                }
                Err(problem) => Err(problem),
            };

            // Wait for the rest of the body only after a final refusal. A call that was shed or
            // timed out is answered at once, so that the client can retry.
            if responded.as_ref().is_err_and(Problem::is_refusal) {
                unread.discard().await;
            }

            let response = envelope.close(responded);
            if is_head { response.map(|_| Body::empty()) } else { response }
        }
        .boxed()
    }

    fn dispatch<F>(
        &self,
        mut request: Request<Body>,
        remote: &Remote,
        envelope: &mut Envelope,
        call: impl FnOnce(Request<Body>) -> F,
    ) -> Result<Dispatch<F>, Problem> {
        let is_head = request.method() == Method::HEAD;
        let method = if is_head { Method::GET } else { request.method().clone() };
        let found = self.router.find(request.uri().path());
        let operation = found.as_ref().and_then(|(operations, _)| {
            operations.iter().copied().find(|operation| operation.route.method == method.as_str())
        });

        // Do this before any check, so that an order is counted whatever it fails for.
        if let (Some(operation), Some((_, path_fields))) = (operation, &found) {
            envelope.name(operation.name);
            if let Some(calls) = &self.calls {
                envelope.trace.follow_call(&mut request, calls);
                request::note_path(envelope.trace.notes(), path_fields);
            }
        }
        envelope::check_host(&request)?;
        self.access.check_encryption(remote)?;

        let path = request.uri().path();
        let Some((operations, path_fields)) = found else {
            let page = (self.pages)(path).ok_or_else(|| unknown_route(path))?;
            envelope.name("GetPage");
            return if method == Method::GET {
                Ok(Dispatch::Page(page))
            } else {
                Err(Problem::wrong_method(&["GET"]))
            };
        };

        let Some(operation) = operation else {
            let allowed: Vec<_> =
                operations.iter().map(|operation| operation.route.method).collect();
            return Err(Problem::wrong_method(&allowed));
        };

        let request = request::to_call(operation, path_fields, request)?;
        Ok(Dispatch::Call(operation.clone(), call(request)))
    }
}

fn unknown_route(path: &str) -> Problem {
    let is_sealer_route = matches!(
        path.split('/').collect::<Vec<_>>()[..],
        ["", "v1", "accounts" | "orders", _, "documents"]
    );
    let message = if is_sealer_route {
        request::NO_DOCUMENTS.to_owned()
    } else if path.starts_with("/console") {
        "no such route: the console is at /console/ on the admin port".to_owned()
    } else {
        format!("no such route: /docs and {OPENAPI_PATH} on the client port list them")
    };
    Problem::unsupported(StatusCode::NOT_FOUND, message)
}

enum Dispatch<F> {
    Page(Response<Body>),
    Call(Arc<Operation>, F),
}

/// Converts the response of a unary gRPC call.
async fn transcode(
    operation: &Operation,
    answer: Response<Body>,
) -> Result<Response<Body>, Problem> {
    let (head, body) = answer.into_parts();
    let body = body.collect().await?;
    let status =
        Status::from_header_map(body.trailers().unwrap_or(&head.headers)).ok_or_else(unreadable)?;
    if status.code() != Code::Ok {
        return Err(status.into());
    }

    let body = body.to_bytes();
    let output = operation.rpc.output();
    let message = to_json::Json(&output, body.get(PREFIX_BYTES..).ok_or_else(unreadable)?);

    if operation.route.output == Output::Image {
        let kind =
            to_json::bytes_of(&message, "content_type").and_then(|kind| str::from_utf8(kind).ok());
        let found = kind.zip(to_json::bytes_of(&message, "image"));
        return found
            .map(|(kind, image)| response(kind, body.slice_ref(image)))
            .ok_or_else(|| unreadable().into());
    }

    let mut json = serde_json::to_vec(&message).map_err(|_| unreadable())?;
    json.push(b'\n');
    let mut response = response(JSON, json.into());
    if let Some(index) = head.extensions.get::<LogIndex>() {
        response.extensions_mut().insert(*index);
    }
    Ok(response)
}

fn unreadable() -> Failure {
    Failure::new(Reason::OutcomeUnknown, "failed to convert the response to JSON")
}
