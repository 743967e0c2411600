//! Evaluation of a fault condition, with hysteresis.

use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::State;

/// A fault condition, with hysteresis. If a measure has `again_below`, it must drop below that
/// value before the condition can fire again. A measure that hovers around its threshold therefore
/// fires only once. Without `again_below`, the condition is true as long as its state lasts.
#[derive(Debug)]
pub(crate) struct Condition<'a> {
    state: &'a State,
    is_armed: bool,
}

impl<'a> Condition<'a> {
    pub(crate) fn new(state: &'a State) -> Self {
        Self { state, is_armed: true }
    }

    /// Evaluates the condition on the leader's current status.
    pub(crate) fn is_true(&mut self, leader: &GetStatusResponse) -> bool {
        let bounds =
            || self.state.0.iter().map(|(measure, threshold)| (measure.of(leader), threshold));
        self.is_armed |= bounds()
            .any(|(value, threshold)| threshold.again_below.is_some_and(|below| value < below));
        self.is_armed && bounds().all(|(value, threshold)| value >= threshold.at_least)
    }

    /// Records that the condition's faults have fired.
    pub(crate) fn fire(&mut self) {
        self.is_armed = self.state.0.values().all(|threshold| threshold.again_below.is_none());
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::{Member, Totals};
    use stampede_chaos_scenario::{Measure, Threshold};

    use super::*;

    fn leader(orders_awaiting_payment: u64, lagging: u64) -> GetStatusResponse {
        let member = |node_id| Member { node_id, matched_index: 1, ..Member::default() };
        GetStatusResponse {
            totals: Some(Totals { orders_awaiting_payment, ..Totals::default() }),
            members: (1..=lagging).map(member).collect(),
            purged_index: 2,
            ..GetStatusResponse::default()
        }
    }

    fn state(bounds: &[(Measure, u64, Option<u64>)]) -> State {
        let threshold = |(measure, at_least, again_below): &(Measure, u64, Option<u64>)| {
            (*measure, Threshold { at_least: *at_least, again_below: *again_below })
        };
        State(bounds.iter().map(threshold).collect())
    }

    /// Whether the condition fires at each sample.
    fn fires<const N: usize>(state: &State, seen: [(u64, u64); N]) -> [bool; N] {
        let mut condition = Condition::new(state);
        seen.map(|(orders, lagging)| {
            let is_true = condition.is_true(&leader(orders, lagging));
            if is_true {
                condition.fire();
            }
            is_true
        })
    }

    #[test]
    fn condition_is_true_while_state_lasts() {
        let state = state(&[(Measure::OrdersAwaitingPayment, 50, None)]);
        let seen = [49, 50, 80, 50, 49, 50].map(|orders| (orders, 0));
        assert_eq!(fires(&state, seen), [false, true, true, true, false, true]);
    }

    #[test]
    fn hovering_measure_fires_once_until_below_again_below() {
        let state = state(&[(Measure::OrdersAwaitingPayment, 50, Some(30))]);
        let seen = [50, 49, 50, 30, 50, 29, 49, 50].map(|orders| (orders, 0));
        assert_eq!(fires(&state, seen), [true, false, false, false, false, false, false, true]);
    }

    #[test]
    fn all_measures_must_hold_and_any_can_rearm() {
        let state = state(&[
            (Measure::OrdersAwaitingPayment, 50, Some(50)),
            (Measure::MembersNeedSnapshot, 2, Some(2)),
        ]);
        let seen = [(60, 1), (40, 5), (50, 2), (50, 2), (50, 1), (50, 2)];
        assert_eq!(fires(&state, seen), [false, false, true, false, false, true]);
    }

    #[test]
    fn condition_stays_true_until_fired() {
        let state = state(&[(Measure::OrdersAwaitingPayment, 50, None)]);
        let mut condition = Condition::new(&state);
        assert!([50, 60, 50].into_iter().all(|orders| condition.is_true(&leader(orders, 0))));
    }
}
