//! Requests to a metrics port, for its metrics or its readiness.

use stampede_test_support::http::Request;

/// Returns the body of the response if its status is 200.
pub async fn get(address: &str, path: &str) -> Option<String> {
    let reply = Request::get(address, path).send_async().await.ok()?;
    (reply.status == 200).then(|| reply.text())
}
