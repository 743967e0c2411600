// The lists of orders, payments and refunds, newest first.

import { el } from "../../shared/dom.js";
import { Feed, withQuery } from "../feed.js";
import { dateTime, parseRupiah } from "../format.js";
import { t } from "../text.js";
import { address, group, heading, note, table } from "../widgets.js";
import { Export } from "./csv.js";
import { amountField, choiceField, filterForm, pick, textField } from "./filters.js";
import { receiptNotice } from "./receipt.js";
import { KINDS } from "./records.js";
import { claimNotice, heldNotice } from "./refunds.js";
import { Total } from "./total.js";

/** @import { ListPage } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */

const FILTERS = [
  "first_day",
  "first_minute",
  "last_day",
  "last_minute",
  "states",
  "portal",
  "gateway",
  "series_code",
  "account_id",
  "amount_idr",
];
const ROWS = 50;
/**
 * The most calls made to fill one page, since a call may find nothing. They search up to half a
 * million commands, and then the reader decides whether to continue.
 */
const CALLS_MAX = 50;

/**
 * Reads one page of a list, in as many calls as it takes to fill.
 * @template {{records: unknown[], next_page_token: string}} [P=ListPage]
 * @param {string} route
 * @param {Record<string, string>} parameters
 * @param {number} rows
 * @param {() => void} render
 * @returns {Feed<P>}
 */
export function pageFeed(route, parameters, rows, render) {
  let calls = 0;
  /** @param {P} page */
  const next = ({ records, next_page_token: page_token }) => {
    calls += 1;
    if (!page_token || records.length >= rows || calls >= CALLS_MAX) return undefined;
    return withQuery(route, { ...parameters, page_size: `${rows - records.length}`, page_token });
  };
  /** @type {(page: P, more: P) => P} */
  const merge = (page, more) => ({ ...more, records: [...page.records, ...more.records] });
  return new Feed({ path: withQuery(route, { ...parameters, page_size: `${rows}` }), next, merge }, render);
}

/**
 * Whether the search for a page has ended without a record.
 * @param {Feed<ListPage>} feed
 */
export function foundNothing({ data, isContinuing }) {
  return data?.records.length === 0 && !isContinuing;
}

/**
 * The links to the first and the next page.
 * @param {(token: string) => string} addressOf
 * @param {string} current
 * @param {string} next
 * @param {string} remark
 */
export function pager(addressOf, current, next, remark = "") {
  if (!current && !next) return null;
  return group(
    "pager",
    note(remark),
    current && el("a", { class: "button", href: addressOf("") }, t("First page")),
    next && el("a", { class: "button", href: addressOf(next) }, t("Next page")),
  );
}

/**
 * The table of a page, and its links.
 * @param {Pick<import("./records.js").Kind, "titles" | "cells" | "none">} kind
 * @param {Feed<ListPage>} feed
 * @param {number} rows
 * @param {(token: string) => string} addressOf
 * @param {string} token
 */
export function pageOf({ titles, cells, none }, { data, isContinuing }, rows, addressOf, token) {
  if (!data) return [];
  const { records, next_page_token, next_at_ms } = data;
  const time = dateTime(next_at_ms);
  const list = (records.length > 0 || !next_page_token) && table(titles, records.map(cells), none);
  if (isContinuing) return [list, group("pager", note(t("Searching… now at {time}", { time })))];
  const isShort = next_page_token && records.length < rows;
  const remark = isShort ? t("Searched back to {time}. Older matches are on the next page.", { time }) : "";
  return [list, pager(addressOf, token, next_page_token, remark)];
}

/**
 * @param {keyof typeof KINDS} name
 * @param {Context} context
 * @returns {View}
 */
export function listView(name, { parameters, render }) {
  const kind = KINDS[name];
  const filters = pick(parameters, FILTERS);
  const typedAmount = filters.amount_idr ?? "";
  // Text that is not an amount is sent as typed, so that the node's error explains the problem.
  filters.amount_idr = parseRupiah(typedAmount) ?? typedAmount;
  const token = parameters.page_token ?? "";
  const total = new Total(name, filters, kind.amount);
  const feed = pageFeed(name, { ...filters, page_token: token }, ROWS, render);
  const exporter = new Export(name, filters, kind.csv);
  const isPayments = name === "payments";
  const subtitle = isPayments ? t("Times say when a payment was recorded, not when the buyer paid.") : "";
  const title = group("titled", heading(kind.title, null, subtitle), exporter.element);
  const isReceiptSearch = isPayments && filters.amount_idr !== "" && !token;
  /** @type {(values: string[] | undefined) => [string, string][]} */
  const asChoices = (values = []) => values.map((value) => [value, value]);
  /** @type {[string, string][]} */
  const states = Object.entries(kind.states).map(([state, shown]) => [state, shown?.[1] ?? state]);
  if (name === "refunds") states.unshift(["due,needs_destination,in_flight,bounced", t("Not paid yet")]);
  const fields = () => [
    choiceField(filters, "states", t("State"), states),
    textField(filters, "portal", t("Portal")),
    choiceField(filters, "gateway", t("Gateway"), asChoices(feed.data?.gateways)),
    choiceField(filters, "series_code", t("Series"), asChoices(feed.data?.series_codes)),
    textField(filters, "account_id", t("Account")),
    amountField(filters),
  ];
  /** @param {string} page_token */
  const addressOf = (page_token) => address(name, { ...filters, page_token });
  return {
    tab: name,
    feeds: [feed],
    top: () => [title, filterForm(name, filters, fields())],
    draw: () => [
      name === "refunds" && (feed.data?.refunds_held ? heldNotice() : claimNotice()),
      isReceiptSearch && foundNothing(feed) && receiptNotice(),
      feed.data && total.draw(feed.data, !token),
      el(
        "section",
        { class: "card list", "aria-label": kind.title },
        ...pageOf(kind, feed, ROWS, addressOf, token),
      ),
    ],
    close() {
      exporter.stop();
      total.stop();
    },
  };
}
