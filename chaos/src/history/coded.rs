//! Encoding primitives: variable-length integers, length-prefixed strings, one-byte enum tags.
//!
//! Every read is bounded by its input. Bytes that do not decode are corruption, never a default.

use ecow::EcoString;
use smallvec::SmallVec;

/// The maximum number of elements for which a list allocates space in advance. With a corrupt
/// count, the decoder then reaches the end of its input before it can exhaust the memory.
const PREALLOCATED_MAX: usize = 64;

/// The value is corrupt, or in a newer format. The text names what was expected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Malformed(pub &'static str);

pub type Decoded<T> = Result<T, Malformed>;

/// A type with a single binary encoding.
pub trait Coded: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn get(input: &mut &[u8]) -> Decoded<Self>;
}

/// LEB128: seven bits per byte, lowest first. The high bit means that more bytes follow.
impl Coded for u64 {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        let mut rest = *self;
        while rest >= 0x80 {
            out.push(rest.to_le_bytes()[0] | 0x80);
            rest >>= 7;
        }
        out.push(rest.to_le_bytes()[0]);
    }

    /// Always inlined, because most values take one or two bytes, and a function call would cost
    /// more than decoding them.
    #[inline(always)]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let mut value = 0;
        let mut rest = *input;
        for shift in (0..Self::BITS).step_by(7) {
            let Some((&byte, behind)) = rest.split_first() else { break };
            value |= Self::from(byte & 0x7f) << shift;
            rest = behind;
            // The tenth byte can hold only one bit.
            let last_byte_limit = if shift == Self::BITS - 1 { 2 } else { 0x80 };
            if byte < last_byte_limit {
                *input = rest;
                return Ok(value);
            }
        }
        Err(Malformed("an integer"))
    }
}

/// A single byte, used for enum tags and flags.
impl Coded for u8 {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        out.push(*self);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let (&byte, rest) = input.split_first().ok_or(Malformed("a byte"))?;
        *input = rest;
        Ok(byte)
    }
}

macro_rules! coded_unsigned {
    ($($kind:ty),*) => {$(
        impl Coded for $kind {
            #[inline]
            fn put(&self, out: &mut Vec<u8>) {
                u64::from(*self).put(out);
            }

            #[inline]
            fn get(input: &mut &[u8]) -> Decoded<Self> {
                Self::try_from(u64::get(input)?).map_err(|_| Malformed("a smaller integer"))
            }
        }
    )*};
}
coded_unsigned!(u16, u32);

/// Zigzag, so that small negative numbers stay short.
impl Coded for i64 {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        ((self << 1) ^ (self >> 63)).cast_unsigned().put(out);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let zigzag = u64::get(input)?;
        Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }
}

impl Coded for i32 {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        i64::from(*self).put(out);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        Self::try_from(i64::get(input)?).map_err(|_| Malformed("a smaller integer"))
    }
}

impl Coded for bool {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        match u8::get(input)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(Malformed("a flag")),
        }
    }
}

impl<const N: usize> Coded for [u8; N] {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let (bytes, rest) = input.split_first_chunk().ok_or(Malformed("more bytes"))?;
        *input = rest;
        Ok(*bytes)
    }
}

impl Coded for EcoString {
    #[inline]
    fn put(&self, out: &mut Vec<u8>) {
        put_bytes(self.as_bytes(), out);
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        as_text(get_bytes(input)?).map(Into::into)
    }
}

#[inline]
pub(crate) fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    (bytes.len() as u64).put(out);
    out.extend_from_slice(bytes);
}

#[inline]
pub(crate) fn get_bytes<'a>(input: &mut &'a [u8]) -> Decoded<&'a [u8]> {
    let length = usize::try_from(u64::get(input)?).map_err(|_| Malformed("a text"))?;
    input.split_off(..length).ok_or(Malformed("a text"))
}

#[inline]
pub(crate) fn as_text(bytes: &[u8]) -> Decoded<&str> {
    std::str::from_utf8(bytes).map_err(|_| Malformed("a text in UTF-8"))
}

impl<T: Coded> Coded for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }

    #[inline]
    fn get(input: &mut &[u8]) -> Decoded<Self> {
        if bool::get(input)? { T::get(input).map(Some) } else { Ok(None) }
    }
}

impl<T: Coded> Coded for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_all(self, out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let count = u64::get(input)?;
        let mut values = Self::with_capacity(
            usize::try_from(count).map_or(PREALLOCATED_MAX, |count| count.min(PREALLOCATED_MAX)),
        );
        for _ in 0..count {
            values.push(T::get(input)?);
        }
        Ok(values)
    }
}

