//! The search for other spellings, and when it needs the audit trail.

use stampede_domain::{Command, Quantity, SeriesCode};
use stampede_storage::{
    CommandBatch, CommittedEntry, EntryBody, LedgerStore as _, LogPosition, RocksLedger,
    count_reads,
};

use super::super::lists::tests::open_ledger;
use super::*;

/// Places one order for each account.
async fn add_accounts(ledger: &RocksLedger, ids: impl IntoIterator<Item = String>) {
    let place = |(order, id): (u128, String)| {
        Command::new(Action::PlaceOrder {
            order: OrderId::from_bytes(order.to_le_bytes()),
            account: AccountId::new(&id).unwrap(),
            series: SeriesCode::new("CPN").unwrap(),
            quantity: Quantity::new(1).unwrap(),
        })
    };
    let commands: Vec<Command> = (10_000_u128..).zip(ids).map(place).collect();
    let entry = CommittedEntry {
        position: LogPosition { term: 1, index: ledger.view().index().unwrap() + 1 },
        body: EntryBody::Commands(CommandBatch::new(LedgerTime(1_000), commands)),
    };
    ledger.apply(vec![entry]).await.unwrap();
}

#[test]
fn quoted_id_is_a_whole_last_part_in_any_case() {
    let quoted = AccountId::new("U121").unwrap();
    let matches = |id: &str| is_quoted_as(&AccountId::new(id).unwrap(), &quoted);
    assert_eq!(["u121", "kantorpos.u121", "kp-U121"].map(matches), [true; 3]);
    assert_eq!(["121", "kantorpos.menu121", "kantorpos.u1210"].map(matches), [false; 3]);
}

#[tokio::test]
async fn other_spellings_are_found_or_ruled_out_without_the_audit_trail() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open_ledger(dir.path()).await;
    let similar = ["a.b.U1", "kp-u1", "shop.b_u1", "shop.u1", "u1"];
    add_accounts(&ledger, similar.into_iter().chain(["kp-menu1"]).map(str::to_owned)).await;

    let view = ledger.view();
    let find = |text: &str, reads_max: u64| {
        let (found, reads) = count_reads(|| search(&view, &Query::parse(text), None).unwrap());
        assert!(reads <= reads_max, "{reads} reads for {text}");
        found
    };
    // A walk through this ledger's audit trail alone takes over 40 reads.
    assert_eq!(find("TRF-NONE", 40), FindResponse::default());

    let accounts = find("U1", 80);
    assert_eq!(accounts.similar_account_ids, similar);
    assert_eq!(accounts.next_page_token, "");

    let payments = find("First-12", 80).payments;
    assert_eq!(payments.len(), 1);
    assert_eq!(payments[0].payment_id, "first-12");
}

#[tokio::test]
async fn audit_trail_has_the_accounts_that_lie_beyond_the_limits_of_the_indexes() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open_ledger(dir.path()).await;
    add_accounts(&ledger, (100..400).map(|portal| format!("p{portal}.buyer{portal}"))).await;

    let view = ledger.view();
    let quoted = AccountId::new("BUYER399").unwrap();
    assert!(SpellingSearch::new(&view, 1).accounts(&quoted).unwrap().is_empty());
    let found = search(&view, &Query::parse(quoted.as_str()), None).unwrap();
    assert_eq!(found.similar_account_ids, ["p399.buyer399"]);
}
