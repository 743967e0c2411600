//! Static pages, embedded in the program: the console on the admin port, and the verification page
//! on the client port.
//!
//! The files hold no data, so they need no credentials. Each page keeps all of its files below its
//! own prefix, so that a reverse proxy can publish `/verify/` alone. `make verify` checks the
//! scripts with `biome.json` and `tsconfig.json` of this folder.

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::{Response, StatusCode};
use tonic::body::Body;

/// Path below this folder, and content.
type File = (&'static str, &'static str);

macro_rules! files {
    ($($path:literal),* $(,)?) => { &[$(($path, include_str!($path))),*] };
}

const SHARED: &[File] =
    files!["shared/base.css", "shared/dom.js", "shared/icon.svg", "shared/time.js"];
const CONSOLE: &[File] = files![
    "console/chart.js",
    "console/cluster/endpoints.js",
    "console/cluster/events.js",
    "console/cluster/health.js",
    "console/cluster/indonesian.js",
    "console/cluster/node.js",
    "console/cluster/overview.js",
    "console/cluster/quotas.js",
    "console/cluster/repairs.js",
    "console/commands.js",
    "console/console.css",
    "console/feed.js",
    "console/format.js",
    "console/indonesian.js",
    "console/ledger/account.js",
    "console/ledger/books.js",
    "console/ledger/csv.js",
    "console/ledger/disputes.js",
    "console/ledger/filters.js",
    "console/ledger/indonesian.js",
    "console/ledger/lists.js",
    "console/ledger/money.js",
    "console/ledger/movements.js",
    "console/ledger/order.js",
    "console/ledger/receipt.js",
    "console/ledger/records.js",
    "console/ledger/refunds.js",
    "console/ledger/sales.js",
    "console/ledger/search.js",
    "console/ledger/standing.js",
    "console/ledger/timeline.js",
    "console/ledger/total.js",
    "console/main.js",
    "console/terms.js",
    "console/text.js",
    "console/widgets.js",
];
const VERIFY: &[File] = files![
    "verify/card.js",
    "verify/check.js",
    "verify/file.js",
    "verify/main.js",
    "verify/text.js",
    "verify/verify.css"
];

pub const HTML: &str = "text/html; charset=utf-8";
/// Trusted Types without a policy make the browser refuse every API that parses a string as markup.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                                       img-src 'self'; connect-src 'self'; base-uri 'none'; \
                                       form-action 'none'; frame-ancestors 'none'; \
                                       require-trusted-types-for 'script'; trusted-types 'none'";
const PROTECTIONS: [(HeaderName, &str); 3] = [
    (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
    (header::X_FRAME_OPTIONS, "DENY"),
    (header::REFERRER_POLICY, "no-referrer"),
];

pub fn admin_port_page(path: &str) -> Option<Response<Body>> {
    match path {
        "/" | "/console" => Some(redirect("/console/")),
        "/console/" => Some(protected(HTML, include_str!("console/index.html"))),
        _ => asset(path.strip_prefix("/console/assets/")?, CONSOLE),
    }
}

/// Returns the verification page or one of its assets. Apart from `assets/` and `api/`, any text
/// after `/verify/` is a serial code, which the page reads from its own URL.
pub fn client_port_page(path: &str) -> Option<Response<Body>> {
    if path == "/verify" {
        return Some(redirect("/verify/"));
    }
    match path.strip_prefix("/verify/")?.split_once('/') {
        Some(("assets", name)) => asset(name, VERIFY),
        Some(("api", _)) => None,
        _ => Some(protected(HTML, include_str!("verify/index.html"))),
    }
}

fn asset(name: &str, own: &[File]) -> Option<Response<Body>> {
    let (_, content) = own.iter().chain(SHARED).find(|(path, _)| *path == name)?;
    let content_type = match name.rsplit_once('.')?.1 {
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => return None,
    };
    Some(protected(content_type, *content))
}

/// Returns a response that no cache keeps and no browser takes for another type.
pub fn response(content_type: &str, body: Bytes) -> Response<Body> {
    let mut response = Response::new(Body::new(Full::new(body)));
    let headers = response.headers_mut();
    headers.insert(
        header::CONTENT_TYPE,
        content_type.parse().expect("our own content types are valid header values"),
    );
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

pub fn protected(content_type: &str, content: impl Into<Bytes>) -> Response<Body> {
    let mut page = response(content_type, content.into());
    page.headers_mut()
        .extend(PROTECTIONS.map(|(name, value)| (name, HeaderValue::from_static(value))));
    page
}

pub fn redirect(to: &'static str) -> Response<Body> {
    let mut redirect = protected(HTML, "");
    *redirect.status_mut() = StatusCode::FOUND;
    redirect.headers_mut().insert(header::LOCATION, HeaderValue::from_static(to));
    redirect
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_port_serves_only_its_own_page() {
        for (name, _) in CONSOLE {
            assert!(admin_port_page(&format!("/console/assets/{name}")).is_some(), "{name}");
            assert!(client_port_page(&format!("/verify/assets/{name}")).is_none(), "{name}");
        }
        for path in [
            "/",
            "/console/",
            "/verifyx",
            "/verify/api/",
            "/verify/assets/../../console/",
            "/verify/assets/biome.json",
        ] {
            assert!(client_port_page(path).is_none(), "{path}");
        }
        assert!(admin_port_page("/verify/").is_none());
        assert!(admin_port_page("/console/api/none").is_none());
    }

    #[test]
    fn every_response_forbids_framing_referrers_and_foreign_content() {
        let pages = ["/", "/console/", "/console/assets/shared/icon.svg"].map(admin_port_page);
        for page in
            pages.into_iter().chain(["/verify", "/verify/", "/verify/a/b"].map(client_port_page))
        {
            let headers = page.unwrap().into_parts().0.headers;
            let policy = headers["content-security-policy"].to_str().unwrap();
            assert!(policy.starts_with("default-src 'none'; "), "{policy}");
            let others = ["x-frame-options", "referrer-policy", "x-content-type-options"]
                .map(|name| &headers[name]);
            assert_eq!(others, ["DENY", "no-referrer", "nosniff"]);
        }
    }
}
