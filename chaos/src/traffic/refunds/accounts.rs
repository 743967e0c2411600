//! The provider's record of each charge and of the transfers to its buyer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::Gateway;
use stampede_chaos_history::{OrderId, PaymentName, Text};
use stampede_chaos_util::hash::Map;

use crate::charge::Charge;
use crate::method::Method;

/// The stages of a transfer, in order. A transfer never returns to an earlier stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Pending,
    /// The recipient of a payout link has entered a bank account.
    Claimed,
    Paid,
    Failed,
    Expired,
    Voided,
}

/// A refund or a payout link.
#[derive(Debug, Clone)]
pub(super) struct Transfer {
    /// The id that the node chose for the transfer.
    pub(super) key: Text,
    /// The id that the gateway chose for the transfer.
    pub(super) reference: Text,
    pub(super) amount_idr: i64,
    pub(super) link: Option<Link>,
    pub(super) quirks: Quirks,
    pub(super) stage: Stage,
    /// Each stage so far, with the time at which it began.
    pub(super) timeline: Vec<(Instant, Stage)>,
    /// The latest stage whose notification a node has acknowledged.
    pub(super) notified: Stage,
}

#[derive(Debug, Clone)]
pub(super) struct Link {
    pub(super) address: Text,
    /// The id of the disbursement that starts when the recipient claims the link.
    pub(super) disbursement: Text,
    /// Whether a response to the portal has shown that the ledger knows the link's id.
    pub(super) is_in_ledger: bool,
}

/// The ways in which the gateway treats one transfer badly.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Quirks {
    /// The time until look-ups show each stage.
    pub(super) lag: Duration,
    /// The response is lost, and the notifications lag too.
    pub(super) is_stalled: bool,
    pub(super) is_key_forgotten: bool,
    /// If the transfer fails, the gateway reports a temporary cause.
    pub(super) is_failure_temporary: bool,
}

impl Transfer {
    pub(super) const fn is_link(&self) -> bool {
        self.link.is_some()
    }

    /// The disbursement's id, if this transfer is a link that has been claimed.
    pub(super) fn disbursement(&self) -> Option<&str> {
        let link = self.link.as_ref()?;
        let is_claimed = matches!(self.stage, Stage::Claimed | Stage::Paid | Stage::Failed);
        is_claimed.then_some(link.disbursement.as_str())
    }

    /// The transfer as a look-up shows it at `now`, or `None` if it is not visible yet.
    fn shown_at(&self, now: Instant) -> Option<Self> {
        let lag = self.quirks.lag;
        let (_, stage) = self.timeline.iter().rfind(|(began, _)| *began + lag <= now)?;
        Some(Self { stage: *stage, ..self.clone() })
    }
}

/// The buyer's progress in giving the portal an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AddressEntry {
    NotAsked,
    /// The buyer gave a wrong address. Starting at the given time, the buyer sends the correct
    /// address until a node acknowledges it.
    Mistyped(Instant),
    Right,
}

pub(super) struct Account {
    pub(super) charge: Charge,
    pub(super) method: &'static Method,
    /// Oldest first.
    pub(super) transfers: Vec<Transfer>,
    pub(super) address_entry: AddressEntry,
    draws: u64,
}

impl Account {
    /// The account as a look-up shows it.
    ///
    /// Assumption: look-ups may lag behind responses and notifications. Neither gateway promises
    /// that its look-ups are current.
    pub(super) fn shown_at(&self, now: Instant) -> Self {
        let transfers = self.transfers.iter().filter_map(|transfer| transfer.shown_at(now));
        Self { charge: self.charge.clone(), transfers: transfers.collect(), ..*self }
    }

    pub(super) fn refunds(&self) -> impl Iterator<Item = &Transfer> {
        self.transfers.iter().filter(|transfer| !transfer.is_link())
    }

    /// The sum of the refunds that have not failed.
    pub(super) fn refunded_idr(&self) -> i64 {
        let unfailed = self.refunds().filter(|refund| refund.stage <= Stage::Paid);
        unfailed.map(|refund| refund.amount_idr).sum()
    }

    pub(super) fn remembers_key(&self, key: &str) -> bool {
        self.transfers.iter().any(|made| made.key == key && !made.quirks.is_key_forgotten)
    }

    /// The place of the payout link with this id among the transfers.
    pub(super) fn link_index(&self, id: &str) -> Option<usize> {
        self.transfers.iter().position(|transfer| transfer.is_link() && transfer.reference == id)
    }

