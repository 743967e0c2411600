// The portals' webhook endpoints: whether each takes its events, and what to do if it does not.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { count } from "../format.js";
import { label } from "../terms.js";
import { t } from "../text.js";
import { badge, code, diagnostic, note, panel, step, table, wide } from "../widgets.js";

/** @import { Endpoint } from "../../shared/api.d.ts" */

/** @param {Endpoint | undefined} endpoint */
export function endpointBadge(endpoint) {
  if (!endpoint) return badge("plain", t("No webhook"));
  const { state, problem, failures } = endpoint;
  if (state === "disabled") return badge("warn", t("Disabled"));
  if (state === "gone") return badge("bad", t("Disabled after a 410"));
  if (state !== "active") return badge("plain", label(state));
  if (problem) return badge("bad", t("Stuck"));
  return failures > 0 ? badge("warn", t("Refuses some events")) : badge("good", t("Active"));
}

/** @param {Endpoint} endpoint */
function advice({ portal, state, problem, failures }) {
  const parts = [];
  if (state === "disabled" || state === "gone") {
    parts.push(
      step(t("If the portal should get events again, an admin runs:"), commands.enableEndpoint(portal)),
    );
  } else if (problem) {
    parts.push(note(t("Tell the portal. Its events wait, and are sent once its server takes them.")));
  }
  if (failures > 0) {
    parts.push(step(t("List the failed events:"), commands.listFailures(portal)));
    parts.push(step(t("Once the portal is fixed, an admin runs:"), commands.replayFailures(portal)));
  }
  return parts;
}

/** @param {Endpoint[]} endpoints */
export function endpointPanel(endpoints) {
  const rows = endpoints.map((endpoint) => [
    [el("strong", {}, endpoint.portal), note(code(endpoint.target.url))],
    [endpointBadge(endpoint), endpoint.problem && note(diagnostic(endpoint.problem))],
    count(endpoint.failures),
    advice(endpoint),
  ]);
  const titles = [wide(t("Portal")), t("State"), t("Failed events"), wide(t("Next step"))];
  return panel(t("Webhooks"), "", table(titles, rows, t("No portal has a webhook.")));
}
