// The money view: totals, payments without stamps, refunds, disputes and stock.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { Feed } from "../feed.js";
import { count, duration, rupiah } from "../format.js";
import { why } from "../terms.js";
import { counted, t } from "../text.js";
import {
  address,
  empty,
  figure,
  group,
  heading,
  meter,
  note,
  notice,
  numeric,
  panel,
  step,
  table,
} from "../widgets.js";
import { disputePanels } from "./disputes.js";
import { byStatus, dueCells, groupedNote, heldNotice, policy, refundList } from "./refunds.js";

/** @import { Money, SalesCount } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */

const EVERY_MS = 5_000;
/** The refund reasons for payments that issued stamps, which were voided later. */
const AFTER_VOID = ["void", "seller_fault", "reversal_undone"];
const NONE_DUE = t("No refund is due.");
const DUE_TITLES = [t("Number"), t("Amount")].map(numeric);

/** @param {Money} money */
function stats({ totals, due_by_reason, stock }) {
  const unserved = due_by_reason.filter(({ reason }) => !AFTER_VOID.includes(reason));
  const payments = unserved.reduce((sum, { due }) => sum + due.refunds, 0);
  const amount = rupiah(unserved.reduce((sum, { due }) => sum + due.amount_idr, 0));
  const free = stock.reduce((sum, series) => sum + series.free, 0);
  const { received_idr, serials_issued, refund_due_idr, refunds_due } = totals;
  /** @param {number} open */
  const tone = (open) => (open > 0 ? "warn" : undefined);
  return group(
    "stats",
    figure(
      t("Received"),
      rupiah(received_idr),
      counted(serials_issued, "1 valid stamp issued", "{count} valid stamps issued"),
    ),
    figure(t("Paid without stamps"), count(payments), t("{amount} to refund", { amount }), tone(payments)),
    figure(
      t("Refunds due"),
      rupiah(refund_due_idr),
      counted(refunds_due, "1 refund", "{count} refunds"),
      tone(refunds_due),
    ),
    figure(t("Free stock"), count(free), t("In {count} series", { count: count(stock.length) })),
  );
}

/** @param {Money} money */
function byReason({ due_by_reason }) {
  const rows = due_by_reason
    .filter(({ due }) => due.refunds > 0)
    .map(({ reason, due }) => [
      [why(reason), note(AFTER_VOID.includes(reason) ? t("Stamps voided") : t("Paid without stamps"))],
      ...dueCells(due, false),
    ]);
  return panel(t("Why refunds are due"), "", table([t("Reason"), ...DUE_TITLES], rows, NONE_DUE));
}

/** @param {Money} money */
function byAge(money) {
  const { due_by_age, due_not_aged: rest, totals } = money;
  // A survey's groups need not add up to the present total.
  const allIdr = due_by_age.reduce((sum, { due }) => sum + due.amount_idr, rest?.amount_idr ?? 0);
  const rows = due_by_age.map(({ age_min_ms, due }, index) => {
    const [from, to] = [duration(age_min_ms), duration(due_by_age[index - 1]?.age_min_ms ?? 0)];
    let age = age_min_ms ? t("{from} to {to}", { from, to }) : t("Under {to}", { to });
    if (index === 0) age = t("{from} or more", { from });
    return [[age, meter(due.amount_idr, allIdr)], ...dueCells(due, Boolean(rest))];
  });
  if (rest) rows.push([[t("Not grouped"), meter(rest.amount_idr, allIdr)], ...dueCells(rest, false)]);
  const shown = table([t("Age"), ...DUE_TITLES], totals.refunds_due ? rows : [], NONE_DUE);
  return panel(t("Refunds due by age"), groupedNote(money), shown);
}

function allUnpaid() {
  const href = address("refunds", { states: "due,needs_destination,in_flight,bounced" });
  return group("pager", el("a", { class: "button", href }, t("All unpaid refunds")));
}

