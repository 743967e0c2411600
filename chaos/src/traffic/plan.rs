//! The plan of each buyer, drawn from the seed and the buyer's number alone.
//!
//! Responses, timeouts and retries are not planned. They depend on the run.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_history::{Digest, OrderId, Request, SeriesCode, Text};
use stampede_chaos_scenario::arrivals::draw;
use stampede_chaos_scenario::limits::{LATE_PAYMENT_MAX, STAMPS_PER_ORDER_MAX};
use stampede_chaos_scenario::{Scenario, Series, Share, with_grace};

use super::charge::{Charge, ChargeDetails, WRONG_BY_IDR};
use super::incidents::{Incident, draw_incidents};
use super::refundable::divide_charges;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Buyer {
    /// The buyer's number, counted from 1. It is also the buyer's session id in the history.
    pub number: u32,
    pub order: OrderId,
    pub account: Text,
    pub series: SeriesCode,
    pub quantity: u32,
    /// The index of the node that gets the first call. Each further call goes to the next node.
    pub first_node: usize,
    pub through_stream: bool,
    pub deadline_on_wire: bool,
    pub think_ms: u64,
    pub ending: Ending,
    pub payments: Vec<Charge>,
    pub repeats_order: bool,
    pub order_again_with_other_body: bool,
    pub payment_again_with_other_body: bool,
    pub asks_order: bool,
    pub asks_stale: bool,
    pub asks_payment: bool,
    pub verifies_serial: bool,
    pub after_issue: AfterIssue,
    /// A further payment that a voiding buyer makes after the void.
    pub pays_after_void: Option<Charge>,
    /// The buyer leaves without a retry when a call ends *not done*.
    pub believes_not_done: bool,
    pub incident: Option<Box<Incident>>,
}

/// What a buyer does with stamps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AfterIssue {
    Keeps,
    Voids {
        after_ms: u64,
        /// A document that is stamped concurrently.
        beside: Option<Digest>,
    },
    Stamps {
        /// The documents to stamp. There may be one more document than the order has stamps.
        documents: Vec<Digest>,
        /// The first document is stamped again after the last.
        again: bool,
        then_voids: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Pays,
    /// The buyer pays after the payment window has ended.
    PaysLate {
        after_ms: u64,
    },
    Cancels {
        pays_all_the_same: bool,
    },
    /// The buyer never pays, so the order expires.
    Leaves,
}

/// Draws a buyer's plan. `intended_ms` is the Unix time of the arrival, which becomes part of the
/// order id.
#[must_use]
pub(crate) fn buyer(scenario: &Scenario, seed: u64, number: u32, intended_ms: u64) -> Buyer {
    let traffic = &scenario.traffic;
    let shares = &traffic.shares;
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(u64::from(number));

    let order = order_id_at(intended_ms, rng.random());
    let drawn = rng.random_range(0..Share::WHOLE);
    let series = series_at(scenario, drawn);
    let quantity = rng.random_range(traffic.stamps_per_order_min..=traffic.stamps_per_order_max);
    let amount_idr = i64::from(quantity) * i64::from(series.face_value_idr);
    let account =
        format!("{}{}", scenario.account_prefix_of(number), rng.random_range(0..traffic.accounts))
            .into();
    let first_node = rng.random_range(0..usize::from(scenario.cluster.nodes));
    let through_stream = draw(&mut rng, shares.through_stream);
    let ending = ending(scenario, &mut rng);

    let no_order = order_id_at(intended_ms, rng.random());
    let [first, second, stray] = [(1, order), (2, order), (3, no_order)].map(|(nth, order)| {
        Charge::draw(scenario, &mut rng, ChargeDetails { buyer: number, nth, order, amount_idr })
    });

    let mut payments = vec![first];
    if draw(&mut rng, shares.wrong_amount) {
        payments[0].amount_idr += WRONG_BY_IDR;
    }
    if draw(&mut rng, shares.double_payment) {
        payments.push(second);
    }
    if draw(&mut rng, shares.stray_payment) {
        payments.push(stray);
    }
    let buyer = Buyer {
        number,
        order,
        account,
        series: code_of(series),
        quantity,
        first_node,
        through_stream,
        deadline_on_wire: draw(&mut rng, scenario.clients.deadline_on_wire),
        think_ms: rng.random_range(0..=traffic.think_time_max.ms()),
        ending,
        payments,
        repeats_order: draw(&mut rng, shares.repeated_order),
        order_again_with_other_body: draw(&mut rng, shares.same_id_other_body),
        payment_again_with_other_body: draw(&mut rng, shares.same_id_other_body),
        asks_order: draw(&mut rng, shares.ask_order),
        asks_stale: draw(&mut rng, shares.ask_stale),
        asks_payment: draw(&mut rng, shares.ask_payment),
        verifies_serial: draw(&mut rng, shares.verify_serial),
        after_issue: AfterIssue::Keeps,
        pays_after_void: None,
        believes_not_done: false,
        incident: None,
    };
    let buyer = use_stamps(buyer, scenario, &mut rng);
    let mut buyer = draw_incidents(buyer, amount_idr, traffic, &mut rng);
    if scenario.refunds.is_some() {
        divide_charges(&mut buyer, shares, &mut rng);
    }
    buyer
}

