//! The recipients of payout links: a buyer, who claims a link or lets it expire, and the stranger
//! at a mistyped address.
//!
//! Xendit mails the link and its password itself, and a claim begins a payout
//! (payout-links-overview). A link is therefore claimed even if no node has heard that it exists.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use stampede_chaos_history::ProviderStep;
use stampede_chaos_scenario::Mishap;

use super::RefundProvider;
use super::accounts::{Account, SharedAccount, Stage};
use super::transfers::up_to;
use crate::limits;

impl RefundProvider {
    /// Sends the account's new link at `index` to its recipient, who reacts later.
    pub(super) fn mail_link(
        self: &Arc<Self>,
        shared: &SharedAccount,
        account: &mut Account,
        index: usize,
    ) {
        let mut random = account.next_random(self.seed);
        let transfer = &account.transfers[index];
        let link = transfer.link.as_ref().expect("the transfer is a link");
        for id in [&transfer.key, &transfer.reference, &link.disbursement] {
            self.accounts().add_name(id, shared);
        }

        let is_stranger = link.address.as_str() != account.buyer_address();
        let expiring = self.terms.share_of(Mishap::ExpiredLink);
        let is_ignored =
            !is_stranger && self.mishaps.draw(Mishap::ExpiredLink, expiring, &mut random);
        let delay = if is_stranger {
            // The buyer's correction usually comes before the stranger's claim, but sometimes the
            // two race.
            up_to(self.times.repeat_after().into(), &mut random)
        } else if is_ignored {
            self.terms.transfer_delay_max.get() + limits::LINK_EXPIRY_MARGIN
        } else {
            up_to(self.terms.transfer_delay_max, &mut random) / 2
        };

        let provider = Arc::clone(self);
        let shared = shared.clone();
        self.begin(async move {
            tokio::time::sleep(delay).await;
            if is_stranger {
                provider.wait_for_first_void().await;
            }
            provider.claim_or_expire(&shared, index, is_ignored);
        });
    }

    /// Lets a correction win the first race, because a run that voids no link is inconclusive.
    async fn wait_for_first_void(&self) {
        let voided = async {
            while !self.portal.has_voided_link.load(Ordering::Relaxed) {
                tokio::time::sleep(limits::REFUND_INTERVAL).await;
            }
        };

        // No node can void a link whose id it never learnt, so the stranger claims in the end.
        let _timed_out = tokio::time::timeout(self.times.stalled_lag(), voided).await;
    }

    pub(super) fn claim_or_expire(
        self: &Arc<Self>,
        shared: &SharedAccount,
        index: usize,
        is_ignored: bool,
    ) {
        let mut account = shared.lock();
        let transfer = account.transfers[index].clone();
        let link = transfer.link.expect("the transfer is a link");
        if transfer.stage == Stage::Voided {
            return;
        }
        // An ignored link expires only if the ledger knows its id. Otherwise no node could see the
        // expiry, and the attempt would stay open, because the drill's clerk does not end attempts.
        // So the buyer claims a link that the ledger does not know.
        if is_ignored && link.is_in_ledger {
            self.note(&account, Mishap::ExpiredLink);
            self.advance(shared, &mut account, index, Stage::Expired);
            return;
        }

        let claimed = ProviderStep::LinkClaimed {
            reference: transfer.reference,
            disbursement: link.disbursement,
            address: link.address,
        };
        self.book(&account, transfer.amount_idr, claimed);
        self.advance(shared, &mut account, index, Stage::Claimed);

        // The bank may reject the payout (integration-payout-links).
        let mut random = account.next_random(self.seed);
        let result = self.draw_result(&account, &mut random);
        let delay = up_to(self.terms.transfer_delay_max, &mut random) / 2;
        self.advance_later(shared, index, vec![(delay, result)]);
    }
}
