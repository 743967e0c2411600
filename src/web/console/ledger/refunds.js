// Refunds as a clerk needs them: where each is, who pays it, and the policy that decides that.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { count, DAY_MS, dateTime, duration, rupiah } from "../format.js";
import { label, method, namer, obstacleText, REFUND_STATES, why } from "../terms.js";
import { rich, t } from "../text.js";
import {
  badge,
  code,
  link,
  meter,
  note,
  notice,
  numeric,
  panel,
  paymentLink,
  paymentText,
  stateBadge,
  step,
  table,
} from "../widgets.js";

/** @import { Child } from "../../shared/dom.js" */
/** @import { Attempt, DueSum, Money, Refund, RefundStatus } from "../../shared/api.d.ts" */

/** The alert StampedeRefundWindowClosing has the same margin. */
const WINDOW_CLOSING_MS = 2 * DAY_MS;
/** With these obstacles, another payment of the order decides whether the refund is owed. */
const DOUBTFUL_BY_ORDER = ["same_money", "first_payment_returned"];
/** With these obstacles, the money may never have come, or may already have gone back. */
const DOUBTFUL = [
  "order_unknown",
  "not_confirmed",
  "books_differ",
  "abandoned",
  "look_up_failing",
  "status_lagging",
  "not_traceable",
  "outcome_unknown",
  "duplicate_request",
  "status_unknown",
  ...DOUBTFUL_BY_ORDER,
];

const attemptState = namer({
  open: t("open"),
  paid: t("paid"),
  failed: t("failed"),
  abandoned: t("abandoned"),
});

/**
 * Whether a clerk should pay this refund by hand. Only known values match, so an unknown state or
 * payer from a newer node never prompts a payment.
 * @param {RefundStatus} status
 */
function isForClerk({ state, payer }) {
  return payer === "clerk" && (state === "due" || state === "bounced");
}

/** @param {RefundStatus} status */
function nextStep(status) {
  const { state, payer, obstacle } = status;
  if (state === "paid") return "";
  if (isForClerk(status)) {
    return DOUBTFUL.includes(obstacle) ? t("Check before you pay") : t("Pay by hand");
  }
  if (payer === "clerk" && state === "in_flight") {
    return obstacle === "claimed" ? t("Claimed by a clerk") : t("Ask the gateway");
  }
  if (payer === "automatic")
    return state === "in_flight" ? t("Sent to the gateway") : t("Will be paid automatically");
  if (payer === "portal") return t("The portal asks the buyer");
  return payer === "nobody" ? t("Held") : label(payer);
}

/** @param {RefundStatus} status */
export function whereabouts(status) {
  return [
    el("p", {}, stateBadge(REFUND_STATES, status.state), " ", nextStep(status)),
    status.obstacle && note(`${obstacleText(status.obstacle)}.`),
  ];
}

/** @param {Refund} refund */
function assumedDuplicateSteps({ payment, assumed_duplicates = [] }) {
  return assumed_duplicates.map(({ settlement, amount_idr }) => {
    const advice = t(
      "The gateway's refund {reference} of {amount} is assumed to be this payout. Only if the buyer got both, book the loss:",
      { reference: settlement.reference, amount: rupiah(amount_idr) },
    );
    const { log_index, offset } = settlement.position;
    return step(advice, commands.bookPaidTwice(paymentText(payment), log_index, offset));
  });
}

/**
 * The commands for a refund that waits for a clerk.
 * @param {string} payment
 * @param {string} obstacle
 */
function clerkSteps(payment, obstacle) {
  if (obstacle === "same_money") {
    return [
      step(t("If the buyer paid only once, undo this payment:"), commands.correctSameMoney(payment)),
      step(t("Only if the buyer really paid twice, release the refund:"), commands.retry(payment)),
    ];
  }
  if (obstacle === "first_payment_returned") {
    const advice = t("Work out what the buyer is still owed. Only if it is the whole refund, release it:");
    return [step(advice, commands.retry(payment))];
  }

  const advice = DOUBTFUL.includes(obstacle)
    ? t("Only if the gateway confirms that this money is ours and has not gone back, claim it:")
    : t("Claim it before you pay:");
  return [step(advice, commands.claim(payment))];
}

/**
 * The commands that may come next. A refund is offered for settling only once it is claimed.
 * @param {Refund} refund
 */
export function refundSteps(refund) {
  const { state, payer, obstacle, claim, attempt } = refund;
  const payment = paymentText(refund.payment);
  if (state === "paid") return assumedDuplicateSteps(refund);
  if (isForClerk(refund)) return clerkSteps(payment, obstacle);
  if (payer !== "clerk" || state !== "in_flight") return [];
  if (attempt?.state === "open") {
    return [
      step(
        t("Only if the gateway confirms that it has not paid this attempt, and never will:"),
        commands.abandon(payment, attempt.number),
      ),
    ];
  }
  if (!claim) return [];

  const condition = DOUBTFUL_BY_ORDER.includes(obstacle)
    ? t("Pay only if the buyer paid twice, and is still owed the whole refund.")
    : t("Pay only if the gateway confirms that this money is ours and has not gone back.");
  return [
    DOUBTFUL.includes(obstacle) && note(condition),
    step(t("If the claim is yours and you have paid:"), commands.settle(payment, claim.amount_idr)),
    step(t("Only if no transfer was or will be made:"), commands.unclaim(payment, claim.batch)),
  ];
}

export function claimNotice() {
  return notice(
    "info",
    t("Do not pay from this list or its CSV."),
    t("Without a claim, two payers can both send the money."),
    step(t("Claim a batch, and pay exactly the rows that this prints:"), commands.CLAIM_BATCH),
    step(t("Then settle with the bank's file:"), commands.SETTLE_BATCH),
  );
}

