//! Encoding of what the ledger stores about the payout of refunds: its progress and its policy.

use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{
    Attempt, AttemptNotes, AttemptState, Channel, Claim, PaidPart, Payout,
};
use stampede_domain::refund::policy::{Payouts, RefundPolicy};
use stampede_domain::refund::waits::Waits;

use super::values::paid;
use super::{Spread, Stored, corrupt, required};
use crate::{StorageError, proto};

stored! {
    Payout as proto::Payout, "payout of a refund" {
        attempt,
        claim,
        obstacle,
        failures,
        links,
        is_released,
        has_bounced,
        revisions,
        parts,
        notes: AttemptNotes { obstacle: noted_obstacle, recipient: noted_recipient },
        checked,
        step_index,
    }
}

stored! {
    Attempt as proto::Attempt, "attempt" {
        number,
        channel: link,
        amount: amount_idr with paid,
        state,
        started,
        started_at: started_at_ms,
        sends,
        sent_at: sent_at_ms,
        reference,
    }
}

stored! {
    Claim as proto::Claim {
        batch,
        clerk,
        place named "claim.place",
        at: at_ms,
        amount: amount_idr with paid,
    }
}

stored! {
    PaidPart as proto::PaidPart { settlement, amount: amount_idr with paid }
}

impl Stored<u32> for Channel {
    fn store(&self) -> u32 {
        self.link()
    }

    fn load(link: &u32, _: &str, _: &str) -> Result<Self, StorageError> {
        Ok(Self::from_link(*link))
    }
}

impl Stored<String> for AttemptState {
    fn store(&self) -> String {
        self.name().to_owned()
    }

    fn load(name: &String, what: &str, _: &str) -> Result<Self, StorageError> {
        required(what, "a known state", name.parse().ok())
    }
}

impl Stored<String> for Obstacle {
    fn store(&self) -> String {
        self.name().to_owned()
    }

    fn load(name: &String, what: &str, _: &str) -> Result<Self, StorageError> {
        Self::named(name).ok_or_else(|| corrupt(what, format_args!("obstacle {name:?} is unknown")))
    }
}

stored! {
    RefundPolicy as proto::RefundPolicy {
        version,
        midtrans,
        xendit,
        payout_links,
        is_dry_run,
        daily_cap: daily_cap_idr,
        second_clerk_above: second_clerk_above_idr,
    }
}

stored! {
    Payouts as proto::Payouts {
        policy named "payouts.policy",
        day,
        spent: spent_idr,
        reopened,
        waits with Spread,
    }
}

/// The counts are omitted until a wait has been counted.
impl Spread<proto::Payouts> for Waits {
    fn spread(&self, payouts: &mut proto::Payouts) {
        if *self != Self::default() {
            payouts.wait_counts = self.counts.to_vec();
            payouts.wait_sum_ms = self.sum_ms;
        }
    }

    fn gather(payouts: &proto::Payouts, what: &str) -> Result<Self, StorageError> {
        let counts = match payouts.wait_counts.as_slice() {
            [] => Self::default().counts,
            counts => counts
                .try_into()
                .map_err(|_| corrupt(what, "payouts.wait_counts has the wrong length"))?,
        };
        Ok(Self { counts, sum_ms: payouts.wait_sum_ms })
    }
}
