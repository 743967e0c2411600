//! Checksummed encoding of the small files beside the log, so that damage never reads as a default.
//!
//! ```text
//! length(4) crc32c(4) message(length) padding
//! ```

use prost::Message;

pub(super) fn encode(message: &impl Message) -> Vec<u8> {
    let body = message.encode_to_vec();
    let length = u32::try_from(body.len()).unwrap_or(u32::MAX).to_le_bytes();
    [&length[..], &checksum(length, &body), &body].concat()
}

/// Returns `None` if the bytes are damaged.
pub(super) fn decode<M: Message + Default>(bytes: &[u8]) -> Option<M> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (stored, rest) = rest.split_first_chunk::<4>()?;
    let body_bytes = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    let body = rest.get(..body_bytes)?;
    if checksum(*length, body) != *stored {
        return None;
    }
    M::decode(body).ok()
}

/// The checksum covers the length too. The CRC of an empty message alone is zero, so a zeroed file
/// would otherwise look valid.
fn checksum(length: [u8; 4], body: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(&length), body).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::LogMark;

    #[test]
    fn no_damage_decodes() {
        let mark = LogMark { term: 7, ..LogMark::default() };
        let bytes = encode(&mark);
        assert_eq!(decode(&[&bytes[..], &[0; 9]].concat()), Some(mark));
        assert_eq!(decode::<LogMark>(&[0; 512]), None);
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 1;
            assert_eq!(
                (decode::<LogMark>(&flipped), decode::<LogMark>(&bytes[..at])),
                (None, None),
                "{at}"
            );
        }
    }
}
