//! Precedence of refusals and refund reasons. The proto files document it for callers, and these
//! tests parse them to check that it matches the order of the enums.

use stampede_domain::series::SerialRange;
use stampede_domain::{PaymentOutcome, Refusal};

use crate::support::{quantity, series_code, stamp};

const PUBLIC: &str = include_str!("../../proto/stampede/v1/issuance.proto");
const OPERATORS: &str = include_str!("../../proto/stampede/admin/v1/admin.proto");
const PAYMENTS: &str = include_str!("../../proto/stampede/admin/v1/payments.proto");
const RECEIPTS: &str = include_str!("../../proto/stampede/v1/receipts.proto");
const DOCUMENTS: &str = include_str!("../../proto/stampede/v1/documents.proto");
const REFUNDS: &str = include_str!("../../proto/stampede/admin/v1/refunds.proto");
const PAYOUT_LINKS: &str = include_str!("../../proto/stampede/v1/payout_links.proto");
const QUOTAS: &str = include_str!("../../proto/stampede/admin/v1/quotas.proto");
const ENDPOINTS: &str = include_str!("../../proto/stampede/admin/v1/endpoints.proto");
const STORED: &str = include_str!("../../proto/stampede/storage/v1/storage.proto");

/// All of them, in the order of the enum.
fn refusals() -> Vec<Refusal> {
    let field = "";
    let all = vec![
        Refusal::LevelTooLow,
        Refusal::NotPermitted,
        Refusal::Rehearsal,
        Refusal::TrafficHeld,
        Refusal::NotRestored,
        Refusal::LeaseStale,
        Refusal::QuotaStale,
        Refusal::EndpointStale,
        Refusal::EndpointUnknown,
        Refusal::TransferFailed,
        Refusal::SeriesReused { field },
        Refusal::OrderIdReused { field },
        Refusal::PaymentIdReused { field },
        Refusal::RefundReused { field },
        Refusal::PolicyVersionReused { field },
        Refusal::ReversalReused { field },
        Refusal::CorrectionReused { field },
        Refusal::DocumentRefReused { field },
        Refusal::SerialKeyReused,
        Refusal::OtherSerialKey,
        Refusal::FloorRequired,
        Refusal::NewKeyRequired,
        Refusal::SeriesUnknown,
        Refusal::SeriesClosed,
        Refusal::SeriesStale,
        Refusal::SeriesPaused,
        Refusal::StockExhausted,
        Refusal::AccountQuotaExceeded,
        Refusal::PortalQuotaExceeded,
        Refusal::OrderUnknown,
        Refusal::RefundUnknown,
        Refusal::OrderNotIssued,
        Refusal::OrderIssued,
        Refusal::OrderExpired,
        Refusal::OrderVoided,
        Refusal::OrderStamped,
        Refusal::OrderExhausted,
        Refusal::BalanceExhausted,
        Refusal::NoReplacement,
        Refusal::StampNotOnDocument,
        Refusal::SealsFull,
        Refusal::AttemptStale,
        Refusal::AttemptOpen,
        Refusal::RefundClaimed,
        Refusal::RecoveryOpen,
        Refusal::PaymentDisputed,
        Refusal::RefundNotAutomatic,
        Refusal::DailyCapReached,
        Refusal::VoidWindowClosed,
        Refusal::PaymentNotNamed,
        Refusal::RefundAmountWrong,
        Refusal::PolicyVersionSkipped,
        Refusal::PaymentUnknown,
        Refusal::EntryUnknown,
        Refusal::PaymentReversed,
        Refusal::RefundSettled,
        Refusal::ReversalTooLarge,
        Refusal::ReversalsFull,
        Refusal::TransfersFull,
        Refusal::CallerUnknown,
        Refusal::ReceiptConflict,
        Refusal::LeaseExhausted,
        Refusal::PaymentCorrected,
        Refusal::SettlementCorrected,
        Refusal::ApprovalRequired,
    ];
    assert_eq!(all, Vec::from_iter(Refusal::all(field)), "not the variants of the enum, in order");
    all
}

fn is_constant(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')
}

/// Each method with the refusals of its comment: lines that begin with a gRPC code and a reason.
fn methods(proto: &str) -> Vec<(&str, Vec<&str>)> {
    let mut methods = Vec::new();
    let mut reasons = Vec::new();
    for line in proto.lines().map(str::trim) {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["//", code, reason, ..] if is_constant(code) && is_constant(reason) => {
                reasons.push(reason)
            }
            ["//", ..] => {}
            ["rpc", method, ..] => {
                methods.push((
                    method.split('(').next().unwrap_or(method),
                    std::mem::take(&mut reasons),
                ));
            }
            // What stood above was no method's comment.
            _ => reasons.clear(),
        }
    }
    methods
}

/// Returns the documented refusals that are out of order or unknown.
fn misplaced<'a>(methods: &[(&str, Vec<&'a str>)]) -> Vec<&'a str> {
    // The protos list the repeat of a corrected entry with the reused id whose name it has.
    let mut all = refusals();
    all.retain(|refusal| refusal.field() != Some(Refusal::CORRECTION_FIELD));

    let mut found = Vec::new();
    for (_, reasons) in methods {
        let mut from = 0;
        for reason in reasons {
            match all.iter().skip(from).position(|refusal| refusal.reason() == *reason) {
                Some(skipped) => from += skipped + 1,
                None => found.push(*reason),
            }
        }
    }
    found
}

