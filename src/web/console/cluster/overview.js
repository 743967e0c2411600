// The cluster view: health, load, the nodes and their resources, backups and recent events.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { ago, count, dateTime, duration, measured, UNKNOWN } from "../format.js";
import { counted, rich, t } from "../text.js";
import {
  badge,
  code,
  figure,
  group,
  heading,
  note,
  notice,
  numeric,
  panel,
  table,
  wide,
} from "../widgets.js";
import { recentEvents } from "./events.js";
import * as health from "./health.js";
import { historyNotice, recentRepairs } from "./repairs.js";

/** @import { Cluster } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */
/** @import { Node } from "./health.js" */

const EVENTS_MAX = 12;

/**
 * @param {Cluster} cluster
 * @param {Node[]} nodes
 */
function summary({ cluster_name, leader_id }, nodes) {
  const title = cluster_name ? t("Cluster {name}", { name: cluster_name }) : t("Cluster");
  if (nodes.some((node) => node.report?.fork)) {
    return heading(title, badge("bad", t("Forked")), t("The cluster accepts no orders or payments."));
  }
  if (leader_id === 0) {
    const effect = t("No reachable node is in contact with a leader, so they accept no orders or payments.");
    return heading(title, badge("bad", t("No leader")), effect);
  }
  if (nodes.some((node) => node.report?.refuses_new_orders)) {
    const effect = t("New orders are rejected. Existing orders can still be paid, stamped and refunded.");
    return heading(title, badge("bad", t("Disks are nearly full")), effect);
  }
  /** @param {(node: Node) => unknown} isCounted */
  const howMany = (isCounted) => ({
    nodes: counted(nodes.filter(isCounted).length, "1 node", "{count} nodes"),
  });
  /** @param {Node} node */
  const isTroubled = (node) => node.contact === "unreachable" || node.report?.not_ready.length;
  if (nodes.some(isTroubled)) {
    const effect = t("The cluster has a leader, but {nodes} cannot serve clients.", howMany(isTroubled));
    return heading(title, badge("warn", t("Needs attention")), effect);
  }
  if (nodes.every((node) => node.details)) return heading(title, badge("good", t("All nodes up")), "");
  const cause = t(
    "Details are missing for {nodes}.",
    howMany((node) => !node.details),
  );
  return heading(title, badge("plain", t("Partly unknown")), cause);
}

/**
 * @param {Cluster} cluster
 * @param {Node[]} nodes
 * @param {number} nowMs
 */
function warnings(cluster, nodes, nowMs) {
  /** @param {(node: Node) => unknown} has */
  const named = (has) =>
    nodes
      .filter(has)
      .map((node) => `Node ${node.node_id}`)
      .join(", ");
  const expiring = named((node) => node.details?.certificates.some((it) => health.expiresSoon(it, nowMs)));
  const failing = named((node) => node.details?.backup.has_problem);
  const hasNoTarget = cluster.backup.interval_ms === 0 && nodes.every((node) => node.details);
  const risk = t("Sales can be lost with the disks. Set backup.target on every node.");
  const advice = rich("Run {command} for the cause.", { command: code(commands.HEALTH) });
  return [
    Boolean(expiring) && notice("bad", t("A certificate expires soon, or has expired."), `${expiring}.`),
    Boolean(failing) && notice("warn", t("Backups have a problem."), `${failing}. `, ...advice),
    hasNoTarget && notice("warn", t("The nodes take no backups."), risk),
  ];
}

/**
 * @param {Cluster} cluster
 * @param {Node[]} nodes
 */
function backup({ backup: { interval_ms, taken_at_ms }, sampled_at_ms }, nodes) {
  const title = t("Last backup");
  if (taken_at_ms === 0) {
    return interval_ms === 0 && nodes.every((node) => node.report)
      ? figure(title, t("Not scheduled"), t("Set backup.target to schedule backups"))
      : figure(title, t("None known"), t("No reachable node has seen one"), "warn");
  }
  const age = sampled_at_ms - taken_at_ms;
  const time = dateTime(taken_at_ms);
  if (age > 2 * interval_ms) return figure(title, ago(age), t("Overdue: {time}", { time }), "warn");
  return figure(title, ago(age), time);
}

