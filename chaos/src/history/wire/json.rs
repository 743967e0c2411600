//! JSON form of history records, which `export` writes and `docs/drills/export.md` describes.
//!
//! The codec's tables give both forms of a record, so the JSON has every field that the file has.
//! The names of fields and variants in those tables are therefore part of the exported format.
//! serde's derive is not used, because it would write ids and digests as lists of bytes.

use std::fmt::{self, Write as _};

use serde::ser::{Serialize, SerializeMap, Serializer};
use stampede_chaos_proto::admin::ManualEntry;
use stampede_chaos_proto::admin::manual_entry::reversal::Amount as ApprovedAmount;
use stampede_chaos_proto::admin::manual_entry::{Entry, Payment, Reversal, Settlement};
use stampede_chaos_proto::admin::refund_command::note::Fact;
use stampede_chaos_proto::admin::refund_command::record_payout::Amount as PaidAmount;
use stampede_chaos_proto::admin::refund_command::{
    Accept, Defer, Fail, Note, RecordPayout, Resend, Retry, Start,
};
use stampede_chaos_proto::v1::{
    OrderState, Position, PresentOrder, PresentPayment, PresentRefund, PresentStamp, PresentState,
    RefundState, ReversalKind, SerialStatus,
};

use crate::cluster::repair::{ListedRepair, RepairSample};
use crate::{
    Appended, CodesSeen, Digest, OpId, OrderId, Outcome, PaymentId, Purpose, Record, RefundStep,
    Request, SeriesCode, Text, order_text, series_text,
};

/// A part of a record. Unlike [`Serialize`], it can be implemented for arrays and foreign types.
pub(crate) trait Json {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error>;

    /// Adds this value, which a tuple variant holds, to the variant's JSON object under the key
    /// `name`. Structs override this method to add their fields directly.
    fn add_to<M: SerializeMap>(&self, object: &mut M, name: &str) -> Result<(), M::Error> {
        object.serialize_entry(name, &AsJson(self))
    }
}

pub(crate) struct AsJson<'a, T: ?Sized>(pub(crate) &'a T);

impl<T: Json + ?Sized> Serialize for AsJson<'_, T> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        self.0.write(out)
    }
}

/// The name of a variant, which is written in snake case.
pub(crate) struct Variant(pub(crate) &'static str);

impl fmt::Display for Variant {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, letter) in self.0.char_indices() {
            if at > 0 && letter.is_ascii_uppercase() {
                out.write_char('_')?;
            }
            out.write_char(letter.to_ascii_lowercase())?;
        }
        Ok(())
    }
}

impl Serialize for Variant {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

/// Writes a struct as an object. `field as Enum` marks the number of a protocol's enum.
macro_rules! json_struct {
    ($($name:ident { $($field:ident $(as $enumeration:ty)?),* })*) => {$(
        #[cfg(test)]
        $crate::wire::shapes::shape_struct! { $name { $($field $(as $enumeration)?),* } }
        const _: () = {
            use serde::ser::{SerializeMap, Serializer};

            impl $crate::wire::json::Json for $name {
                fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                    let mut object = out.serialize_map(None)?;
                    self.add_to(&mut object, "")?;
                    object.end()
                }

                fn add_to<M: SerializeMap>(&self, _object: &mut M, _name: &str) -> Result<(), M::Error> {
                    let Self { $($field),* } = self;
                    $(
                        $(let $field = &<$enumeration>::try_from(*$field).map_err(|_| *$field);)?
                        _object.serialize_entry(stringify!($field), &$crate::wire::json::AsJson($field))?;
                    )*
                    Ok(())
                }
            }
        };
    )*};
}

/// Writes an enum as an object with the variant's name in `type`, or as that name alone if no
/// variant has fields.
macro_rules! json_enum {
    ($($name:ident { $($variant:ident $({ $($field:ident),* })? $(( $($inner:ident),* ))?),* $(,)? })*) => {$(
        #[cfg(test)]
        $crate::wire::shapes::shape_enum! {
            $name { $($variant [$({ $($field),* })? $(( $($inner),* ))?])* }
        }
        const _: () = {
            use serde::ser::{Serialize, SerializeMap, Serializer};
            use $crate::wire::json::{Json, Variant};

            impl Json for $name {
                fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                    const FIELDS: &[&str] = &[$($($(stringify!($field),)*)? $($(stringify!($inner),)*)?)*];
                    let variant = Variant(match self { $(Self::$variant { .. } => stringify!($variant)),* });
                    if FIELDS.is_empty() {
                        return variant.serialize(out);
                    }
                    let mut object = out.serialize_map(None)?;
                    object.serialize_entry("type", &variant)?;
                    match self {
                        $(Self::$variant $({ $($field),* })? $(( $($inner),* ))? => {
                            $($(object.serialize_entry(stringify!($field), &$crate::wire::json::AsJson($field))?;)*)?
                            $($($inner.add_to(&mut object, stringify!($inner))?;)*)?
                        })*
                    }
                    object.end()
                }
            }
        };
    )*};
}

