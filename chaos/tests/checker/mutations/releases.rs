//! Mutations that give a run the behaviour of an old release. Only a run that recorded such a
//! release is excused.

use super::*;

fn verdict_with(version: &str, alter: fn(&mut Item)) -> Verdict {
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    run.facts.versions.insert("stampede".to_owned(), format!("version {version}"));
    in_records(&mut run, alter);
    verdict_of(&run)
}

#[test]
fn refund_without_its_payout_is_a_violation_from_release_0_3() {
    let omit_payout = |item: &mut Item| {
        if let Item::Refund(refund) = item {
            refund.state = 0;
            refund.payer = 0;
            refund.obstacle.clear();
            refund.method.clear();
        }
    };
    for (version, exit) in [("0.2.0", Exit::Held), ("0.3.0", Exit::Violated)] {
        let verdict = verdict_with(version, omit_payout);
        assert_eq!(verdict.exit(), exit, "{version}: {}", summary(&verdict));
    }
}

#[test]
fn scan_without_an_index_check_is_inconclusive_from_release_0_3() {
    let omit_check = |item: &mut Item| {
        if let Item::Header(header) = item {
            header.index_check = None;
        }
    };
    for (version, exit) in [("0.2.0", Exit::Held), ("0.3.0", Exit::Inconclusive)] {
        let verdict = verdict_with(version, omit_check);
        assert_eq!(verdict.exit(), exit, "{version}: {}", summary(&verdict));
    }
}
