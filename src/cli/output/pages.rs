//! Streaming output of paged lists. A list may be as long as the ledger, so each page is printed as
//! it arrives, and neither the client nor the node holds the whole list in memory.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;

use comfy_table::{ColumnConstraint, Width};
use stampede_api::limits::PAGE_SIZE_MAX;
use stampede_base::escape::escape_lines;
use stampede_base::exit::Failure;
use stampede_client::{Format, terminal};

use crate::output::progress::Progress;
use crate::output::{self, Record};

/// One page of a list.
pub(crate) struct ListPage {
    pub(crate) records: Vec<Record>,
    /// Empty on the last page.
    pub(crate) next_page_token: String,
}

impl ListPage {
    /// Finishes `progress` if this page prints anything that it could draw over. Only a regular
    /// file is safe, because a pipe may lead to the terminal, as through a pager.
    pub(crate) fn clear_progress(&self, progress: &Progress) {
        let prints_text = !self.records.is_empty() || self.next_page_token.is_empty();
        if prints_text && !is_regular_file(&io::stdout()) {
            progress.finish();
        }
    }
}

fn is_regular_file(stream: &impl AsFd) -> bool {
    let metadata = stream.as_fd().try_clone_to_owned().and_then(|fd| File::from(fd).metadata());
    metadata.is_ok_and(|metadata| metadata.is_file())
}

/// Summary of a list that was printed to its end or its limit.
pub(crate) struct Printed {
    pub(crate) records: usize,
    /// Whether the limit left out further records.
    pub(crate) has_more: bool,
}

/// Returns the page size to request: one more than the limit, to detect whether there are more.
pub(crate) fn page_size(limit: Option<u32>) -> u32 {
    limit.map_or(PAGE_SIZE_MAX, |limit| limit.saturating_add(1).min(PAGE_SIZE_MAX))
}

/// Fetches each page with `page` and prints at most `limit` records. Returns `None` if the reader
/// closed the pipe (`| head`), which is not an error.
///
/// # Errors
/// Fails if a page cannot be fetched. JSON output is then left unterminated, so that it cannot be
/// mistaken for the whole list.
pub(crate) async fn print(
    format: Format,
    columns: &[&str],
    limit: Option<u32>,
    page: impl AsyncFnMut(String) -> Result<ListPage, Failure>,
) -> Result<Option<Printed>, Failure> {
    print_to(terminal::write, format, columns, limit, page).await
}

async fn print_to(
    mut write: impl FnMut(&str) -> io::Result<()>,
    format: Format,
    columns: &[&str],
    limit: Option<u32>,
    mut page: impl AsyncFnMut(String) -> Result<ListPage, Failure>,
) -> Result<Option<Printed>, Failure> {
    let mut left = limit.map_or(usize::MAX, |limit| limit as usize);
    let mut lines = ListRenderer::new(format, columns);
    let mut page_token = String::new();
    loop {
        let ListPage { mut records, next_page_token } =
            page(page_token).await.map_err(|failure| lines.interrupted(failure))?;
        let are_more = records.len() > left;
        records.truncate(left);
        left -= records.len();
        let is_last = are_more || next_page_token.is_empty();
        if write(&lines.render(records, is_last)).is_err() {
            return Ok(None);
        }
        if is_last {
            return Ok(Some(Printed { records: lines.printed, has_more: are_more }));
        }
        page_token = next_page_token;
    }
}

/// Renders a list page by page. The text is the same as if it were rendered at once, except that
/// table columns may widen on later pages.
struct ListRenderer<'a> {
    format: Format,
    columns: &'a [&'a str],
    printed: usize,
    /// Width of the widest cell so far in each column.
    widths: Vec<u16>,
}

impl<'a> ListRenderer<'a> {
    fn new(format: Format, columns: &'a [&'a str]) -> Self {
        Self { format, columns, printed: 0, widths: vec![0; columns.len()] }
    }

    fn render(&mut self, records: Vec<Record>, is_last: bool) -> String {
        let is_first = self.printed == 0;
        let is_empty = records.is_empty();
        self.printed += records.len();
        match self.format {
            Format::Json => json(records, is_first, is_last),
            // A filter may leave pages empty. An empty list still prints its header or `[]`.
            _ if is_empty && !(is_first && is_last) => String::new(),
            Format::Yaml => output::yaml(&output::array(records)),
            Format::Csv => output::csv(is_first.then_some(self.columns), &records),
            Format::Table => self.table(&records, is_first),
        }
    }

    fn table(&mut self, records: &[Record], has_header: bool) -> String {
        let mut table = output::rows(records);
        if has_header {
            table.set_header(
                self.columns.iter().map(|name| output::header(name)).collect::<Vec<_>>(),
            );
        }
        for (widest, width) in self.widths.iter_mut().zip(table.column_max_content_widths()) {
            *widest = width.max(*widest);
        }
        for (column, width) in table.column_iter_mut().zip(&self.widths) {
            let with_padding = width.saturating_add(column.padding_width());
            column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(with_padding)));
        }
        format!("{}\n", table.trim_fmt())
    }

    fn interrupted(&self, failure: Failure) -> Failure {
        if self.printed == 0 {
            return failure;
        }
        let message = format!(
            "{}; the list was interrupted after {}",
            failure.message,
            output::counted(self.printed, "record")
        );
        let next = "run the command again to start over; redirect a long list to a file (`> \
                    FILE`), as a node keeps an idle list for only a minute";
        Failure::new(failure.code, message, next)
    }
}