/// Gives a struct of the history its binary form, as `coded_struct!` does, and its JSON form.
macro_rules! record_struct {
    ($($name:ident { $($([$($optional:ident),*])? $field:ident),* })*) => {
        $crate::coded::coded_struct! { $($name { $($([$($optional),*])? $field),* })* }
        $crate::wire::json::json_struct! { $($name { $($($($optional,)*)? $field),* })* }
    };
}

/// Gives an enum of the history its binary form, as `coded_enum!` does, and its JSON form.
macro_rules! record_enum {
    ($($name:ident {
        $($tag:literal $variant:ident $({ $($([$($optional:ident),*])? $field:ident),* })? $(( $($inner:ident),* ))?),* $(,)?
    })*) => {
        $crate::coded::coded_enum! {
            $($name { $($tag $variant $({ $($([$($optional),*])? $field),* })? $(( $($inner),* ))?),* })*
        }
        $crate::wire::json::json_enum! {
            $($name { $($variant $({ $($($($optional,)*)? $field),* })? $(( $($inner),* ))?),* })*
        }
    };
}

pub(crate) use {json_enum, json_struct, record_enum, record_struct};

/// Writes each type as the value of an expression.
macro_rules! json_as {
    ($($($kind:ty),+ => |$it:ident| $value:expr;)*) => {$($(
        impl Json for $kind {
            fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                let $it = self;
                $value.serialize(out)
            }
        }
    )+)*};
}

json_as! {
    bool, u16, u32, u64, i32, i64, String => |value| value;
    Text, PaymentId => |text| text[..];
    OpId, Appended => |number| number.0;
    OrderId => |order| order_text(*order);
    SeriesCode => |series| series_text(*series);
    Digest => |digest| digest.map(|byte| format!("{byte:02x}")).concat();
}

/// `fold` is written as text, because readers such as jq round integers above 2^53.
impl Json for CodesSeen {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut object = out.serialize_map(None)?;
        object.serialize_entry("count", &self.count)?;
        object.serialize_entry("fold", &format_args!("{:016x}", self.fold.swap_bytes()))?;
        object.end()
    }
}

impl<T: Json> Json for Option<T> {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        self.as_ref().map(AsJson).serialize(out)
    }
}

impl<T: Json> Json for Vec<T> {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(self.iter().map(AsJson))
    }
}

impl<A: Json, B: Json> Json for (A, B) {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        (AsJson(&self.0), AsJson(&self.1)).serialize(out)
    }
}

impl<A: Json, B: Json, C: Json> Json for (A, B, C) {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        (AsJson(&self.0), AsJson(&self.1), AsJson(&self.2)).serialize(out)
    }
}

impl<T: Json> Json for Box<T> {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        (**self).write(out)
    }

    fn add_to<M: SerializeMap>(&self, object: &mut M, name: &str) -> Result<(), M::Error> {
        (**self).add_to(object, name)
    }
}

/// A value of a protocol's enum, or its number if this tool does not know it.
impl<T: Json> Json for Result<T, i32> {
    fn write<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Ok(known) => known.write(out),
            Err(number) => number.write(out),
        }
    }
}

// These types have no row in the codec's tables. Most are stored as protocol messages.
json_struct! {
    RepairSample { cause, waits_for, is_history_lost, listed, fork, is_logged }
    ListedRepair { number, started_at_ms, cause, is_finished }
    PresentState { read_index, order, payment, stamp }
    PresentOrder { state as OrderState, unused }
    PresentPayment { reversed_idr, disputed, refund }
    PresentRefund { state as RefundState, amount_idr }
    PresentStamp { status as SerialStatus, seals }
    ManualEntry { entry }
    Payment { order_id, amount_idr }
    Settlement { amount_idr, reference }
    Position { log_index, offset }
    Reversal { reference, kind as ReversalKind, amount }
    Retry {}
    Defer { attempts, obstacle }
    Start { number, link, amount_idr }
    Resend { number, sends }
    Accept { number, link, amount_idr, reference }
    Fail { number, sends, obstacle, reference }
    RecordPayout { number, link, reference, amount }
    Note { number, fact }
}

json_enum! {
    RefundStep {
        SetPolicy(policy), Approve(entry), Claim(batch), Unclaim(batch), Retry(retry), Abandon(number), OpenDispute(reference),
        FailTransfer(reference), Defer(step), Start(step), Resend(step), Accept(step), Fail(step), RecordPayout(step),
        Note(step), Allow(position),
    }
    Fact { Obstacle(name), Recipient(digest) }
    Entry {
        Payment(payment), Settlement(settlement), Correction(position), Reversal(reversal), FailedTransfer(reference),
        AbandonedAttempt(number),
    }
    ApprovedAmount { AmountIdr(idr), TotalIdr(idr) }
    PaidAmount { AmountIdr(idr), TotalIdr(idr) }
    ReversalKind { Unspecified, Refund, Chargeback }
    OrderState { Unspecified, AwaitingPayment, Issued, Cancelled, Expired, Voided }
    SerialStatus { Unspecified, Forged, Unknown, Issued, Stamped, Voided, Gap, Test }
}

/// Makes the JSON form of these types available outside the library.
macro_rules! serialize_as_json {
    ($($name:ty),*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                self.write(out)
            }
        }
    )*};
}
serialize_as_json!(Record, Request, Outcome, Purpose);
