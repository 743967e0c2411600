// The search view: what a query matched, and the history of its order.

import { el } from "../shared/dom.js";
import { dateTime } from "../shared/time.js";
import { count, label, rupiah } from "./format.js";
import { refundList } from "./refunds.js";
import { timeline } from "./timeline.js";
import { badge, empty, heading, link, note, notice, panel, paymentLink, table } from "./widgets.js";

/** @import { Tone } from "../shared/dom.js" */
/** @import { Found, History, Order, OrderEvent, Stamp } from "../shared/api.d.ts" */

/** @type {Record<string, Tone | undefined>} */
const STATE_TONES = { awaiting_payment: "warn", issued: "good", voided: "bad" };

/** @param {Stamp} stamp */
function stampNotice(stamp) {
  if (stamp.mistyped) {
    return notice("warn", "If this is a serial code, it is mistyped.", "Check its 22 characters.");
  }
  const name = `Stamp ${stamp.code}`;
  switch (stamp.status) {
    case "issued":
      if (stamp.unconfirmed) {
        return notice("warn", `${name} is valid, but may be used.`, "A restore may have lost its stamping.");
      }
      return notice("good", `${name} is valid and unused.`, "It belongs to this order.");
    case "stamped":
      return notice("good", `${name} is on a document`, `since ${dateTime(stamp.stamped_at_ms)}.`);
    case "voided":
      return notice("bad", `${name} is void`, `since ${dateTime(stamp.voided_at_ms)}.`);
    case "unknown":
      return notice("bad", `${name} has not been issued.`, "Its code is genuine: tell an operator.");
    case "gap":
      return notice("warn", `${name} is genuine, but has no record.`, "A restore lost or replaced it.");
    case "test":
      return notice("warn", "This is a test stamp.", "A drill made it, and it is never valid.");
    case "forged":
      return notice("bad", "This code is forged.", "This system never issued it.");
    default:
      return notice("plain", `${name}:`, label(stamp.status));
  }
}

/** @param {Order} order */
function facts(order) {
  const valid = order.state === "issued" ? order.quantity - order.revoked : 0;
  const rows = [
    ["Account", order.account_id],
    ["Series", order.series_code],
    ["Price", rupiah(order.amount_idr)],
    ["Stamps ordered", count(order.quantity)],
    ["Used", count(order.stamped)],
    ["Unused", count(valid - order.stamped)],
    ["Void", count(order.serials ? order.quantity - valid : 0)],
  ];
  const items = rows.map(([term, value]) =>
    el("div", {}, el("dt", { class: "muted" }, term), el("dd", {}, value)),
  );
  return el("dl", { class: "card facts" }, ...items);
}

/** @param {Order} order */
function codes({ serials, quantity }) {
  if (!serials) return null;
  const range = `Serial numbers ${serials.first_number} to ${serials.first_number + quantity - 1}.`;
  if (serials.codes.length === 0) {
    return panel("Stamps", range, empty("Your role may not see the codes."));
  }
  const items = serials.codes.map((code) => el("li", {}, link(code)));
  return panel("Stamps", range, el("ol", { class: "codes" }, ...items));
}

/** @param {OrderEvent} event */
function disputeNotice({ payment }) {
  if (!payment?.open_disputes.length) return null;
  const which = [" has the open dispute ", el("code", {}, payment.open_disputes.join(", ")), "."];
  const advice = " Pay no refund for it until the dispute is won or lost.";
  return notice("warn", "A payment is disputed.", paymentLink(payment.name), ...which, advice);
}

/** @param {History} history */
function historyOf({ order_id, order, events, refunds, now_ms }) {
  const state = order
    ? badge(STATE_TONES[order.state] ?? "info", label(order.state))
    : badge("bad", "Never placed");
  return [
    heading(`Order ${order_id}`, state, order ? "" : "Payments name this order, but it does not exist."),
    ...events.map(disputeNotice),
    order && facts(order),
    refunds.length > 0 && panel("Refunds", "", refundList(refunds, now_ms, false)),
    panel("History", "", timeline(events, order)),
    order && codes(order),
  ];
}

/**
 * @param {Found} found
 * @param {string} query
 */
export function searchView({ stamp, payments, history, incomplete }, query) {
  const others = payments
    .filter(({ order_id }) => order_id !== history?.order_id)
    .map(({ payment, order_id }) => [paymentLink(payment), link(order_id)]);
  const nothing = [
    heading("No order found", null, ""),
    el("p", {}, "You searched for ", el("code", {}, el("bdi", {}, query))),
    !stamp && note("Enter a whole order id, payment id or serial code. Case matters in a payment id."),
  ];
  return [
    incomplete && notice("warn", "This result may be incomplete.", "The search reached a limit."),
    stamp && stampNotice(stamp),
    others.length > 0 &&
      panel("Other orders' payments with this id", "", table(["Payment", "Order"], others)),
    ...(history ? historyOf(history) : nothing),
  ];
}
