//! Editing of dictionaries and arrays as the file spells them.
//!
//! An incremental update must repeat the objects that it changes. Parsing and printing them would
//! round numbers such as `595.2799999999999727`, which a validator reports as a change to a signed
//! page. So lopdf says what an object means, and this module only finds where its parts begin and
//! end.

use std::io::BufRead;
use std::ops::Range;

use lopdf::ObjectId;

use super::Rejection;
use crate::limits::PDF_NESTING_MAX;

pub(super) fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | b'\0' | b'\x0C')
}

fn is_regular(byte: u8) -> bool {
    !is_space(byte) && !b"()<>[]{}/%".contains(&byte)
}

/// The offsets of `needle` in `text`. It skips to the needle's `anchor`, which should be a rare
/// byte, because `skip_until` is several times faster than a comparison at each offset.
pub(super) fn occurrences<'a>(
    text: &'a [u8],
    needle: &'a [u8],
    anchor: u8,
) -> impl Iterator<Item = usize> + 'a {
    let lead =
        needle.iter().position(|byte| *byte == anchor).expect("the anchor is a byte of the needle")
            + 1;
    let mut rest = text;
    let anchors = std::iter::from_fn(move || {
        (rest.skip_until(anchor).ok()? > 0).then(|| text.len() - rest.len())
    });
    anchors
        .filter_map(move |after| after.checked_sub(lead))
        .filter(move |start| text[*start..].starts_with(needle))
}

pub(super) fn contains(text: &[u8], needle: &[u8]) -> bool {
    occurrences(text, needle, needle[0]).next().is_some()
}

/// The offset of `part`, which is a slice of `whole`.
pub(super) fn offset_in(whole: &[u8], part: &[u8]) -> usize {
    part.as_ptr().addr() - whole.as_ptr().addr()
}

/// Each `12 0 obj` with its offset, even inside a string or a stream.
pub(super) fn headers(file: &[u8]) -> impl Iterator<Item = (usize, ObjectId)> {
    let number_before = move |end: usize| {
        let last = file[..end].iter().rposition(|byte| !is_space(*byte))?;
        let other = file[..=last].iter().rposition(|byte| !byte.is_ascii_digit())?;
        (other < last).then_some(other + 1)
    };
    occurrences(file, b"obj", b'j').filter_map(move |keyword| {
        let generation = number_before(keyword)?;
        let start = number_before(generation)?;
        Some((start, Cursor(&file[start..]).header()?))
    })
}

/// A position in PDF syntax.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a>(pub(super) &'a [u8]);

impl<'a> Cursor<'a> {
    pub(super) fn take_while(&mut self, wanted: impl Fn(u8) -> bool) -> &'a [u8] {
        let taken;
        (taken, self.0) =
            self.0.split_at(self.0.iter().position(|byte| !wanted(*byte)).unwrap_or(self.0.len()));
        taken
    }

    /// Moves past `text`, if that comes next.
    pub(super) fn expect(&mut self, text: &[u8]) -> Option<()> {
        self.0 = self.0.strip_prefix(text)?;
        Some(())
    }

    pub(super) fn digits<T: std::str::FromStr>(&mut self) -> Option<T> {
        str::from_utf8(self.take_while(|byte| byte.is_ascii_digit())).ok()?.parse().ok()
    }

    /// Moves past white space and comments.
    pub(super) fn skip_space(&mut self) -> &mut Self {
        self.take_while(is_space);
        while self.0.starts_with(b"%") {
            self.take_while(|byte| !matches!(byte, b'\r' | b'\n'));
            self.take_while(is_space);
        }
        self
    }

    /// Reads `12 0 obj`.
    pub(super) fn header(&mut self) -> Option<ObjectId> {
        let id = (self.skip_space().digits()?, self.skip_space().digits()?);
        self.skip_space().expect(b"obj").map(|()| id)
    }

    /// Reads one token. A string is one token.
    fn token(&mut self) -> Option<&'a [u8]> {
        let start = self.skip_space().0;
        let length = match start {
            [] => return None,
            [b'<', b'<', ..] | [b'>', b'>', ..] => 2,
            [b'<', ..] => start.iter().position(|byte| *byte == b'>')? + 1,
            [b'(', ..] => string_length(start)?,
            [first, rest @ ..] if *first == b'/' || is_regular(*first) => {
                1 + Cursor(rest).take_while(is_regular).len()
            }
            _ => 1,
        };
        self.0 = &start[length..];
        Some(&start[..length])
    }

    /// Reads a token, or a whole array or dictionary.
    pub(super) fn object(&mut self) -> Result<&'a [u8], Rejection> {
        let start = self.skip_space().0;
        let mut depth = 0usize;
        loop {
            match self.token().ok_or_else(unreadable)? {
                b"[" | b"<<" => depth += 1,
                b"]" | b">>" => depth = depth.checked_sub(1).ok_or_else(unreadable)?,
                _ => {}
            }
            match depth {
                0 => return Ok(&start[..start.len() - self.0.len()]),
                PDF_NESTING_MAX => return Err(Rejection::too_deep()),
                _ => {}
            }
        }
    }
}

