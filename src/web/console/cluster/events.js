// Recent events of the nodes: elections, membership, backups, restores, repairs and warnings.

import { el } from "../../shared/dom.js";
import { count, dateTime } from "../format.js";
import { t } from "../text.js";
import { code, note, panel, table, wide } from "../widgets.js";
import { nodeLink } from "./health.js";

/** @import { Tone } from "../../shared/dom.js" */
/** @import { NodeEvent } from "../../shared/api.d.ts" */
/** @import { Node } from "./health.js" */

/** @type {Record<string, Tone | undefined>} */
const TONES = { warn: "warn", error: "bad" };

/**
 * An event without an entry is shown by its level, and by its name in the log.
 * @type {Record<string, string | undefined>}
 */
const TITLES = {
  access_denied: t("A call was denied"),
  admitted: t("The node joined the cluster"),
  archive_failed: t("Archiving failed"),
  archive_repaired: t("The archive was repaired"),
  backup_created: t("A backup was taken"),
  backup_failed: t("A backup failed"),
  backup_target_local: t("The backups are on the same disk as the data"),
  backup_target_problem: t("The backup target has a problem"),
  configuration: t("A setting deserves attention"),
  defects_built_in: t("This build is only for drills"),
  development_key: t("The serial key is the public development key"),
  disk_has_room: t("The disk has room again"),
  disk_low: t("The disk is nearly full"),
  disk_stalled: t("The disk stalled"),
  drain_set: t("The node was drained or undrained"),
  drill_clock: t("A drill set the clock"),
  leader_changed: t("A new leader was elected"),
  leader_heard: t("Contact with a leader is back"),
  leader_lost: t("Contact with the leader was lost"),
  leadership_handed_over: t("Leadership was transferred"),
  ledger_agrees: t("A ledger matches the others again"),
  ledger_differs: t("A ledger differs from the others"),
  level_raised: t("The feature level was raised"),
  membership_changes: t("The membership is changing"),
  new_orders_refused: t("New orders are rejected for lack of disk space"),
  new_orders_taken: t("New orders are accepted again"),
  node_fit: t("The node is no longer slow"),
  node_unfit: t("The node is slow"),
  node_ready: t("The node started"),
  peer_back: t("A member is responding again"),
  peer_gone: t("A member stopped responding"),
  peer_problem: t("A member cannot be reached"),
  peer_problem_ended: t("A member can be reached again"),
  portal_webhook_event_listed: t("A portal's webhook keeps refusing an event"),
  portal_webhook_failing: t("A portal's webhook takes no events"),
  portal_webhook_gone: t("A portal's webhook answered 410, and is disabled"),
  portal_webhook_recovered: t("A portal's webhook takes events again"),
  recovery_finished: t("The recovery after a restore was finished"),
  refunds_paused: t("A gateway's refunds were slowed down"),
  reload_failed: t("Certificates or secrets could not be reloaded"),
  reloaded: t("Certificates or secrets were reloaded"),
  removed: t("The node was removed from the cluster"),
  repair_finished: t("A repair finished"),
  repair_started: t("A repair started"),
  snapshot_sending: t("A snapshot is being sent"),
  timing_too_short: t("The Raft timing is too short for this network"),
  traffic_resumed: t("Traffic was resumed after a restore"),
  webhook_notice: t("A gateway's notification needs attention"),
  unfit_hand_over: t("An unfit leader stepped down"),
};

/**
 * @param {Node[]} nodes
 * @param {number} rowsMax
 * @param {number | undefined} restoredAtMs
 */
export function recentEvents(nodes, rowsMax, restoredAtMs) {
  /** @type {Map<string, NodeEvent & {ids: number[]}>} */
  const merged = new Map();
  for (const { node_id, details } of nodes) {
    for (const event of details?.events ?? []) {
      // Merge equal events of the same minute into one row. For example, every node logs an
      // election.
      const key = [event.name, ...event.fields, event.times, Math.floor(event.at_ms / 60_000)].join();
      merged.set(key, { ...event, ids: [...(merged.get(key)?.ids ?? []), node_id] });
    }
  }
  const newest = [...merged.values()].sort((one, other) => other.at_ms - one.at_ms).slice(0, rowsMax);
  const rows = newest.map(({ name, level, fields, at_ms, times, ids }) => {
    const title = TITLES[name] ?? (level === "error" ? t("Error") : t("Warning"));
    const tone = TONES[level];
    return [
      [el("span", { class: tone ? `toned ${tone}` : "" }, title), note(code([name, ...fields].join(" ")))],
      ids.flatMap((id, index) => [index > 0 && ", ", nodeLink(id)]),
      [dateTime(at_ms), times > 1 && note(t("{count} times", { count: count(times) }))],
    ];
  });
  const terms = [t("Each node keeps its last 50 until it restarts. Its log has the details.")];
  if (nodes.some((node) => !node.details))
    terms.push(t("Those of a node that reports no details are unknown."));
  if (restoredAtMs !== undefined) {
    const time = restoredAtMs ? dateTime(restoredAtMs) : t("Unknown");
    rows.push([
      [el("span", { class: "toned warn" }, t("The cluster was restored from a backup"))],
      [],
      [time],
    ]);
  }
  const titles = [wide(t("Event")), "Node", t("Time")];
  return panel(t("Recent events"), terms.join(" "), table(titles, rows, t("No event is known.")));
}