/** @param {Money} money */
function toPayByHand({ oldest_due, totals, now_ms }) {
  const none = totals.refunds_due
    ? t("This page may not show every refund that waits for a clerk. Check all unpaid refunds.")
    : NONE_DUE;
  const list = oldest_due.length > 0 ? refundList(oldest_due, now_ms, true) : empty(none);
  const advice = t("The 20 oldest. Claim each before you pay it.");
  return panel(t("Refunds to pay by hand"), advice, list, allUnpaid());
}

/** @param {Money} money */
function notToPayByHand({ oldest_others, now_ms }) {
  if (oldest_others.length === 0) return null;
  const advice = t("The 20 oldest. Pay none that you have not claimed.");
  return panel(
    t("Refunds in progress or held"),
    advice,
    refundList(oldest_others, now_ms, true),
    allUnpaid(),
  );
}

/** @param {Money} money */
function stock(money) {
  const rows = money.stock.map(({ series, free }) => {
    const skipped = series.gaps.reduce((sum, gap) => sum + gap.end_number - gap.first_number, 0);
    return [
      [
        el("strong", {}, series.series_code),
        series.state === "paused" && note(t("Paused: takes no new orders")),
        series.state === "closed" && note(t("Closed for good")),
        note(t("{amount} each", { amount: rupiah(series.face_value_idr) })),
        skipped > 0 && note(t("{count} skipped after a restore", { count: count(skipped) })),
        series.replacements > 0 &&
          note(t("{count} used as replacements", { count: count(series.replacements) })),
      ],
      ...[series.issued, series.voided, series.reserved].map(count),
      [count(free), note(t("of {count}", { count: count(series.capacity) }))],
    ];
  });
  const titles = [t("Series"), ...[t("Issued"), t("Void"), t("Reserved"), t("Free")].map(numeric)];
  const terms = t("Reserved stamps belong to orders that await payment.");
  return panel(t("Stock by series"), terms, table(titles, rows, t("No series is open.")));
}

/** @param {Money} money */
function balance({ totals }) {
  const rows = [
    [t("Valid stamps"), rupiah(totals.issued_value_idr)],
    [t("Refunds due"), rupiah(totals.refund_due_idr)],
    [t("Refunds paid"), rupiah(totals.refunded_idr)],
    [t("Other money returned at a gateway"), rupiah(totals.reversed_idr)],
    [t("Kept from voided orders"), rupiah(totals.held_idr)],
    [t("Fees"), rupiah(totals.fees_idr)],
    [t("Less losses"), rupiah(totals.lost_idr)],
    [t("Received"), rupiah(totals.received_idr)].map((text) => el("strong", {}, text)),
  ];
  return panel(t("Where the money is"), "", table([t("Part"), numeric(t("Amount"))], rows));
}

/**
 * @param {Money} money
 * @param {SalesCount} sales
 */
function draw(money, sales) {
  const payments = counted(money.paid_not_issued, "1 payment", "{count} payments");
  return [
    heading(t("Money"), null, ""),
    money.paid_not_issued > 0 &&
      notice(
        "bad",
        t("{payments} got neither stamps nor a refund.", { payments }),
        step(t("Tell an operator now."), commands.CHECK_INVARIANTS),
      ),
    money.refunds_held && heldNotice(),
    stats(money),
    group("columns", byStatus(money), policy(money)),
    group("columns", byReason(money), byAge(money)),
    !money.refunds_held && toPayByHand(money),
    notToPayByHand(money),
    ...disputePanels(sales),
    group("columns", stock(money), balance(money)),
  ];
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function moneyView({ render }) {
  /** @type {Feed<Money>} */
  const feed = new Feed({ path: "money", everyMs: EVERY_MS }, render);
  /** @type {Feed<SalesCount>} */
  const sales = new Feed({ path: "sales", everyMs: EVERY_MS }, render);
  return {
    tab: "money",
    feeds: [feed, sales],
    draw: () => (feed.data && sales.data ? draw(feed.data, sales.data) : []),
  };
}
