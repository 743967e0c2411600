//! Conversion of notification fields to ledger values: ids, amounts and currency.
//!
//! The ledger keeps its data permanently, so no personal data may enter it. If another system
//! shares the merchant account, its order ids may be phone numbers. Such ids are replaced by a
//! keyed digest ([`ForeignIds`]).

use serde::Deserialize;
use serde::de::Error as _;
use sha2::{Digest, Sha256};
use stampede_domain::serial_code::SerialKey;
use stampede_domain::{Gateway, OrderId, PaymentId, PaymentName, PaymentReport, Rupiah};
use stampede_input::gateway::{is_reserved_order_id, parse_own_order};

use super::{Rejected, Source, malformed};

/// A field's value and the gateway's name for it.
#[derive(Debug, Clone, Copy)]
pub struct Field<'a> {
    pub name: &'static str,
    pub text: &'a str,
}

impl<'a> Field<'a> {
    /// Treats a missing field as empty.
    pub(super) fn new(name: &'static str, text: Option<&'a String>) -> Self {
        Self { name, text: text.map_or("", String::as_str) }
    }

    fn required(self) -> Result<Self, Rejected> {
        if self.text.is_empty() { Err(malformed(self.name, "is missing")) } else { Ok(self) }
    }
}

/// Derives the ids under which payments for other systems' orders are recorded.
///
/// The digest is keyed, for two reasons. An attacker cannot predict a derived id, and place an
/// order under it to get stamps for the payment. Nor can an attacker guess the original id from its
/// digest. The key is always the ledger's original serial key, so a notification maps to the same
/// payment even after a key rotation.
pub struct ForeignIds {
    orders: [u8; 32],
    payments: [u8; 32],
}

impl ForeignIds {
    #[must_use]
    pub fn of(key: &SerialKey) -> Self {
        Self {
            orders: key.derive("stampede 2026-11-26 orders of foreign payments v1"),
            payments: key.derive("stampede 2026-11-27 payments of foreign orders v1"),
        }
    }

    /// Returns whether `order` may be a derived id. No order can be placed under such an id.
    /// Otherwise an attacker could read the id from a recorded payment, place an order under it,
    /// and get stamps when the same payer pays again.
    #[must_use]
    pub(crate) fn may_include(order: OrderId) -> bool {
        is_reserved_order_id(order)
    }

    /// Derives an order id, which is a UUIDv8.
    fn order(&self, source: Source, raw: &str) -> OrderId {
        let digest = keyed_digest(&self.orders, source, raw);
        let bytes = *digest.first_chunk().expect("a hash has 32 bytes");
        OrderId::from_bytes(uuid::Builder::from_custom_bytes(bytes).into_uuid().into_bytes())
    }

    fn payment(&self, source: Source, raw: &str) -> PaymentId {
        short_digest("foreign", &keyed_digest(&self.payments, source, raw))
    }
}

fn keyed_digest(key: &[u8; 32], source: Source, raw: &str) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new_keyed(key);
    hasher.update(source.name().as_bytes()).update(b"/").update(raw.as_bytes());
    *hasher.finalize().as_bytes()
}

fn short_digest(kind: &str, digest: &[u8]) -> PaymentId {
    /// 20 of the 32 bytes: collisions are negligible even among a hundred million ids.
    const BYTES: usize = 20;
    PaymentId::new(&format!("{kind}-{}", hex::encode(&digest[..BYTES])))
        .expect("digits and a dash, within the limit")
}

/// Returns the order that a merchant id names. A foreign id gets a derived order id, so its payment
/// becomes a refund due.
///
/// # Errors
/// The id is missing.
pub fn order_of(source: Source, foreign: &ForeignIds, id: Field<'_>) -> Result<OrderId, Rejected> {
    let id = id.required()?;
    Ok(parse_own_order(id.text).unwrap_or_else(|| foreign.order(source, id.text)))
}

/// Names a payment by the merchant's id for the charge, which is unique within `method`.
///
/// # Errors
/// The id is missing.
pub fn charge_of(
    source: Source,
    foreign: &ForeignIds,
    method: &str,
    id: Field<'_>,
) -> Result<PaymentName, Rejected> {
    let id = id.required()?;
    let charge =
        if method.is_empty() { id.text.to_owned() } else { format!("{method}-{}", id.text) };
    let payment_id = match parse_own_order(id.text) {
        Some(_) => verbatim_or_digest(&charge),
        None => foreign.payment(source, &charge),
    };
    Ok(payment_name(source, payment_id))
}