export function heldNotice() {
  const command = code(commands.RECOVERY_STATUS);
  const cause = rich("A restore may have lost their payouts, so they are held. See {command}.", { command });
  return notice("warn", t("Pay out no refunds."), ...cause);
}

/** @param {Attempt} attempt */
function attemptNotes({ number, link: payoutLink, state, key, reference, started_at_ms, sends }) {
  const values = { number: `${number}`, state: attemptState(state), time: dateTime(started_at_ms) };
  const attempt =
    payoutLink > 0
      ? t("Attempt {number} by payout link: {state}. Started {time}", values)
      : t("Attempt {number} by the gateway's API: {state}. Started {time}", values);
  return [
    note(attempt, sends > 1 && `, ${t("{count} requests", { count: count(sends) })}`, "."),
    note(t("Key"), " ", code(key)),
    reference && reference !== key && note(t("Gateway's id"), " ", code(reference)),
  ];
}

/**
 * Shows how long the gateway will still refund the payment. It is hidden once the refund is paid or
 * an attempt is open.
 * @param {Refund} refund
 * @param {number} nowMs
 */
function refundWindow({ refundable_until_ms: until, state, attempt }, nowMs) {
  if (!until || state === "paid" || attempt?.state === "open") return null;
  if (until <= nowMs) return note(t("The refund window closed on {time}", { time: dateTime(until) }));
  const text = t("Refund window: {duration} left", { duration: duration(until - nowMs) });
  return until - nowMs < WINDOW_CLOSING_MS ? el("p", { class: "note toned bad" }, text) : note(text);
}

/** @param {NonNullable<Refund["claim"]>} claim */
function claimNote({ batch, clerk, claimed_at_ms }) {
  const values = { batch, clerk, time: dateTime(claimed_at_ms) };
  return note(
    clerk ? t("Batch {batch} of {clerk}, since {time}", values) : t("Batch {batch}, since {time}", values),
  );
}

/**
 * @param {Refund} refund
 * @param {number} nowMs
 * @param {boolean} showsOrder
 */
function item(refund, nowMs, showsOrder) {
  const { claim, attempt, settled, returned_idr } = refund;
  /** @type {Child[][]} */
  const columns = [
    [
      el("strong", {}, rupiah(refund.amount_idr)),
      returned_idr > 0 && note(t("{amount} more was paid before", { amount: rupiah(returned_idr) })),
      note(method(refund.method)),
      refundWindow(refund, nowMs),
    ],
    [
      el("p", {}, paymentLink(refund.payment)),
      showsOrder && note(...rich("Order {order}", { order: link(refund.order_id) })),
      note(why(refund.reason)),
      note(t("Fell due {time}", { time: dateTime(refund.due_at_ms) })),
    ],
    [
      ...whereabouts(refund),
      settled && note(t("Reference"), " ", code(settled.reference)),
      claim && claimNote(claim),
      ...(attempt ? attemptNotes(attempt) : []),
      ...refundSteps(refund),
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

/**
 * The number and the amount of a group.
 * @param {DueSum} due
 * @param {boolean} isPartial
 * @returns {(Child | Child[])[]}
 */
export function dueCells({ refunds, amount_idr }, isPartial) {
  return [count(refunds), rupiah(amount_idr)].map((text) => [isPartial && note(t("at least")), text]);
}

/** @param {Money} money */
export function groupedNote({ due_not_aged: rest, surveyed_at_ms, totals }) {
  if (surveyed_at_ms) {
    return t("Counted on {time}. Later changes are not included.", { time: dateTime(surveyed_at_ms) });
  }
  return rest
    ? t("Only the first {count} are grouped.", { count: count(totals.refunds_due - rest.refunds) })
    : "";
}

/** @param {Money} money */
export function byStatus(money) {
  const rows = money.due_by_status.map((it) => [
    whereabouts(it),
    ...dueCells(it.due, Boolean(money.due_not_aged)),
  ]);
  const titles = [t("State"), numeric(t("Number")), numeric(t("Amount"))];
  return panel(t("Where the refunds are"), groupedNote(money), table(titles, rows, t("No refund is due.")));
}

/** @param {Money} money */
export function policy({ refund_policy: it, spent_today_idr: spent }) {
  const gateways = [it.midtrans && "Midtrans", it.xendit && "Xendit"].filter(Boolean).join(` ${t("and")} `);
  let mode = [badge("good", t("On")), " ", t("for {gateways}", { gateways })];
  if (!gateways) mode = [badge("plain", t("Off")), " ", t("Clerks pay every refund.")];
  else if (it.dry_run) {
    mode = [
      badge("warn", t("Dry run")),
      " ",
      t("for {gateways}. Clerks still pay every refund.", { gateways }),
    ];
  }
  const above = it.second_clerk_above_idr;
  /** @type {(Child | Child[])[][]} */
  const rows = [
    [t("Automatic refunds"), mode],
    [t("Payout links"), it.payout_links ? t("On") : t("Off")],
    [
      t("Second clerk"),
      above === undefined ? t("Not required") : t("Above {amount}", { amount: rupiah(above) }),
    ],
  ];
  if (gateways || spent > 0) {
    const text = t("{spent} of the cap of {cap}", { spent: rupiah(spent), cap: rupiah(it.daily_cap_idr) });
    const bar = meter(Math.min(spent, it.daily_cap_idr), it.daily_cap_idr);
    rows.splice(1, 0, [
      t("Spent today"),
      [el("p", {}, text), bar, note(t("A day ends at midnight in Jakarta."))],
    ]);
  }
  return panel(t("Refund policy"), "", table([t("Setting"), t("In force")], rows));
}
