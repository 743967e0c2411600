// Open disputes and chargebacks, and the commands that end a dispute.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { count, rupiah } from "../format.js";
import { t } from "../text.js";
import { address, note, numeric, panel, paymentLink, paymentText, step, table, wide } from "../widgets.js";

/** @import { Payment, SalesCount } from "../../shared/api.d.ts" */

/** @param {Payment} payment */
export function disputeSteps({ name, open_disputes }) {
  const payment = paymentText(name);
  return open_disputes.flatMap((dispute) => [
    step(t("If the seller wins {dispute}:", { dispute }), commands.winDispute(payment, dispute)),
    step(t("If the seller loses {dispute}:", { dispute }), commands.loseDispute(payment, dispute)),
  ]);
}

/**
 * @param {string} states
 * @param {string} title
 */
function listLink(states, title) {
  return el("a", { href: address("payments", { states }) }, title);
}

/** @param {Payment[]} payments */
function openPanel(payments) {
  const rows = payments.map((it) => [[paymentLink(it.name), note(rupiah(it.amount_idr))], disputeSteps(it)]);
  const titles = [wide(t("Payment")), wide(t("Next step"))];
  return panel(t("Open disputes"), t("The 20 oldest payments."), table(titles, rows));
}

/** @param {SalesCount} sales */
export function disputePanels({ report }) {
  if (!report) return [];
  const { open_payments, open_idr, oldest_open, charged_back_payments, charged_back_idr } = report.disputes;
  const rows = [
    [listLink("disputed", t("Disputed")), count(open_payments), rupiah(open_idr)],
    [listLink("charged_back", t("Charged back")), count(charged_back_payments), rupiah(charged_back_idr)],
  ];
  const titles = [t("State"), numeric(t("Payments")), numeric(t("Amount"))];
  const sums = panel(t("Disputes and chargebacks"), t("All time"), table(titles, rows));
  return [sums, oldest_open.length > 0 && openPanel(oldest_open)];
}
