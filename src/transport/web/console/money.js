// The money view: totals, payments without stamps, refunds and stock.

import { el } from "../shared/dom.js";
import { count, counted, duration, rupiah, why } from "./format.js";
import { byStatus, policy, refundList } from "./refunds.js";
import { empty, figure, heading, meter, note, notice, panel, table } from "./widgets.js";

/** @import { Money } from "../shared/api.d.ts" */

/** Refunds of payments that did issue stamps. */
const AFTER_VOID = ["void", "seller_fault", "reversal_undone"];
const NONE_DUE = "No refund is due.";
const HELD = 'A restore may have lost their payouts, so they are held. See "stampede recover status".';

/** @param {Money} money */
function stats({ totals, due_by_reason, stock }) {
  const unserved = due_by_reason.filter(({ reason }) => !AFTER_VOID.includes(reason));
  const payments = unserved.reduce((sum, { due }) => sum + due.refunds, 0);
  const amount = unserved.reduce((sum, { due }) => sum + due.amount_idr, 0);
  const free = stock.reduce((sum, series) => sum + series.free, 0);
  const { received_idr, serials_issued, refund_due_idr, refunds_due } = totals;
  /** @param {number} open */
  const tone = (open) => (open > 0 ? "warn" : undefined);
  return el(
    "div",
    { class: "stats" },
    figure("Received", rupiah(received_idr), `${counted(serials_issued, "valid stamp")} issued`),
    figure("Paid without stamps", count(payments), `${rupiah(amount)} to refund`, tone(payments)),
    figure("Refunds due", rupiah(refund_due_idr), counted(refunds_due, "refund"), tone(refunds_due)),
    figure("Free stock", count(free), `In ${count(stock.length)} series`),
  );
}

/** @param {Money} money */
function byReason({ due_by_reason }) {
  const rows = due_by_reason
    .filter(({ due }) => due.refunds > 0)
    .map(({ reason, due }) => [
      [why(reason), note(AFTER_VOID.includes(reason) ? "Stamps voided" : "Paid without stamps")],
      count(due.refunds),
      rupiah(due.amount_idr),
    ]);
  return panel("Why refunds are due", "", table(["Reason", ">Refunds", ">Amount"], rows, NONE_DUE));
}

/** @param {Money} money */
function byAge({ due_by_age, due_not_aged: rest, totals }) {
  const atLeast = rest ? "at least " : "";
  const rows = due_by_age.map(({ age_min_ms: from, due }, index) => {
    const to = due_by_age[index - 1]?.age_min_ms;
    let age = `${duration(from)} or more`;
    if (to) age = from ? `${duration(from)} to ${duration(to)}` : `Under ${duration(to)}`;
    const bar = meter(due.amount_idr, totals.refund_due_idr);
    return [
      el("span", { class: "unbroken" }, age),
      bar,
      atLeast + count(due.refunds),
      atLeast + rupiah(due.amount_idr),
    ];
  });
  if (rest) {
    const bar = meter(rest.amount_idr, totals.refund_due_idr);
    rows.push(["Not grouped", bar, count(rest.refunds), rupiah(rest.amount_idr)]);
  }
  const grouped = rest && `Only the first ${count(totals.refunds_due - rest.refunds)} are grouped.`;
  const titles = ["Age", "Share", ">Refunds", ">Amount"];
  return panel("Refunds due by age", grouped ?? "", table(titles, totals.refunds_due ? rows : [], NONE_DUE));
}

/** @param {Money} money */
function toPayByHand({ oldest_due, due_not_aged: rest, now_ms }) {
  const advice = 'Oldest first. Claim each before you pay it. "stampede refund list" has them all.';
  const none = rest ? "None among the refunds that are grouped above." : "No refund waits for a clerk.";
  const list = oldest_due.length > 0 ? refundList(oldest_due, now_ms, true) : empty(none);
  return panel("Refunds to pay by hand", advice, list);
}

/** @param {Money} money */
function notToPayByHand({ oldest_others, now_ms }) {
  if (oldest_others.length === 0) return null;
  const advice = 'Pay none that you have not claimed. "stampede refund list --all" has them all.';
  return panel("Refunds in progress or held", advice, refundList(oldest_others, now_ms, true));
}

/** @param {Money} money */
function stock(money) {
  const rows = money.stock.map(({ series, free }) => {
    const skipped = series.gaps.reduce((sum, gap) => sum + gap.end_number - gap.first_number, 0);
    return [
      [
        el("strong", {}, series.series_code),
        note(`${rupiah(series.face_value_idr)} each`),
        skipped > 0 && note(`${count(skipped)} skipped after a restore`),
        series.replacements > 0 && note(`${count(series.replacements)} used as replacements`),
      ],
      ...[series.issued, series.voided, series.reserved].map(count),
      [count(free), note(`of ${count(series.capacity)}`)],
    ];
  });
  const titles = ["Series", ">Issued", ">Voided", ">Reserved", ">Free"];
  const terms = "Reserved stamps belong to orders that await payment.";
  return panel("Stock by series", terms, table(titles, rows, "No series is open."));
}

/** @param {Money} money */
function balance({ totals }) {
  const rows = [
    ["Valid stamps", rupiah(totals.issued_value_idr)],
    ["Refunds due", rupiah(totals.refund_due_idr)],
    ["Refunds paid", rupiah(totals.refunded_idr)],
    ["Other money returned at a gateway", rupiah(totals.reversed_idr)],
    ["Kept from voided orders", rupiah(totals.held_idr)],
    ["Fees", rupiah(totals.fees_idr)],
    ["Less losses", rupiah(totals.lost_idr)],
    ["Received", rupiah(totals.received_idr)].map((text) => el("strong", {}, text)),
  ];
  return panel("Where the money is", "", table(["Part", ">Amount"], rows));
}

/** @param {Money} money */
export function moneyView(money) {
  const missing = `${counted(money.paid_not_issued, "payment")} got neither stamps nor a refund.`;
  return [
    heading("Money", null, ""),
    money.paid_not_issued > 0 && notice("bad", missing, "Tell an operator now."),
    money.refunds_held && notice("warn", "Pay out no refunds.", HELD),
    stats(money),
    el("div", { class: "columns" }, byStatus(money), policy(money)),
    el("div", { class: "columns" }, byReason(money), byAge(money)),
    !money.refunds_held && toPayByHand(money),
    notToPayByHand(money),
    el("div", { class: "columns" }, stock(money), balance(money)),
  ];
}