#[test]
fn protos_list_refusals_in_precedence_order() {
    // The other methods of the operators are no commands: the ledger refuses none of them.
    let commands = ["OpenSeries", "SetSeriesState", "RotateSerialKey", "SetPolicy", "SettleRefund"];
    let of_operators =
        methods(OPERATORS).into_iter().filter(|(method, _)| commands.contains(method));
    let methods: Vec<_> =
        [PUBLIC, PAYMENTS, RECEIPTS, DOCUMENTS, REFUNDS, PAYOUT_LINKS, QUOTAS, ENDPOINTS]
            .into_iter()
            .flat_map(methods)
            .chain(of_operators)
            .collect();
    assert_eq!(misplaced(&methods), Vec::<&str>::new());
    // The level, the role, a hold and the lease concern many commands alike, so a file's header
    // documents them.
    let (general, specific): (Vec<_>, Vec<_>) = refusals().into_iter().partition(|refusal| {
        *refusal <= Refusal::LeaseStale || *refusal == Refusal::LeaseExhausted
    });
    assert!(
        general.iter().all(|refusal| [OPERATORS, PUBLIC]
            .iter()
            .any(|proto| proto.contains(refusal.reason())))
    );
    for refusal in specific {
        let is_documented = methods.iter().any(|(_, reasons)| reasons.contains(&refusal.reason()));
        assert!(is_documented, "no method documents {}", refusal.reason());
    }
    // The comments were found at all.
    let of = |name| {
        methods.iter().find(|(method, _)| *method == name).map(|(_, reasons)| reasons.as_slice())
    };
    let of_order = [
        "ORDER_ID_REUSED",
        "SERIES_UNKNOWN",
        "SERIES_CLOSED",
        "SERIES_PAUSED",
        "STOCK_EXHAUSTED",
        "ACCOUNT_QUOTA_EXCEEDED",
        "PORTAL_QUOTA_EXCEEDED",
    ];
    assert_eq!(of("PlaceOrder"), Some(of_order.as_slice()));
    assert_eq!(
        of("OpenSeries"),
        Some(
            ["SERIES_REUSED", "OTHER_SERIAL_KEY", "FLOOR_REQUIRED", "NEW_KEY_REQUIRED"].as_slice()
        )
    );
    assert_eq!(of("GetPayment"), Some([].as_slice()));
}

#[test]
fn refusals_round_trip_through_reason() {
    for refusal in refusals() {
        let field = refusal.field().unwrap_or_default();
        assert_eq!(Refusal::of_reason(refusal.reason(), field), Some(refusal));
    }
    assert_eq!(Refusal::of_reason("NO_SUCH_REASON", ""), None);
}

#[test]
fn misordered_refusals_are_detected() {
    let swapped = "// NOT_FOUND SERIES_UNKNOWN no series\n// ALREADY_EXISTS ORDER_ID_REUSED \
                   another order\nrpc PlaceOrder(";
    assert_eq!(misplaced(&methods(swapped)), ["ORDER_ID_REUSED"]);
    assert_eq!(
        misplaced(&methods("// ABORTED NO_SUCH_REASON words\nrpc PlaceOrder(")),
        ["NO_SUCH_REASON"]
    );
}

/// All of them, in the order of the enum.
fn outcomes() -> Vec<PaymentOutcome> {
    let serials =
        SerialRange { series: series_code("A24"), first: stamp(0), quantity: quantity(1) };
    let all = vec![
        PaymentOutcome::Applied(serials),
        PaymentOutcome::OrderUnknown,
        PaymentOutcome::OrderCancelled,
        PaymentOutcome::OrderVoided,
        PaymentOutcome::AlreadyPaid,
        PaymentOutcome::WrongAmount,
        PaymentOutcome::NoStock,
    ];
    assert!(all.is_sorted(), "not the order of the enum");
    for outcome in &all {
        match outcome {
            PaymentOutcome::Applied(_)
            | PaymentOutcome::OrderUnknown
            | PaymentOutcome::OrderCancelled => {}
            PaymentOutcome::OrderVoided => {}
            PaymentOutcome::AlreadyPaid | PaymentOutcome::WrongAmount | PaymentOutcome::NoStock => {
            }
        }
    }
    all
}

/// `OrderUnknown` as `ORDER_UNKNOWN`.
fn screaming(outcome: &PaymentOutcome) -> String {
    let mut name = String::new();
    for letter in format!("{outcome:?}").chars().take_while(char::is_ascii_alphabetic) {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}

#[test]
fn protos_list_payment_outcomes_in_precedence_order() {
    for (proto, refund) in [(PUBLIC, "REFUND_DUE_"), (STORED, "")] {
        let of_enum =
            proto.split("enum PaymentOutcome {").nth(1).and_then(|rest| rest.split('}').next());
        let documented: Vec<&str> = of_enum
            .unwrap()
            .lines()
            .map(str::trim)
            .filter(|line| line.starts_with("PAYMENT_OUTCOME_"))
            .collect();
        let mut expect = vec!["PAYMENT_OUTCOME_UNSPECIFIED = 0;".to_owned()];
        for (number, outcome) in (1..).zip(outcomes()) {
            let refund = if matches!(outcome, PaymentOutcome::Applied(_)) { "" } else { refund };
            expect.push(format!("PAYMENT_OUTCOME_{refund}{} = {number};", screaming(&outcome)));
        }
        assert_eq!(documented, expect);
    }
}
