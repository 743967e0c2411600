// Advice for a buyer's receipt that leads to no payment.

import { rich, t } from "../text.js";
import { code, notice } from "../widgets.js";

/** A payment that is recorded by hand would be counted again when its notification arrives. */
export function receiptNotice() {
  const advice = rich(
    "Receipt numbers are not stored here. Find the receipt in the gateway's dashboard, and resend its notification. Do not record it as {manual}.",
    { manual: code("manual") },
  );
  return notice("info", t("Does the buyer have a receipt?"), ...advice);
}
