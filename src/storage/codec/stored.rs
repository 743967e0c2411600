//! The trait [`Stored`], and the macros that derive both of its directions from one list.
//!
//! A list names each field of a domain type, in the order in which the fields are checked:
//!
//! | entry | meaning |
//! |---|---|
//! | `place` | The message has a field of the same name |
//! | `at: at_ms` | The message's field has another name |
//! | `name: PaymentName { gateway, payment_id }` | The value's own fields are in the message |
//! | `amount with paid` | That module's `store` and `load` replace those of [`Stored`] |
//! | `content with Spread` | The value fills several fields, by hand: see [`Spread`] |
//! | `place named "claim.place"` | An error gives the field this name |
//!
//! A list that omits a field or a variant of the domain type does not compile.

use crate::StorageError;

/// A value that is stored as `P`, which is a protobuf message or the type of one of its fields.
pub(super) trait Stored<P>: Sized {
    fn store(&self) -> P;

    /// Validates a stored value. An error names the record `what`, and its `field`.
    fn load(stored: &P, what: &str, field: &str) -> Result<Self, StorageError>;
}

/// A value that is stored in several fields of the message `M`, in a way that no list describes.
pub(super) trait Spread<M>: Sized {
    fn spread(&self, message: &mut M);
    fn gather(message: &M, what: &str) -> Result<Self, StorageError>;
}

/// Loads one field of a message, for a decoder that is written by hand.
macro_rules! load {
    ($what:expr, $message:ident.$field:ident) => {
        Stored::load(&$message.$field, $what, stringify!($field))
    };
}

/// Stores a struct as a message. An error names the record in quotes, or else the enclosing one.
/// `check` compares the fields with each other after they are loaded.
macro_rules! stored {
    ($type:ident as $message:ty $(, $what:literal)? { $($list:tt)* } $(check $check:ident)?) => {
        impl Stored<$message> for $type {
            fn store(&self) -> $message {
                let field_list!(pattern (Self) { $($list)* }) = self;
                let mut message = <$message>::default();
                field_list!(store (message) { $($list)* });
                message
            }

            fn load(message: &$message, what: &str, _: &str) -> Result<Self, $crate::StorageError> {
                $(let _ = what; let what = $what;)?
                let value = field_list!(load (Self, message, what) { $($list)* });
                $($check(&value, what)?;)?
                Ok(value)
            }
        }

        never_missing!($type as $message);
    };
}

/// Stores an enum as a `oneof`. A variant has a list of fields in braces, or in parentheses the one
/// field that is the whole stored value. `as` gives the stored variant if its name differs, and
/// `in` the record that an error names. `store` and `load` are match arms for the other variants.
macro_rules! stored_variants {
    (
        $type:ident as $oneof:ident {
            $($variant:ident $shape:tt $(as $stored:ident)? $(in $what:literal)?,)*
        }
        $(store { $($store:tt)* } load { $($load:tt)* })?
    ) => {
        impl Stored<$oneof> for $type {
            fn store(&self) -> $oneof {
                match self {
                    $(variant!(pattern $variant $shape value) => {
                        variant!(store $oneof [$($stored)? $variant] $shape value)
                    })*
                    $($($store)*)?
                }
            }

            fn load(oneof: &$oneof, what: &str, _: &str) -> Result<Self, $crate::StorageError> {
                match oneof {
                    $(variant!(stored $oneof [$($stored)? $variant] message) => {
                        // Not every variant needs these.
                        let _ = (what, message);
                        $(let what = $what;)?
                        Ok(variant!(load $variant $shape message what))
                    })*
                    $($($load)*)?
                }
            }
        }

        never_missing!($type as $oneof);
    };
}

/// Stores an enum in a message whose only field is the enum's `oneof`.
macro_rules! stored_in_message {
    ($type:ident as proto::$message:ident { $oneof:ident }, $what:literal) => {
        impl Stored<proto::$message> for $type {
            fn store(&self) -> proto::$message {
                proto::$message { $oneof: self.store() }
            }

            fn load(
                message: &proto::$message,
                _: &str,
                _: &str,
            ) -> Result<Self, $crate::StorageError> {
                Stored::load(&message.$oneof, $what, "kind")
            }
        }
    };
}

/// Stores an enum without fields as the number of a protobuf enum with the same variants.
macro_rules! stored_as_number {
    ($type:ident as proto::$stored:ident { $($variant:ident),* $(,)? }) => {
        impl Stored<i32> for $type {
            fn store(&self) -> i32 {
                match self {
                    $(Self::$variant => proto::$stored::$variant.into(),)*
                }
            }

            fn load(number: &i32, what: &str, field: &str) -> Result<Self, $crate::StorageError> {
                use $crate::codec::{corrupt, required};
                match proto::$stored::try_from(*number).map_err(|error| corrupt(what, error))? {
                    proto::$stored::Unspecified => required(what, field, None),
                    $(proto::$stored::$variant => Ok(Self::$variant),)*
                }
            }
        }
    };
}