/// Renders one page as part of a single JSON array.
fn json(records: Vec<Record>, is_first: bool, is_last: bool) -> String {
    let page = escape_lines(&format!("{:#}", output::array(records)));
    if is_first && is_last {
        return format!("{page}\n");
    }
    // An empty page has nothing between the brackets.
    let inner =
        page.strip_prefix("[\n").and_then(|page| page.strip_suffix("\n]")).unwrap_or_default();
    let begin = match (inner.is_empty(), is_first) {
        (true, _) => "",
        (false, true) => "[\n",
        (false, false) => ",\n",
    };
    let end = if is_last { "\n]\n" } else { "" };
    [begin, inner, end].concat()
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use serde_json::{Value, json};
    use stampede_base::exit::Code;

    use super::*;

    const COLUMNS: [&str; 2] = ["order_id", "placed_at_ms"];

    fn record(id: &str) -> Record {
        vec![("order_id", json!(id)), ("placed_at_ms", json!(1_725_260_400_000_u64))]
    }

    /// Renders these pages as one text.
    fn text(format: Format, pages: &[&[&str]]) -> String {
        let mut lines = ListRenderer::new(format, &COLUMNS);
        let of = |(number, page): (usize, &&[&str])| {
            lines.render(page.iter().map(|id| record(id)).collect(), number + 1 == pages.len())
        };
        pages.iter().enumerate().map(of).collect()
    }

    #[test]
    fn pages_render_as_one_document() {
        let whole = &[&["a", "b", "c"][..]];
        let splits: [&[&[&str]]; 4] = [
            &[&["a"], &["b", "c"]],
            &[&[], &["a", "b"], &[], &["c"]],
            &[&["a", "b", "c"], &[]],
            &[&[], &["a", "b", "c"]],
        ];
        for format in [Format::Json, Format::Yaml, Format::Csv, Format::Table] {
            for pages in splits {
                assert_eq!(text(format, pages), text(format, whole), "{format:?} of {pages:?}");
            }
        }
        let read: Value = serde_json::from_str(&text(Format::Json, whole)).unwrap();
        assert_eq!(read[2], json!({ "order_id": "c", "placed_at_ms": 1_725_260_400_000_u64 }));
        assert_eq!(text(Format::Json, &[&[], &[]]), "[]\n");
        assert_eq!(text(Format::Yaml, &[&[], &[]]), "[]\n");
        assert!(
            text(Format::Table, &[&[], &[]]).starts_with(" order_id"),
            "a header without a row"
        );
    }

    #[test]
    fn pipe_is_not_a_regular_file() {
        let (_reader, writer) = io::pipe().unwrap();
        assert!(!is_regular_file(&writer));
        assert!(is_regular_file(&tempfile::tempfile().unwrap()));
    }

    #[test]
    fn later_pages_align_with_the_first() {
        let text = text(Format::Table, &[&["a-long-one"], &["b"]]);
        let at: Vec<_> =
            text.lines().map(|line| line.find("placed_at").or(line.find("2024"))).collect();
        assert!(at.len() == 3 && at.iter().all(|column| *column == at[0]), "{text}");
    }

    /// Prints an endless list with one record per page, and returns the number of pages requested
    /// and the result. Page `breaks_at` fails, and the pipe closes after `read` lines.
    async fn printed(
        limit: Option<u32>,
        breaks_at: usize,
        read: usize,
    ) -> (usize, Result<Option<(usize, bool)>, Failure>) {
        let asked = Cell::new(0);
        let written = RefCell::new(String::new());
        let page = async |token: String| {
            let before = asked.get();
            assert_eq!(token, if before == 0 { String::new() } else { before.to_string() });
            let lines = written.borrow().lines().count();
            let expected = if before == 0 { 0 } else { before + 1 };
            assert_eq!(lines, expected, "each page is printed before the next is requested");

            asked.set(before + 1);
            if asked.get() == breaks_at {
                let gone = Failure::new(Code::Unreachable, "the node is gone", "use another node");
                return Err(gone);
            }
            Ok(ListPage { records: vec![record("a")], next_page_token: asked.get().to_string() })
        };
        let write = |text: &str| {
            written.borrow_mut().push_str(text);
            if written.borrow().lines().count() > read {
                Err(io::ErrorKind::BrokenPipe.into())
            } else {
                Ok(())
            }
        };
        let printed = print_to(write, Format::Table, &COLUMNS, limit, page).await;
        (
            asked.get(),
            printed.map(|printed| printed.map(|printed| (printed.records, printed.has_more))),
        )
    }

    #[tokio::test]
    async fn limit_stops_once_more_records_are_known() {
        assert_eq!(printed(Some(2), 9, 99).await, (3, Ok(Some((2, true)))));
        assert_eq!(
            (page_size(Some(2)), page_size(Some(u32::MAX)), page_size(None)),
            (3, PAGE_SIZE_MAX, PAGE_SIZE_MAX)
        );
    }

    #[tokio::test]
    async fn closed_pipe_ends_list_without_error() {
        assert_eq!(printed(None, 9, 2).await, (2, Ok(None)));
    }

    #[tokio::test]
    async fn interrupted_list_reports_its_progress() {
        let message = async |breaks_at| printed(None, breaks_at, 99).await.1.unwrap_err().message;
        assert_eq!(message(3).await, "the node is gone; the list was interrupted after 2 records");
        assert_eq!(message(1).await, "the node is gone", "nothing was printed");
    }
}