pub(super) fn unreadable() -> Rejection {
    Rejection::damaged("one of its objects cannot be read")
}

/// The length of the literal string that `text` opens with. It may hold balanced parentheses.
fn string_length(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    let mut depth = 1usize;
    while depth > 0 {
        match text.get(at)? {
            b'\\' => at += 1,
            b'(' => depth += 1,
            b')' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
    Some(at)
}

/// Returns `text` with `change` applied to the bytes of each string. Everything else is copied
/// unchanged.
pub(super) fn map_strings(
    text: &[u8],
    change: impl Fn(&[u8]) -> Option<Vec<u8>>,
) -> Option<Vec<u8>> {
    let mut result = Vec::new();
    let mut copied = 0;
    let mut cursor = Cursor(text);
    while !cursor.skip_space().0.is_empty() {
        let token = cursor.token()?;
        let bytes = match token {
            [b'(', inner @ .., b')'] => literal_bytes(inner)?,
            [b'<', inner @ .., b'>'] => hexadecimal_bytes(inner)?,
            _ => continue,
        };
        let start = offset_in(text, token);
        result.extend_from_slice(&text[copied..start]);
        result.extend_from_slice(format!("<{}>", hex::encode(change(&bytes)?)).as_bytes());
        copied = start + token.len();
    }
    result.extend_from_slice(&text[copied..]);
    Some(result)
}

/// Resolves the escapes of a literal string (ISO 32000-1, 7.3.4.2).
fn literal_bytes(spelled: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut rest = spelled.iter().copied().peekable();
    while let Some(byte) = rest.next() {
        if byte != b'\\' {
            bytes.push(byte);
            continue;
        }
        match rest.next()? {
            b'n' => bytes.push(b'\n'),
            b'r' => bytes.push(b'\r'),
            b't' => bytes.push(b'\t'),
            b'b' => bytes.push(0x08),
            b'f' => bytes.push(0x0C),
            b'\n' => {}
            b'\r' => {
                rest.next_if_eq(&b'\n');
            }
            first @ b'0'..=b'7' => {
                let digits =
                    std::iter::from_fn(|| rest.next_if(|next| (b'0'..=b'7').contains(next)));
                let append = |value: u8, digit: u8| value.wrapping_mul(8) + (digit - b'0');
                bytes.push(digits.take(2).fold(first - b'0', append));
            }
            other => bytes.push(other),
        }
    }
    Some(bytes)
}

fn hexadecimal_bytes(spelled: &[u8]) -> Option<Vec<u8>> {
    let mut digits: Vec<u8> = spelled.iter().copied().filter(|byte| !is_space(*byte)).collect();
    digits.resize(digits.len().next_multiple_of(2), b'0');
    hex::decode(digits).ok()
}

/// Whether `spelled`, in which `#41` stands for `A`, is the name `key`.
fn is_name(spelled: &[u8], key: &str) -> bool {
    let mut name = &spelled[1..];
    let next = || match name {
        [b'#', high, low, rest @ ..] => {
            name = rest;
            hex::decode([*high, *low]).ok()?.pop()
        }
        _ => name.split_off_first().copied(),
    };
    std::iter::from_fn(next).eq(key.bytes())
}

/// The keys and values of a dictionary, as the file spells them.
pub(super) struct Entries<'a>(Vec<(&'a [u8], &'a [u8])>);

impl<'a> Entries<'a> {
    pub(super) fn parse(dictionary: &'a [u8]) -> Result<Self, Rejection> {
        let mut cursor = Cursor(dictionary);
        let mut entries = Vec::new();
        cursor.expect(b"<<").ok_or_else(unreadable)?;
        while cursor.skip_space().0.starts_with(b"/") {
            let key = cursor.object()?;
            let start = cursor.skip_space().0;
            let mut length = cursor.object()?.len();
            // The value may be a reference such as `12 0 R`, so read its remaining tokens too.
            while cursor.skip_space().0.first().is_some_and(|byte| is_regular(*byte)) {
                cursor.object()?;
                length = start.len() - cursor.0.len();
            }
            entries.push((key, &start[..length]));
        }
        cursor.expect(b">>").ok_or_else(unreadable)?;
        Ok(Self(entries))
    }

    /// The value of `key`. Readers disagree on a repeated key, so that is an error.
    pub(super) fn find(&self, key: &str) -> Result<Option<&'a [u8]>, Rejection> {
        let mut values =
            self.0.iter().filter(|(name, _)| is_name(name, key)).map(|(_, value)| *value);
        let value = values.next();
        if values.next().is_some() {
            Err(Rejection::damaged("a dictionary repeats a key"))
        } else {
            Ok(value)
        }
    }

    pub(super) fn get(&self, key: &str) -> Result<&'a [u8], Rejection> {
        self.find(key)?.ok_or_else(unreadable)
    }

    /// The value of `key`, which must be a direct integer if it is there.
    pub(super) fn integer(&self, key: &str) -> Result<Option<usize>, Rejection> {
        let parse = |value| {
            str::from_utf8(value).ok().and_then(|value| value.parse().ok()).ok_or_else(unreadable)
        };
        self.find(key)?.map(parse).transpose()
    }

    /// The place of `key` and its value in the `file` from which the entries were read.
    pub(super) fn place_in(&self, file: &[u8], key: &str) -> Option<Range<usize>> {
        let (name, value) = self.0.iter().find(|(name, _)| is_name(name, key))?;
        Some(offset_in(file, name)..offset_in(file, value) + value.len())
    }

    /// The entries other than `keys`, without the dictionary's brackets.
    pub(super) fn without(&self, keys: &[&str]) -> Vec<u8> {
        let kept = self.0.iter().filter(|(name, _)| !keys.iter().any(|key| is_name(name, key)));
        kept.flat_map(|(name, value)| [*name, b" ", *value]).collect::<Vec<_>>().concat()
    }

    /// The dictionary with `changes` in place of its own values.
    pub(super) fn with(&self, changes: &[(&str, Vec<u8>)]) -> Result<Vec<u8>, Rejection> {
        let keys = changes
            .iter()
            .map(|(key, _)| self.find(key).map(|_| *key))
            .collect::<Result<Vec<_>, _>>()?;
        let changed = changes
            .iter()
            .flat_map(|(key, value)| [b"/", key.as_bytes(), b" ", value])
            .collect::<Vec<_>>();
        Ok([&b"<<"[..], &self.without(&keys), &changed.concat(), b">>"].concat())
    }
}

