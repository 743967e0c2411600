//! Recovery receipts: text with which a caller proves a sale, a stamping or a seal. The receipt of
//! a stamping includes the sale, and the receipt of a seal includes both the stamping and the sale.
//!
//! ```text
//! text      "sr1." base64url(parts(1) sale [stamping] tag [tag])
//! parts     the sum of 1 for a stamping, 2 for its reference and 4 for its seal
//! sale      order(16) series(3) first(8) quantity(4) amount(8) fee(8)
//!           account gateway payment-id exclusive-id count(1) other-id...
//! stamping  document(32) series(3) number(8) time(8) [reference] [sealed file(32)]
//! ```
//!
//! Numbers are big-endian. A name has its length in one byte before it, and is empty if absent. The
//! sale and the stamping each have a tag of 16 bytes over everything before the tags, made with the
//! serial key of their own series. So a leaked key cannot forge a receipt for a series that has a
//! later key. Receipts outlive any version of this file, and the tests freeze the format.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use stampede_domain::names::{
    AccountId, DocumentDigest, Gateway, LedgerTime, OrderId, PaymentId, PaymentName, Quantity,
    Rupiah, SeriesCode, StampNumber,
};
use stampede_domain::payment::PaymentDetails;
use stampede_domain::recovery::{LostSale, LostStamping};
use stampede_domain::serial_code::{RECEIPT_TAG_BYTES, SerialKey, same_in_constant_time};
use stampede_domain::serial_keys::KeyRing;
use stampede_domain::series::{KeyCheck, SerialRange};
use stampede_domain::stamping::{DocumentRef, SealedFile};

use crate::limits;

const PREFIX: &str = "sr1.";
const HAS_STAMPING: u8 = 1;
const HAS_REFERENCE: u8 = 2;
const HAS_SEAL: u8 = 4;

/// What a genuine receipt states.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    pub sale: LostSale,
    pub stamping: Option<LostStamping>,
    /// A file that a sealer made from the stamping's document.
    pub seal: Option<SealedFile>,
    /// The series and the serial key of each tag: one pair for the sale, and one for the stamping
    /// if there is one. The caller must check that each key belongs to its series.
    pub keys: Vec<(SeriesCode, KeyCheck)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidReceipt {
    #[error(
        "is not a whole recovery receipt: give the text of a response unchanged, from `sr1.` on"
    )]
    Malformed,
    #[error("is altered, or was made with a serial key that this node lacks")]
    NotOurs,
}

/// Returns the receipt of a sale, or of a stamping. Each argument is paired with the serial key of
/// its series. To prove a seal too, `sealed` is the digest of the sealed file, as the ledger has
/// recorded it for the stamping.
pub fn encode(
    (sale, key): (&LostSale, &SerialKey),
    stamping: Option<(&LostStamping, &SerialKey)>,
    sealed: Option<DocumentDigest>,
) -> String {
    let mut bytes = Vec::with_capacity(limits::RECEIPT_BYTES_TYPICAL);
    bytes.push(stamping.map_or(0, |(stamping, _)| {
        HAS_STAMPING
            | stamping.reference.map_or(0, |_| HAS_REFERENCE)
            | sealed.map_or(0, |_| HAS_SEAL)
    }));
    bytes.extend(sale.order.as_bytes());
    bytes.extend(sale.serials.series.as_bytes());
    bytes.extend(sale.serials.first.get().to_be_bytes());
    bytes.extend(sale.serials.quantity.get().to_be_bytes());
    bytes.extend(sale.amount.as_idr().to_be_bytes());
    bytes.extend(sale.details.fee.as_idr().to_be_bytes());
    let length = |length: usize| u8::try_from(length).expect("names and their lists are short");
    let name = |bytes: &mut Vec<u8>, name: &str| {
        bytes.extend([length(name.len())].iter().chain(name.as_bytes()))
    };
    name(&mut bytes, sale.account.as_ref().map_or("", AccountId::as_str));
    name(&mut bytes, sale.payment.gateway.as_str());
    name(&mut bytes, sale.payment.payment_id.as_str());
    name(&mut bytes, sale.details.exclusive_id.as_ref().map_or("", PaymentId::as_str));
    bytes.push(length(sale.details.other_ids.len()));
    sale.details.other_ids.iter().for_each(|id| name(&mut bytes, id.as_str()));
    if let Some((stamping, _)) = stamping {
        bytes.extend(stamping.document.as_bytes());
        bytes.extend(stamping.series.as_bytes());
        bytes.extend(stamping.number.get().to_be_bytes());
        bytes.extend(stamping.at.0.to_be_bytes());
        if let Some(reference) = &stamping.reference {
            name(&mut bytes, reference.as_str());
        }
        bytes.extend(sealed.iter().flat_map(DocumentDigest::as_bytes));
    }
    let sale_tag = key.receipt_tag(&bytes);
    let stamping_tag = stamping.map(|(_, stamping_key)| stamping_key.receipt_tag(&bytes));
    bytes.extend(sale_tag);
    bytes.extend(stamping_tag.into_iter().flatten());
    let mut text = PREFIX.to_owned();
    URL_SAFE_NO_PAD.encode_string(bytes, &mut text);
    text
}

