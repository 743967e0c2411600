// The sales view: today, a period by day and by portal, and the agreement with the ledger's totals.

import { el } from "../../shared/dom.js";
import { barChart } from "../chart.js";
import { Feed, withQuery } from "../feed.js";
import { count, DAY_MS, dayName, rupiah, stamps } from "../format.js";
import { portalName } from "../terms.js";
import { counted, t } from "../text.js";
import { address, figure, group, heading, meter, note, notice, numeric, panel, table } from "../widgets.js";
import { download, lines } from "./csv.js";
import { filterForm, lastDays, pick, textField } from "./filters.js";

/** @import { Sales, SalesCount, SalesReport } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */
/** @import { Columns } from "./csv.js" */
/** @import { Filters } from "./filters.js" */

const EVERY_MS = 5_000;
const DEFAULT_DAYS = 30;
/** The most days in the chart. With more, the bars would be too thin to see. */
const CHART_DAYS_MAX = 366;
const NONE = t("No sales in this period.");

/** @type {Columns<SalesReport["days"][number]>} */
const CSV = {
  day: (it) => it.day,
  orders: (it) => it.sales.orders,
  stamps: (it) => it.sales.stamps,
  value_idr: (it) => it.sales.value_idr,
  void_stamps: (it) => it.sales.void_stamps,
  void_value_idr: (it) => it.sales.void_value_idr,
};

/** @param {Sales} sales */
function volume(sales) {
  return `${stamps(sales.stamps)}, ${counted(sales.orders, "1 order", "{count} orders")}`;
}

/** @param {SalesReport} report */
function stats({ today, period, all, totals }) {
  const agrees = all.value_idr === totals.issued_value_idr && all.stamps === totals.serials_issued;
  const agreement = agrees
    ? t("All portals, as in the ledger")
    : t("The ledger's total is {amount}. Tell an operator now.", { amount: rupiah(totals.issued_value_idr) });
  return group(
    "stats",
    figure(t("Today"), rupiah(today.sales.value_idr), volume(today.sales)),
    figure(t("This period"), rupiah(period.value_idr), volume(period)),
    figure(
      t("Voided later"),
      rupiah(period.void_value_idr),
      t("{stamps} of this period, not counted", { stamps: stamps(period.void_stamps) }),
    ),
    figure(t("All time"), rupiah(all.value_idr), agreement, agrees ? undefined : "bad"),
  );
}

/**
 * @param {SalesReport} report
 * @param {Filters} filters
 */
function chart({ days, today }, filters) {
  if (days.length === 0) return null;
  const values = new Map(days.map(({ day, sales }) => [day, sales.value_idr]));
  const last = Math.min(Date.parse(filters.last_day || today.day) || Infinity, Date.parse(today.day));
  const wanted = Date.parse(filters.first_day ?? "") || Date.parse(days[0]?.day ?? "");
  const length = Math.min(Math.round((last - wanted) / DAY_MS) + 1, CHART_DAYS_MAX);
  const bars = Array.from({ length }, (_, index) => {
    const day = new Date(last - (length - 1 - index) * DAY_MS).toISOString().slice(0, 10);
    const name = dayName(day);
    const value = values.get(day) ?? 0;
    return { name, value, hint: `${name}: ${rupiah(value)}` };
  });
  const title = t("Sales per day, in rupiah");
  const terms = t(
    "An order counts on the day on which its stamps were issued, without those that became void later.",
  );
  return panel(title, terms, group("tall", barChart(title, bars)));
}

/** @param {Sales} sales */
function cells(sales) {
  const voided = sales.void_stamps > 0 && note(t("{count} void", { count: count(sales.void_stamps) }));
  const orders = note(counted(sales.orders, "1 order", "{count} orders"));
  return [
    [count(sales.stamps), voided],
    [rupiah(sales.value_idr), orders],
  ];
}

/**
 * @param {SalesReport} report
 * @param {Filters} filters
 */
function tables({ days, portals, period }, filters) {
  const titles = [t("Stamps"), t("Sales")].map(numeric);
  const byDay = [...days].reverse().map(({ day, sales }) => {
    const href = address("payments", { first_day: day, last_day: day, portal: filters.portal ?? "" });
    return [el("a", { href, class: "unbroken" }, dayName(day)), ...cells(sales)];
  });
  const largestFirst = [...portals].sort((one, other) => other.sales.value_idr - one.sales.value_idr);
  const byPortal = largestFirst.map(({ portal, sales }) => {
    const href = address("sales", { ...filters, portal, period: "chosen" });
    const name = portal ? el("a", { href }, portalName(portal)) : portalName(portal);
    return [[name, meter(sales.value_idr, period.value_idr)], ...cells(sales)];
  });
  return group(
    "columns",
    panel(t("By portal"), "", table([t("Portal"), ...titles], byPortal, NONE)),
    panel(t("By day"), "", table([t("Day"), ...titles], byDay, NONE)),
  );
}

/**
 * Points to unpaid refunds and open disputes, because this view is a clerk's start page.
 * @param {SalesReport} report
 */
function openWork({ totals, disputes }) {
  const items = [
    totals.refunds_due > 0 && counted(totals.refunds_due, "1 refund due", "{count} refunds due"),
    disputes.open_payments > 0 &&
      counted(disputes.open_payments, "1 disputed payment", "{count} disputed payments"),
  ];
  const text = items.filter(Boolean).join(", ");
  return text ? notice("warn", t("Still open:"), el("a", { href: "#money" }, text)) : null;
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function salesView({ parameters, render }) {
  // The URL omits empty days, so "All time" would look like no choice at all. The parameter
  // `period` shows that the reader chose it.
  const isChosen = parameters.period || parameters.first_day || parameters.last_day;
  /** @type {Filters} */
  const filters = {
    ...pick(parameters, ["first_day", "last_day", "portal"]),
    ...(!isChosen && lastDays(DEFAULT_DAYS)),
  };
  /** @type {Feed<SalesCount>} */
  const feed = new Feed({ path: withQuery("sales", filters), everyMs: EVERY_MS }, render);
  const save = el("button", { type: "button" }, t("Export CSV"));
  save.addEventListener("click", () => download("sales", CSV, [lines(CSV, feed.data?.report?.days ?? [])]));
  const title = group("titled", heading(t("Sales"), null, ""), group("actions", save));
  const top = () => {
    save.disabled = !feed.data?.report;
    return [
      title,
      filterForm("sales", filters, [textField(filters, "portal", t("Portal"))], { period: "chosen" }),
    ];
  };
  const draw = () => {
    const report = feed.data?.report;
    return report ? [openWork(report), stats(report), chart(report, filters), tables(report, filters)] : [];
  };
  return { tab: "sales", feeds: [feed], top, draw };
}
