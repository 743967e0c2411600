// The badge of an order. The ledger keeps an order issued while any of its stamps is valid, even if
// all of its money is gone, so the state alone would mislead.

import { ORDER_STATES } from "../terms.js";
import { t } from "../text.js";
import { badge, stateBadge } from "../widgets.js";

/** @import { Order, Reversal } from "../../shared/api.d.ts" */

/**
 * @param {Order} order
 * @param {Reversal[] | undefined} reversals Those of the payment that issued it, without the undone
 *   ones. `undefined` if the ledger has no such payment.
 */
export function standing(order, reversals) {
  if (!order.serials) return stateBadge(ORDER_STATES, order.state);
  if (!reversals) return badge("bad", t("Payment undone"));
  const taken = reversals.filter((it) => it.amount_idr > it.refund_part_idr);
  const withdrawn = taken.reduce((sum, it) => sum + it.amount_idr - it.refund_part_idr, 0);
  const isChargeback = taken.some((it) => it.kind === "chargeback");
  if (withdrawn >= order.amount_idr) return badge("bad", isChargeback ? t("Charged back") : t("Reversed"));
  if (order.state !== "issued") return stateBadge(ORDER_STATES, order.state);
  if (withdrawn > 0) return badge("warn", isChargeback ? t("Partly charged back") : t("Partly reversed"));
  return order.revoked > 0 ? badge("warn", t("Partly void")) : stateBadge(ORDER_STATES, order.state);
}