/// Reads a receipt, which may have been wrapped or indented, and checks its tags.
pub fn decode(text: &str, keys: &KeyRing) -> Result<Receipt, InvalidReceipt> {
    let text: String = text.split_whitespace().collect();
    let bytes = text
        .strip_prefix(PREFIX)
        .and_then(|text| URL_SAFE_NO_PAD.decode(text).ok())
        .ok_or(InvalidReceipt::Malformed)?;
    let mut reader = Reader(&bytes);
    let mut receipt = reader.parts().ok_or(InvalidReceipt::Malformed)?;
    let signed = &bytes[..bytes.len() - reader.0.len()];
    let sale_series = receipt.sale.serials.series;
    let stamping_series = receipt.stamping.map(|stamping| stamping.series);
    for series in std::iter::once(sale_series).chain(stamping_series) {
        let tag: [u8; RECEIPT_TAG_BYTES] = reader.bytes().ok_or(InvalidReceipt::Malformed)?;
        let key = keys.keys().find(|key| same_in_constant_time(&key.receipt_tag(signed), &tag));
        receipt.keys.push((series, key.ok_or(InvalidReceipt::NotOurs)?.key_check()));
    }
    if reader.0.is_empty() { Ok(receipt) } else { Err(InvalidReceipt::Malformed) }
}

