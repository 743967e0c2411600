// The movements behind one line of the books, oldest first, and the names of lines and columns.

import { el } from "../../shared/dom.js";
import { count, dateTime, inJakarta } from "../format.js";
import { t } from "../text.js";
import { address, group, heading, link, note, numeric, paymentText, table, wide } from "../widgets.js";
import { Export } from "./csv.js";
import { filterForm, pick, textField } from "./filters.js";
import { pageFeed, pager } from "./lists.js";

/** @import { BookAmounts, Movement, MovementPage } from "../../shared/api.d.ts" */
/** @import { Feed } from "../feed.js" */
/** @import { Context, View } from "../view.d.ts" */
/** @import { Columns } from "./csv.js" */
/** @typedef {[keyof BookAmounts, string][]} Titles */

const FILTERS = ["first_day", "last_day", "kind", "gateway", "series_code"];
const ROWS = 50;

/** @type {Titles} */
export const MONEY = [
  ["balance_idr", t("Balance")],
  ["received_idr", t("Received")],
  ["refunded_idr", t("Refunded")],
  ["reversed_idr", t("Reversed")],
  ["issued_value_idr", t("Value of stamps")],
  ["fees_idr", t("Fees")],
  ["held_idr", t("Held")],
  ["refund_due_idr", t("Refunds due")],
  ["lost_idr", t("Losses")],
];
/** @type {Titles} */
export const STAMPS = [
  ["stock", t("Stock")],
  ["issued", t("Valid stamps")],
  ["voided", t("Void")],
  ["used", t("Used")],
];
const LINES = new Map([
  ["opening", t("Opening balance")],
  ["series_opened", t("Series opened")],
  ["sale", t("Sales")],
  ["unapplied_payment", t("Paid without stamps")],
  ["stamping", t("Document stamped")],
  ["void", t("Order voided")],
  ["payout", t("Refund paid by hand or link")],
  ["gateway_refund", t("Refund at the gateway")],
  ["chargeback", t("Chargeback at the gateway")],
  ["failed_transfer", t("Money that came back")],
  ["correction", t("Corrections")],
  ["serials_skipped", t("Skipped by a restore")],
  ["replacement", t("Replacement serials")],
  ["recovery", t("Put back after a restore")],
  ["closing", t("Closing balance")],
]);

/** @type {Columns<{amounts: BookAmounts}>} */
export const AMOUNTS_CSV = {};
for (const [column] of [...MONEY, ...STAMPS]) AMOUNTS_CSV[column] = (row) => row.amounts[column];

/** @type {Columns<Movement>} */
const CSV = {
  booked_at_wib: (it) => inJakarta(it.at_ms),
  entry: (it) => `${it.position.log_index}.${it.position.offset}`,
  line: (it) => it.kind,
  payment: (it) => it.payment && paymentText(it.payment),
  order_id: (it) => it.order_id,
  series: (it) => it.series_code,
  reference: (it) => it.reference,
  ...AMOUNTS_CSV,
  cash_account: (it) => it.cash_account,
};

/** @param {string} line */
export function lineName(line) {
  return LINES.get(line) ?? line;
}

/**
 * Shows only the columns in which one of the movements has an amount.
 * @param {Movement[]} records
 */
function movementTable(records) {
  const columns = [...MONEY, ...STAMPS].filter(([column]) => records.some((it) => it.amounts[column]));
  const amountTitles = columns.map(([, title]) => numeric(title));
  const titles = [
    wide(t("Order")),
    t("Recorded"),
    t("Series"),
    t("Reference"),
    t("Cash account"),
    ...amountTitles,
  ];
  const rows = records.map((it) => [
    [it.order_id && link(it.order_id), it.payment && note(paymentText(it.payment))],
    dateTime(it.at_ms),
    it.series_code,
    it.reference,
    it.cash_account,
    ...columns.map(([column]) => count(it.amounts[column])),
  ]);
  return table(titles, rows, t("Nothing found"));
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function movementsView({ parameters, render }) {
  const filters = pick(parameters, FILTERS);
  const token = parameters.page_token ?? "";
  /** @type {Feed<MovementPage>} */
  const feed = pageFeed("movements", { ...filters, page_token: token }, ROWS, render);
  const exporter = new Export("movements", filters, CSV);
  const title = group("titled", heading(lineName(filters.kind ?? ""), null, ""), exporter.element);
  /** @param {string} page_token */
  const addressOf = (page_token) => address("movements", { ...filters, page_token });
  const top = () => {
    const gateway = textField(filters, "gateway", t("Gateway"));
    const series = textField(filters, "series_code", t("Series"));
    return [title, filterForm("movements", filters, [gateway, series])];
  };
  const draw = () => {
    if (!feed.data) return [];
    const { records, next_page_token: next } = feed.data;
    const list = (records.length > 0 || !next) && movementTable(records);
    const remark = next && records.length === 0 ? t("Nothing found in this part") : "";
    const loading = group("pager", note(t("Loading…")));
    const footer = feed.isContinuing ? loading : pager(addressOf, token, next, remark);
    return [el("section", { class: "card list", "aria-label": t("Records") }, list, footer)];
  };
  return { tab: "books", feeds: [feed], top, draw, close: () => exporter.stop() };
}
