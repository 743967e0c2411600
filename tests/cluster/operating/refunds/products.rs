//! The gateways' products, each from its payment's notification to its refund.

use stampede_test_support::gateways::books::Status::{Pending, Succeeded};

use super::shop::{ACCOUNT, AMOUNT, EMAIL, NO_LAG, QRIS, Shop};

/// An invoice's id has 24 hexadecimal digits.
fn invoice(number: u8) -> String {
    format!("65fc{number:020x}")
}

#[test]
fn each_product_is_refunded_by_its_api_or_else_by_a_link() {
    let shop = Shop::paying(1, NO_LAG);
    let invoices = [1, 2, 3].map(invoice);
    let by_api = [
        ("A120260101000000DANA1ID", "dana"),
        ("qrpy_1", QRIS),
        ("ddpy-1", "BRI_DIRECT_DEBIT"),
        ("ewc_requested", "DANA"),
        (invoices[0].as_str(), "DANA"),
        (invoices[1].as_str(), QRIS),
    ];
    let by_link = [
        ("pymt-1", ACCOUNT),
        ("fixed-1", ACCOUNT),
        ("ewc_direct", "OVO"),
        (invoices[2].as_str(), ACCOUNT),
    ];
    for (id, method) in by_api.into_iter().chain(by_link) {
        shop.owe(id, method, &[]);
    }

    for (id, _) in by_api {
        shop.assert_paid_once(id, AMOUNT);
        shop.notify_refund(id, Succeeded);
        shop.assert_paid_once(id, AMOUNT);
        assert_eq!(shop.requests(id), 1, "{id}");
    }
    for (id, _) in by_link {
        shop.until(id, "/obstacle", "method_not_refundable");
        shop.make_link(id, EMAIL);
    }
    shop.assert_sound();
}

#[test]
fn invoice_is_refunded_if_xendit_no_longer_takes_its_id() {
    let shop = Shop::open(1, NO_LAG);
    let on_v3 = "68ab00000000000000000001";
    let older = invoice(1);
    for id in [on_v3, older.as_str()] {
        shop.owe(id, "DANA", &[]);
        shop.gateways.charge(id).refuses_invoice_id = true;
    }
    shop.turn_on();
    shop.assert_paid_once(on_v3, AMOUNT);
    shop.until(&older, "/obstacle", "gateway_rejected");
    shop.make_link(&older, EMAIL);
}

#[test]
fn voided_wallet_charge_is_not_paid_again() {
    let shop = Shop::paying(1, NO_LAG);
    let cases = [
        (invoice(1), Succeeded),
        (invoice(2), Pending),
        ("ewc_requested".to_owned(), Succeeded),
        ("ewc_direct".to_owned(), Succeeded),
    ];
    cases.iter().for_each(|(id, _)| shop.owe(id, "OVO", &[]));
    for (id, void) in &cases {
        shop.until(id, "/state", "needs_destination");
        shop.gateways.charge(id).void = Some(*void);
        assert_eq!(shop.ask(id, EMAIL), "REFUND_NOT_AUTOMATIC", "{id}");
        assert_eq!(shop.refund(id)["obstacle"], "books_differ", "{id}");
        assert_eq!(shop.gateways.charge(id).paid(), [AMOUNT], "{id}");
    }
    assert_eq!(shop.clerks_list(), [""; 0]);

    let not_voided = invoice(3);
    shop.owe(&not_voided, "OVO", &[]);
    shop.until(&not_voided, "/state", "needs_destination");
    shop.make_link(&not_voided, EMAIL);
}
