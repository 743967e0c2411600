//! The provider's record of each charge and of the transfers to its buyer.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_history::{OrderId, PaymentName, Text};
use stampede_chaos_util::hash::Map;

use crate::charge::Charge;
use crate::method::Method;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Pending,
    /// The buyer has entered a bank account at the payout link.
    Claimed,
    Paid,
    Failed,
    Expired,
}

#[derive(Debug, Clone)]
pub(super) struct Transfer {
    pub(super) key: Text,
    pub(super) reference: Text,
    pub(super) is_link: bool,
    pub(super) amount_idr: i64,
    pub(super) stage: Stage,
    pub(super) is_key_forgotten: bool,
    /// The latest stage of which a node has acknowledged a notification.
    pub(super) notified: Stage,
}

pub(super) struct Account {
    pub(super) charge: Charge,
    pub(super) method: &'static Method,
    /// Oldest first.
    pub(super) transfers: Vec<Transfer>,
    draws: u64,
}

impl Account {
    pub(super) fn refunds(&self) -> impl Iterator<Item = &Transfer> {
        self.transfers.iter().filter(|transfer| !transfer.is_link)
    }

    /// The sum of the refunds that have not failed.
    pub(super) fn refunded_idr(&self) -> i64 {
        self.refunds()
            .filter(|refund| refund.stage <= Stage::Paid)
            .map(|refund| refund.amount_idr)
            .sum()
    }

    /// The transfer that a request with this key has made, unless the key is forgotten.
    pub(super) fn made_with(&self, key: &str) -> Option<&Transfer> {
        self.transfers.iter().find(|transfer| transfer.key == key && !transfer.is_key_forgotten)
    }

    /// A generator for the next choices about this charge. It depends on the seed and the charge,
    /// and not on the requests about other charges.
    pub(super) fn next_random(&mut self, seed: u64) -> ChaCha8Rng {
        self.draws += 1;
        // The start of an order id is a time. A payment id ends with the charge's number.
        let order: &OrderId = &self.charge.order;
        let id: &str = &self.charge.payment.payment_id;
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&seed.to_le_bytes())
            .update(&order[8..])
            .update(&id.as_bytes()[id.len() - 1..]);
        ChaCha8Rng::from_seed(hasher.update(&self.draws.to_le_bytes()).finalize().into())
    }
}

/// An account behind its own lock, which is held while its steps enter the books.
#[derive(Clone)]
pub(super) struct SharedAccount(Arc<Mutex<Account>>);

impl SharedAccount {
    pub(super) fn lock(&self) -> MutexGuard<'_, Account> {
        self.0.lock()
    }
}

/// The accounts of the charges that have a method, by every id that names one.
#[derive(Default)]
pub struct Accounts(Mutex<Map<Text, SharedAccount>>);

impl Accounts {
    pub(crate) fn open(&self, charge: &Charge) {
        let Some(method) = charge.method else { return };
        let account = Account { charge: charge.clone(), method, transfers: Vec::new(), draws: 0 };
        let account = SharedAccount(Arc::new(Mutex::new(account)));
        for id in [charge.payment.payment_id.to_string(), charge.second_id()] {
            self.add_name(id.into(), &account);
        }
    }

    pub(super) fn add_name(&self, id: Text, account: &SharedAccount) {
        self.0.lock().insert(id, account.clone());
    }

    pub(super) fn find(&self, id: &str) -> Option<SharedAccount> {
        self.0.lock().get(id).cloned()
    }

    /// The payment, the amount and the reference of each payout link that is paid.
    pub(crate) fn paid_links(&self) -> Vec<(PaymentName, i64, Text)> {
        let accounts = self.0.lock().clone();
        let paid = accounts.into_iter().filter_map(|(id, account)| {
            let account = account.lock();
            let link = account
                .transfers
                .iter()
                .find(|it| it.is_link && it.reference == id && it.stage == Stage::Paid)?;
            Some((account.charge.payment.clone(), link.amount_idr, id))
        });
        paid.collect()
    }
}