/// Names a payment by the gateway's own id. Some gateways build that from the merchant's id, so an
/// id that contains a foreign id is treated as foreign too.
///
/// # Errors
/// The id is missing.
pub(super) fn payment_of(
    source: Source,
    foreign: &ForeignIds,
    id: Field<'_>,
    order_id: Field<'_>,
) -> Result<PaymentName, Rejected> {
    let id = id.required()?;
    let is_made_of_foreign = !order_id.text.is_empty()
        && parse_own_order(order_id.text).is_none()
        && id.text.contains(order_id.text);
    let payment_id = if is_made_of_foreign {
        foreign.payment(source, id.text)
    } else {
        verbatim_or_digest(id.text)
    };
    Ok(payment_name(source, payment_id))
}

fn payment_name(source: Source, payment_id: PaymentId) -> PaymentName {
    PaymentName {
        gateway: Gateway::new(source.name()).expect("gateway names are valid"),
        payment_id,
    }
}

/// Replaces an id that the ledger cannot store (too long, or invalid characters) by its digest.
fn verbatim_or_digest(id: &str) -> PaymentId {
    PaymentId::new(id).unwrap_or_else(|_| short_digest("sha256", &Sha256::digest(id)))
}

/// # Errors
/// The amount is missing or out of range for a payment.
pub(super) fn payment_report(
    payment: PaymentName,
    order: OrderId,
    amount: Field<'_>,
) -> Result<PaymentReport, Rejected> {
    let amount_idr = whole_rupiah(amount.required()?)?;
    let amount = Rupiah::payment(amount_idr).map_err(|limit| malformed(amount.name, limit))?;
    Ok(PaymentReport::new(payment, order, amount))
}

/// Parses `20000` or `20000.00`. Rupiah have no cents, so any other fraction is rejected, not
/// rounded.
pub fn whole_rupiah(amount: Field<'_>) -> Result<i64, Rejected> {
    let (whole, cents) = amount.text.split_once('.').unwrap_or((amount.text, "0"));
    let are_digits =
        |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !are_digits(whole) || !are_digits(cents) || cents.bytes().any(|digit| digit != b'0') {
        return Err(malformed(
            amount.name,
            format_args!("must be whole rupiah, is {:?}", amount.text),
        ));
    }
    whole.parse().map_err(|_| malformed(amount.name, format_args!("is too large: {}", amount.text)))
}

/// Accepts rupiah, or no currency.
pub(super) fn check_currency(currency: Option<&str>) -> Result<(), Rejected> {
    match currency {
        None | Some("IDR") => Ok(()),
        Some(other) => Err(malformed("currency", format_args!("must be IDR, is {other:?}"))),
    }
}

pub(super) fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Rejected> {
    read_json(body)
        .map_err(|why| malformed("body", format_args!("is not a valid notification: {why}")))
}

/// Parses JSON. An error gives only the position, because serde's message would quote the input,
/// which may contain a person's name or number.
pub fn read_json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, String> {
    serde_json::from_slice(body)
        .map_err(|error| format!("see line {}, column {}", error.line(), error.column()))
}

