//! Comparison of the replicas' books with the model's at their read index, for V6.

use std::time::UNIX_EPOCH;

use stampede_chaos_model::{Books, Ledger, LoggedCommand, Reply, day_in_jakarta};
use stampede_chaos_proto::admin::{Book, BookAmounts, GetBooksResponse};
use stampede_chaos_util::plain::{differing, plain};

use crate::Finding;

#[derive(Default)]
pub(super) struct BooksCheck {
    model: Books,
    /// The reports that the replay has not reached, each with its node.
    waiting: Vec<(u16, GetBooksResponse)>,
    finding: Finding,
}

impl BooksCheck {
    pub(super) fn new(reports: Vec<(u16, GetBooksResponse)>) -> Self {
        Self { waiting: reports, ..Self::default() }
    }

    pub(super) fn command(&mut self, ledger: &Ledger, command: &LoggedCommand, reply: &Reply) {
        if !self.waiting.is_empty() {
            self.model.follow(ledger, command, reply);
        }
    }

    /// Checks the reports that were read after this entry.
    pub(super) fn entry(&mut self, ledger: &Ledger, log_index: u64) {
        let reached = self.waiting.extract_if(.., |(_, report)| read_index(report) == log_index);
        for (node, report) in reached {
            self.finding.checked += 1;
            if let Some(fault) = mismatch(&self.model, ledger, &report) {
                let GetBooksResponse { first_day, last_day, .. } = report;
                self.finding.violated(&[], Some(log_index), || {
                    format!("node {node}: the books from {first_day} to {last_day} {fault}")
                });
            }
        }
    }

    pub(super) fn finish(mut self) -> Finding {
        let unchecked = self.waiting.len() as u64;
        self.finding.doubt(unchecked, "reports of the books are outside the exported log");
        self.finding
    }
}

fn read_index(report: &GetBooksResponse) -> u64 {
    report.mark.map_or(u64::MAX, |mark| mark.read_index)
}

fn mismatch(model: &Books, ledger: &Ledger, report: &GetBooksResponse) -> Option<String> {
    let Some((first, last)) = day_number(&report.first_day).zip(day_number(&report.last_day))
    else {
        return Some("name no period".into());
    };
    if report.ended != (day_in_jakarta(ledger.now_ms) > last) {
        return Some(format!("have `ended` = {} at ledger time {}", report.ended, ledger.now_ms));
    }
    let days = first..=last;
    let gateways: Vec<&Book> = report.all_gateways.iter().chain(&report.gateways).collect();
    let series: Vec<&Book> = report.all_series.iter().chain(&report.series).collect();
    difference(&model.gateway_books(&days), &gateways)
        .or_else(|| difference(&model.series_books(&days), &series))
        .or_else(|| (!report.matches_totals).then(|| "differ from the node's totals".to_owned()))
}

fn difference(expected: &[Book], shown: &[&Book]) -> Option<String> {
    (0..expected.len().max(shown.len())).find_map(|index| {
        match (expected.get(index), shown.get(index)) {
            (Some(expected), Some(shown)) if expected.name == shown.name => {
                (expected != *shown).then(|| describe(expected, shown))
            }
            (expected, shown) => {
                let expected = expected.map_or("no further book".to_owned(), title);
                let shown = shown.copied().map_or("no further book".to_owned(), title);
                Some(format!("show {shown}, but the log gives {expected}"))
            }
        }
    })
}

fn title(book: &Book) -> String {
    match book.name.as_str() {
        "" => "the combined book".to_owned(),
        name => format!("the book of {name}"),
    }
}

/// Describes the first difference between two unequal books. Later ones usually follow from it.
fn describe(expected: &Book, shown: &Book) -> String {
    let difference = amounts_difference("the opening", expected.opening, shown.opening)
        .or_else(|| lines_difference(expected, shown))
        .or_else(|| amounts_difference("the closing", expected.closing, shown.closing))
        .unwrap_or_else(|| "a line is empty, repeated or out of order".to_owned());
    format!("are wrong: in {}, {difference}", title(shown))
}

fn lines_difference(expected: &Book, shown: &Book) -> Option<String> {
    expected.lines.iter().chain(&shown.lines).find_map(|line| {
        let row = format!("the line \"{}\"", plain(&line.kind()));
        let [expected, shown] = [expected, shown].map(|book| {
            book.lines.iter().find(|other| other.kind == line.kind).copied().unwrap_or_default()
        });

        if expected.movements == shown.movements {
            return amounts_difference(&row, expected.amounts, shown.amounts);
        }
        Some(format!(
            "{row} has {} movements, but the log gives {}",
            shown.movements, expected.movements
        ))
    })
}

fn amounts_difference(
    row: &str,
    expected: Option<BookAmounts>,
    shown: Option<BookAmounts>,
) -> Option<String> {
    (expected != shown).then(|| {
        format!(
            "{row} has {}, but the log gives {}",
            differing(&shown, &expected),
            differing(&expected, &shown)
        )
    })
}

