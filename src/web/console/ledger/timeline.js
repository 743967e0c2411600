// The events of an order, in words.

import { el } from "../../shared/dom.js";
import { dateTime, rupiah, stamps } from "../format.js";
import { label, method, namer, why } from "../terms.js";
import { counted, rich, t } from "../text.js";
import { code, link, note, paymentLink } from "../widgets.js";

/** @import { Child, Tone } from "../../shared/dom.js" */
/** @import { Correction, Order, OrderEvent, Payment, PaymentName, Refund, RefusedCommand, TransferFailed } from "../../shared/api.d.ts" */
/** @typedef {[Tone, string, ...Child[]]} Description A tone, a title and the details. */

/** Longer runs of stampings and seals are folded, so that they do not bury the other events. */
const RUN_UNFOLDED_MAX = 5;

/**
 * @param {OrderEvent} event
 * @param {Order} order
 * @returns {Description}
 */
function describeChange({ change = "", at_ms }, order) {
  const what = t("{stamps} of series {series}", {
    stamps: stamps(order.quantity),
    series: order.series_code,
  });
  const values = { stamps: what, amount: rupiah(order.amount_idr), time: dateTime(order.expires_at_ms) };
  switch (change) {
    case "placed":
      return ["info", t("Order placed"), t("{stamps} for {amount}, to pay by {time}.", values)];
    case "issued": {
      const late = at_ms > order.expires_at_ms && ` ${t("The payment was late, but stamps were left.")}`;
      return ["good", t("Stamps issued"), `${what}.`, late];
    }
    case "cancelled":
      return ["plain", t("Order cancelled")];
    case "expired":
      return ["plain", t("Order expired"), t("It was not paid by {time}.", values)];
    case "voided":
      return ["bad", t("Order voided"), t("None of its stamps is valid any more.")];
    default:
      return ["plain", label(change)];
  }
}

/**
 * @param {Payment} payment
 * @returns {Description}
 */
function describePayment({ name, amount_idr, fee_idr, outcome, aliases, method: paidBy }) {
  const values = { amount: rupiah(amount_idr), fee: rupiah(fee_idr), payment: paymentLink(name) };
  const details = [
    ...(fee_idr
      ? rich("{amount}, including a fee of {fee}, as {payment}", values)
      : rich("{amount} as {payment}", values)),
    aliases.length > 0 && `, ${t("also known as {aliases}", { aliases: aliases.join(", ") })}`,
    paidBy && ` (${method(paidBy)})`,
    ".",
  ];
  if (outcome === "applied") return ["good", t("Payment received"), ...details];
  return ["warn", t("Payment received, no stamps issued"), ...details, ` ${why(outcome)}.`];
}

const refusalTitle = namer({
  order: t("Order refused"),
  payment: t("Payment refused"),
  cancellation: t("Cancellation refused"),
  void: t("Void refused"),
  stamping: t("Stamping refused"),
  reversal: t("Reversal refused"),
  correction: t("Correction refused"),
  receipt: t("Receipt refused"),
  refund: t("Refund step refused"),
});

/**
 * @param {RefusedCommand} refused
 * @returns {Description}
 */
function describeRefusal({ action, reason, message, payment }) {
  const subject = payment ? [paymentLink(payment), " "] : [];
  return ["warn", refusalTitle(action), ...subject, code(reason), `: ${message}`];
}

/** @param {{stamps_voided: number, loss_idr: number}} effects */
function consequences({ stamps_voided, loss_idr }) {
  return [
    stamps_voided > 0 && ` ${t("It voided {stamps}.", { stamps: stamps(stamps_voided) })}`,
    loss_idr > 0 && ` ${t("The seller lost {amount}.", { amount: rupiah(loss_idr) })}`,
  ];
}

/**
 * @param {number} idr
 * @param {PaymentName} payment
 * @param {string | undefined} reference
 */
function transferOf(idr, payment, reference) {
  return rich("{amount} of {payment}, reference {reference}.", {
    amount: rupiah(idr),
    payment: paymentLink(payment),
    reference,
  });
}

