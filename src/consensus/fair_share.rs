//! Max-min fair shares of a limit. Load shedding uses them to decide which callers to shed.
//!
//! Below the limit, everyone is admitted, so a lone caller can use all of it. At the limit, only a
//! caller that holds less than its share is admitted. The total then exceeds the limit, and the
//! other callers are shed until enough of their work has ended. Only what a caller holds counts,
//! not how often it asks. The code that uses these shares must bound the excess with a second,
//! higher limit.
//!
//! Bertsekas and Gallager, *Data Networks*, section 6.5.2.

/// What each caller holds of one resource. A caller that holds nothing has no entry, so the entries
/// are few and a search is cheap.
#[derive(Debug)]
pub struct Shares<K> {
    held: Vec<(K, usize)>,
    total: usize,
}

impl<K> Default for Shares<K> {
    fn default() -> Self {
        Self { held: Vec::new(), total: 0 }
    }
}

impl<K: Copy + Eq> Shares<K> {
    pub const fn total(&self) -> usize {
        self.total
    }

    pub fn holders(&self) -> impl ExactSizeIterator<Item = (K, usize)> {
        self.held.iter().copied()
    }

    pub fn held_by(&self, caller: K) -> usize {
        self.position(caller).map_or(0, |at| self.held[at].1)
    }

    pub fn add(&mut self, caller: K, amount: usize) {
        self.total += amount;
        match self.position(caller) {
            Some(at) => self.held[at].1 += amount,
            None if amount > 0 => self.held.push((caller, amount)),
            None => {}
        }
    }

    pub fn remove(&mut self, caller: K, amount: usize) {
        self.total -= amount;
        let Some(at) = self.position(caller) else { return };
        self.held[at].1 -= amount;
        if self.held[at].1 == 0 {
            self.held.swap_remove(at);
        }
    }

    pub fn has_room(&self, caller: K, limit: usize) -> bool {
        self.total < limit || self.held_by(caller) < self.share(caller, limit)
    }

    /// Returns how much of `limit` is due to `caller`: callers that need less than an equal part
    /// keep what they hold, and the others divide the rest equally. It is rounded up, so that every
    /// caller has some share.
    pub fn share(&self, caller: K, limit: usize) -> usize {
        let mut share = 0;
        loop {
            let others = self.held.iter().filter(|(other, _)| *other != caller);
            let (rest, claimants) =
                others.fold((limit, 1), |(rest, claimants), &(_, held)| match held <= share {
                    true => (rest.saturating_sub(held), claimants),
                    false => (rest, claimants + 1),
                });
            match rest.div_ceil(claimants) {
                higher if higher > share => share = higher,
                _ => return share,
            }
        }
    }

    fn position(&self, caller: K) -> Option<usize> {
        self.held.iter().position(|(holder, _)| *holder == caller)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_is_an_equal_part_of_what_modest_callers_leave() {
        for (others, limit, expected) in [
            (&[][..], 100, 100),
            (&[100], 100, 50),
            (&[10], 100, 90),
            (&[10, 900], 100, 45),
            (&[10, 28, 900], 100, 31),
            (&[5, 5, 5], 2, 1),
            (&[5], 0, 0),
        ] {
            let mut shares = Shares::default();
            (1..).zip(others).for_each(|(caller, held)| shares.add(caller, *held));
            assert_eq!(shares.share(0, limit), expected, "{others:?}");
            shares.add(0, 7);
            assert_eq!(shares.share(0, limit), expected, "its own holding does not matter");
        }
    }

    #[test]
    fn asking_more_often_gains_nothing() {
        const LIMIT: usize = 100;
        let mut shares = Shares::default();
        let mut in_flight = std::collections::VecDeque::new();
        let mut served = [0_usize; 3];
        // One call ends in each step. The first caller asks first, and fifty times as often as the
        // second. The third asks for a tenth of the capacity.
        for step in 0..20_000 {
            for (caller, asks) in [50, 1, usize::from(step % 10 == 0)].into_iter().enumerate() {
                for _ in 0..asks {
                    if shares.has_room(caller, LIMIT) {
                        shares.add(caller, 1);
                        in_flight.push_back(caller);
                    }
                }
            }
            let ended = in_flight.pop_front().expect("the capacity is never idle");
            shares.remove(ended, 1);
            served[ended] += usize::from(step >= 10_000);
        }
        assert!(
            served
                .iter()
                .zip([4_500, 4_500, 1_000])
                .all(|(got, due)| got.abs_diff(due) <= due / 50),
            "{served:?}"
        );
        in_flight.into_iter().for_each(|caller| shares.remove(caller, 1));
        assert_eq!((shares.total(), shares.holders().len()), (0, 0));
    }
}
