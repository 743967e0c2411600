//! File of saved notifications, in the shapes in which people save JSON.
//!
//! It holds tokens and personal data, so no error quotes it.

use bytes::Bytes;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::http::uri::PathAndQuery;
use serde_json::{Deserializer, Value};
use stampede_domain::OrderId;
use stampede_domain::limits::GATEWAY_CHARS_MAX;

use crate::gateway::{SnapService, Source, parse_extended_order, parse_own_order};
use crate::limits::REPLAY_NOTIFICATION_BYTES_MAX;

/// Headers that describe the original connection rather than the notification.
const CONNECTION_HEADERS: [HeaderName; 5] = [
    header::HOST,
    header::CONNECTION,
    header::CONTENT_LENGTH,
    header::TRANSFER_ENCODING,
    header::EXPECT,
];

/// Where the formats of Midtrans and of Xendit's payments have the merchant's id.
const MERCHANT_ID_POINTERS: [&str; 6] = [
    "/order_id",
    "/originalPartnerReferenceNo",
    "/trxId",
    "/data/reference_id",
    "/qr_code/external_id",
    "/external_id",
];
/// Prefixes of Xendit's events about a payment. In any other event, such as a refund, the
/// merchant's id may be that of the event itself.
const PAYMENT_EVENTS: [&str; 5] =
    ["payment.", "payment_session.", "ewallet.capture", "ewallet.payment", "qr.payment"];

/// Validated notification, ready to be sent to any node.
#[derive(Debug, PartialEq)]
pub struct Notification {
    /// The line on which it starts.
    pub line: usize,
    pub gateway: String,
    pub path: PathAndQuery,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Notification {
    /// Returns the order that the notification concerns, or `None` if its body does not clearly
    /// name one. A dispute, for example, names only its payment.
    pub fn order(&self) -> Option<OrderId> {
        let body: Value = serde_json::from_slice(&self.body).ok()?;
        if let Some(event) = body["event"].as_str()
            && !PAYMENT_EVENTS.iter().any(|prefix| event.starts_with(prefix))
        {
            return None;
        }

        let mut orders = MERCHANT_ID_POINTERS
            .iter()
            .filter_map(|pointer| body.pointer(pointer)?.as_str())
            .map(|id| parse_own_order(id).or_else(|| parse_extended_order(id)));
        let first = orders.next()?;
        first.filter(|_| orders.all(|other| other == first))
    }
}

/// Reads one value after another. Brackets and commas between them are skipped, so lines, arrays
/// and files that were joined all work. Brackets must pair up, or a part of the file is missing.
///
/// # Errors
/// The line on which an invalid notification starts, and what is wrong with it.
pub fn parse(mut text: &str) -> Result<Vec<Notification>, (usize, &'static str)> {
    let mut notifications = Vec::new();
    let mut line = 1;
    let mut open_arrays = 0_usize;
    loop {
        let rest =
            text.trim_start_matches(|c: char| c.is_whitespace() || "[],\u{feff}".contains(c));
        for skipped in text[..text.len() - rest.len()].chars() {
            match skipped {
                '\n' => line += 1,
                '[' => open_arrays += 1,
                ']' if open_arrays == 0 => {
                    return Err((line, "it ends an array that has no start"));
                }
                ']' => open_arrays -= 1,
                _ => {}
            }
        }
        if rest.is_empty() && open_arrays > 0 {
            return Err((line, "the file ends in the middle of an array"));
        }

        let within_limit = &rest.as_bytes()[..rest.len().min(REPLAY_NOTIFICATION_BYTES_MAX)];
        let mut values = Deserializer::from_slice(within_limit).into_iter::<Value>();
        let Some(value) = values.next() else { return Ok(notifications) };
        let value = value.map_err(|error| match error.is_eof() {
            true if within_limit.len() < rest.len() => (line, "it has more than 1 MiB"),
            true => (line, "the file ends in the middle of it"),
            false => (line, "it is not JSON, or is nested too deeply"),
        })?;
        notifications.push(notification(line, value).map_err(|why| (line, why))?);
        let (read, unread) = rest.split_at(values.byte_offset());
        line += read.matches('\n').count();
        text = unread;
    }
}

fn notification(line: usize, saved: Value) -> Result<Notification, &'static str> {
    // `jq` without `-r` writes a stored line as a string.
    let saved =
        saved.as_str().and_then(|quoted| serde_json::from_str(quoted).ok()).unwrap_or(saved);
    let gateway = saved
        .get("gateway")
        .and_then(Value::as_str)
        .ok_or("it is not an object with the keys gateway and body")?;
    let gateway = crate::trim(gateway).to_ascii_lowercase();
    let is_name = gateway.len() <= GATEWAY_CHARS_MAX
        && gateway.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    let path = format!("/v1/webhooks/{gateway}")
        .parse()
        .ok()
        .filter(|_| is_name)
        .ok_or("its gateway is not a name such as xendit")?;
    let headers = headers(&saved["headers"])?;
    let snap_path = snap_path(&gateway, &saved, &headers)?;
    let body = match saved.get("body") {
        Some(Value::String(body)) => body.clone(),
        Some(Value::Object(_)) if snap_path.is_some() => {
            return Err("its body is signed, so it must be the original string");
        }
        // Only SNAP signs the exact bytes of the body. Any other body can be serialized again.
        Some(parsed @ Value::Object(_)) => parsed.to_string(),
        _ => return Err("its body is missing, or is neither a string nor an object"),
    };
    Ok(Notification { line, gateway, path: snap_path.unwrap_or(path), headers, body: body.into() })
}

