//! The sealer's routes and probes: status codes, content types, headers and the keys of a problem.

use super::{one_node, request, summary};
use crate::harness::until;
use crate::support::contract::{self, Facts};
use crate::support::json;
use crate::workload::Client;
use crate::workload::level_two::documents::{LETTER, Sealer};
use crate::workload::level_two::{self, ACCOUNT};

#[test]
fn released_routes_respond_as_before() {
    let mut client = Client::new(one_node());
    let order = level_two::buy(&mut client, 1, 2);
    let sealer = Sealer::plain(&client.cluster);
    until("the sealer is ready", || {
        request(&sealer.address, "GET", "/readyz", "Accept: */*", "").status == 200
    });
    let mut routes = Facts::new();
    let mut keys = Facts::new();
    for (route, body) in [
        ("/v1/accounts/{account}/documents?preview=true", LETTER),
        ("/v1/accounts/{account}/documents?document_ref=a&page=1&x=25mm&y=1in&width=3cm", LETTER),
        ("/v1/accounts/{account}/documents?page=2", LETTER),
        ("/v1/accounts/{account}/documents?max_bytes=2000", LETTER),
        ("/v1/accounts/{account}/documents", b"not a PDF"),
        ("/v1/orders/{order}/documents?document_ref=b&additional=true", LETTER),
        ("/v1/accounts/{account}/documents?document_ref=c", LETTER),
    ] {
        let path = route.replace("{account}", ACCOUNT).replace("{order}", &order);
        let response =
            request(&sealer.address, "POST", &path, "Content-Type: application/pdf", body);
        routes.insert(format!("POST {route}: {}", summary(&response)));
        let own_headers =
            response.headers.keys().filter(|name| name.as_str().starts_with("stampede-"));
        routes.extend(own_headers.map(|name| format!("POST {route}: header {name}")));
        if !response.json().is_null() {
            keys.extend(json::keys(&format!("POST {route}"), &response.json()));
        }
    }
    for path in ["/docs", "/openapi.json", "/readyz"] {
        let response = request(&sealer.address, "GET", path, "Accept: */*", "");
        routes.insert(format!("GET {path}: {}", summary(&response)));
    }
    for path in ["/livez", "/metrics", "/readyz", "/startupz"] {
        let response = request(&sealer.metrics_address, "GET", path, "Accept: */*", "");
        routes.insert(format!("GET {path}: {}", response.status));
    }
    contract::check("api/sealer-routes.txt", &routes);
    json::check_keys("api/sealer-keys.txt", &keys);
}
