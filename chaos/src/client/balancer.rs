//! Calls through a real load balancer: REST calls and payment notifications.
//!
//! One call may be several attempts at unknown nodes, and the response describes only the last. A
//! success holds for the whole call, because the other attempts are then replays. An error that
//! another attempt could contradict is recorded as unknown. The checker therefore needs no
//! exception for these calls.
//!
//! The generated configuration repeats a portal's write only if it had no effect. With that
//! configuration, a REST error is recorded as the node stated it, and the checker verifies it.

use std::sync::Arc;

use anyhow::{Context, bail};
use futures_util::FutureExt;
use hyper::StatusCode;
use stampede_chaos_history::balancer::ANY_NODE;
use stampede_chaos_history::{
    Consistency, HistoryClosed, OrderId, Outcome, Read, ReadAnswer, Request,
};
use stampede_chaos_model::describe;
use tokio::time::timeout;

use crate::rest::Rest;
use crate::slots::ConnectionSlots;
use crate::webhook::Webhook;
use crate::{
    CONNECTION_REFUSED, Call, CallResult, Client, ExtraRecord, GatewaySecrets, NodeAddress,
    Transport, limits,
};

pub(crate) struct BalancerClient {
    rest: Rest,
    webhook: Webhook,
    slots: ConnectionSlots,
}

impl Client {
    /// Sends the calls for [`ANY_NODE`] to this address from now on.
    pub fn connect_balancer(&mut self, address: &NodeAddress, gateways: &GatewaySecrets) {
        self.balancer = Some(BalancerClient {
            rest: Rest::new(address),
            webhook: Webhook::new(&address.webhook, &address.door, &Arc::new(gateways.clone())),
            slots: ConnectionSlots::new(limits::REST_CALLS_IN_FLIGHT_MAX),
        });
    }

    #[must_use]
    pub fn has_balancer(&self) -> bool {
        self.balancer.is_some()
    }

    /// Reads an existing order through the load balancer. The call is not recorded, because it may
    /// reach another ledger.
    ///
    /// # Errors
    /// The read fails, or does not find the order.
    pub async fn find_through_balancer(&self, order: OrderId) -> anyhow::Result<()> {
        let read = Request::GetOrder { order, consistency: Consistency::Linearizable };
        let response = self.balancer().rest.call(&read, None, &self.receipts);

        match timeout(limits::BALANCER_TIMEOUT, response).await.context("no response")?? {
            Outcome::Read(Read { answer: ReadAnswer::Order(_), .. }) => Ok(()),
            Outcome::Read(_) => bail!(
                "it reached another ledger; the load balancer must lead to this cluster, and pass \
                 on the header Stampede-Drill"
            ),
            other => bail!("{}", describe::outcome(&other)),
        }
    }

    pub(crate) async fn send_through_balancer(
        &self,
        call: Call,
        beside: Option<ExtraRecord>,
    ) -> Result<CallResult, HistoryClosed> {
        let BalancerClient { rest, webhook, slots } = self.balancer();
        let response = if let Transport::Webhook(gateway) = call.way {
            webhook.clone().post(gateway, call.clone()).boxed()
        } else {
            self.call_rest(ANY_NODE, rest.clone(), call.request.clone(), None)
        };

        let is_exact = self.is_local && matches!(call.way, Transport::Rest { .. });
        let outcome =
            if is_exact { response } else { response.map(outcome_of_all_attempts).boxed() };

        let result =
            self.send_single(slots, call, outcome, limits::BALANCER_TIMEOUT, beside).await?;
        self.note_failure(ANY_NODE, self.recorder.now_ns(), &result);
        Ok(result)
    }

    fn balancer(&self) -> &BalancerClient {
        self.balancer.as_ref().expect("a scenario with a load balancer has connected it")
    }
}

fn outcome_of_all_attempts(last: Outcome) -> Outcome {
    match last {
        Outcome::NotDone { reason } if *reason != *CONNECTION_REFUSED => {
            Outcome::Unknown { why: reason }
        }
        // An abandoned attempt may arrive after an expiry has freed some stock.
        Outcome::Refused { reason, .. } if *reason == *"STOCK_EXHAUSTED" => {
            Outcome::Unknown { why: reason }
        }
        // A node names its reason, so a bare status comes from the load balancer.
        Outcome::Refused { reason, .. } if reason.parse::<StatusCode>().is_ok() => {
            Outcome::Unknown { why: reason }
        }
        definite => definite,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_is_definite_only_if_no_other_attempt_can_contradict_it() {
        let not_done = |reason: &str| Outcome::NotDone { reason: reason.into() };
        let refused = |reason: &str| Outcome::Refused {
            reason: reason.into(),
            field: "".into(),
            place: None,
            term: 0,
        };

        for last in [not_done("NO_LEADER"), refused("STOCK_EXHAUSTED"), refused("404")] {
            assert!(matches!(outcome_of_all_attempts(last), Outcome::Unknown { .. }));
        }
        for last in [not_done(CONNECTION_REFUSED), refused("ORDER_ID_REUSED"), refused("FORGED")] {
            assert_eq!(outcome_of_all_attempts(last.clone()), last);
        }
    }
}
