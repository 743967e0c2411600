//! Idempotency keys of attempts. They depend only on the payment and a number, so a new leader and
//! a restored cluster derive the same ones, and recognise them in the gateway's books.

use crate::names::{Gateway, PaymentId, PaymentName, SettlementReference};

const REFUND_PREFIX: &str = "stp-";
const LINK_PREFIX: &str = "stampede-refund-";
/// Hexadecimal digits of the hash in a key. With the prefix and any attempt number, the key fits in
/// the 46 characters that every gateway's API accepts.
const DIGEST_DIGITS: usize = 30;

/// The key of an attempt at a refund API.
#[must_use]
pub fn refund_key(payment: &PaymentName, number: u32) -> SettlementReference {
    let digest = blake3::hash(payment.to_string().as_bytes()).to_hex();
    SettlementReference::new(&format!("{REFUND_PREFIX}{}-{number}", &digest[..DIGEST_DIGITS]))
        .expect("short and ASCII")
}

/// Returns the number of the attempt if `key` is a [`refund_key`] of this payment.
#[must_use]
pub fn attempt_of_key(payment: &PaymentName, key: &str) -> Option<u32> {
    let number = key.rsplit_once('-')?.1.parse().ok().filter(|number| *number > 0)?;
    (refund_key(payment, number).as_str() == key).then_some(number)
}

/// The `external_id` of a payout link. It contains the payment's full name, because nothing else in
/// the link's notification or report row identifies the payment.
#[must_use]
pub fn link_key(payment: &PaymentName, link: u32) -> String {
    format!("{LINK_PREFIX}{link}-{}_{}", payment.gateway, payment.payment_id)
}

/// Returns the payment and the link's number if `key` is a [`link_key`].
#[must_use]
pub fn link_of_key(key: &str) -> Option<(PaymentName, u32)> {
    let (link, name) = key.strip_prefix(LINK_PREFIX)?.split_once('-')?;
    // A gateway's name has no underscore.
    let (gateway, id) = name.split_once('_')?;
    let payment =
        PaymentName { gateway: Gateway::new(gateway).ok()?, payment_id: PaymentId::new(id).ok()? };
    Some((payment, link.parse().ok().filter(|link| *link > 0)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(gateway: &str, id: &str) -> PaymentName {
        PaymentName {
            gateway: Gateway::new(gateway).expect("valid"),
            payment_id: PaymentId::new(id).expect("valid"),
        }
    }

    /// Gateways keep these keys, so a later release must derive the same.
    #[test]
    fn keys_never_change() {
        let payment = name("xendit", "ewc_1-2");
        assert_eq!(refund_key(&payment, 1).as_str(), "stp-7fe44eb43af9f3fbafa86eda278d90-1");
        assert_eq!(link_key(&payment, 2), "stampede-refund-2-xendit_ewc_1-2");
    }

    #[test]
    fn key_leads_back_to_its_attempt() {
        let payment = name("gateway-a", "p_1");
        let other = name("gateway-a", "p_2");
        let key = refund_key(&payment, u32::MAX);
        assert!(key.as_str().len() <= 46);
        assert_eq!(
            (attempt_of_key(&payment, key.as_str()), attempt_of_key(&other, key.as_str())),
            (Some(u32::MAX), None)
        );
        assert_eq!(link_of_key(&link_key(&payment, 7)), Some((payment, 7)));
        assert_eq!(link_of_key("payroll-7-xendit_p"), None);
    }
}
