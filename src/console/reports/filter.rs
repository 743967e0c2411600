//! Validated filters of the console's lists.

use std::fmt::Display;
use std::ops::Range;

use stampede_api::wire;
use stampede_domain::portal::PortalName;
use stampede_domain::{AccountId, Gateway, LedgerTime, Order, Payment, Rupiah, SeriesCode};
use stampede_net::errors::Failure;
use stampede_proto::admin::{ListNewestRequest, PaymentState};
use stampede_proto::v1::{OrderState, RefundState};

use super::{days, disputes};

// Two extra states by which payments can be filtered. A payment has them in addition to its
// `PaymentState`, so their numbers are negative to avoid that enum's values.
const DISPUTED: i32 = -1;
const CHARGED_BACK: i32 = -2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum List {
    Orders,
    Payments,
    Refunds,
}

impl List {
    /// Returns the number and the name of each state that a record in this list can have.
    fn states(self) -> Vec<(i32, String)> {
        let name = |number: i32| match self {
            Self::Orders => OrderState::try_from(number).ok().map(|state| state.as_str_name()),
            Self::Payments => PaymentState::try_from(number).ok().map(|state| state.as_str_name()),
            Self::Refunds => RefundState::try_from(number).ok().map(|state| state.as_str_name()),
        };
        let mut states: Vec<(i32, String)> = (1..)
            .map_while(|number| {
                let (_, state) = name(number)?.split_once("_STATE_")?;
                Some((number, state.to_ascii_lowercase()))
            })
            .collect();
        if self == Self::Payments {
            states.push((DISPUTED, "disputed".to_owned()));
            states.push((CHARGED_BACK, "charged_back".to_owned()));
        }
        states
    }
}

pub(super) struct Filter {
    pub(super) period: Range<LedgerTime>,
    /// The wanted states, as numbered by `List::states`. An empty list matches every state.
    states: Vec<i32>,
    pub(super) gateway: Option<Gateway>,
    portal: Option<PortalName>,
    series: Option<SeriesCode>,
    amount_idr: Option<i64>,
    pub(super) account: Option<AccountId>,
}

/// Treats blank text as absent.
pub(super) fn optional<T, E: Display>(
    field: &str,
    text: &str,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Result<Option<T>, Failure> {
    Some(text.trim())
        .filter(|text| !text.is_empty())
        .map(parse)
        .transpose()
        .map_err(|limit| Failure::invalid(field, limit))
}

impl Filter {
    pub(super) fn new(list: List, request: &ListNewestRequest) -> Result<Self, Failure> {
        let known = list.states();
        let asked = |name: &String| {
            request.states.iter().any(|state| state.trim().eq_ignore_ascii_case(name))
        };
        let is_known =
            |state: &String| known.iter().any(|(_, name)| state.trim().eq_ignore_ascii_case(name));
        if request.states.iter().any(|state| !state.trim().is_empty() && !is_known(state)) {
            let names: Vec<_> = known.iter().map(|(_, name)| name.as_str()).collect();
            return Err(Failure::invalid("states", format!("must be among {}", names.join(", "))));
        }
        if request.amount_idr.is_some_and(i64::is_negative) {
            return Err(Failure::invalid("amount_idr", "must not be negative"));
        }
        Ok(Self {
            amount_idr: request.amount_idr,
            period: days::list_period(request)?,
            states: known
                .iter()
                .filter(|(_, name)| asked(name))
                .map(|(number, _)| *number)
                .collect(),
            gateway: optional("gateway", &request.gateway.to_ascii_lowercase(), Gateway::new)?,
            portal: optional("portal", &request.portal.to_ascii_lowercase(), PortalName::new)?,
            series: optional(
                "series_code",
                &request.series_code.to_ascii_uppercase(),
                SeriesCode::new,
            )?,
            account: optional("account_id", &request.account_id, AccountId::new)?,
        })
    }

    pub(super) fn has_time(&self, at: LedgerTime) -> bool {
        self.period.contains(&at)
    }

    pub(super) fn has_state(&self, state: impl Into<i32>) -> bool {
        self.states.is_empty() || self.states.contains(&state.into())
    }

    pub(super) fn has_only_state(&self, state: impl Into<i32>) -> bool {
        self.states == [state.into()]
    }

    /// Whether only payments with a dispute or a chargeback can match.
    pub(super) fn has_only_disputes(&self) -> bool {
        let is_dispute = |state: &i32| [DISPUTED, CHARGED_BACK].contains(state);
        !self.states.is_empty() && self.states.iter().all(is_dispute)
    }

    pub(super) fn has_payment_state(&self, payment: &Payment, state: PaymentState) -> bool {
        self.has_state(state)
            || (self.has_state(DISPUTED) && payment.is_disputed())
            || (self.has_state(CHARGED_BACK) && disputes::charged_back(payment) > Rupiah::ZERO)
    }

    pub(super) fn has_amount(&self, amount: Rupiah) -> bool {
        self.amount_idr.is_none_or(|wanted| wanted == wire::idr(amount))
    }

    pub(super) fn has_gateway(&self, gateway: Option<&Gateway>) -> bool {
        self.gateway.as_ref().is_none_or(|wanted| Some(wanted) == gateway)
    }

    /// Whether the order matches the filters by portal, series and account. An unknown order
    /// matches only if none of these filters is set.
    pub(super) fn has_order(&self, order: Option<&Order>) -> bool {
        self.portal.is_none_or(|portal| order.is_some_and(|order| order.portal_name() == portal))
            && self.series.is_none_or(|series| order.is_some_and(|order| order.series == series))
            && self
                .account
                .as_ref()
                .is_none_or(|account| order.is_some_and(|order| order.account == *account))
    }
}
