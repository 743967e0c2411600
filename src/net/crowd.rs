//! Outlier trimming, which tells a failure that hits many buyers from one that a buyer repeats.
//!
//! An account's n-th failure is *widespread* if enough other accounts have also failed n times. So
//! an account that loops adds no more widespread failures than those accounts do, and on its own it
//! adds none. A fault that hits every account loses only the failures of the busiest few.

use std::collections::{HashMap, HashSet};
use std::time::Instant;

use parking_lot::Mutex;
use stampede_domain::OrderId;

use crate::limits;
use crate::subject::AccountDigest;

/// The accounts that have failed recently.
#[derive(Debug, Default)]
pub struct Crowd(Mutex<Generations>);

/// Both generations count every failure, and the older one judges it. When the younger one has
/// counted for [`limits::CROWD_MEMORY`], it replaces the older, so nothing recent is forgotten.
#[derive(Debug, Default)]
struct Generations {
    older: Generation,
    younger: Generation,
    younger_since: Option<Instant>,
}

#[derive(Debug, Default)]
struct Generation {
    failures: HashMap<AccountDigest, usize>,
    /// Item `n` counts the accounts that have failed more than `n` times.
    accounts_beyond: Vec<u32>,
    orders: HashSet<OrderId>,
}

impl Crowd {
    /// Counts a failure of `account`, and returns whether it is widespread.
    pub fn is_widespread(&self, account: AccountDigest, now: Instant) -> bool {
        let mut generations = self.0.lock();
        generations.age(now);
        generations.younger.add(account);
        generations.older.add(account) >= limits::CROWD_ACCOUNTS_MIN
    }

    /// Returns whether this is the first recent failure of `order`.
    pub fn is_first_of(&self, order: OrderId, now: Instant) -> bool {
        let mut generations = self.0.lock();
        generations.age(now);
        generations.younger.orders.insert(order);
        generations.older.orders.insert(order)
    }
}

impl Generations {
    fn age(&mut self, now: Instant) {
        let age = now.saturating_duration_since(*self.younger_since.get_or_insert(now));
        if age < limits::CROWD_MEMORY && !self.older.is_full() {
            return;
        }

        self.older = std::mem::take(&mut self.younger);
        self.younger_since = Some(now);
        // The younger generation ends at its first failure after `CROWD_MEMORY`. So at twice that
        // age, none of its failures is recent.
        if age >= 2 * limits::CROWD_MEMORY || self.older.is_full() {
            self.older = Generation::default();
        }
    }
}

impl Generation {
    fn is_full(&self) -> bool {
        self.failures.len().max(self.orders.len()) >= limits::CROWD_ENTRIES_MAX
    }

    /// Counts a failure, and returns how many accounts have now failed as often as `account`.
    fn add(&mut self, account: AccountDigest) -> u32 {
        let earlier = self.failures.entry(account).or_default();
        let rank = (*earlier).min(limits::CROWD_ENTRIES_MAX - 1);
        if rank == self.accounts_beyond.len() {
            self.accounts_beyond.push(0);
        }
        if rank == *earlier {
            self.accounts_beyond[rank] += 1;
            *earlier += 1;
        }
        self.accounts_beyond[rank]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn widespread(crowd: &Crowd, accounts: impl Iterator<Item = usize>, now: Instant) -> usize {
        let digests = accounts.map(|account| AccountDigest::of(&account.to_string()));
        digests.filter(|account| crowd.is_widespread(*account, now)).count()
    }

    #[test]
    fn looping_account_adds_no_more_than_the_others() {
        let crowd = Crowd::default();
        let now = Instant::now();
        assert_eq!(widespread(&crowd, 1..=10, now), 8);
        assert_eq!(widespread(&crowd, std::iter::repeat_n(0, 1_000), now), 1);

        let later = now + 2 * limits::CROWD_MEMORY;
        assert_eq!(widespread(&crowd, std::iter::repeat_n(0, 1_000), later), 0);
    }

    #[test]
    fn pool_of_accounts_stays_widespread() {
        let pool = (0..20).cycle().take(2_000);
        assert_eq!(widespread(&Crowd::default(), pool, Instant::now()), 1_800);
    }

    #[test]
    fn slow_failures_stay_widespread() {
        let crowd = Crowd::default();
        let began = Instant::now();
        let found: usize = (0..100_u32)
            .map(|turn| {
                let now = began + limits::CROWD_MEMORY / 3 * turn;
                widespread(&crowd, std::iter::once(turn as usize), now)
            })
            .sum();
        assert_eq!(found, 98);
    }

    #[test]
    fn memory_is_bounded_and_a_larger_crowd_is_still_widespread() {
        let crowd = Crowd::default();
        let now = Instant::now();
        let many = limits::CROWD_ENTRIES_MAX + 10;
        assert_eq!(widespread(&crowd, 0..many, now), many - 4);
        assert_eq!(widespread(&crowd, std::iter::repeat_n(0, many), now), 1);

        let older = &crowd.0.lock().older;
        assert_eq!(older.failures.len(), 11);
        assert_eq!(older.accounts_beyond.len(), limits::CROWD_ENTRIES_MAX);
    }
}
