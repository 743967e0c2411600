//! Stored forms of the books' running sums and movements.

use prost::Message as _;
use stampede_domain::Place;
use stampede_domain::books::{Amounts, Movement, MovementKind, Sum};

use super::values::payment_name;
use super::{Stored, corrupt, message, required};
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
        gateway: payment.map(|name| name.gateway.store()).unwrap_or_default(),
        payment_id: payment.map(|name| name.payment_id.store()).unwrap_or_default(),
        series_code: movement.series.store(),
        order_id: movement.order.store(),
        reference: movement.reference.store(),
        amounts: movement.amounts.to_array().to_vec(),
    };
    record.encode_to_vec()
}

pub(crate) fn decode_movement(place: Place, bytes: &[u8]) -> Result<Movement, StorageError> {
    const WHAT: &str = "movement";
    let record: proto::MovementRecord = message(WHAT, bytes)?;
    let payment = (!record.gateway.is_empty())
        .then(|| payment_name(WHAT, &record.gateway, &record.payment_id));
    Ok(Movement {
        kind: required(WHAT, "kind", MovementKind::from_number(record.kind))?,
        place,
        at: load!(WHAT, record.at_ms)?,
        payment: payment.transpose()?,
        series: load!(WHAT, record.series_code)?,
        order: load!(WHAT, record.order_id)?,
        reference: load!(WHAT, record.reference)?,
        amounts: amounts(WHAT, &record.amounts)?,
    })
}

fn amounts(what: &str, columns: &[i64]) -> Result<Amounts, StorageError> {
    let amounts = columns.try_into().map(Amounts::from_array);
    amounts.map_err(|_| corrupt(what, format_args!("it has {} amounts", columns.len())))
}
