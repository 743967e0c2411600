//! Scripted answers to Midtrans' GET Status, for states that the mock's books cannot be in.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value, json};

use super::http::{Request, Response};

#[derive(Debug, Clone)]
pub enum Answer {
    /// This status if the request has the script's key. Other keys are rejected.
    Status(Value),
    /// The same, but other keys belong to another account, which does not know the transaction.
    OfANewAccount(Value),
    /// This HTTP status.
    Failure(u16),
    /// The node waits until it gives up.
    Nothing,
}

#[derive(Debug, Default)]
pub struct Script {
    /// The status of each transaction, by the id under which it is found.
    pub statuses: BTreeMap<String, Value>,
    /// The same for requests with BI-SNAP's header.
    pub snap_statuses: BTreeMap<String, Value>,
    /// The next statuses, whatever is asked.
    pub stale: VecDeque<Value>,

    /// While set, every request gets this instead.
    pub answer: Option<Answer>,
    /// The server key that `answer` expects.
    pub key: &'static str,

    /// The path and the `Authorization` header of each request.
    pub requests: Vec<(String, String)>,
}

impl Script {
    pub(super) fn respond(&mut self, request: &Request) -> Option<Response> {
        assert_eq!(request.method, "GET", "a script does not serve {request:?}");
        let authorization = request.header("authorization").to_owned();
        self.requests.push((request.target.clone(), authorization));

        let Some(answer) = self.answer.clone() else {
            return Some(Response::ok(self.look_up(request)));
        };
        let has_key = request.has_key(self.key);
        match answer {
            Answer::Status(_) if !has_key => Some(Response::ok(error_body("401"))),
            Answer::OfANewAccount(_) if !has_key => Some(Response::ok(error_body("404"))),
            Answer::Status(body) | Answer::OfANewAccount(body) => Some(Response::ok(body)),
            Answer::Failure(status) => Some(Response { status, body: json!({}) }),
            Answer::Nothing => None,
        }
    }

    fn look_up(&mut self, request: &Request) -> Value {
        if let Some(stale) = self.stale.pop_front() {
            return stale;
        }

        let id = request.target.split('/').nth(2).unwrap();
        let statuses = if request.has_snap_header() { &self.snap_statuses } else { &self.statuses };
        statuses.get(id).cloned().unwrap_or_else(|| error_body("404"))
    }
}

/// Returns the body of an error. Midtrans reports its own code only there.
pub fn error_body(status_code: &str) -> Value {
    json!({"status_code": status_code, "status_message": "refused by the mock", "id": "bfa4ad1c"})
}
