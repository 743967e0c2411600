//! Look-ups that fail or cannot be made: no refund waits without a visible cause.

use stampede_test_support::gateways::books::Fate::Answered;
use stampede_test_support::gateways::books::Status::{Pending, Succeeded};

use super::shop::{ACCOUNT, AMOUNT, EMAIL, NO_LAG, QRIS, Shop};
use crate::harness::until;
use crate::support::steps::Steps as _;

#[test]
fn failing_look_up_is_shown_and_clears_by_itself() {
    let mut shop = Shop::open(1, NO_LAG);
    let ids = ["t-1", "py-1"];
    for id in ids {
        shop.owe(id, QRIS, &[Answered(Pending)]);
        shop.gateways.charge(id).fails_look_ups = true;
    }
    shop.turn_on();
    for id in ids {
        shop.assert_unsent(id, "look_up_failing", "automatic");
        assert!(shop.gateways.charge(id).look_ups >= 3, "{id}");
        shop.gateways.charge(id).fails_look_ups = false;
        shop.until_accepted(id);

        shop.gateways.charge(id).fails_look_ups = true;
        assert_eq!(shop.until(id, "/obstacle", "look_up_failing")["state"], "in_flight");
        shop.gateways.charge(id).fails_look_ups = false;
        assert_eq!(shop.until(id, "/obstacle", "")["state"], "in_flight");
    }
    until("the log names the cause", || {
        let log = shop.cluster.log(1);
        let mut warnings = log.lines().filter(|line| line.contains("refund_look_up_failing"));
        warnings.any(|line| line.contains("SERVER_ERROR"))
    });

    // The same holds for a leader that lacks the gateways' addresses and keys.
    let complete = shop.cluster.settings.clone();
    shop.cluster.kill(1);
    shop.cluster.settings.retain(|setting| !setting.starts_with("gateways."));
    shop.cluster.start_all();
    for id in ids {
        shop.until(id, "/obstacle", "look_up_failing");
        shop.gateways.charge(id).refunds[0].status = Succeeded;
    }
    shop.cluster.kill(1);
    shop.cluster.settings = complete;
    shop.cluster.start_all();
    ids.iter().for_each(|id| shop.assert_paid_once(id, AMOUNT));
}

#[test]
fn payment_that_cannot_be_read_in_full_gets_its_true_cause() {
    let shop = Shop::paying(1, NO_LAG);
    // Xendit refuses to list the refunds of a channel that has none.
    shop.owe("py-account", ACCOUNT, &[]);
    shop.assert_unsent("py-account", "method_not_refundable", "portal");
    shop.make_link("py-account", EMAIL);

    // The portal has recorded it without the id of its payment request.
    let order = shop.place();
    shop.charge("pymt-alone", &order, AMOUNT, ACCOUNT, &[]);
    shop.record("pymt-alone", &order, AMOUNT);
    shop.assert_unsent("pymt-alone", "not_traceable", "clerk");
    assert_eq!(shop.clerks_list(), ["xendit/pymt-alone"]);
}