/// Encoded like a `Vec`.
impl<T: Coded, const N: usize> Coded for SmallVec<[T; N]> {
    fn put(&self, out: &mut Vec<u8>) {
        put_all(self, out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        let mut values = Self::new();
        for _ in 0..u64::get(input)? {
            values.push(T::get(input)?);
        }
        Ok(values)
    }
}

fn put_all<T: Coded>(values: &[T], out: &mut Vec<u8>) {
    (values.len() as u64).put(out);
    values.iter().for_each(|value| value.put(out));
}

macro_rules! coded_tuple {
    ($($kind:ident),*) => {
        impl<$($kind: Coded),*> Coded for ($($kind,)*) {
            #[expect(non_snake_case, reason = "a field is named as its kind")]
            fn put(&self, out: &mut Vec<u8>) {
                let ($($kind,)*) = self;
                $($kind.put(out);)*
            }

            fn get(input: &mut &[u8]) -> Decoded<Self> {
                Ok(($($kind::get(input)?,)*))
            }
        }
    };
}
coded_tuple!(A, B);
coded_tuple!(A, B, C);

impl<T: Coded> Coded for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (**self).put(out);
    }

    fn get(input: &mut &[u8]) -> Decoded<Self> {
        T::get(input).map(Self::new)
    }
}

/// The prefix of a group of optional fields. It is the number zero, padded to two bytes. The
/// encoder never pads an integer, a tag or a flag, so the prefix cannot be mistaken for a value.
pub(crate) const OPTIONAL_GROUP: [u8; 2] = [0x80, 0];

/// Consumes [`OPTIONAL_GROUP`] if the input begins with it, and returns whether it did.
#[inline]
pub(crate) fn take_optional_group(input: &mut &[u8]) -> bool {
    input.strip_prefix(&OPTIONAL_GROUP).map(|rest| *input = rest).is_some()
}

#[inline]
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Writes or reads a list of fields. Each field is in a local variable with the field's name.
///
/// A group in square brackets is left out if all its fields have their defaults. So a record can
/// gain fields, and older histories still decode. The field after a group must be an integer.
#[macro_export]
macro_rules! coded_fields {
    (put $out:ident $($([$($optional:ident),*])? $field:ident),*) => {$(
        $(if !($($crate::coded::is_default($optional))&&*) {
            $out.extend_from_slice(&$crate::coded::OPTIONAL_GROUP);
            $($optional.put($out);)*
        })?
        $field.put($out);
    )*};
    (get $input:ident $($([$($optional:ident),*])? $field:ident),*) => {$(
        $(
            let is_present = $crate::coded::take_optional_group($input);
            $(let $optional = if is_present { Coded::get($input)? } else { Default::default() };)*
        )?
        let $field = Coded::get($input)?;
    )*};
}

/// Implements [`Coded`] for a struct. The fields are encoded in the order given.
#[macro_export]
macro_rules! coded_struct {
    ($($name:ident { $($([$($optional:ident),*])? $field:ident),* })*) => {$(
        impl $crate::coded::Coded for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($($($optional,)*)? $field),* } = self;
                $crate::coded::coded_fields!(put out $($([$($optional),*])? $field),*);
            }

            #[inline]
            fn get(input: &mut &[u8]) -> Decoded<Self> {
                $crate::coded::coded_fields!(get input $($([$($optional),*])? $field),*);
                Ok(Self { $($($($optional,)*)? $field),* })
            }
        }
    )*};
}

/// Implements [`Coded`] for an enum: the variant's tag, then its fields. Tags are never reused.
#[macro_export]
macro_rules! coded_enum {
    ($($name:ident {
        $($tag:literal $variant:ident $({ $($([$($optional:ident),*])? $field:ident),* })? $(( $($inner:ident),* ))?),* $(,)?
    })*) => {$(
        impl $crate::coded::Coded for $name {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $({ $($($($optional,)*)? $field),* })? $(( $($inner),* ))? => {
                        out.push($tag);
                        $($crate::coded::coded_fields!(put out $($([$($optional),*])? $field),*);)?
                        $($($inner.put(out);)*)?
                    })*
                }
            }

            fn get(input: &mut &[u8]) -> Decoded<Self> {
                match u8::get(input)? {
                    $($tag => {
                        $($crate::coded::coded_fields!(get input $($([$($optional),*])? $field),*);)?
                        $($(let $inner = Coded::get(input)?;)*)?
                        Ok(Self::$variant $({ $($($($optional,)*)? $field),* })? $(( $($inner),* ))?)
                    })*
                    _ => Err(Malformed(concat!("a variant of ", stringify!($name)))),
                }
            }
        }
    )*};
}

pub use {coded_enum, coded_fields, coded_struct};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integer_is_read_whole_or_not_at_all() {
        for value in (0..u64::BITS).flat_map(|bits| [(1 << bits) - 1, 1 << bits, u64::MAX >> bits])
        {
            let mut bytes = Vec::new();
            value.put(&mut bytes);
            assert!(u64::get(&mut &bytes[..bytes.len() - 1]).is_err(), "{value}, cut");
            bytes.push(0xff);
            let mut input = bytes.as_slice();
            assert_eq!((u64::get(&mut input), input), (Ok(value), &[0xff][..]));
        }
        for tenth in [2, 0x80] {
            assert!(
                u64::get(&mut [&[0xff; 9][..], &[tenth, 0]].concat().as_slice()).is_err(),
                "more than 64 bits"
            );
        }
    }
}
