//! The OpenAPI document as its readers see it, and the reference page that is rendered from it.

use serde_json::{Map, Value, json};

use super::{buy, get, order_id, post};
use crate::support::{start, start_with_series};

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
    for route in ["/v1/accounts/{account_id}/documents", "/v1/orders/{order_id}/documents"] {
        assert_eq!(document["paths"][route]["post"]["servers"][0]["url"], "https://{sealer}");
    }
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

#[tokio::test]
async fn both_paths_serve_one_document_whose_responses_have_open_enums() {
    let node = start().await;
    let document = get(&node, "/v1/openapi.json").await.ok();
    assert_eq!(document, get(&node, "/openapi.json").await.ok());
    assert_eq!(
        document["components"]["schemas"]["Order"]["properties"]["state"]["anyOf"],
        json!([{ "$ref": "#/components/schemas/OrderState" }, { "type": "string" }])
    );
    node.stop().await;
}

#[tokio::test]
async fn field_is_required_only_if_a_request_without_it_is_refused() {
    let node = start_with_series().await;
    let code = buy(&node, 1).await;
    let document = get(&node, "/openapi.json").await.ok();
    let mut checked = Vec::new();
    for (route, methods) in document["paths"].as_object().unwrap() {
        let mut schema = &methods["post"]["requestBody"]["content"]["application/json"]["schema"];
        if let Some(reference) = schema["$ref"].as_str() {
            schema = document.pointer(&reference[1..]).unwrap();
        }
        let Some(required) = schema["required"].as_array() else { continue };
        let path = route
            .replace("{order_id}", &order_id(1))
            .replace("{account_id}", "shop.buyer")
            .replace("{code}", &code)
            .replace("{gateway}", "manual")
            .replace("{payment_id}", "p-1");
        for missing in required {
            let mut body = Map::new();
            for name in required.iter().filter(|name| *name != missing).filter_map(Value::as_str) {
                body.insert(name.to_owned(), schema["properties"][name]["examples"][0].clone());
            }
            let refused = post(&node, &path, &Value::Object(body)).await;
            assert_eq!(refused.problem(400, "INVALID_FIELD", "none")["field"], *missing, "{route}");
            checked.push(missing.clone());
        }
    }
    assert!(checked.contains(&json!("recovery_receipt")), "{checked:?}");
    node.stop().await;
}
