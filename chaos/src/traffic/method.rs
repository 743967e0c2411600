//! The payment methods of a scenario with refunds.

/// A payment method, with its names in the ledger and at each gateway.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Method {
    pub(crate) name: &'static str,
    pub(crate) at_midtrans: &'static str,
    pub(crate) at_xendit: &'static str,
}

pub(crate) const VIRTUAL_ACCOUNT: Method = Method {
    name: "virtual_account",
    at_midtrans: "bank_transfer",
    at_xendit: "BCA_VIRTUAL_ACCOUNT",
};
pub(crate) const SHOPEEPAY: Method =
    Method { name: "shopeepay", at_midtrans: "shopeepay", at_xendit: "SHOPEEPAY" };
pub(crate) const QRIS: Method = Method { name: "qris", at_midtrans: "qris", at_xendit: "QRIS" };
pub(crate) const DANA: Method = Method { name: "dana", at_midtrans: "dana", at_xendit: "DANA" };

/// The methods that a charge can have, all equally likely.
pub(crate) const METHODS: [Method; 6] = [
    VIRTUAL_ACCOUNT,
    SHOPEEPAY,
    QRIS,
    Method { name: "gopay", at_midtrans: "gopay", at_xendit: "GOPAY" },
    DANA,
    Method { name: "card", at_midtrans: "credit_card", at_xendit: "CARDS" },
];
