//! Payment gateways, and the order ids and methods in their notifications and statements.

use stampede_domain::OrderId;
use stampede_domain::payment::method::PaymentMethod;
use strum::{EnumString, IntoStaticStr};

pub const UUID_CHARS: usize = 36;

/// Payment gateway whose notifications and statements can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
pub enum Source {
    #[strum(serialize = "midtrans")]
    Midtrans,
    #[strum(serialize = "xendit")]
    Xendit,
}

impl Source {
    pub const ALL: [Self; 2] = [Self::Midtrans, Self::Xendit];

    /// Returns the name used in the URL path and in the ledger's payment names.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Parses one of our own order ids: a UUID, optionally followed by a dash and one or two digits,
/// which a portal appends for a second charge on the same order. More digits are not allowed,
/// because a signature over concatenated fields could have taken them from the next field.
pub fn parse_own_order(id: &str) -> Option<OrderId> {
    const SUFFIX_DIGITS_MAX: usize = 2;
    let (uuid, suffix) = id.split_at_checked(UUID_CHARS)?;
    let is_charge = |digits: &str| {
        (1..=SUFFIX_DIGITS_MAX).contains(&digits.len())
            && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    if !suffix.is_empty() && !suffix.strip_prefix('-').is_some_and(is_charge) {
        return None;
    }
    OrderId::parse(uuid).ok()
}

/// Returns the order id with which a merchant id begins, if something else was appended to it. Only
/// the ledger knows whether that order is ours.
///
/// The payment is still named like another system's payment, by a digest. The appended text may be
/// personal data, and earlier releases recorded such payments under that name.
pub fn parse_extended_order(id: &str) -> Option<OrderId> {
    OrderId::parse(id.get(..UUID_CHARS)?).ok().filter(|_| parse_own_order(id).is_none())
}

/// Returns whether the id is a UUIDv8, the version reserved for payments of other systems' orders.
pub fn is_reserved_order_id(order: OrderId) -> bool {
    uuid::Uuid::from_bytes(*order.as_bytes()).get_version_num() == 8
}

/// Returns the method that Midtrans' `payment_type` names.
pub fn midtrans_method(payment_type: &str) -> Option<PaymentMethod> {
    method_of(&[payment_type])
}

/// Returns the method of a Xendit payment. `words` has the method's type, if there is one, followed
/// by the channel. The type takes precedence, because the channel of a QR payment may be a wallet.
pub fn xendit_method(words: &[&str]) -> Option<PaymentMethod> {
    method_of(words)
}

/// Returns the method that the first recognised word names. One table serves both gateways, because
/// no word has a different meaning at each.
fn method_of(words: &[&str]) -> Option<PaymentMethod> {
    let known = |word: &&str| {
        let word = word.to_ascii_lowercase().replace(' ', "_");
        Some(
            match word
                .trim_start_matches("id_")
                .trim_start_matches("cstore_")
                .trim_end_matches("_payment")
            {
                "bank_transfer" | "echannel" | "permata" | "mandiri_bill" | "va" => {
                    PaymentMethod::VirtualAccount
                }
                account if account.ends_with("virtual_account") => PaymentMethod::VirtualAccount,
                "cstore" | "retail_outlet" | "over_the_counter" | "alfamart" | "indomaret" => {
                    PaymentMethod::RetailOutlet
                }
                "qr_code" => PaymentMethod::Qris,
                "credit_card" | "cards" => PaymentMethod::Card,
                name => name.parse().ok()?,
            },
        )
    };
    words
        .iter()
        .find_map(known)
        .or(words.iter().any(|word| !word.is_empty()).then_some(PaymentMethod::Other))
}

/// Service of Bank Indonesia's SNAP standard by which Midtrans notifies a merchant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapService {
    Debit,
    Qris,
    VirtualAccount,
}

impl SnapService {
    pub const SIGNATURE_HEADER: &str = "x-signature";
    /// The URL path of each service. Virtual accounts have two: the path in the standard, and the
    /// path in the examples for Midtrans' SDKs.
    pub const PATHS: [(&str, Self); 4] = [
        ("/v1.0/debit/notify", Self::Debit),
        ("/v1.0/qr/qr-mpm-notify", Self::Qris),
        ("/v1.0/transfer-va/payment", Self::VirtualAccount),
        ("/v1.0/transfer-va/notify", Self::VirtualAccount),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_of_each_gateway_name_their_method() {
        for (word, method) in [
            ("bank_transfer", "virtual_account"),
            ("echannel", "virtual_account"),
            ("cstore", "retail_outlet"),
            ("cstore_indomaret", "retail_outlet"),
            ("Credit Card", "card"),
            ("qris", "qris"),
            ("gopay", "gopay"),
            ("shopeepay", "shopeepay"),
            ("credit_card", "card"),
            ("akulaku", "akulaku"),
            ("cimb_clicks", "other"),
        ] {
            assert_eq!(midtrans_method(word).map(PaymentMethod::name), Some(method), "{word}");
        }
        for (words, method) in [
            (&["BCA_VIRTUAL_ACCOUNT"][..], "virtual_account"),
            (&["BANK_TRANSFER", "BNI"], "virtual_account"),
            (&["OVER_THE_COUNTER"], "retail_outlet"),
            (&["INDOMARET"], "retail_outlet"),
            (&["QR_CODE", "ID_DANA"], "qris"),
            (&["EWALLET", "ID_DANA"], "dana"),
            (&["ID_LINKAJA"], "linkaja"),
            (&["PAYLATER", "KREDIVO"], "kredivo"),
            (&["VA_PAYMENT"], "virtual_account"),
            (&["CARDS"], "card"),
            (&["DIRECT_DEBIT", "DD_BRI"], "other"),
        ] {
            assert_eq!(xendit_method(words).map(PaymentMethod::name), Some(method), "{words:?}");
        }
        assert_eq!((midtrans_method(""), xendit_method(&[])), (None, None));
    }
}
