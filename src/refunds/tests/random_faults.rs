//! Property test: whatever a gateway answers to any call, a refund is moving or shows its true
//! cause to a person, and is paid at most once.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::{Payer, RefundState, RefundStatus};

use super::gateways::{Answer, Call, Fault, Gateways, Stage};
use super::shop::{OTHER_EMAIL, Shop};
use crate::limits::FAILED_LOOK_UPS_BEFORE_OBSTACLE;

const SEEDS: u64 = 200;
const FAULTS_PER_SEED: usize = 3;
/// Rounds after which a lasting fault has to show.
const ROUNDS: u32 = FAILED_LOOK_UPS_BEFORE_OBSTACLE + 1;

#[tokio::test]
async fn every_refund_moves_or_shows_its_true_cause() {
    let mut shop = Shop::start().await;
    let mut calls = BTreeSet::new();
    for seed in 0..SEEDS {
        run(&mut shop, seed).await;
        calls.extend(shop.gateways().faults_met.iter().map(|(call, _)| *call));
    }
    assert_eq!(calls, BTreeSet::from(Call::ALL), "every call has had a fault");
}

async fn run(shop: &mut Shop, seed: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let gateway = *["midtrans", "xendit"].choose(&mut random).unwrap();
    let method = *[PaymentMethod::Qris, PaymentMethod::VirtualAccount].choose(&mut random).unwrap();
    shop.owe(gateway, method);

    for _ in 0..FAULTS_PER_SEED {
        shop.gateways().fault = Some(draw_fault(&mut random));
        if random.random_bool(0.5) {
            shop.request_link(OTHER_EMAIL).await;
        }
        let mut is_fault_met = false;
        for _ in 0..ROUNDS {
            let met_before = shop.gateways().faults_met.len();
            shop.round().await;
            is_fault_met = shop.gateways().faults_met.len() > met_before;
        }
        let status = shop.status().await;
        check(seed, status, &shop.gateways(), is_fault_met);
    }

    shop.gateways().fault = None;
    for _ in 0..ROUNDS {
        shop.round().await;
        shop.gateways().end_open_transfers(Stage::Paid);
    }
    let status = shop.status().await;
    let is_paid = status.state == RefundState::Paid;
    assert_eq!(shop.gateways().live_transfers(), usize::from(is_paid), "seed {seed}: {status:?}");
    if !is_paid {
        check(seed, status, &shop.gateways(), false);
    }
}

fn draw_fault(random: &mut ChaCha8Rng) -> Fault {
    const HTTP: [u16; 12] = [401, 403, 404, 406, 408, 409, 412, 414, 418, 429, 499, 503];
    // Every word that the manual quotes in capitals serves as an error code. Those that are
    // statuses stand for undocumented codes.
    let manual = include_str!("../../../docs/reference/gateway-refunds.md");
    let is_code = |word: &&str| word.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    let codes: Vec<&str> = manual.split('`').filter(is_code).collect();
    let code = *codes.choose(random).unwrap();

    let answers = [
        Answer::UnknownStatus,
        Answer::Empty,
        Answer::Refusal(400, code),
        Answer::Refusal(*HTTP.choose(random).unwrap(), code),
    ];
    (*Call::ALL.choose(random).unwrap(), *answers.choose(random).unwrap())
}

/// Checks an unpaid refund. `is_fault_met` means that a call of the latest round had the fault.
fn check(seed: u64, status: RefundStatus, gateways: &Gateways, is_fault_met: bool) {
    let case = format!("seed {seed}: {status:?} after {:?}", gateways.faults_met);
    let is_in_flight = status.state == RefundState::InFlight;
    let current = gateways.fault.filter(|_| is_fault_met);
    assert!(gateways.live_transfers() <= usize::from(is_in_flight), "it can pay twice: {case}");

    let Some(obstacle) = status.obstacle else {
        // A payment's own status no longer matters once its refund is in flight.
        let is_readable = current.is_none_or(|it| it == (Call::ReadPayment, Answer::UnknownStatus));
        assert!(gateways.live_transfers() == 1 && is_readable, "it is not moving: {case}");
        return;
    };

    // An open attempt and a hand-over to a clerk outlast their causes. No other obstacle may.
    let is_lasting = is_in_flight || status.payer == Payer::Clerk;
    let faults = if is_lasting { gateways.faults_met.as_slice() } else { current.as_slice() };
    assert!(faults.iter().any(|fault| explains(*fault, obstacle)), "wrong cause: {case}");

    // The leader retries a temporary refusal only for a limited time.
    let is_bounded = obstacle == Obstacle::TemporarilyRefused;
    let is_seen = status.is_payable_by_hand() || has_alert(obstacle);
    assert!(is_seen || is_bounded, "nobody sees it: {case}");
}

/// Whether a fault can make an obstacle true. This does not use the clients' tables of codes.
fn explains((call, answer): Fault, obstacle: Obstacle) -> bool {
    let (http, code) = match answer {
        Answer::Refusal(http, code) => (http, code),
        Answer::UnknownStatus | Answer::Empty => (200, ""),
    };
    let is_refused = (400..500).contains(&http);
    let is_refund_refused = is_refused && call == Call::Refund;
    let is_link_refused = is_refused && call == Call::CreateLink;
    let names_balance = code.contains("INSUFFICIENT");
    let has_unknown_status = answer == Answer::UnknownStatus;

    match obstacle {
        Obstacle::LowBalance => is_refund_refused && (names_balance || http == 414),
        Obstacle::TemporarilyRefused => is_refund_refused,
        Obstacle::NotReceived if call == Call::ListRefunds => code == "REFUND_NOT_SUPPORTED",
        Obstacle::NotReceived => is_refund_refused && matches!(http, 401 | 403 | 429),
        Obstacle::LinkLowBalance => is_link_refused && names_balance,
        Obstacle::LinkRejected => is_link_refused && !names_balance && !matches!(http, 401 | 429),
        Obstacle::LinkCallFailed => is_link_refused || call.is_read(),
        Obstacle::LookUpFailing => call.is_read() && !has_unknown_status,
        Obstacle::NotConfirmed => call == Call::ReadPayment,
        Obstacle::StatusUnknown => has_unknown_status,
        Obstacle::OutcomeUnknown => !has_unknown_status,
        // A link that had ended may have paid after all.
        Obstacle::BooksDiffer if call == Call::ReadLink => has_unknown_status,
        Obstacle::BooksDiffer => code.contains("AMOUNT"),
        Obstacle::DuplicateRequest => {
            let says_so = http == 406 || code.contains("DUPLICATE") || code.contains("IDEMPOTENCY");
            !call.is_read() && (says_so || answer == Answer::Empty)
        }
        _ => false,
    }
}

fn has_alert(obstacle: Obstacle) -> bool {
    let alerts = include_str!("../../../cluster-config/monitoring/alerts.yml");
    let (_, rest) = alerts.split_once("stampede_refunds_blocked:max{obstacle=~\"").unwrap();
    let (names, _) = rest.split_once('"').unwrap();
    names.split('|').any(|name| name == obstacle.name())
}
