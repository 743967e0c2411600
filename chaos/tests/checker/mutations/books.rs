//! Mutations of the replicas' books (V6).

use stampede_chaos_proto::admin::GetBooksResponse;
use stampede_chaos_proto::v1::ReadMark;

use super::*;

#[test]
fn v6_books_leave_out_every_movement() {
    let run = clean(SEED, ORDERS, PER_ROUND);
    let (node, scan) = run.scans.iter().next().unwrap();
    let Some(Item::Header(header)) = &scan[0].item else { panic!("a scan has a header") };
    let empty = GetBooksResponse {
        mark: Some(ReadMark { read_index: header.applied_index, ledger_time_ms: 0 }),
        first_day: "1970-01-01".into(),
        last_day: "9999-12-31".into(),
        matches_totals: true,
        ..GetBooksResponse::default()
    };
    let (_root, folder) = run.write_temporary();
    let mut file = DelimitedWriter::create(&folder.books(*node)).unwrap();
    file.write(&empty).unwrap();
    file.finish().unwrap();

    let verdict = recheck(&folder).unwrap();
    let finding = finding_of(&verdict, "V6");
    assert_eq!(finding.safety_violations(), 1, "{}", summary(&verdict));
    assert!(finding.shown[0].text.contains("but the log gives"), "{finding:?}");
}
