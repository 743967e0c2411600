// The ledger's terms, in words that a clerk knows.

import { t } from "./text.js";

/** @import { Tone } from "../shared/dom.js" */
/** @typedef {Record<string, [Tone, string] | undefined>} States */

/**
 * Makes a label from a value that has no translation here, such as a value from a newer node.
 * @param {string} value
 */
export function label(value) {
  return value.charAt(0).toUpperCase() + value.slice(1).replaceAll("_", " ");
}

/**
 * Returns the function that looks a value up in `names`.
 * @param {Record<string, string | undefined>} names
 */
export function namer(names) {
  return (/** @type {string} */ value) => (Object.hasOwn(names, value) && names[value]) || label(value);
}

/** @type {States} */
export const ORDER_STATES = {
  awaiting_payment: ["warn", t("Awaiting payment")],
  issued: ["good", t("Issued")],
  cancelled: ["plain", t("Cancelled")],
  expired: ["plain", t("Expired")],
  voided: ["bad", t("Voided")],
};

/** @type {States} */
export const PAYMENT_STATES = {
  applied: ["good", t("Applied")],
  refund_due: ["warn", t("Refund due")],
  refunded: ["plain", t("Refunded")],
  reversed: ["bad", t("Reversed")],
};

/** @type {States} */
export const REFUND_STATES = {
  due: ["warn", t("Due")],
  needs_destination: ["warn", t("Needs destination")],
  in_flight: ["info", t("In flight")],
  paid: ["good", t("Paid")],
  bounced: ["bad", t("Bounced")],
};

export const method = namer({
  "": t("Method not recorded"),
  card: t("Card"),
  virtual_account: t("Virtual account"),
  retail_outlet: t("Retail outlet"),
  kredivo: "Kredivo",
  akulaku: "Akulaku",
  qris: "QRIS",
  gopay: "GoPay",
  shopeepay: "ShopeePay",
  dana: "DANA",
  ovo: "OVO",
  linkaja: "LinkAja",
  astrapay: "AstraPay",
  other: t("Another method"),
});

const reason = namer({
  order_unknown: t("The payment names no known order"),
  order_cancelled: t("The order had been cancelled"),
  order_voided: t("The order had been voided"),
  already_paid: t("The order had already been paid"),
  wrong_amount: t("The amount differs from the order's price"),
  no_stock: t("Paid too late, and no stamps were left for sale"),
  void: t("The buyer returned the stamps"),
  seller_fault: t("The seller voided the stamps"),
  reversal_undone: t("A reversal voided the stamps, and was undone"),
});

/** @param {string} value A refund's reason, or the outcome of a payment that issued nothing. */
export function why(value) {
  return reason(value.replace(/^refund_due_/, ""));
}

export const obstacleText = namer({
  low_balance: t("The seller's balance at the gateway is too low"),
  not_settled: t("The gateway has not settled the payment yet"),
  not_received: t("The gateway did not take the request"),
  transfer_failed: t("The gateway accepted the last attempt, but its transfer failed"),
  dry_run: t("The gateway confirms the payment, and only the dry run keeps it from being refunded"),
  method_not_refundable: t("The gateway does not refund this payment method"),
  partial_not_supported: t("The gateway refunds this payment method only in full"),
  window_closed: t("The gateway's time for refunding this payment method has passed"),
  gateway_rejected: t("The gateway rejected the refund"),
  too_many_failures: t("The gateway's transfers for this refund keep failing"),
  link_failed: t("The last payout link expired, or its transfer failed"),
  not_confirmed: t("The gateway does not confirm that it received this payment"),
  books_differ: t("The gateway may have returned this money: reconcile all of the order's payments"),
  payout_bounced: t("Its payout came back or was corrected, so a clerk must check it first"),
  abandoned: t("A clerk has abandoned the last attempt"),
  claimed: t("A clerk is paying it by hand"),
  recovery_open: t("It is held until the recovery after a restore is finished"),
  disputed: t("It is held while the buyer's bank disputes the payment"),
  automatic_off: t("Automatic refunds are off for this gateway"),
  order_unknown: t("The payment may belong to another system, so a clerk must check it first"),
  above_daily_cap: t("It is larger than the daily cap of automatic refunds"),
  daily_cap_reached: t("Today's automatic refunds have reached their cap"),
  temporarily_refused: t("The gateway or the wallet refuses refunds for now"),
  look_up_failing: t("The payment or its refunds cannot be read at the gateway"),
  status_lagging: t("The gateway's status may not show the latest transfer yet"),
  not_traceable: t("The gateway has no API that finds this payment by the ids in the ledger"),
  outcome_unknown: t("A request had no clear answer, and the gateway may have paid it"),
  duplicate_request: t("The gateway says that it has this request, but does not show its result yet"),
  link_rejected: t("The gateway refuses to make a payout link for this refund"),
  link_low_balance: t("The seller's balance at Xendit is too low for a payout link"),
  link_call_failed: t("The last call to a gateway for the payout link failed"),
  status_unknown: t("The gateway shows an unknown status, and may have paid the refund"),
  same_money: t("Another payment of the order may be the same money"),
  first_payment_returned: t("The payment that bought the stamps is disputed or has gone back"),
});

/** @param {string} portal */
export function portalName(portal) {
  if (portal === "") return t("Other portals");
  return portal === "_none" ? t("No portal") : portal;
}