/// A UUID of version 7. Its version and variant overwrite parts of the first three bytes of `tail`.
pub(crate) fn order_id_at(unix_ms: u64, tail: [u8; 10]) -> OrderId {
    uuid::Builder::from_unix_timestamp_millis(unix_ms, &tail).into_uuid().into_bytes()
}

pub(crate) fn code_of(series: &Series) -> SeriesCode {
    series.code.as_bytes().try_into().expect("checked: three characters")
}

/// Draws how the buyer uses the stamps, and how the buyer reacts to *not done*. These are drawn
/// after the order and its payments, so that they do not change those draws.
fn use_stamps(buyer: Buyer, scenario: &Scenario, rng: &mut ChaCha8Rng) -> Buyer {
    let after_issue = after_issue(scenario, buyer.quantity, rng);
    let voids = matches!(after_issue, AfterIssue::Voids { .. });
    let again = buyer.payments[0].repeated(buyer.number, 4);
    let pays_after_void =
        (voids && draw(rng, scenario.traffic.shares.pay_after_cancel)).then_some(again);
    let believes_not_done = draw(rng, scenario.traffic.shares.believe_not_done);
    Buyer { after_issue, pays_after_void, believes_not_done, ..buyer }
}

fn after_issue(scenario: &Scenario, quantity: u32, rng: &mut ChaCha8Rng) -> AfterIssue {
    let shares = &scenario.traffic.shares;
    let drawn = rng.random_range(0..Share::WHOLE);
    if drawn < shares.void.ppm() {
        let after_ms = rng.random_range(0..=scenario.traffic.void_delay_max.ms());
        return AfterIssue::Voids {
            after_ms,
            beside: draw(rng, shares.void_beside_stamp).then(|| rng.random()),
        };
    }
    if drawn >= shares.void.ppm() + shares.stamp.ppm() {
        return AfterIssue::Keeps;
    }
    let one_too_many = draw(rng, shares.same_id_other_body);
    let count = if one_too_many { quantity + 1 } else { rng.random_range(1..=quantity) };
    AfterIssue::Stamps {
        documents: (0..count).map(|_| rng.random()).collect(),
        again: draw(rng, shares.stamp_again),
        then_voids: draw(rng, shares.void_after_stamp),
    }
}

fn series_at(scenario: &Scenario, drawn: u32) -> &Series {
    let mut below = 0;
    let found = scenario.traffic.series.iter().find(|series| {
        below += series.share.ppm();
        drawn < below
    });
    found.expect("checked: the shares of the series add up to the whole")
}

fn ending(scenario: &Scenario, rng: &mut ChaCha8Rng) -> Ending {
    let shares = &scenario.traffic.shares;
    let drawn = rng.random_range(0..Share::WHOLE);
    let pays_all_the_same = draw(rng, shares.pay_after_cancel);
    let late_by_ms_max =
        u64::try_from(LATE_PAYMENT_MAX.as_millis()).expect("the limit is a few seconds");
    let reserved = with_grace(scenario.traffic.payment_window.get());
    let reserved_ms = u64::try_from(reserved.as_millis()).expect("a window is at most some days");
    let after_ms = reserved_ms + rng.random_range(0..=late_by_ms_max);
    let cancel = shares.cancel.ppm();
    let leave = shares.cancel.ppm() + shares.never_pay.ppm();
    if drawn < cancel {
        Ending::Cancels { pays_all_the_same }
    } else if drawn < leave {
        Ending::Leaves
    } else if drawn < leave + shares.pay_late.ppm() {
        Ending::PaysLate { after_ms }
    } else {
        Ending::Pays
    }
}