/// Returns the path of a SNAP notification, which its signature covers. Any other path is ignored.
fn snap_path(
    gateway: &str,
    saved: &Value,
    headers: &HeaderMap,
) -> Result<Option<PathAndQuery>, &'static str> {
    if gateway != Source::Midtrans.name() || !headers.contains_key(SnapService::SIGNATURE_HEADER) {
        return Ok(None);
    }
    let given = saved.get("path").and_then(Value::as_str).map(crate::trim);
    let known = SnapService::PATHS.into_iter().find(|(path, _)| Some(*path) == given);
    let (path, _) = known.ok_or(
        "it has X-SIGNATURE, so its path must be that of SNAP, such as /v1.0/debit/notify",
    )?;
    Ok(Some(PathAndQuery::from_static(path)))
}

fn headers(saved: &Value) -> Result<HeaderMap, &'static str> {
    let mut headers = HeaderMap::from_iter([(
        header::CONTENT_TYPE,
        HeaderValue::from_static("application/json"),
    )]);
    if !saved.is_object() && !saved.is_null() {
        return Err("its headers are not an object");
    }
    for (name, value) in saved.as_object().into_iter().flatten() {
        let name = HeaderName::from_bytes(name.as_bytes())
            .map_err(|_| "one of its headers has an invalid name")?;
        // Go, PHP and Java save each value in a list.
        let text = match value.get(0).unwrap_or(value) {
            Value::String(text) => text.trim().to_owned(),
            other => other.to_string(),
        };
        if !CONNECTION_HEADERS.contains(&name) {
            let value = HeaderValue::from_str(&text)
                .map_err(|_| "one of its headers has an invalid value")?;
            headers.try_insert(name, value).map_err(|_| "it has too many headers")?;
        }
    }
    Ok(headers)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use stampede_testkit::fuzz;

    use super::*;

    const TOKEN: &str = "hush-hush";

    fn saved() -> Value {
        json!({"gateway": "xendit", "headers": {"x-callback-token": TOKEN}, "body": r#"{"amount":20000}"#})
    }

    #[test]
    fn every_shape_gives_the_same_notifications() {
        let one = saved();
        let clean = parse(&saved().to_string()).unwrap().remove(0);
        let logged = json!({
            "at": "noon", "gateway": "Xendit", "body": {"amount": 20_000},
            "headers": {"X-Callback-Token": [TOKEN], "Content-Length": 3},
        });
        for (text, lines) in [
            (format!("{one}\r\n\r\n\u{feff}{one}\r\n"), [1, 3]),
            (json!([one, one]).to_string(), [1, 1]),
            (format!("{:#}", json!([one, one])), [2, 9]),
            (format!("{one:#}\n{one},\n"), [1, 8]),
            (format!("{}\n{logged}", json!(one.to_string())), [1, 2]),
        ] {
            let read = parse(&text).unwrap();
            assert_eq!(read.iter().map(|it| it.line).collect::<Vec<_>>(), lines, "{text}");
            assert!(read.into_iter().all(|it| Notification { line: 1, ..it } == clean), "{text}");
        }
    }

    #[test]
    fn error_names_the_line_and_the_cause() {
        let with = |key: &str, value: Value| {
            let mut saved = saved();
            saved[key] = value;
            saved.to_string()
        };
        for (second, cause) in [
            (saved().to_string()[..40].to_owned(), "ends in the middle"),
            ("[".to_owned(), "middle of an array"),
            (format!("[{},", saved()), "middle of an array"),
            (format!("[{},[{}]", saved(), saved()), "middle of an array"),
            (format!("{}]", saved()), "has no start"),
            (format!("token={TOKEN}"), "not JSON"),
            (r#"{"a":"#.repeat(100_000), "nested too deeply"),
            (json!({"id": "inv-1", "status": "PAID"}).to_string(), "keys gateway and body"),
            (with("gateway", json!(format!("xendit?{TOKEN}"))), "not a name"),
            (with("body", json!(7)), "its body"),
            (with("body", json!("é".repeat(REPLAY_NOTIFICATION_BYTES_MAX / 2))), "more than 1 MiB"),
            (
                with("headers", (0..40_000).map(|number| (format!("h{number}"), "")).collect()),
                "too many headers",
            ),
            (with("headers", json!(TOKEN)), "not an object"),
            (with("headers", json!({format!("x-callback-token: {TOKEN}"): ""})), "invalid name"),
        ] {
            let (line, why) = parse(&format!("{}\n{second}", saved())).unwrap_err();
            assert!(line == 2 && why.contains(cause), "{line}: {why}");
        }
    }

    #[test]
    fn order_is_known_only_if_the_body_clearly_names_it() {
        const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
        for (body, is_known) in [
            (json!({"order_id": format!("{ORDER}-2"), "transaction_status": "refund"}), true),
            (json!({"external_id": ORDER}), true),
            (
                json!({"event": "payment.capture", "data": {"reference_id": format!("{ORDER}_a")}}),
                true,
            ),
            (json!({"event": "refund.succeeded", "data": {"reference_id": ORDER}}), false),
            (json!({"order_id": ORDER, "external_id": "shop-1"}), false),
            (json!({"payment_id": "py-1"}), false),
        ] {
            let read = parse(&json!({"gateway": "xendit", "body": body}).to_string()).unwrap();
            assert_eq!(read[0].order(), OrderId::parse(ORDER).ok().filter(|_| is_known), "{body}");
        }
    }

    fn snap() -> Value {
        json!({"gateway": "midtrans", "path": "/v1.0/debit/notify", "headers": {"X-SIGNATURE": "c2ln"}, "body": r#"{"b":1, "a":2}"#})
    }

    #[test]
    fn snap_notification_keeps_its_path_and_its_bytes() {
        let with = |key: &str, value: Value| {
            let mut saved = snap();
            saved[key] = value;
            parse(&saved.to_string())
        };
        let read = parse(&snap().to_string()).unwrap().remove(0);
        assert_eq!(read.path.as_str(), "/v1.0/debit/notify");
        assert_eq!(&read.body[..], br#"{"b":1, "a":2}"#);
        assert_eq!(with("headers", json!({})).unwrap()[0].path, "/v1/webhooks/midtrans");
        assert!(with("body", json!({"b": 1})).unwrap_err().1.contains("original string"));
        for path in [Value::Null, json!("/v1/webhooks/xendit")] {
            assert!(with("path", path).unwrap_err().1.contains("/v1.0/debit/notify"));
        }
    }

    #[test]
    fn fuzz_replay_files() {
        let logged = json!({"gateway": " Midtrans", "body": {"amount": 2e4}, "headers": {"A": [TOKEN], "Host": 3, "b": null}});
        let seeds = [
            format!("{}\r\n\u{feff}{}", saved(), json!(saved().to_string())),
            format!("{:#}", json!([logged, saved(), snap()])),
        ];
        fuzz::run(&seeds.map(String::into_bytes), |input| {
            let text = String::from_utf8_lossy(input);
            let lines = 1..=text.matches('\n').count() + 1;
            let notifications = parse(&text).unwrap_or_else(|(line, why)| {
                assert!(lines.contains(&line));
                fuzz::assert_discreet(why, &[TOKEN]);
                Vec::new()
            });
            for read in notifications {
                assert!(lines.contains(&read.line));
                let is_snap = SnapService::PATHS.iter().any(|(path, _)| read.path == *path);
                let gateway = read.path.path().strip_prefix("/v1/webhooks/");
                assert!(is_snap || gateway == Some(read.gateway.as_str()));
                assert!(!CONNECTION_HEADERS.iter().any(|name| read.headers.contains_key(name)));
                let text = |bytes| str::from_utf8(bytes).unwrap();
                let headers: Value = read
                    .headers
                    .iter()
                    .map(|(name, value)| (name.as_str(), text(value.as_bytes())))
                    .collect();
                let again = json!({"gateway": read.gateway, "path": read.path.as_str(), "headers": headers, "body": text(&read.body)});
                assert_eq!(parse(&again.to_string()), Ok(vec![Notification { line: 1, ..read }]));
            }
        });
    }
}
