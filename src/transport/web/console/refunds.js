// Refunds as a clerk needs them: where each is, who pays it, and the policy that decides that.

import { el } from "../shared/dom.js";
import { dateTime } from "../shared/time.js";
import { count, counted, duration, label, method, rupiah, why } from "./format.js";
import { badge, link, meter, note, panel, paymentLink, table } from "./widgets.js";

/** @import { Child, Tone } from "../shared/dom.js" */
/** @import { Attempt, Money, Refund, RefundStatus } from "../shared/api.d.ts" */

/** The alert StampedeRefundWindowClosing has the same margin. */
const WINDOW_CLOSING_MS = 2 * 86_400_000;
/** With these obstacles, the money may never have come, or may already have gone back. */
const DOUBTFUL = ["order_unknown", "not_confirmed", "books_differ", "abandoned"];
/** @type {Record<string, Tone | undefined>} */
const STATE_TONES = {
  due: "warn",
  needs_destination: "warn",
  in_flight: "info",
  paid: "good",
  bounced: "bad",
};

/**
 * Only one case invites a payment by hand, so a state or payer of a newer node never does.
 * @param {RefundStatus} status
 */
function nextStep({ state, payer, obstacle }) {
  if (state === "paid") return "";
  if (payer === "clerk" && (state === "due" || state === "bounced")) {
    return DOUBTFUL.includes(obstacle) ? "Check before you pay" : "Pay by hand";
  }
  if (payer === "clerk" && state === "in_flight") return "Claimed by a clerk";
  if (payer === "automatic")
    return state === "in_flight" ? "Sent to the gateway" : "Will be paid automatically";
  if (payer === "portal") return "The portal asks the buyer";
  return payer === "nobody" ? "Held" : label(payer);
}

/** @param {RefundStatus} status */
function whereabouts(status) {
  return [
    el("p", {}, badge(STATE_TONES[status.state] ?? "plain", label(status.state)), " ", nextStep(status)),
    status.explanation && note(`${label(status.explanation)}.`),
  ];
}

/** @param {Attempt} attempt */
function ofAttempt({ number, link: payoutLink, state, key, reference, started_at_ms, sends }) {
  const channel = payoutLink > 0 ? "by payout link" : "by the gateway's API";
  const resent = sends > 1 ? `, ${counted(sends, "request")}` : "";
  return [
    note(`Attempt ${number} ${channel}: ${state}. Started ${dateTime(started_at_ms)}${resent}.`),
    note("Key ", el("code", {}, key)),
    reference && reference !== key && note("Gateway's id ", el("code", {}, reference)),
  ];
}

/**
 * The time in which the gateway still refunds the payment. It no longer matters once it has begun.
 * @param {Refund} refund
 * @param {number} nowMs
 */
function refundWindow({ refundable_until_ms: until, state, attempt }, nowMs) {
  if (!until || state === "paid" || attempt?.state === "open") return null;
  if (until <= nowMs) return note(`The refund window closed on ${dateTime(until)}`);
  const text = `Refund window: ${duration(until - nowMs)} left`;
  return until - nowMs < WINDOW_CLOSING_MS ? el("p", { class: "note toned bad" }, text) : note(text);
}

/**
 * @param {Refund} refund
 * @param {number} nowMs
 * @param {boolean} showsOrder
 */
function item(refund, nowMs, showsOrder) {
  const { claim, attempt, settled } = refund;
  /** @type {Child[][]} */
  const columns = [
    [
      el("strong", {}, rupiah(refund.amount_idr)),
      refund.returned_idr > 0 && note(`${rupiah(refund.returned_idr)} more was paid before`),
      note(method(refund.method)),
      refundWindow(refund, nowMs),
    ],
    [
      el("p", {}, paymentLink(refund.payment)),
      showsOrder && note("Order ", link(refund.order_id)),
      note(why(refund.reason)),
      note(`Fell due ${dateTime(refund.due_at_ms)}`),
    ],
    [
      ...whereabouts(refund),
      settled && note("Reference ", el("code", {}, settled.reference)),
      claim &&
        note(
          `Batch ${claim.batch}${claim.clerk && ` of ${claim.clerk}`}, since ${dateTime(claim.claimed_at_ms)}`,
        ),
      ...(attempt ? ofAttempt(attempt) : []),
    ],
  ];
  return el("li", {}, ...columns.map((children) => el("div", {}, ...children)));
}

/**
 * @param {Refund[]} refunds
 * @param {number} nowMs
 * @param {boolean} showsOrder
 */
export function refundList(refunds, nowMs, showsOrder) {
  return el("ol", { class: "refunds" }, ...refunds.map((refund) => item(refund, nowMs, showsOrder)));
}

/** @param {Money} money */
export function byStatus({ due_by_status, due_not_aged: rest, totals }) {
  const atLeast = rest ? "at least " : "";
  const rows = due_by_status.map((group) => [
    whereabouts(group),
    atLeast + count(group.due.refunds),
    atLeast + rupiah(group.due.amount_idr),
  ]);
  const grouped = rest && `Only the first ${count(totals.refunds_due - rest.refunds)} are grouped.`;
  const titles = ["State", ">Refunds", ">Amount"];
  return panel("Where the refunds are", grouped ?? "", table(titles, rows, "No refund is due."));
}

/** @param {Money} money */
export function policy({ refund_policy: it, spent_today_idr: spent }) {
  const gateways = [it.midtrans && "Midtrans", it.xendit && "Xendit"].filter(Boolean).join(" and ");
  let mode = [badge("good", "On"), ` for ${gateways}`];
  if (!gateways) mode = [badge("plain", "Off"), " Clerks pay every refund."];
  else if (it.dry_run) mode = [badge("warn", "Dry run"), ` for ${gateways}. Clerks still pay every refund.`];
  const above = it.second_clerk_above_idr;
  /** @type {(Child | Child[])[][]} */
  const rows = [
    ["Automatic refunds", mode],
    ["Payout links", it.payout_links ? "On" : "Off"],
    ["Second clerk", above === undefined ? "Not required" : `Above ${rupiah(above)}`],
  ];
  if (gateways || spent > 0) {
    const text = `${rupiah(spent)} of the cap of ${rupiah(it.daily_cap_idr)}`;
    const bar = meter(Math.min(spent, it.daily_cap_idr), it.daily_cap_idr);
    rows.splice(1, 0, ["Spent today", [el("p", {}, text), bar, note("A day ends at midnight in Jakarta.")]]);
  }
  return panel("Refund policy", "", table(["Setting", "In force"], rows));
}