impl Buyer {
    /// Whether the buyer needs its serials after the issue.
    #[must_use]
    pub(crate) fn wants_serials(&self) -> bool {
        self.verifies_serial || self.after_issue != AfterIssue::Keeps
    }

    #[must_use]
    pub(crate) fn place(&self) -> Request {
        self.place_quantity(self.quantity)
    }

    /// A conflicting order, which has the same id and a different quantity.
    #[must_use]
    pub(crate) fn place_with_other_body(&self) -> Request {
        let quantity = if self.quantity < STAMPS_PER_ORDER_MAX {
            self.quantity + 1
        } else {
            self.quantity - 1
        };
        self.place_quantity(quantity)
    }

    fn place_quantity(&self, quantity: u32) -> Request {
        Request::PlaceOrder {
            order: self.order,
            account: self.account.clone(),
            series: self.series,
            quantity,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use stampede_chaos_client::{Gateway, Transport};
    use strum::VariantArray;

    use super::*;
    use crate::tests::planned_buyers;

    #[test]
    fn buyer_is_determined_by_seed_and_number() {
        let (scenario, _) = Scenario::load("casn2024-leader-kill").unwrap();
        assert_eq!(buyer(&scenario, 7, 3, 1_000), buyer(&scenario, 7, 3, 1_000));
        assert_ne!(buyer(&scenario, 7, 3, 1_000), buyer(&scenario, 8, 3, 1_000));
    }

    #[test]
    fn rest_changes_no_buyer() {
        let (with_rest, _) = Scenario::load("casn2024-leader-kill").unwrap();
        let mut without = with_rest.clone();
        without.traffic.shares.through_rest = Share::default();
        assert!(with_rest.traffic.uses_rest());
        assert!(
            (1..500).all(|number| buyer(&with_rest, 7, number, 0) == buyer(&without, 7, number, 0))
        );
    }

    #[test]
    fn ids_are_unique_and_order_ids_follow_time() {
        let (scenario, _) = Scenario::load("casn2024-leader-kill").unwrap();
        let buyers: Vec<Buyer> =
            (1..2_000).map(|number| buyer(&scenario, 7, number, u64::from(number))).collect();
        assert!(buyers.is_sorted_by_key(|buyer| buyer.order));
        let payments: Vec<_> = buyers
            .iter()
            .flat_map(|buyer| &buyer.payments)
            .flat_map(|charge| charge.forgery.iter().chain([&charge.payment]))
            .collect();
        assert_eq!(payments.iter().collect::<BTreeSet<_>>().len(), payments.len());
    }

    #[test]
    fn every_configured_behaviour_occurs() {
        let buyers = planned_buyers("casn2024-leader-kill", 20_000);
        let any = |what: &dyn Fn(&Buyer) -> bool| buyers.iter().any(what);
        assert!(any(&|buyer| matches!(buyer.ending, Ending::Cancels { pays_all_the_same: true })));
        assert!(any(&|buyer| matches!(buyer.ending, Ending::PaysLate { .. })));
        assert!(any(&|buyer| matches!(buyer.ending, Ending::Leaves)));
        assert!(any(&|buyer| buyer.payments.len() > 1 && buyer.payments[1].order == buyer.order));
        assert!(any(&|buyer| buyer.payments.iter().any(|charge| charge.order != buyer.order)));
        assert!(any(
            &|buyer| buyer.payments[0].concurrent && buyer.payments[0].repeat_after_ms.is_some()
        ));
        assert!(any(&|buyer| matches!(
            buyer.after_issue,
            AfterIssue::Voids { beside: Some(_), .. }
        )));
        assert!(any(&|buyer| matches!(buyer.after_issue, AfterIssue::Stamps { again: true, .. })));
        assert!(any(&|buyer| matches!(
            buyer.after_issue,
            AfterIssue::Stamps { then_voids: true, .. }
        )));
        assert!(any(&|buyer| buyer.pays_after_void.is_some()));
        assert!(any(&|buyer| buyer.believes_not_done));
        assert!(any(&|buyer| buyer.through_stream) && any(&|buyer| !buyer.through_stream));
        let buyers = planned_buyers("payments-storm", 2_000);
        for &gateway in Gateway::VARIANTS {
            let charges = buyers.iter().flat_map(|buyer| &buyer.payments);
            let mut by_webhook = charges.filter(|it| it.way == Transport::Webhook(gateway));
            assert!(by_webhook.clone().any(|charge| charge.forgery.is_some()));
            assert!(by_webhook.any(|charge| charge.concurrent));
        }
    }
}
