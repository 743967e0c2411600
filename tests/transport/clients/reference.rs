//! The OpenAPI document as its readers see it, and the reference page that is rendered from it.

use serde_json::Value;

use super::get;
use crate::support::start;

fn members(object: &Value) -> impl Iterator<Item = &Value> {
    object.as_object().unwrap().values()
}

#[tokio::test]
async fn every_operation_is_described_in_http_terms_and_is_on_the_page() {
    let node = start().await;
    let document = get(&node, "/openapi.json").await.ok();
    let page = get(&node, "/docs").await;
    let html = String::from_utf8_lossy(&page.body);
    for operation in members(&document["paths"]).flat_map(members) {
        let id = operation["operationId"].as_str().unwrap();
        assert!(
            operation["tags"][0].is_string() && operation["summary"].is_string(),
            "{id} needs a row in `TOPICS`"
        );
        assert!(html.contains(&format!("<section id=\"{id}\">")), "{id}");
    }
    let text = document.to_string();
    for term in [
        "ALREADY_EXISTS",
        "FAILED_PRECONDITION",
        "NOT_FOUND",
        "RESOURCE_EXHAUSTED",
        "ABORTED",
        "NEEDS_DESTINATION",
        "32 bytes",
    ] {
        assert!(!text.contains(term), "{term}");
    }
    let refusals = document["paths"]["/v1/orders"]["post"]["description"].as_str().unwrap();
    for row in [
        "\n- 409 `ORDER_ID_REUSED`: The id",
        "\n- 404 `SERIES_UNKNOWN`: No",
        "\n- 429 `ACCOUNT_QUOTA_EXCEEDED`: The",
    ] {
        assert!(refusals.contains(row), "{refusals}");
    }
    assert!(html.contains("<section id=\"ReceiveEvent\">"), "the webhook is missing");
    for link in html.split("href=\"").skip(1).map(|rest| rest.split('"').next().unwrap()) {
        match link.strip_prefix('#') {
            Some(id) => assert_eq!(html.matches(&format!(" id=\"{id}\"")).count(), 1, "{link}"),
            None => assert_eq!(get(&node, link).await.status, 200, "{link}"),
        }
    }
    assert!(
        page.headers["content-security-policy"].to_str().unwrap().starts_with("default-src 'none'")
    );
    assert_eq!(get(&node, "/").await.headers["location"], "/docs");
    node.stop().await;
}