/**
 * @param {string} title
 * @param {Refund} refund
 * @returns {Description}
 */
function describePayout(title, { amount_idr, payment, settled }) {
  return ["good", title, ...transferOf(amount_idr, payment, settled?.reference)];
}

/**
 * @param {TransferFailed} failed
 * @param {boolean} isDispute
 * @returns {Description}
 */
function describeFailure({ payment, transfer }, isDispute) {
  const { reference, reversal, amount_idr, made_due_idr } = transfer;
  let title = amount_idr > 0 ? t("Refund payout bounced") : t("Transfer failed");
  if (isDispute) title = t("Dispute won");
  else if (reversal) title = t("Refund reversed at the gateway");
  return [
    made_due_idr > 0 ? "warn" : "plain",
    title,
    ...rich("{payment}, reference {reference}.", { payment: paymentLink(payment), reference }),
    " ",
    amount_idr > 0
      ? t("{amount} came back.", { amount: rupiah(amount_idr) })
      : t("The ledger had not counted it as paid."),
    made_due_idr > 0 && ` ${t("The refund due grew by {amount}.", { amount: rupiah(made_due_idr) })}`,
  ];
}

/**
 * @param {NonNullable<OrderEvent["reversal"]>} reversed
 * @returns {Description}
 */
function describeReversal({ payment, reversal }) {
  const part = reversal.refund_part_idr;
  return [
    part === reversal.amount_idr ? "info" : "bad",
    reversal.kind === "chargeback" ? t("Chargeback at the gateway") : t("Refund at the gateway"),
    ...transferOf(reversal.amount_idr, payment, reversal.reference),
    part > 0 && ` ${t("{amount} of it paid the refund.", { amount: rupiah(part) })}`,
    ...consequences(reversal),
  ];
}

/**
 * @param {Correction} correction
 * @param {boolean} isWrongEntry The event is the entry that it undid.
 * @returns {Description}
 */
function describeCorrection(correction, isWrongEntry) {
  const isPayout = correction.outcome === "unspecified";
  const entry = [`${rupiah(correction.amount_idr)}, `, paymentLink(correction.payment), "."];
  if (isWrongEntry) {
    if (correction.paid_twice) return ["plain", t("Refund at the gateway taken for the payout"), ...entry];
    return [
      "plain",
      isPayout ? t("Refund payout recorded, later undone") : t("Payment recorded, later undone"),
      ...entry,
    ];
  }
  // The element isolates the reason, which may be written from right to left.
  const reason = el("p", {}, `${t("Reason")}: `, el("bdi", {}, correction.reason));
  if (correction.paid_twice) return ["bad", t("Refund paid twice"), ...entry, reason];
  const title = isPayout ? t("Refund payout undone by a correction") : t("Payment undone by a correction");
  return ["bad", title, ...entry, ...consequences(correction), reason];
}

/**
 * @param {OrderEvent} event
 * @param {Order | undefined} order
 * @returns {Child[]}
 */
function describeStamp({ stamping, seal }, order) {
  const stamp = stamping ?? seal;
  if (!stamp) return [];
  // After a restore, a stamping's serial may be of another range or series than the order's.
  const serials = stamp.series_code === order?.series_code ? order.serials : undefined;
  const printed = serials?.codes[stamp.number - serials.first_number];
  const values = { number: `${stamp.number}`, series: stamp.series_code };
  const serial = serials
    ? t("Serial number {number}", values)
    : t("Serial number {number} of series {series}", values);
  const facts = [
    [t("Reference"), stamping?.document_ref],
    [t("Document SHA-256"), stamping?.document_sha256],
    [t("Sealed file SHA-256"), seal?.sealed_sha256],
  ];
  const notes = facts.map(([name, value]) => value && note(name, " ", code(value)));
  return [serial, ...(printed ? [", ", ...rich("code {code}", { code: link(printed) })] : []), ...notes];
}

/**
 * @param {OrderEvent} event
 * @param {Order | undefined} order
 * @returns {Description}
 */