/// Protobuf makes every field of a message type optional. This stores a value that is not.
macro_rules! never_missing {
    ($type:ty as $message:ty) => {
        impl Stored<Option<$message>> for $type {
            fn store(&self) -> Option<$message> {
                Some(self.store())
            }

            fn load(
                stored: &Option<$message>,
                what: &str,
                field: &str,
            ) -> Result<Self, $crate::StorageError> {
                Stored::load($crate::codec::required(what, field, stored.as_ref())?, what, field)
            }
        }
    };
}

/// Implements [`Encoding`](super::Encoding) for a record that is [`Stored`] as a message.
macro_rules! encoding {
    ($type:ident as $message:ty, $what:literal) => {
        impl $crate::codec::Encoding for $type {
            fn write(&self, bytes: &mut Vec<u8>) {
                $crate::codec::append(bytes, &Stored::<$message>::store(self));
            }

            fn decode(bytes: &[u8]) -> Result<Self, $crate::StorageError> {
                Stored::load(&$crate::codec::message::<$message>($what, bytes)?, $what, "")
            }
        }
    };
}

/// Expands a list of fields to a `pattern` that binds them, to the statements that `store` the
/// bound fields, or to the expression that `load`s them.
macro_rules! field_list {
    // Each pair of brackets ends with its default, and the later rules take the first item.
    ($mode:ident $context:tt {
        $($field:ident $(: $stored:ident $({ $($inner:tt)* })?)?
            $(with $with:ident)? $(named $name:literal)?),* $(,)?
    }) => {
        field_list!(@$mode $context $($field (
            [$($stored $({ $($inner)* })?)? $field] [$($with)? Stored] [$($name)?]
        ))*)
    };

    (@pattern ($($type:ident)::+) $($field:ident $how:tt)*) => {
        $($type)::+ { $($field),* }
    };
    (@store ($message:ident) $($field:ident $how:tt)*) => {{
        $(field_list!(@store_one $message $field $how);)*
    }};
    (@load ($($type:ident)::+, $message:ident, $what:ident) $($field:ident $how:tt)*) => {
        $($type)::+ { $($field: field_list!(@load_one $message $what $how)),* }
    };

    (@store_one $message:ident $field:ident ([$type:ident $list:tt $_field:ident] $($_rest:tt)*)) => {{
        let field_list!(pattern ($type) $list) = $field;
        field_list!(store ($message) $list);
    }};
    (@store_one $message:ident $field:ident ($_stored:tt [Spread Stored] [])) => {
        Spread::spread($field, &mut $message)
    };
    (@store_one $message:ident $field:ident (
        [$stored:ident $($_field:ident)?] [$with:ident $($_with:ident)?] $_name:tt
    )) => {
        $message.$stored = $with::store($field)
    };

    (@load_one $message:ident $what:ident ([$type:ident $list:tt $_field:ident] $($_rest:tt)*)) => {
        field_list!(load ($type, $message, $what) $list)
    };
    (@load_one $message:ident $what:ident ($_stored:tt [Spread Stored] [])) => {
        Spread::gather($message, $what)?
    };
    (@load_one $message:ident $what:ident (
        [$stored:ident $($_field:ident)?] [$with:ident $($_with:ident)?] [$($name:literal)?]
    )) => {
        $with::load(&$message.$stored, $what, field_name!($stored $($name)?))?
    };
}

macro_rules! field_name {
    ($field:tt) => {
        stringify!($field)
    };
    ($field:tt $name:literal) => {
        $name
    };
}

/// Expands one entry of `stored_variants!` to either side of a match arm.
macro_rules! variant {
    (pattern $variant:ident ($only:tt $($_rest:tt)*) $value:ident) => {
        Self::$variant { $only: $value }
    };
    (pattern $variant:ident $list:tt $value:ident) => {
        field_list!(pattern (Self::$variant) $list)
    };

    (store $oneof:ident [$stored:ident $($_variant:ident)?] ($($_only:tt)*) $value:ident) => {
        $oneof::$stored(Stored::store($value))
    };
    (store $oneof:ident [$stored:ident $($_variant:ident)?] {} $value:ident) => {
        $oneof::$stored(Default::default())
    };
    (store $oneof:ident [$stored:ident $($_variant:ident)?] $list:tt $value:ident) => {
        $crate::codec::stored::filled($oneof::$stored, |mut message| {
            field_list!(store (message) $list);
            message
        })
    };

    (stored $oneof:ident [$stored:ident $($_variant:ident)?] $message:ident) => {
        $oneof::$stored($message)
    };

    (load $variant:ident ($only:tt $(named $name:literal)?) $message:ident $what:ident) => {
        Self::$variant { $only: Stored::load($message, $what, field_name!($only $($name)?))? }
    };
    (load $variant:ident $list:tt $message:ident $what:ident) => {
        field_list!(load (Self::$variant, $message, $what) $list)
    };
}

/// Builds a variant of a `oneof`. The type of its message follows from `variant`, so that a list
/// need not name it.
#[inline]
pub(super) fn filled<M: Default, O>(variant: impl FnOnce(M) -> O, fill: impl FnOnce(M) -> M) -> O {
    variant(fill(M::default()))
}
