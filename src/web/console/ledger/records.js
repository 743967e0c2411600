// The columns of the lists of orders, payments and refunds, on the page and in CSV.

import { el } from "../../shared/dom.js";
import { dateTime, inJakarta, rupiah, stamps, UNKNOWN } from "../format.js";
import { method, ORDER_STATES, PAYMENT_STATES, portalName, REFUND_STATES, why } from "../terms.js";
import { rich, t } from "../text.js";
import {
  accountLink,
  badge,
  code,
  link,
  note,
  paymentLink,
  paymentText,
  stateBadge,
  wide,
} from "../widgets.js";
import { refundSteps, whereabouts } from "./refunds.js";
import { standing } from "./standing.js";

/** @import { Child } from "../../shared/dom.js" */
/** @import { ListedRecord, Payment } from "../../shared/api.d.ts" */
/** @import { States } from "../terms.js" */
/** @import { Column } from "../widgets.js" */
/** @import { Columns } from "./csv.js" */
/**
 * @typedef {object} Kind
 * @property {string} title
 * @property {string} none
 * @property {States} states
 * @property {(string | Column)[]} titles
 * @property {(record: ListedRecord) => (Child | Child[])[]} cells
 * @property {(record: ListedRecord) => number} amount The amount in the row's first cell.
 * @property {Columns<ListedRecord>} csv
 */

/** Beside a payment, the start of its order's id is enough. */
const ORDER_ID_CHARS_SHOWN = 13;

/** @param {number} idr */
function amount(idr) {
  return el("strong", { class: "unbroken" }, rupiah(idr));
}

/** @param {ListedRecord} record */
function buyer({ order, portal }) {
  return order ? [accountLink(order.account_id), note(portalName(portal))] : UNKNOWN;
}

/** @param {Payment} payment */
function names({ name, order_id }) {
  const order = link(order_id, `${order_id.slice(0, ORDER_ID_CHARS_SHOWN)}…`);
  return [paymentLink(name), note(...rich("Order {order}", { order }))];
}

/** @param {number | undefined} unixMs */
function time(unixMs) {
  return unixMs ? inJakarta(unixMs) : "";
}

/** @param {Payment | undefined} payment */
function reversed(payment) {
  return payment?.reversals.reduce((sum, reversal) => sum + reversal.amount_idr, 0);
}

/** @type {Columns<ListedRecord>} */
const SHARED = {
  order_id: (it) => it.order?.order_id ?? it.payment?.order_id,
  account_id: (it) => it.order?.account_id,
  portal: (it) => it.portal,
  series_code: (it) => it.order?.series_code,
  payment: (it) => it.payment && paymentText(it.payment.name),
  method: (it) => it.payment?.method,
};

/** @type {Kind} */
const orders = {
  title: t("Orders"),
  none: t("No order matches."),
  states: ORDER_STATES,
  amount: (it) => it.order?.amount_idr ?? 0,
  titles: [t("Amount"), t("State"), wide(t("Order")), t("Account"), t("Placed")],
  cells(record) {
    const { order, payment, at_ms } = record;
    if (!order) return [];
    const size = `${stamps(order.quantity)}, ${order.series_code}`;
    const paid = payment && `, ${payment.name.gateway}`;
    const id = [link(order.order_id), note(size, paid)];
    return [
      amount(order.amount_idr),
      standing(order, payment?.reversals),
      id,
      buyer(record),
      dateTime(at_ms),
    ];
  },
  csv: {
    placed_at_wib: (it) => time(it.at_ms),
    ...SHARED,
    state: (it) => it.order?.state,
    amount_idr: (it) => it.order?.amount_idr,
    quantity: (it) => it.order?.quantity,
    used_stamps: (it) => it.order?.stamped,
    void_stamps: ({ order }) => (order?.state === "voided" ? order.quantity : order?.revoked),
    issued_at_wib: (it) => time(it.order?.issued_at_ms),
    reversed_idr: (it) => reversed(it.payment),
  },
};

/** @type {Kind} */
const payments = {
  title: t("Payments"),
  none: t("No payment matches."),
  states: { ...PAYMENT_STATES, disputed: ["bad", t("Disputed")], charged_back: ["bad", t("Charged back")] },
  amount: (it) => it.payment?.amount_idr ?? 0,
  titles: [t("Amount"), t("State"), wide(t("Payment")), t("Account"), t("Recorded")],
  cells(record) {
    const { payment, payment_state, at_ms } = record;
    if (!payment) return [];
    const state = [
      stateBadge(PAYMENT_STATES, payment_state),
      payment.open_disputes.length > 0 && " ",
      payment.open_disputes.length > 0 && badge("bad", t("Disputed")),
      payment.reversals.some(({ kind }) => kind === "chargeback") && note(t("Chargeback at the gateway")),
      payment.refund && note(why(payment.refund.reason)),
      payment.reversals.length > 0 &&
        note(t("{amount} went back", { amount: rupiah(reversed(payment) ?? 0) })),
    ];
    const sum = [amount(payment.amount_idr), payment.method && note(method(payment.method))];
    return [sum, state, names(payment), buyer(record), dateTime(at_ms)];
  },
  csv: {
    recorded_at_wib: (it) => time(it.at_ms),
    ...SHARED,
    state: (it) => it.payment_state,
    outcome: (it) => it.payment?.outcome,
    amount_idr: (it) => it.payment?.amount_idr,
    fee_idr: (it) => it.payment?.fee_idr,
    reversed_idr: (it) => reversed(it.payment),
  },
};

/** @type {Kind} */
const refunds = {
  title: t("Refunds"),
  none: t("No refund matches."),
  states: REFUND_STATES,
  amount: (it) => it.payment?.refund?.amount_idr ?? 0,
  titles: [wide(t("Amount")), wide(t("State")), wide(t("Payment")), t("Account"), t("Fell due")],
  cells(record) {
    const { payment, at_ms } = record;
    if (!payment?.refund) return [];
    const { amount_idr, returned_idr, reason, settled } = payment.refund;
    const sum = [
      amount(amount_idr),
      returned_idr > 0 && note(t("{amount} more was paid before", { amount: rupiah(returned_idr) })),
      note(why(reason)),
    ];
    const state = [
      ...whereabouts(payment.refund),
      ...refundSteps(payment.refund),
      settled && note(dateTime(settled.settled_at_ms)),
      settled && note(t("Reference"), " ", code(settled.reference)),
    ];
    return [sum, state, names(payment), buyer(record), dateTime(at_ms)];
  },
  csv: {
    due_at_wib: (it) => time(it.at_ms),
    ...SHARED,
    state: (it) => it.payment?.refund?.state,
    reason: (it) => it.payment?.refund?.reason,
    amount_idr: (it) => it.payment?.refund?.amount_idr,
    paid_before_idr: (it) => it.payment?.refund?.returned_idr,
    payer: (it) => it.payment?.refund?.payer,
    obstacle: (it) => it.payment?.refund?.obstacle,
    paid_at_wib: (it) => time(it.payment?.refund?.settled?.settled_at_ms),
    reference: (it) => it.payment?.refund?.settled?.reference,
  },
};

export const KINDS = { orders, payments, refunds };