function describe(event, order) {
  if (event.change && order) return describeChange(event, order);
  if (event.payment) return describePayment(event.payment);
  if (event.stamping) return ["good", t("Document stamped"), ...describeStamp(event, order)];
  if (event.seal) return ["good", t("File sealed"), ...describeStamp(event, order)];
  if (event.refund_due) {
    const { amount_idr, payment, reason } = event.refund_due;
    const what = rich("{amount} of {payment}.", {
      amount: rupiah(amount_idr),
      payment: paymentLink(payment),
    });
    return ["warn", t("Refund due"), ...what, ` ${why(reason)}.`];
  }
  if (event.refund_settled) return describePayout(t("Refund paid"), event.refund_settled);
  if (event.refund_part_paid) return describePayout(t("Refund paid in part"), event.refund_part_paid);
  if (event.transfer_failed) return describeFailure(event.transfer_failed, false);
  if (event.dispute_won) return describeFailure(event.dispute_won, true);
  if (event.reversal) return describeReversal(event.reversal);
  if (event.wrong_entry) return describeCorrection(event.wrong_entry, true);
  if (event.correction) return describeCorrection(event.correction, false);
  if (event.refused) return describeRefusal(event.refused);
  return ["plain", t("Other event"), t("Reload the page to see its details.")];
}

/** @param {OrderEvent[]} events */
function callerNotes(events) {
  const callers = new Set(events.map(({ caller }) => caller));
  return [...callers].map((caller) => {
    if (caller === undefined) return note(t("The audit export shows who acted."));
    return caller && note(t("By {caller}", { caller }));
  });
}

/**
 * @param {[OrderEvent, ...OrderEvent[]]} events
 * @param {Description} description
 */
function item(events, [tone, title, ...details]) {
  const [{ at_ms, position }] = events;
  const when = [
    el("p", {}, dateTime(at_ms)),
    note(t("Log position {position}", { position: `${position.log_index}.${position.offset}` })),
  ];
  const what = [el("strong", {}, title), el("div", {}, ...details), ...callerNotes(events)];
  return el("li", { class: `event ${tone}` }, el("div", {}, ...when), el("div", { class: "what" }, ...what));
}

/**
 * @param {OrderEvent[]} run
 * @param {Order | undefined} order
 */
function folded(run, order) {
  const details = el("details", {}, el("summary", {}, t("Show each")));
  // An order may have 10,000 stampings, so they are built only on demand.
  const unfold = () => {
    for (const event of run) {
      const when = `${dateTime(event.at_ms)}${event.seal ? `, ${t("file sealed")}` : ""}: `;
      details.append(el("div", {}, when, ...describeStamp(event, order), ...callerNotes([event])));
    }
  };
  details.addEventListener("toggle", unfold, { once: true });
  return details;
}

/** @param {OrderEvent[]} run */
function titleOfRun(run) {
  const seals = run.filter((event) => event.seal).length;
  const stamped =
    seals < run.length && counted(run.length - seals, "1 document stamped", "{count} documents stamped");
  return [stamped, seals > 0 && counted(seals, "1 file sealed", "{count} files sealed")]
    .filter(Boolean)
    .join(", ");
}

/** @param {OrderEvent} event */
function isDocumentEvent({ stamping, seal }) {
  return Boolean(stamping ?? seal);
}

/**
 * @param {OrderEvent[]} events
 * @param {Order | undefined} order
 */
export function timeline(events, order) {
  /** @type {[OrderEvent, ...OrderEvent[]][]} */
  const runs = [];
  for (const event of events) {
    const run = runs.at(-1);
    if (run && isDocumentEvent(event) && isDocumentEvent(run[0])) run.push(event);
    else runs.push([event]);
  }
  const items = runs.flatMap((run) =>
    run.length > RUN_UNFOLDED_MAX
      ? item(run, ["good", titleOfRun(run), folded(run, order)])
      : run.map((event) => item([event], describe(event, order))),
  );
  return el("ol", { class: "timeline" }, ...items);
}