/**
 * @param {Cluster} cluster
 * @param {Node[]} nodes
 */
function stats(cluster, nodes) {
  const { leader_id, orders_per_second: rate, p99_ms, window_ms } = cluster;
  const up = nodes.filter((node) => node.contact !== "unreachable").length;
  const leader = leader_id
    ? t("Node {node} is the leader", { node: `${leader_id}` })
    : t("There is no leader");
  const span = { seconds: counted(Math.round(window_ms / 1000), "1 second", "{count} seconds") };
  /** @param {string} detail */
  const onceMeasured = (detail) => (window_ms === 0 ? t("Measuring…") : detail);
  const calls =
    p99_ms === undefined ? t("No calls in the last {seconds}", span) : t("99 of 100 calls were faster");
  const share = t("{part} of {whole}", { part: `${up}`, whole: `${nodes.length}` });
  return group(
    "stats",
    figure(t("Nodes up"), share, leader, up < nodes.length ? "warn" : undefined),
    figure(
      t("Orders per second"),
      rate === undefined ? UNKNOWN : measured(rate),
      onceMeasured(t("Over the last {seconds}", span)),
    ),
    figure(t("Response time, p99"), health.latency(p99_ms), onceMeasured(calls)),
    backup(cluster, nodes),
  );
}

/**
 * @param {Node[]} nodes
 * @param {number} nowMs
 */
function members(nodes, nowMs) {
  const numbers = [t("Lag"), t("Applied index"), "p99", t("Uptime"), t("Version")].map(numeric);
  const rows = nodes.map((node) => [
    [
      el("strong", {}, health.nodeLink(node.node_id)),
      el("p", { class: "note address" }, code(node.client_address)),
    ],
    health.status(node),
    health.role(node),
    health.lag(node),
    node.report ? count(node.report.applied_index) : UNKNOWN,
    health.latency(node.p99_ms),
    node.report ? duration(nowMs - node.report.started_at_ms) : UNKNOWN,
    health.version(node),
  ]);
  const terms = t("Lag is the number of log entries that a node has yet to receive from the leader.");
  return panel(t("Nodes"), terms, table(["Node", t("Status"), t("Role"), ...numbers], rows));
}

/**
 * @param {Node[]} nodes
 * @param {number} nowMs
 */
function resources(nodes, nowMs) {
  const rows = nodes.map((node) => {
    const first = node.details?.certificates
      .slice()
      .sort((one, other) => one.expires_at_ms - other.expires_at_ms)[0];
    const none = node.details ? t("No TLS") : health.unknown();
    const expiry = first ? [health.expiry(first, nowMs), note(health.certificateName(first.name))] : none;
    return [health.nodeLink(node.node_id), health.disk(node), health.shed(node), expiry];
  });
  const titles = [wide("Node"), wide(t("Disk")), t("Shed calls"), t("Certificate")];
  return panel(t("Resources"), t("Shed calls are counted since the node started."), table(titles, rows));
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function clusterView({ cluster, render }) {
  const details = health.watchNodes(render);
  const draw = () => {
    if (!cluster.data || !details.data) return [];
    const nodes = health.withDetails(cluster.data, details.data);
    const nowMs = cluster.data.sampled_at_ms;
    return [
      historyNotice(cluster.data),
      summary(cluster.data, nodes),
      ...warnings(cluster.data, nodes, nowMs),
      stats(cluster.data, nodes),
      health.charts(nodes, nowMs),
      members(nodes, nowMs),
      group("columns", resources(nodes, nowMs), health.backups(cluster.data, nodes)),
      recentRepairs(nodes),
      recentEvents(nodes, EVENTS_MAX, details.data.restored_at_ms),
    ];
  };
  return { tab: "cluster", feeds: [cluster, details], draw };
}