/// Midnight in UTC is the morning of the same day in Jakarta.
fn day_number(day: &str) -> Option<i64> {
    let midnight = humantime::parse_rfc3339(&format!("{day}T00:00:00Z")).ok()?;
    let unix_ms = midnight.duration_since(UNIX_EPOCH).ok()?.as_millis();
    i64::try_from(unix_ms).ok().map(day_in_jakarta)
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::Request;
    use stampede_chaos_proto::admin::{BookLine, MovementKind};
    use stampede_chaos_proto::v1::ReadMark;

    use super::*;
    use crate::fixtures::{AMOUNT_IDR, ORDER, at, name};

    /// The start of 2024-09-02 in Jakarta.
    const MIDNIGHT_MS: i64 = 1_725_210_000_000;

    /// Checks a report of a payment without an order, which is paid back just after midnight.
    fn check(report: GetBooksResponse) -> Finding {
        let amount_idr = AMOUNT_IDR;
        let pay = Request::RecordPayment {
            payment: name("one"),
            order: ORDER,
            amount_idr,
            details: None,
        };
        let settle =
            Request::SettleRefund { payment: name("one"), amount_idr, reference: "back".into() };
        let mut ledger = Ledger::default();
        let mut books = BooksCheck::new(vec![(1, report)]);
        for (log_index, at_ms, request) in [(1, MIDNIGHT_MS - 1, pay), (2, MIDNIGHT_MS, settle)] {
            let command = LoggedCommand::Client(request);
            let reply = ledger.apply(at(log_index), at_ms, &command);
            books.command(&ledger, &command, &reply);
            books.entry(&ledger, log_index);
        }
        books.finish().conclude()
    }

    fn money(received_idr: i64, refunded_idr: i64) -> BookAmounts {
        let balance_idr = received_idr - refunded_idr;
        let refund_due_idr = balance_idr;
        BookAmounts {
            received_idr,
            refunded_idr,
            refund_due_idr,
            balance_idr,
            ..BookAmounts::default()
        }
    }

    fn day_of_the_payout() -> GetBooksResponse {
        let payout = BookLine {
            kind: MovementKind::Payout.into(),
            movements: 1,
            amounts: Some(money(0, AMOUNT_IDR)),
        };
        let all = Book {
            name: String::new(),
            opening: Some(money(AMOUNT_IDR, 0)),
            lines: vec![payout],
            closing: Some(money(AMOUNT_IDR, AMOUNT_IDR)),
        };
        let nothing = Some(BookAmounts::default());
        GetBooksResponse {
            mark: Some(ReadMark { read_index: 2, ledger_time_ms: MIDNIGHT_MS }),
            first_day: "2024-09-02".into(),
            last_day: "2024-09-02".into(),
            matches_totals: true,
            gateways: vec![Book { name: "midtrans".into(), ..all.clone() }],
            all_gateways: Some(all),
            all_series: Some(Book { opening: nothing, closing: nothing, ..Book::default() }),
            ..GetBooksResponse::default()
        }
    }

    #[test]
    fn right_books_pass_and_each_wrong_figure_is_caught() {
        let right = check(day_of_the_payout());
        assert_eq!((right.checked, right.violations), (1, 0), "{right:?}");
        let mistakes: [fn(&mut GetBooksResponse); 9] = [
            |it| it.gateways[0].opening = Some(money(AMOUNT_IDR + 1, 0)),
            |it| it.gateways[0].lines[0].amounts = Some(money(0, AMOUNT_IDR - 1)),
            |it| it.gateways[0].lines[0].kind = MovementKind::GatewayRefund.into(),
            |it| it.gateways[0].name = "xendit".into(),
            |it| it.gateways.clear(),
            |it| it.series.push(Book::default()),
            |it| it.first_day = "2024-09-01".into(),
            |it| it.ended = true,
            |it| it.matches_totals = false,
        ];
        for (number, mistake) in mistakes.into_iter().enumerate() {
            let mut report = day_of_the_payout();
            mistake(&mut report);
            assert_eq!(check(report).violations, 1, "mistake {number}");
        }
    }

    #[test]
    fn movement_on_the_wrong_day_is_described_by_its_line_alone() {
        let mut report = day_of_the_payout();
        report.gateways[0].lines.clear();
        assert_eq!(
            check(report).shown[0].text,
            "node 1: the books from 2024-09-02 to 2024-09-02 are wrong: in the book of midtrans, \
             the line \"payout\" has 0 movements, but the log gives 1"
        );
    }

    #[test]
    fn books_beyond_the_log_are_inconclusive() {
        let mark = Some(ReadMark { read_index: 3, ledger_time_ms: MIDNIGHT_MS });
        assert!(check(GetBooksResponse { mark, ..day_of_the_payout() }).is_safety_inconclusive());
    }
}