/// Deserialises a JSON number or string as text.
pub(super) fn number_as_text<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    match Option::<serde_json::Value>::deserialize(deserializer)? {
        None => Ok(None),
        Some(serde_json::Value::Number(number)) => Ok(Some(number.to_string())),
        Some(serde_json::Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(D::Error::custom("expected a number")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(text: &str) -> Field<'_> {
        Field { name: "field", text }
    }

    fn foreign() -> ForeignIds {
        ForeignIds::of(&SerialKey::from_bytes([7; 32]))
    }

    const UUID: &str = "0192f8c0-0000-7000-8000-000000000001";

    #[test]
    fn order_id_allows_suffix_and_foreign_id_is_derived() {
        let ours = OrderId::parse(UUID).unwrap();
        for text in [UUID.to_owned(), format!("{UUID}-2"), UUID.to_uppercase()] {
            assert_eq!(
                order_of(Source::Midtrans, &foreign(), field(&text)).unwrap(),
                ours,
                "{text}"
            );
        }
        let order = |source, text: &str| order_of(source, &foreign(), field(text)).unwrap();
        let shop = order(Source::Midtrans, "shop-17");
        assert_eq!(shop, order(Source::Midtrans, "shop-17"), "the same each time");
        assert_ne!(shop, order(Source::Xendit, "shop-17"));
        let other_key = ForeignIds::of(&SerialKey::from_bytes([8; 32]));
        assert_ne!(
            shop,
            order_of(Source::Midtrans, &other_key, field("shop-17")).unwrap(),
            "it depends on the key"
        );
        for text in [
            format!("{UUID}x"),
            format!("{UUID}-"),
            format!("{UUID}-x"),
            format!("{UUID}-2201"),
            format!("{UUID}201"),
        ] {
            assert_ne!(order(Source::Midtrans, &text), ours, "{text}");
        }
        assert_eq!(uuid::Uuid::from_bytes(*shop.as_bytes()).get_version_num(), 8);
        assert!(matches!(
            order_of(Source::Midtrans, &foreign(), field("")),
            Err(Rejected::Malformed(_))
        ));
    }

    #[test]
    fn own_charge_keeps_its_id_and_foreign_charge_gets_keyed_digest() {
        let charge = |text: &str| {
            charge_of(Source::Midtrans, &foreign(), "", field(text)).unwrap().payment_id
        };
        for ours in [UUID.to_owned(), format!("{UUID}-2")] {
            assert_eq!(charge(&ours).as_str(), ours);
        }
        let phone = "081234567890";
        let id = charge(phone);
        assert!(id.as_str().starts_with("foreign-") && id.as_str().len() == 48, "{id}");
        assert_eq!(id, charge(phone), "the same each time");
        assert_ne!(id, charge("081234567891"));
        assert!(
            !id.as_str().contains(&hex::encode(Sha256::digest(phone))[..40]),
            "all phone numbers could be tried"
        );
        let other_key = ForeignIds::of(&SerialKey::from_bytes([8; 32]));
        assert_ne!(
            id,
            charge_of(Source::Midtrans, &other_key, "", field(phone)).unwrap().payment_id
        );
        assert!(matches!(
            charge_of(Source::Midtrans, &foreign(), "", field("")),
            Err(Rejected::Malformed(_))
        ));
    }

    #[test]
    fn gateway_id_is_kept_unless_it_contains_a_foreign_id() {
        let id = |id: &str, order: &str| {
            payment_of(Source::Xendit, &foreign(), field(id), field(order)).unwrap().payment_id
        };
        assert_eq!(id("a.b_c-1", UUID).as_str(), "a.b_c-1");
        assert_eq!(id("py-17", "081234567890").as_str(), "py-17");
        let made_of_ours = format!("{UUID}_1476");
        assert_eq!(id(&made_of_ours, UUID).as_str(), made_of_ours);
        assert!(id("081234567890_1476", "081234567890").as_str().starts_with("foreign-"));
        let long = "x".repeat(65);
        for text in ["a~b", "pembayaran ke-2", long.as_str()] {
            let id = id(text, UUID);
            assert!(id.as_str().starts_with("sha256-") && id.as_str().len() == 47, "{id}");
        }
        assert!(matches!(
            payment_of(Source::Xendit, &foreign(), field(""), field(UUID)),
            Err(Rejected::Malformed(_))
        ));
    }

    #[test]
    fn fractional_rupiah_are_rejected() {
        for (text, rupiah) in
            [("10000", 10_000), ("10000.00", 10_000), ("10000.0", 10_000), ("0", 0)]
        {
            assert_eq!(whole_rupiah(field(text)).unwrap(), rupiah);
        }
        for text in [
            "",
            "10000.50",
            "10000.",
            ".00",
            "-1",
            "+1",
            "1e4",
            "10.000.00",
            "10,000",
            "99999999999999999999",
        ] {
            assert!(matches!(whole_rupiah(field(text)), Err(Rejected::Malformed(_))), "{text}");
        }
    }
}