/// The unread bytes of a receipt. Every value is checked as the log's codec would check it.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn bytes<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (first, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*first)
    }

    fn number(&mut self) -> Option<u64> {
        self.bytes().map(u64::from_be_bytes)
    }

    fn name(&mut self) -> Option<&'a str> {
        let [length] = self.bytes()?;
        let (name, rest) = self.0.split_at_checked(length.into())?;
        self.0 = rest;
        str::from_utf8(name).ok()
    }

    fn series(&mut self) -> Option<SeriesCode> {
        SeriesCode::new(str::from_utf8(&self.bytes::<3>()?).ok()?).ok()
    }

    /// Reads everything before the tags, so the result has no keys yet.
    fn parts(&mut self) -> Option<Receipt> {
        let [parts] = self.bytes::<1>()?;
        let sale = self.sale()?;
        if parts & !(HAS_REFERENCE | HAS_SEAL) != HAS_STAMPING {
            return (parts == 0).then_some(Receipt {
                sale,
                stamping: None,
                seal: None,
                keys: Vec::new(),
            });
        }
        let order = sale.order;
        let document = DocumentDigest::from_bytes(self.bytes()?);
        let series = self.series()?;
        let number = StampNumber::new(self.number()?).ok()?;
        let at = LedgerTime(self.number()?);
        let reference = if parts & HAS_REFERENCE == 0 {
            None
        } else {
            Some(DocumentRef::new(self.name()?).ok()?)
        };
        let file = if parts & HAS_SEAL == 0 {
            None
        } else {
            Some(DocumentDigest::from_bytes(self.bytes()?))
        };
        let stamping = Some(LostStamping { order, document, series, number, at, reference });
        Some(Receipt {
            sale,
            stamping,
            seal: file.map(|file| SealedFile { series, number, document, file }),
            keys: Vec::new(),
        })
    }

    fn sale(&mut self) -> Option<LostSale> {
        let order = OrderId::from_bytes(self.bytes()?);
        let series = self.series()?;
        let first = StampNumber::new(self.number()?).ok()?;
        let serials = SerialRange {
            series,
            first,
            quantity: Quantity::new(u32::from_be_bytes(self.bytes()?)).ok()?,
        };
        StampNumber::new(serials.numbers().last()?).ok()?;
        let amount = Rupiah::payment(self.number()?.try_into().ok()?).ok()?;
        let fee = Rupiah::from_idr(self.number()?);
        let account = Some(self.name()?)
            .filter(|name| !name.is_empty())
            .map(AccountId::new)
            .transpose()
            .ok()?;
        let payment = PaymentName {
            gateway: Gateway::new(self.name()?).ok()?,
            payment_id: PaymentId::new(self.name()?).ok()?,
        };
        let exclusive_id = Some(self.name()?)
            .filter(|name| !name.is_empty())
            .map(PaymentId::new)
            .transpose()
            .ok()?;
        let [count] = self.bytes()?;
        let other_ids =
            (0..count).map(|_| PaymentId::new(self.name()?).ok()).collect::<Option<_>>()?;
        let details = PaymentDetails { fee, other_ids, exclusive_id, method: None };
        details.check(amount).ok()?;
        Some(LostSale { order, account, serials, payment, amount, details })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: [SerialKey; 2] = [SerialKey::from_bytes([1; 32]), SerialKey::from_bytes([2; 32])];

    fn parts() -> (LostSale, LostStamping) {
        let order = OrderId::from_bytes([7; 16]);
        let id = |id| PaymentId::new(id).unwrap();
        let first = StampNumber::new(40).unwrap();
        let number = StampNumber::new(900).unwrap();
        let sale = LostSale {
            order,
            account: Some(AccountId::new("buyer").unwrap()),
            serials: SerialRange {
                series: SeriesCode::new("A24").unwrap(),
                first,
                quantity: Quantity::new(2).unwrap(),
            },
            payment: PaymentName {
                gateway: Gateway::new("midtrans").unwrap(),
                payment_id: id("p1"),
            },
            amount: Rupiah::from_idr(22_500),
            details: PaymentDetails {
                fee: Rupiah::from_idr(2_500),
                other_ids: vec![id("o1")],
                exclusive_id: Some(id("t1")),
                method: None,
            },
        };
        let document = DocumentDigest::from_bytes([9; 32]);
        let series = SeriesCode::new("B24").unwrap();
        (
            sale,
            LostStamping {
                order,
                document,
                series,
                number,
                at: LedgerTime(1_725_498_000_000),
                reference: None,
            },
        )
    }

    fn both_keys() -> KeyRing {
        let mut ring = KeyRing::new(KEYS[0].clone());
        ring.insert(KEYS[1].clone());
        ring
    }

    #[test]
    fn format_is_frozen_and_survives_wrapping() {
        let (sale, stamping) = parts();
        let text = encode((&sale, &KEYS[0]), Some((&stamping, &KEYS[1])), None);
        assert_eq!(
            text,
            "sr1.AQcHBwcHBwcHBwcHBwcHBwdBMjQAAAAAAAAAKAAAAAIAAAAAAABX5AAAAAAAAAnEBWJ1eWVyCG1pZHRyYW5zAnAxAnQxAQJvMQkJCQkJCQkJ\
             CQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJQjI0AAAAAAAAA4QAAAGRv7ICgGvfKFuTsggOgxGegYzPbYdsQCDWaEWS8ofuniXhLcuE"
        );
        let keys = vec![
            (sale.serials.series, KEYS[0].key_check()),
            (stamping.series, KEYS[1].key_check()),
        ];
        let wrapped = format!(" {}\r\n  {}\n", &text[..70], &text[70..]);
        assert_eq!(
            decode(&wrapped, &both_keys()),
            Ok(Receipt { sale, stamping: Some(stamping), seal: None, keys })
        );
    }

    #[test]
    fn reference_and_seal_follow_the_stamping() {
        let (sale, plain) = parts();
        let file = DocumentDigest::from_bytes([5; 32]);
        let referenced =
            LostStamping { reference: Some(DocumentRef::new("INV/7").unwrap()), ..plain };
        let bytes_of = |text: &str| URL_SAFE_NO_PAD.decode(&text[PREFIX.len()..]).unwrap();
        let common = bytes_of(&encode((&sale, &KEYS[0]), Some((&plain, &KEYS[1])), None));
        let common = &common[1..common.len() - 2 * RECEIPT_TAG_BYTES];
        for (parts, stamping, sealed) in
            [(3, referenced, None), (5, plain, Some(file)), (7, referenced, Some(file))]
        {
            let text = encode((&sale, &KEYS[0]), Some((&stamping, &KEYS[1])), sealed);
            let reference = stamping.reference.map_or(&[][..], |_| b"\x05INV/7");
            let seal = sealed.map_or(&[][..], |_| &[5; 32]);
            let bytes = bytes_of(&text);
            assert_eq!(
                bytes[..bytes.len() - 2 * RECEIPT_TAG_BYTES],
                [&[parts][..], common, reference, seal].concat()
            );
            let seal = sealed.map(|file| SealedFile {
                series: plain.series,
                number: plain.number,
                document: plain.document,
                file,
            });
            let decoded = decode(&text, &both_keys()).unwrap();
            assert_eq!((decoded.stamping, decoded.seal), (Some(stamping), seal));
        }
    }

    #[test]
    fn altered_or_shortened_receipt_is_refused() {
        let (sale, stamping) = parts();
        let sale = (&sale, &KEYS[0]);
        let referenced = LostStamping { reference: DocumentRef::new("INV/7").ok(), ..stamping };
        let sealed =
            encode(sale, Some((&referenced, &KEYS[1])), Some(DocumentDigest::from_bytes([5; 32])));
        for text in
            [encode(sale, None, None), encode(sale, Some((&stamping, &KEYS[1])), None), sealed]
        {
            assert!(decode(&text, &both_keys()).is_ok());
            assert!(decode(&format!("{text}AAAA"), &both_keys()).is_err());
            for at in 0..text.len() {
                let other = if &text[at..=at] == "A" { "Q" } else { "A" };
                assert!(
                    decode(&format!("{}{other}{}", &text[..at], &text[at + 1..]), &both_keys())
                        .is_err(),
                    "{at}"
                );
                assert!(decode(&text[..at], &both_keys()).is_err(), "{at}");
            }
            assert_eq!(decode(&text, &KeyRing::new(KEYS[1].clone())), Err(InvalidReceipt::NotOurs));
        }
    }
}
