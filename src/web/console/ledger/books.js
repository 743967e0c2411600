// The books of a period: opening balance, movements and closing balance, by gateway and by series.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { Feed, withQuery } from "../feed.js";
import { count, DAY_MS, dayOf } from "../format.js";
import { t } from "../text.js";
import { address, group, heading, notice, numeric, panel, step, table, wide } from "../widgets.js";
import { download, lines } from "./csv.js";
import { filterForm, lastDays, pick } from "./filters.js";
import { AMOUNTS_CSV, lineName, MONEY, STAMPS } from "./movements.js";

/** @import { Book, BookAmounts, Books } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */
/** @import { Columns } from "./csv.js" */
/** @import { Filters } from "./filters.js" */
/** @import { Titles } from "./movements.js" */
/** @typedef {{name: string, line: string, movements?: number, amounts: BookAmounts}} Row */

/**
 * @param {Book} book
 * @returns {Row[]}
 */
function rowsOf({ name, opening, lines: moved, closing }) {
  return [
    { name, line: "opening", amounts: opening },
    ...moved.map(({ kind, movements, amounts }) => ({ name, line: kind, movements, amounts })),
    { name, line: "closing", amounts: closing },
  ];
}

/** @param {Books} books */
function saveCsv(books) {
  /** @type {Columns<Row & {book: string}>} */
  const columns = {
    first_day: () => books.first_day,
    last_day: () => books.last_day,
    zone: () => books.zone,
    ended: () => `${books.ended}`,
    book: (row) => row.book,
    name: (row) => row.name || "(all)",
    line: (row) => row.line,
    movements: (row) => row.movements,
    ...AMOUNTS_CSV,
  };
  const money = [...books.gateways, books.all_gateways].flatMap(rowsOf);
  const stamps = [...books.series, books.all_series].flatMap(rowsOf);
  const rows = [
    ...money.map((row) => ({ ...row, book: "money" })),
    ...stamps.map((row) => ({ ...row, book: "stamps" })),
  ];
  download(`books_${books.first_day}_${books.last_day}`, columns, [lines(columns, rows)]);
}

/** @param {string} day */
function dayBefore(day) {
  return dayOf(Date.parse(day) - DAY_MS);
}

/** @returns {[string, Filters][]} */
function closingPeriods() {
  const today = dayOf(Date.now());
  const yesterday = dayBefore(today);
  const thisMonth = `${today.slice(0, 7)}-01`;
  const endOfLastMonth = dayBefore(thisMonth);
  const lastMonth = `${endOfLastMonth.slice(0, 7)}-01`;
  return [
    [t("Today"), lastDays(1)],
    [t("Yesterday"), { first_day: yesterday, last_day: yesterday }],
    [t("This month"), { first_day: thisMonth, last_day: today }],
    [t("Last month"), { first_day: lastMonth, last_day: endOfLastMonth }],
  ];
}

/**
 * A line links to its movements. A balance links to the books of all the days that it sums.
 * @param {Row} row
 * @param {Books} books
 * @param {Filters} holder The gateway or the series.
 */
function lineLink({ line }, { first_day, last_day }, holder) {
  const name = lineName(line);
  if (line !== "opening" && line !== "closing") {
    return el("a", { href: address("movements", { first_day, last_day, kind: line, ...holder }) }, name);
  }
  const title = el("strong", {}, name);
  if (first_day === "1970-01-01") return title;
  const through = line === "opening" ? dayBefore(first_day) : last_day;
  return el("a", { href: address("books", { last_day: through }) }, title);
}

/**
 * @param {Books} books
 * @param {Book} book
 * @param {Titles} columns
 * @param {Filters} holder
 */
function bookTable(books, book, columns, holder) {
  const titles = [wide(t("Part")), numeric(t("Records")), ...columns.map(([, title]) => numeric(title))];
  const rows = rowsOf(book).map((row) => [
    lineLink(row, books, holder),
    row.movements !== undefined && count(row.movements),
    ...columns.map(([column]) => count(row.amounts[column])),
  ]);
  return table(titles, rows);
}

/** @param {Books} books */
function panels(books) {
  const money = [books.all_gateways, ...books.gateways].map((book) => {
    const title = book.name ? t("Gateway {name}", { name: book.name }) : t("All gateways");
    return panel(title, t("In rupiah"), bookTable(books, book, MONEY, { gateway: book.name }));
  });
  const stamps = [books.all_series, ...books.series].map((book) => {
    const title = book.name ? t("Series {name}", { name: book.name }) : t("All series");
    return panel(title, t("In stamps"), bookTable(books, book, STAMPS, { series_code: book.name }));
  });
  return [...money, ...stamps];
}

/** @param {Books} books */
function status({ ended, matches_totals }) {
  if (!matches_totals) {
    return notice(
      "bad",
      t("These books differ from the ledger's totals."),
      step(t("Tell an operator now."), commands.CHECK_INVARIANTS),
    );
  }
  if (ended) return notice("good", t("This period has ended."), t("Its figures are final."));
  return notice("info", t("This period has not ended."), t("Its figures may still change."));
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function booksView({ parameters, render }) {
  // The URL omits empty days, so "All time" would look like no choice at all. The parameter
  // `period` shows that the reader chose it.
  const isChosen = parameters.period || parameters.first_day || parameters.last_day;
  const filters = isChosen ? pick(parameters, ["first_day", "last_day"]) : lastDays(1);
  /** @type {Feed<Books>} */
  const feed = new Feed({ path: withQuery("books", filters) }, render);
  const save = el("button", { type: "button" }, t("Export CSV"));
  save.addEventListener("click", () => feed.data && saveCsv(feed.data));
  const title = group("titled", heading(t("Books"), null, ""), group("actions", save));
  const top = () => {
    save.disabled = !feed.data?.matches_totals;
    return [title, filterForm("books", filters, [], { period: "chosen" }, closingPeriods())];
  };
  const draw = () => (feed.data ? [status(feed.data), ...panels(feed.data)] : []);
  return { tab: "books", feeds: [feed], top, draw };
}
