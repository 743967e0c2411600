//! Quota invariant: each portal and each account is charged exactly for its unpaid orders.

use super::findings::{Findings, Predicate};
use super::{Tables, Violation};
use crate::portal::{Quota, QuotaHolder};

fn wrong(holder: &QuotaHolder, kept: u64, counted: u64) -> Violation {
    Violation::QuotaWrong { holder: holder.to_string(), kept, counted }
}

pub(super) fn find_wrong_quotas<T: Tables>(
    tables: &T,
    found: &mut Findings,
) -> Result<(), T::Error> {
    let mut unpaid = tables.unpaid_by_holder();
    let mut next = unpaid.next().transpose()?;
    // Returns the next holder with the sum of its unpaid stamps. Returns `None` if that holder
    // sorts after `through`.
    let mut take = |through: Option<&QuotaHolder>| {
        let Some((holder, mut stamps)) =
            next.take_if(|(holder, _)| through.is_none_or(|through| &*holder <= through))
        else {
            return Ok(None);
        };
        next = unpaid.next().transpose()?;
        while let Some((_, more)) = next.take_if(|(same, _)| *same == holder) {
            stamps += more;
            next = unpaid.next().transpose()?;
        }
        Ok::<_, T::Error>(Some((holder, stamps)))
    };
    for quota in tables.rows::<Quota>() {
        let quota = quota?;
        let mut counted = 0;
        while let Some((holder, stamps)) = take(Some(&quota.holder))? {
            if holder == quota.holder {
                counted = stamps;
            } else {
                found.add(Predicate::Quotas, [wrong(&holder, 0, stamps)]);
            }
        }
        found.add(
            Predicate::Quotas,
            (quota.unpaid != counted).then(|| wrong(&quota.holder, quota.unpaid, counted)),
        );
    }
    while let Some((holder, stamps)) = take(None)? {
        found.add(Predicate::Quotas, [wrong(&holder, 0, stamps)]);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::fixture::clean;
    use super::super::violations;
    use super::*;
    use crate::portal::{PortalName, Quota};
    use crate::{AccountId, Change};

    #[test]
    fn missing_wrong_and_surplus_records_are_detected() {
        let account = |id| QuotaHolder::Account(AccountId::new(id).expect("valid"));
        let portal = QuotaHolder::Portal(PortalName::NONE);
        let with = |holder, unpaid| Change::Quota(Quota { unpaid, ..Quota::unused(holder) });
        for (change, expected) in [
            (Change::QuotaRemoved(account("a")), wrong(&account("a"), 0, 3)),
            (Change::QuotaRemoved(portal.clone()), wrong(&portal, 0, 3)),
            (with(portal.clone(), 4), wrong(&portal, 4, 3)),
            (with(account("b"), 1), wrong(&account("b"), 1, 0)),
        ] {
            let mut ledger = clean();
            ledger.absorb(change);
            assert_eq!(violations(&ledger), [expected]);
        }
    }
}