    /// Notes that the ledger knows the link with this id. Any other id is ignored.
    pub(super) fn note_link_in_ledger(&mut self, id: &str) {
        let Some(index) = self.link_index(id) else { return };
        if let Some(link) = &mut self.transfers[index].link {
            link.is_in_ledger = true;
        }
    }

    pub(super) fn buyer_address(&self) -> String {
        format!("{}@buyer.example", self.charge.payment.payment_id)
    }

    /// The mailbox of a stranger, who claims every link.
    pub(super) fn mistyped_address(&self) -> String {
        format!("{}@stranger.example", self.charge.payment.payment_id)
    }

    /// A generator for the next choices about this charge. It depends on the seed and the charge,
    /// and not on the requests about other charges.
    pub(super) fn next_random(&mut self, seed: u64) -> ChaCha8Rng {
        self.draws += 1;
        // An order id starts with a time, which differs between runs, so only its end is hashed.
        // The last character of the payment id tells the order's charges apart.
        let order: &OrderId = &self.charge.order;
        let id: &str = &self.charge.payment.payment_id;
        let mut hasher = blake3::Hasher::new();
        hasher.update(&seed.to_le_bytes());
        hasher.update(&order[8..]);
        hasher.update(&id.as_bytes()[id.len() - 1..]);
        hasher.update(&self.draws.to_le_bytes());
        ChaCha8Rng::from_seed(hasher.finalize().into())
    }
}

/// An account with its own lock. The lock is held while a step is entered in the provider's books.
#[derive(Clone)]
pub(super) struct SharedAccount(Arc<Mutex<Account>>);

impl SharedAccount {
    pub(super) fn lock(&self) -> MutexGuard<'_, Account> {
        self.0.lock()
    }
}

/// A payout link that is paid, as an operator finds it at Xendit.
pub(crate) struct PaidLink {
    pub(crate) payment: PaymentName,
    pub(crate) amount_idr: i64,
    pub(crate) key: Text,
    pub(crate) disbursement: Text,
}

/// The accounts of the charges that have a payment method. An account is listed under each id that
/// refers to it.
#[derive(Default)]
pub struct Accounts(Mutex<Map<Text, SharedAccount>>);

impl Accounts {
    pub(crate) fn open(&self, charge: &Charge) {
        let Some(method) = charge.method else { return };
        let account = Account {
            charge: charge.clone(),
            method,
            transfers: Vec::new(),
            address_entry: AddressEntry::NotAsked,
            draws: 0,
        };
        let account = SharedAccount(Arc::new(Mutex::new(account)));
        self.add_name(&charge.payment.payment_id, &account);
        self.add_name(&charge.second_id(), &account);
    }

    pub(crate) fn contains(&self, payment: &PaymentName) -> bool {
        self.find(&payment.payment_id).is_some()
    }

    pub(super) fn add_name(&self, id: &str, account: &SharedAccount) {
        self.0.lock().insert(id.into(), account.clone());
    }

    pub(super) fn find(&self, id: &str) -> Option<SharedAccount> {
        self.0.lock().get(id).cloned()
    }

    pub(super) fn find_at(&self, gateway: Gateway, id: &str) -> Option<SharedAccount> {
        self.find(id).filter(|account| account.lock().charge.is_of(gateway))
    }

    /// The account of the buyer who gave this address, whether or not it is mistyped.
    pub(super) fn find_by_address(&self, address: &str) -> Option<SharedAccount> {
        let (payment_id, _domain) = address.split_once('@')?;
        self.find(payment_id)
    }

    /// Whether the gateways' lists show the result of every link and of every stalled refund.
    pub(crate) fn shows_all_results(&self) -> bool {
        let now = Instant::now();
        let is_open = |transfer: &Transfer| {
            let is_awaited = transfer.is_link() || transfer.quirks.is_stalled;
            is_awaited && transfer.shown_at(now).is_none_or(|shown| shown.stage < Stage::Paid)
        };
        let accounts = self.0.lock().clone();
        !accounts.values().any(|account| account.lock().transfers.iter().any(is_open))
    }

    pub(crate) fn paid_links(&self) -> Vec<PaidLink> {
        let accounts = self.0.lock().clone();
        let mut paid = Vec::new();
        for (id, shared) in accounts {
            let account = shared.lock();
            let Some(index) = account.link_index(&id) else { continue };
            let link = &account.transfers[index];
            let Some(disbursement) = link.disbursement().map(Text::from) else { continue };
            if link.stage == Stage::Paid {
                let payment = account.charge.payment.clone();
                let key = link.key.clone();
                paid.push(PaidLink { payment, amount_idr: link.amount_idr, key, disbursement });
            }
        }
        paid
    }
}
