//! Model of both gateways with one payment, in which one kind of call can have a fault.

use serde_json::{Value, json};

use crate::statement::stub::{AMOUNT, ORDER, error, with};

/// The payment's id at either gateway.
pub(super) const PAYMENT_ID: &str = "py-1";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Call {
    ReadPayment,
    ListRefunds,
    Refund,
    CreateLink,
    ReadLink,
    VoidLink,
}

impl Call {
    pub(super) const ALL: [Self; 6] = [
        Self::ReadPayment,
        Self::ListRefunds,
        Self::Refund,
        Self::CreateLink,
        Self::ReadLink,
        Self::VoidLink,
    ];

    fn named(name: &str) -> Self {
        let is_about_link = name.contains(" /payouts") || name.contains(" /disbursements");
        match (name.starts_with("POST"), is_about_link) {
            (true, true) if name.ends_with("/void") => Self::VoidLink,
            (true, true) => Self::CreateLink,
            (true, false) => Self::Refund,
            (false, true) => Self::ReadLink,
            (false, false) if name.contains("/refunds") => Self::ListRefunds,
            (false, false) => Self::ReadPayment,
        }
    }

    pub(super) const fn is_read(self) -> bool {
        matches!(self, Self::ReadPayment | Self::ListRefunds | Self::ReadLink)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    /// The call has no effect, and gets this HTTP status and error code.
    Refusal(u16, &'static str),
    /// The call takes effect, and its response has an undocumented status.
    UnknownStatus,
    /// The call takes effect, and its response is an empty object.
    Empty,
}

pub(super) type Fault = (Call, Answer);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Open,
    Paid,
    Cancelled,
}

/// A refund or a link. Its key serves as its id too.
pub(super) struct Transfer {
    key: String,
    is_link: bool,
    pub(super) stage: Stage,
}

impl Transfer {
    /// Returns the fields of both gateways, so that each client also meets unknown fields.
    fn body(&self) -> Value {
        let status = match self.stage {
            Stage::Open if self.is_link => "ACTIVE",
            Stage::Open => "PENDING",
            Stage::Paid => "SUCCEEDED",
            Stage::Cancelled => "CANCELED",
        };
        let confirmed_at = (self.stage == Stage::Paid).then_some("2100-01-01 10:00:00");
        json!({
            "id": self.key, "external_id": self.key, "reference_id": self.key,
            "amount": AMOUNT.as_idr(), "status": status,
            "status_code": "200", "refund_key": self.key, "refund_amount": AMOUNT.as_idr(),
            "bank_confirmed_at": confirmed_at,
        })
    }
}

#[derive(Default)]
pub(super) struct Gateways {
    pub(super) transfers: Vec<Transfer>,
    pub(super) fault: Option<Fault>,
    /// The fault of each call that had one.
    pub(super) faults_met: Vec<Fault>,
}

impl Gateways {
    /// Counts the transfers that have paid or can still pay.
    pub(super) fn live_transfers(&self) -> usize {
        self.transfers.iter().filter(|transfer| transfer.stage != Stage::Cancelled).count()
    }

    pub(super) fn end_open_transfers(&mut self, stage: Stage) {
        for transfer in self.transfers.iter_mut().filter(|it| it.stage == Stage::Open) {
            transfer.stage = stage;
        }
    }

    pub(super) fn respond(&mut self, name: &str, request: &Value) -> (u16, Value) {
        let fault = self.fault.filter(|(call, _)| *call == Call::named(name));
        self.faults_met.extend(fault);
        let Some((_, answer)) = fault else { return self.serve(name, request) };
        match answer {
            Answer::Refusal(http, code) => error(http, code),
            Answer::UnknownStatus => {
                let (http, body) = self.serve(name, request);
                (http, with_unknown_status(body))
            }
            Answer::Empty => {
                self.serve(name, request);
                (200, json!({}))
            }
        }
    }

    fn serve(&mut self, name: &str, request: &Value) -> (u16, Value) {
        let call = Call::named(name);
        match call {
            Call::ReadPayment => (200, self.payment()),
            Call::ListRefunds => (200, self.refunds()),
            Call::Refund | Call::CreateLink => self.create(request, call == Call::CreateLink),
            Call::ReadLink | Call::VoidLink => self.serve_link(name, call),
        }
    }

    fn payment(&self) -> Value {
        json!({
            "payment_id": PAYMENT_ID, "reference_id": ORDER, "status": "SUCCEEDED",
            "request_amount": AMOUNT.as_idr(),
            "status_code": "200", "transaction_id": PAYMENT_ID, "order_id": ORDER,
            "transaction_status": "settlement", "gross_amount": AMOUNT.as_idr(),
            "refunds": self.refunds(),
        })
    }

    fn refunds(&self) -> Value {
        self.transfers.iter().filter(|transfer| !transfer.is_link).map(Transfer::body).collect()
    }

    fn create(&mut self, request: &Value, is_link: bool) -> (u16, Value) {
        let fields = ["external_id", "reference_id", "refund_key"];
        let key = fields.into_iter().find_map(|field| request[field].as_str()).unwrap();
        if self.transfers.iter().any(|transfer| transfer.key == key) {
            return error(406, "DUPLICATE_ERROR");
        }

        let transfer = Transfer { key: key.to_owned(), is_link, stage: Stage::Open };
        let body = transfer.body();
        self.transfers.push(transfer);
        (200, body)
    }

    fn serve_link(&mut self, name: &str, call: Call) -> (u16, Value) {
        let not_found = error(404, "DATA_NOT_FOUND");
        let Some(link) = self.transfers.iter_mut().find(|it| name.contains(&it.key)) else {
            return not_found;
        };
        if name.contains("/disbursements") {
            return if link.stage == Stage::Paid { (200, json!([link.body()])) } else { not_found };
        }
        if call == Call::VoidLink && link.stage == Stage::Open {
            link.stage = Stage::Cancelled;
        }
        (200, link.body())
    }
}

fn with_unknown_status(body: Value) -> Value {
    match body {
        Value::Array(entries) => entries.into_iter().map(with_unknown_status).collect(),
        object => with(object, json!({"status": "NEW_STATUS", "transaction_status": "new_status"})),
    }
}
