//! The table of JSON shapes in `docs/drills/export.md`, and the test that keeps it current.
//!
//! The macros that write a type as JSON also give it its shape, with the field types that the
//! compiler infers. After a change, run `make generate`.

use std::collections::BTreeMap;

use super::json::Variant;
use crate::{Appended, CodesSeen, Digest, OpId, OrderId, PaymentId, Record, SeriesCode, Text};

pub(crate) trait Shape {
    /// Returns the notation of this type, and adds the objects that it names to the table.
    fn shape(table: &mut Table) -> String;

    /// Describes the JSON keys of a tuple variant that holds this type. By default there is one
    /// key, named by the `name` argument. Structs override this method to list their fields.
    fn keys(table: &mut Table, name: &str) -> Vec<String> {
        vec![format!("`{name}: {}`", Self::shape(table))]
    }
}

/// The name of a variant, which is empty for a struct, and its keys.
pub(crate) type Row = (&'static str, Vec<String>);

#[derive(Default)]
pub(crate) struct Table(BTreeMap<&'static str, Vec<Row>>);

impl Table {
    /// The key of a named field. The accessor only tells the compiler the field's type.
    pub(crate) fn field<S, T: Shape>(&mut self, name: &str, _: fn(&S) -> Option<&T>) -> String {
        self.key::<T>(name)
    }

    /// The keys of a tuple variant. The accessor only tells the compiler the type of its value.
    pub(crate) fn inner<S, T: Shape>(
        &mut self,
        name: &str,
        _: fn(&S) -> Option<&T>,
    ) -> Vec<String> {
        T::keys(self, name)
    }

    pub(crate) fn key<T: Shape>(&mut self, name: &str) -> String {
        format!("`{name}: {}`", T::shape(self))
    }

    pub(crate) fn add_object(&mut self, name: &'static str, rows: Vec<Row>) -> String {
        let listed = self.0.entry(name).or_insert_with(|| rows.clone());
        assert_eq!(*listed, rows, "two types are named {name}");
        name.to_owned()
    }

    /// An enum without fields is written as a name, so its values are listed in place.
    pub(crate) fn add_enum(&mut self, name: &'static str, rows: Vec<Row>) -> String {
        if rows.iter().any(|(_, keys)| !keys.is_empty()) {
            return self.add_object(name, rows);
        }
        let names: Vec<String> = rows.iter().map(|row| format!("\"{}\"", Variant(row.0))).collect();
        format!("({})", names.join(" or "))
    }
}

macro_rules! struct_key {
    ($table:ident, $field:ident) => {
        $table.field(stringify!($field), |value: &Self| Some(&value.$field))
    };
    ($table:ident, $field:ident, $enumeration:ty) => {
        $table.key::<$enumeration>(stringify!($field))
    };
}

macro_rules! variant_keys {
    ($table:ident, $variant:ident) => {
        Vec::new()
    };
    ($table:ident, $variant:ident { $($field:ident),* }) => {
        vec![$($table.field(stringify!($field), |value: &Self| {
            let Self::$variant { $field, .. } = value else { return None };
            Some($field)
        })),*]
    };
    ($table:ident, $variant:ident ($inner:ident)) => {
        $table.inner(stringify!($inner), |value: &Self| {
            let Self::$variant(inner) = value else { return None };
            Some(inner)
        })
    };
}

macro_rules! shape_struct {
    ($name:ident { $($field:ident $(as $enumeration:ty)?),* }) => {
        impl $crate::wire::shapes::Shape for $name {
            fn shape(table: &mut $crate::wire::shapes::Table) -> String {
                let keys = <Self as $crate::wire::shapes::Shape>::keys(table, "");
                table.add_object(stringify!($name), vec![("", keys)])
            }

            fn keys(_table: &mut $crate::wire::shapes::Table, _name: &str) -> Vec<String> {
                vec![$($crate::wire::shapes::struct_key!(_table, $field $(, $enumeration)?)),*]
            }
        }
    };
}

macro_rules! shape_enum {
    ($name:ident { $($variant:ident [$($fields:tt)?])* }) => {
        impl $crate::wire::shapes::Shape for $name {
            fn shape(table: &mut $crate::wire::shapes::Table) -> String {
                let rows = vec![$((
                    stringify!($variant),
                    $crate::wire::shapes::variant_keys!(table, $variant $($fields)?),
                )),*];
                table.add_enum(stringify!($name), rows)
            }
        }
    };
}

pub(crate) use {shape_enum, shape_struct, struct_key, variant_keys};

macro_rules! scalars {
    ($($($kind:ty),+ => $notation:literal;)*) => {$($(
        impl Shape for $kind {
            fn shape(_: &mut Table) -> String {
                $notation.to_owned()
            }
        }
    )+)*};
}

scalars! {
    bool => "boolean";
    u16, u32, u64, i32, i64, OpId, Appended => "integer";
    String, Text, PaymentId, SeriesCode => "string";
    OrderId => "uuid";
    Digest => "sha256";
}

impl Shape for CodesSeen {
    fn shape(table: &mut Table) -> String {
        let keys = vec![table.key::<u64>("count"), table.key::<String>("fold")];
        table.add_object("CodesSeen", vec![("", keys)])
    }
}

impl<T: Shape> Shape for Option<T> {
    fn shape(table: &mut Table) -> String {
        format!("{}?", T::shape(table))
    }
}

impl<T: Shape> Shape for Vec<T> {
    fn shape(table: &mut Table) -> String {
        format!("{}[]", T::shape(table))
    }
}

impl<A: Shape, B: Shape> Shape for (A, B) {
    fn shape(table: &mut Table) -> String {
        format!("[{}, {}]", A::shape(table), B::shape(table))
    }
}

impl<A: Shape, B: Shape, C: Shape> Shape for (A, B, C) {
    fn shape(table: &mut Table) -> String {
        format!("[{}, {}, {}]", A::shape(table), B::shape(table), C::shape(table))
    }
}

impl<T: Shape> Shape for Box<T> {
    fn shape(table: &mut Table) -> String {
        T::shape(table)
    }

    fn keys(table: &mut Table, name: &str) -> Vec<String> {
        T::keys(table, name)
    }
}

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/drills/export.md");
const BEGIN: &str = "<!-- shapes: written by `make generate` -->\n";
const END: &str = "<!-- /shapes -->";
/// The export writes these records as `call` and `late_response` lines.
const JOINED: [&str; 3] = ["Invoke", "Return", "LateReturn"];

fn markdown() -> String {
    let mut table = Table::default();
    Record::shape(&mut table);
    let mut text = "\n| shape | `type` | keys |\n|---|---|---|\n".to_owned();
    for (name, rows) in table.0 {
        for (variant, keys) in rows {
            if name == "Record" && JOINED.contains(&variant) {
                continue;
            }
            let tag =
                if variant.is_empty() { String::new() } else { format!("`{}`", Variant(variant)) };
            text += &format!("| `{name}` | {tag} | {} |\n", keys.join(", "));
        }
    }
    text + "\n"
}

#[test]
fn table_shows_flattened_nested_and_positional_values() {
    let table = markdown();
    for expected in [
        "| `Outcome` | `written` | `receipt: Receipt`, `answer: WriteAnswer` |",
        "| `Request` | `document` | `call: DocumentCall` |",
        "| `WriteAnswer` | `noticed` | `outcome: (\"applied\" or ",
        "| `PresentOrder` |  | `state: (\"unspecified\" or ",
        "`stamping: [sha256, string, integer]?`",
    ] {
        assert!(table.contains(expected), "{expected} is not in {table}");
    }
}

#[test]
fn generated_shapes_are_current() {
    stampede_chaos_util::manual::assert_table_is_current(PAGE, BEGIN, END, &markdown());
}
