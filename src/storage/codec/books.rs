//! Stored forms of the books' running sums and movements.

use prost::Message as _;
use stampede_domain::books::{Amounts, Movement, MovementKind, Sum};
use stampede_domain::{LedgerTime, Place, SeriesCode, SettlementReference};

use super::{checked, corrupt, message, order_id, order_id_bytes, payment_name, required};
use crate::{StorageError, proto};

pub(crate) fn encode_running_sum(sum: &Sum) -> Vec<u8> {
    let amounts = sum.amounts.to_array().to_vec();
    proto::RunningSumRecord { movements: sum.movements, amounts }.encode_to_vec()
}

pub(crate) fn decode_running_sum(bytes: &[u8]) -> Result<Sum, StorageError> {
    const WHAT: &str = "running sum";
    let record: proto::RunningSumRecord = message(WHAT, bytes)?;
    Ok(Sum { movements: record.movements, amounts: amounts(WHAT, &record.amounts)? })
}

pub(crate) fn encode_movement(movement: &Movement) -> Vec<u8> {
    let payment = movement.payment.as_ref();
    let record = proto::MovementRecord {
        kind: movement.kind as i32,
        at_ms: movement.at.0,
        gateway: payment.map(|name| name.gateway.to_string()).unwrap_or_default(),
        payment_id: payment.map(|name| name.payment_id.to_string()).unwrap_or_default(),
        series_code: movement.series.map(|code| code.to_string()).unwrap_or_default(),
        order_id: movement.order.map(order_id_bytes).unwrap_or_default(),
        reference: movement.reference.as_ref().map(ToString::to_string).unwrap_or_default(),
        amounts: movement.amounts.to_array().to_vec(),
    };
    record.encode_to_vec()
}

pub(crate) fn decode_movement(place: Place, bytes: &[u8]) -> Result<Movement, StorageError> {
    const WHAT: &str = "movement";
    let record: proto::MovementRecord = message(WHAT, bytes)?;
    let payment =
        non_empty(&record.gateway).map(|gateway| payment_name(WHAT, gateway, &record.payment_id));
    let series = non_empty(&record.series_code).map(SeriesCode::new);
    let order = (!record.order_id.is_empty()).then(|| order_id(WHAT, &record.order_id));
    let reference = non_empty(&record.reference).map(SettlementReference::new);
    Ok(Movement {
        kind: required(WHAT, "kind", MovementKind::from_number(record.kind))?,
        place,
        at: LedgerTime(record.at_ms),
        payment: payment.transpose()?,
        series: checked(WHAT, "series_code", series.transpose())?,
        order: order.transpose()?,
        reference: checked(WHAT, "reference", reference.transpose())?,
        amounts: amounts(WHAT, &record.amounts)?,
    })
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn amounts(what: &str, columns: &[i64]) -> Result<Amounts, StorageError> {
    let amounts = columns.try_into().map(Amounts::from_array);
    amounts.map_err(|_| corrupt(what, format_args!("it has {} amounts", columns.len())))
}
