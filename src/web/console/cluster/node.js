// The page of one node.

import { bytes, count, dateTime, duration, UNKNOWN } from "../format.js";
import { namer } from "../terms.js";
import { t } from "../text.js";
import { code, facts, group, heading, note, notice, numeric, panel, table } from "../widgets.js";
import { recentEvents } from "./events.js";
import * as health from "./health.js";
import { recentRepairs } from "./repairs.js";

/** @import { NodeDetails } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */
/** @import { Node } from "./health.js" */

const className = namer({
  confirmation: t("Payments"),
  stamping: t("Stampings"),
  new_order: t("New orders"),
  batch: t("Batches"),
  read: t("Reads"),
});

/**
 * @param {Node} node
 * @param {number} nowMs
 */
function summary(node, nowMs) {
  const freeMin = node.details?.disk?.floor_bytes;
  const needed = Boolean(freeMin) && note(t("New orders need {size}", { size: bytes(freeMin ?? 0) }));
  return facts([
    [t("Address"), code(node.client_address)],
    [t("Role"), health.role(node)],
    [t("Version"), health.version(node)],
    [t("Uptime"), node.report ? duration(nowMs - node.report.started_at_ms) : UNKNOWN],
    [t("Lag"), health.lag(node)],
    [t("Disk"), [health.disk(node), needed].flat()],
  ]);
}

/**
 * @param {NodeDetails} details
 * @param {number} nowMs
 */
function resources({ shed, certificates }, nowMs) {
  const calls = shed.map((it) => [className(it.class), count(it.calls)]);
  const expiries = certificates.map((it) => [
    health.certificateName(it.name),
    [health.expiry(it, nowMs), note(dateTime(it.expires_at_ms))],
  ]);
  const terms = t("Shed calls are counted since the node started.");
  return group(
    "columns",
    panel(t("Shed calls"), terms, table([t("Kind"), numeric(t("Number"))], calls)),
    panel(t("Certificates"), "", table([t("Certificate"), t("Validity")], expiries, t("No TLS"))),
  );
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function nodeView({ parameters: { id = "" }, cluster, render }) {
  const details = health.watchNodes(render);
  const draw = () => {
    if (!cluster.data || !details.data) return [];
    const nowMs = cluster.data.sampled_at_ms;
    const node = health.withDetails(cluster.data, details.data).find((it) => `${it.node_id}` === id);
    if (!node) return [notice("info", t("The cluster has no such member."))];
    const [state, ...remarks] = health.status(node);
    const missing = t("Its disk, load, certificates and events are unknown.");
    return [
      heading(`Node ${id}`, state, ""),
      remarks.length > 0 && group("remarks", ...remarks),
      !node.details && notice("warn", t("This node reports no details."), missing),
      summary(node, nowMs),
      node.details && health.charts([node], nowMs),
      node.details && resources(node.details, nowMs),
      recentRepairs([node]),
      node.details && recentEvents([node], Infinity, undefined),
    ];
  };
  return { tab: "cluster", feeds: [cluster, details], draw };
}
