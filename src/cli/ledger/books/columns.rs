//! Names of the columns and the lines of the books.

use serde_json::json;
use stampede_proto::admin::{BookAmounts, MovementKind};

use crate::output::Record;

pub(super) fn money(amounts: &BookAmounts) -> Record {
    vec![
        ("balance_idr", json!(amounts.balance_idr)),
        ("received_idr", json!(amounts.received_idr)),
        ("refunded_idr", json!(amounts.refunded_idr)),
        ("reversed_idr", json!(amounts.reversed_idr)),
        ("issued_value_idr", json!(amounts.issued_value_idr)),
        ("fees_idr", json!(amounts.fees_idr)),
        ("held_idr", json!(amounts.held_idr)),
        ("refund_due_idr", json!(amounts.refund_due_idr)),
        ("lost_idr", json!(amounts.lost_idr)),
    ]
}

pub(super) fn stamps(amounts: &BookAmounts) -> Record {
    vec![
        ("stock", json!(amounts.stock)),
        ("issued", json!(amounts.issued)),
        ("voided", json!(amounts.voided)),
        ("used", json!(amounts.used)),
    ]
}

pub(super) fn names(record: &Record) -> Vec<&'static str> {
    record.iter().map(|(name, _)| *name).collect()
}

pub(super) fn kind_name(kind: MovementKind) -> String {
    kind.as_str_name().trim_start_matches("MOVEMENT_KIND_").to_ascii_lowercase()
}

pub(super) fn parse_kind(text: &str) -> Result<MovementKind, String> {
    let wanted = text.trim().replace('-', "_").to_ascii_lowercase();
    let kinds = || (1_i32..).map_while(|number| MovementKind::try_from(number).ok());
    kinds().find(|kind| kind_name(*kind) == wanted).ok_or_else(|| {
        let known: Vec<String> = kinds().map(kind_name).collect();
        format!("must be one of {}", known.join(", "))
    })
}
