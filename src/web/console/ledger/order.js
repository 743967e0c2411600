// The page of one order: its facts, refunds, history and stamps.

import { el } from "../../shared/dom.js";
import { count, rupiah } from "../format.js";
import { rich, t } from "../text.js";
import {
  accountLink,
  badge,
  code,
  empty,
  facts,
  heading,
  link,
  notice,
  panel,
  paymentLink,
} from "../widgets.js";
import { disputeSteps } from "./disputes.js";
import { receiptNotice } from "./receipt.js";
import { refundList } from "./refunds.js";
import { standing } from "./standing.js";
import { timeline } from "./timeline.js";

/** @import { History, Order, OrderEvent, Position } from "../../shared/api.d.ts" */

/**
 * Returns the number of valid stamps. They are at the start of the order's range.
 * @param {Order} order
 */
function validStamps({ state, quantity, revoked }) {
  return state === "issued" ? quantity - revoked : 0;
}

/** @param {Order} order */
function summary(order) {
  const valid = validStamps(order);
  const lost = order.serials ? order.quantity - valid : 0;
  return facts([
    [t("Account"), accountLink(order.account_id)],
    [t("Series"), order.series_code],
    [t("Price"), rupiah(order.amount_idr)],
    [t("Stamps ordered"), count(order.quantity)],
    [t("Used"), count(order.stamped)],
    [t("Unused"), count(valid - order.stamped)],
    [t("Void"), el("span", { class: lost > 0 ? "toned bad" : "" }, count(lost))],
  ]);
}

/**
 * @param {Order} order
 * @param {OrderEvent[]} events
 */
function stampList(order, events) {
  if (!order.serials) return null;
  const { first_number: first, codes } = order.serials;
  const valid = validStamps(order);
  const last = `${first + order.quantity - 1}`;
  const range = [t("Serial numbers {first} to {last}.", { first: `${first}`, last })];
  if (valid === 0) range.push(t("All are void."));
  else if (valid < order.quantity)
    range.push(t("Those from {first} on are void.", { first: `${first + valid}` }));
  const used = new Set(
    events.map(({ stamping }) => stamping?.series_code === order.series_code && stamping.number),
  );
  const items = codes.map((text, index) => {
    if (index >= valid)
      return el("li", { class: "void" }, el("s", {}, link(text)), " ", badge("bad", t("Void")));
    return el("li", {}, link(text), " ", used.has(first + index) && badge("plain", t("Used")));
  });
  const list =
    items.length > 0 ? el("ol", { class: "codes" }, ...items) : empty(t("Your role may not see the codes."));
  return panel(t("Stamps"), range.join(" "), list);
}

/** @param {OrderEvent} event */
function disputeNotice({ payment }) {
  if (!payment?.open_disputes.length) return null;
  const text = rich(
    "{payment} has the open dispute {dispute}. Pay no refund for it until the dispute is won or lost.",
    {
      payment: paymentLink(payment.name),
      dispute: code(payment.open_disputes.join(", ")),
    },
  );
  return notice("warn", t("A payment is disputed."), ...text, ...disputeSteps(payment));
}

/**
 * Returns the reversals of the payment that issued the order, as `standing` takes them.
 * @param {OrderEvent[]} events
 */
function reversalsOf(events) {
  const name = events.find(({ payment }) => payment?.outcome === "applied")?.payment?.name;
  if (!name) return events.some(({ correction }) => correction?.outcome === "applied") ? undefined : [];
  /** @param {Position | undefined} position */
  const key = (position) => `${position?.log_index}.${position?.offset}`;
  const undone = new Set(
    events.map((it) => key((it.dispute_won ?? it.transfer_failed)?.transfer.reversal?.position)),
  );
  return events.flatMap(({ reversal: it, position }) => {
    const isOwn = it?.payment.gateway === name.gateway && it.payment.payment_id === name.payment_id;
    return isOwn && !undone.has(key(position)) ? it.reversal : [];
  });
}

/** @param {History} history */
export function orderPage({ order_id, order, events, refunds, now_ms }) {
  const state = order ? standing(order, reversalsOf(events)) : badge("bad", t("Never placed"));
  const hasPayment = events.some(({ payment }) => payment);
  const missing = !order && hasPayment ? t("Payments name this order, but it does not exist.") : "";
  const isUnpaid = !order?.serials && !hasPayment;
  return [
    heading(t("Order {order}", { order: order_id }), state, missing),
    isUnpaid && receiptNotice(),
    ...events.map(disputeNotice),
    order && summary(order),
    refunds.length > 0 && panel(t("Refunds"), "", refundList(refunds, now_ms, false)),
    panel(t("History"), "", timeline(events, order)),
    order && stampList(order, events),
  ];
}