/// The array with a reference to the new object `number` at its end.
pub(super) fn appended(array: &[u8], number: u32) -> Result<Vec<u8>, Rejection> {
    Ok([array.strip_suffix(b"]").ok_or_else(unreadable)?, format!(" {number} 0 R]").as_bytes()]
        .concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_dictionary_keeps_the_spelling_of_its_other_values() {
        let text = b"<< /A 595.2799999999999727/B(a\\)(>>)\r)%/C 1\n/An#6eots[1 0 R%]\n]/D<3e>/E 4 0 R /F<</Annots 1>>/G/H>> x";
        let entries = Entries::parse(Cursor(text).object().unwrap()).unwrap();
        let annotations = appended(entries.get("Annots").unwrap(), 9).unwrap();
        assert_eq!(
            String::from_utf8(entries.with(&[("Annots", annotations)]).unwrap()).unwrap(),
            "<</A 595.2799999999999727/B (a\\)(>>)\r)/D <3e>/E 4 0 R/F <</Annots 1>>/G /H/Annots \
             [1 0 R%]\n 9 0 R]>>"
        );
    }

    #[test]
    fn strings_are_decoded_in_every_spelling() {
        let text = b"<</A(a(\\))\\n\\1011\\7\\\r\n\\q)%(\n/B[<4 1f>1.50<>]>>";
        let mapped = map_strings(text, |bytes| Some(bytes.to_vec())).unwrap();
        assert_eq!(
            String::from_utf8(mapped).unwrap(),
            "<</A<612829290a41310771>%(\n/B[<41f0>1.50<>]>>"
        );
        assert_eq!(map_strings(b"[(a]", |bytes| Some(bytes.to_vec())), None);
    }

    #[test]
    fn unfinished_objects_are_unreadable() {
        for text in ["", "]", "[1", "<</A(>>", "<</A<3e", "(\\"] {
            assert_eq!(Cursor(text.as_bytes()).object(), Err(unreadable()), "{text}");
        }
    }

    #[test]
    fn needles_are_found_at_both_ends() {
        assert_eq!(occurrences(b"a_b__a_a_b", b"a_b", b'_').collect::<Vec<_>>(), [0, 7]);
        assert_eq!(occurrences(b"_b a", b"a_b", b'_').count(), 0);
    }
}
