//! Xendit's payment products, and the ids by which their APIs find a payment.
//!
//! The ledger does not store the product, so it is derived from the form of each id.

use stampede_domain::ledger::payment_ids::implied_alias;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{OrderId, Payment, PaymentId};
use stampede_gateways::endpoint::escape;

use crate::statement::is_usable_id;

const INVOICE_ID_DIGITS: usize = 24;
/// The products whose ids are a prefix and a UUID.
const PREFIXES: [(&str, Product); 3] =
    [("py-", Product::Payment), ("pr-", Product::PaymentRequest), ("ewc_", Product::WalletCharge)];
/// The prefixes of payments that are found only through their request or their invoice.
const INDIRECT_PREFIXES: [&str; 6] = ["qrpy_", "pymt-", "plc_", "ddpy_", "cc_", "ca_"];
/// The prefix of a direct debit's payment id. The payment request may have the same id.
const DIRECT_DEBIT_PREFIX: &str = "ddpy-";

/// A payment product of Xendit. If several products have a record of one payment, the variant that
/// is listed first confirms the payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Product {
    Invoice,
    /// A payment of the v3 API, including a payment that was made through a session.
    Payment,
    /// A request of the API that Xendit's SDKs call.
    PaymentRequest,
    WalletCharge,
    /// A payment into a fixed virtual account.
    VirtualAccount,
}

/// The address of a payment at one product's API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Resource {
    pub(super) product: Product,
    pub(super) id: PaymentId,
}

impl Resource {
    pub(super) fn path(&self) -> String {
        let id = escape(self.id.as_str());
        match self.product {
            Product::Invoice => format!("/v2/invoices/{id}"),
            Product::Payment => format!("/v3/payments/{id}"),
            Product::PaymentRequest => format!("/payment_requests/{id}"),
            Product::WalletCharge => format!("/ewallets/charges/{id}"),
            Product::VirtualAccount => {
                format!("/callback_virtual_account_payments/payment_id={id}")
            }
        }
    }

    /// Returns the path of the list of its refunds, if the product has refunds.
    pub(super) fn refunds_path(&self) -> Option<String> {
        let id = escape(self.id.as_str());
        match self.product {
            Product::Invoice => Some(format!("/refunds?invoice_id={id}")),
            Product::Payment => Some(format!("/v3/refunds?payment_id={id}")),
            Product::PaymentRequest => Some(format!("/refunds?payment_request_id={id}")),
            Product::WalletCharge => Some(format!("/ewallets/charges/{id}/refunds")),
            Product::VirtualAccount => None,
        }
    }
}

/// Returns the ids to look up, with the payment's name first.
pub(super) fn ids_of(payment: &Payment) -> Vec<PaymentId> {
    let mut ids = vec![payment.name.payment_id.clone()];
    ids.extend_from_slice(&payment.aliases);
    // Skip the implied aliases, which only repeat another id without its prefix.
    let implied: Vec<_> = ids.iter().filter_map(|id| implied_alias(&payment.name, id)).collect();
    ids.retain(|id| !implied.contains(id));
    if request_among(&ids).is_some() {
        ids.retain(|id| !id.as_str().starts_with(DIRECT_DEBIT_PREFIX));
    }
    ids
}

pub(super) fn request_among(ids: &[PaymentId]) -> Option<Resource> {
    let product = Product::PaymentRequest;
    let id = ids.iter().find(|id| product_of_prefix(id.as_str()) == Some(product))?;
    Some(Resource { product, id: id.clone() })
}

/// Returns the resources that an id may name, the most likely first.
pub(super) fn resources_of(id: &PaymentId) -> Vec<Resource> {
    let resource = |product: Product| Resource { product, id: id.clone() };
    match form_of(id) {
        Form::Prefixed(product) => vec![resource(product)],
        Form::DirectDebit => vec![resource(Product::PaymentRequest)],
        Form::Hexadecimal => vec![resource(Product::Invoice), resource(Product::VirtualAccount)],
        Form::Uuid => {
            let mut resources = Vec::new();
            for (prefix, product) in PREFIXES {
                let id = PaymentId::new(&format!("{prefix}{id}")).expect("a prefix and a UUID");
                resources.push(Resource { product, id });
            }
            resources.push(resource(Product::VirtualAccount));
            resources
        }
        Form::Free => vec![resource(Product::VirtualAccount)],
        Form::Unusable => Vec::new(),
    }
}

/// Whether the ledger has an id by which one of Xendit's APIs can find the payment.
pub(super) fn is_traceable(payment: &Payment) -> bool {
    if payment.aliases.iter().any(|id| product_of_prefix(id.as_str()).is_some()) {
        return true;
    }
    match form_of(&payment.name.payment_id) {
        Form::Prefixed(_) | Form::Hexadecimal => true,
        Form::Free => matches!(payment.method, None | Some(PaymentMethod::VirtualAccount)),
        Form::DirectDebit | Form::Uuid | Form::Unusable => false,
    }
}

enum Form {
    Prefixed(Product),
    DirectDebit,
    /// The form of an invoice's id.
    Hexadecimal,
    /// A bare UUID. Xendit's reports omit an id's prefix, so the id may belong to any product.
    Uuid,
    /// The id of a payment into a fixed virtual account has no documented form.
    Free,
    /// An id that no API accepts.
    Unusable,
}

fn form_of(id: &PaymentId) -> Form {
    /// The ledger makes up the ids of the 2019 wallet API, whose callbacks have none.
    const WALLET_PREFIXES: [&str; 3] = ["DANA-", "LINKAJA-", "OVO-"];
    let id = id.as_str();
    let mut without_api = INDIRECT_PREFIXES.into_iter().chain(WALLET_PREFIXES);
    if let Some(product) = product_of_prefix(id) {
        Form::Prefixed(product)
    } else if id.starts_with(DIRECT_DEBIT_PREFIX) {
        Form::DirectDebit
    } else if !is_usable_id(id) || without_api.any(|prefix| id.starts_with(prefix)) {
        Form::Unusable
    } else if id.len() == INVOICE_ID_DIGITS && id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        Form::Hexadecimal
    } else if OrderId::parse(id).is_ok() {
        Form::Uuid
    } else {
        Form::Free
    }
}

fn product_of_prefix(id: &str) -> Option<Product> {
    let (_, product) = PREFIXES.into_iter().find(|(prefix, _)| id.starts_with(*prefix))?;
    Some(product)
}
