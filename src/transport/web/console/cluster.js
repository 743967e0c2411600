// The cluster view: health, order rate, latency, backups, the nodes and their repairs.

import { el } from "../shared/dom.js";
import { dateTime } from "../shared/time.js";
import { chart, SPAN_MS } from "./chart.js";
import { count, counted, duration, label, measured } from "./format.js";
import { historyNotice, recentRepairs, repairStatus } from "./repairs.js";
import { badge, figure, heading, note, panel, table } from "./widgets.js";

/** @import { Cluster, Member } from "../shared/api.d.ts" */

const UNKNOWN = "–";

/**
 * The responses that the charts show, oldest first.
 * @type {Cluster[]}
 */
let recent = [];

/** @param {Cluster} cluster */
export function record(cluster) {
  const now = cluster.sampled_at_ms;
  recent = recent.filter(({ sampled_at_ms: at }) => at < now && now - at <= SPAN_MS);
  recent.push(cluster);
}

/** @param {number | undefined} ms */
function latency(ms) {
  return ms === undefined ? UNKNOWN : `${measured(ms)}\u00a0ms`;
}

/** @param {Member} member */
function hasProblem(member) {
  return member.contact === "unreachable" || Boolean(member.report?.not_ready.length);
}

/** @param {Cluster} cluster */
function summary({ cluster_name, leader_id, members }) {
  const title = cluster_name ? `Cluster ${cluster_name}` : "Cluster";
  if (members.some((member) => member.report?.fork)) {
    return heading(title, badge("bad", "Forked"), "The cluster accepts no orders or payments.");
  }
  if (leader_id === 0) {
    const effect = "No reachable node is in contact with a leader, so they accept no orders or payments.";
    return heading(title, badge("bad", "No leader"), effect);
  }
  if (members.some((member) => member.report?.refuses_new_orders)) {
    const effect = "New orders are rejected. Existing orders can still be paid, stamped and refunded.";
    return heading(title, badge("bad", "Disks are nearly full"), effect);
  }
  const troubled = members.filter(hasProblem).length;
  if (troubled === 0) return heading(title, badge("good", "All nodes up"), "");
  const effect = `The cluster has a leader, but ${counted(troubled, "node")} cannot serve clients.`;
  return heading(title, badge("warn", "Needs attention"), effect);
}

/** @param {Cluster} cluster */
function backup({ backup: { interval_ms, taken_at_ms }, sampled_at_ms }) {
  const title = "Last backup";
  if (taken_at_ms === 0) {
    return interval_ms === 0
      ? figure(title, "Not scheduled", "Set backup.target to schedule backups")
      : figure(title, "None known", "No reachable node has seen one", "warn");
  }
  const age = sampled_at_ms - taken_at_ms;
  const isOverdue = age > 2 * interval_ms;
  const detail = `${isOverdue ? "Overdue: " : ""}${dateTime(taken_at_ms)}`;
  const ago = age < 60_000 ? "Just now" : `${duration(age)} ago`;
  return figure(title, ago, detail, isOverdue ? "warn" : undefined);
}

/** @param {Cluster} cluster */
function stats(cluster) {
  const { members, leader_id, orders_per_second: rate, p99_ms, window_ms } = cluster;
  const up = members.filter((member) => member.contact !== "unreachable").length;
  const leader = leader_id ? `Node ${leader_id} is the leader` : "There is no leader";
  const span = `the last ${counted(Math.round(window_ms / 1000), "second")}`;
  /** @param {string} detail */
  const onceMeasured = (detail) => (window_ms === 0 ? "Measuring…" : detail);
  const calls = p99_ms === undefined ? `No calls in ${span}` : "99 of 100 calls were faster";
  const rateShown = rate === undefined ? UNKNOWN : measured(rate);
  return el(
    "div",
    { class: "stats" },
    figure("Nodes up", `${up} of ${members.length}`, leader, up < members.length ? "warn" : undefined),
    figure("Orders per second", rateShown, onceMeasured(`Over ${span}`)),
    figure("Response time, p99", latency(p99_ms), onceMeasured(calls)),
    backup(cluster),
  );
}

/** @param {Cluster} cluster */
function charts({ sampled_at_ms }) {
  /**
   * @param {string} title
   * @param {"orders_per_second" | "p99_ms"} field
   */
  const plot = (title, field) => {
    const samples = recent.map((past) => ({ atMs: past.sampled_at_ms, value: past[field] }));
    return panel(title, "", chart(title, samples, sampled_at_ms));
  };
  const plots = [plot("Order rate, per second", "orders_per_second"), plot("p99, in ms", "p99_ms")];
  return el("div", { class: "columns" }, ...plots);
}

/** @param {Member} member */
function status({ contact, problem, report }) {
  if (contact === "unreachable") return [badge("bad", "Unreachable"), note(problem)];
  if (!report) return [badge("info", "Older version"), note("It is up, but reports no details")];
  if (report.fork) return [badge("bad", "Forked"), note("It serves only stale reads")];
  if (report.repair) return repairStatus(report.repair);
  if (report.not_ready.length === 0) return [badge("good", "Ready")];
  return [badge("warn", "Not ready"), ...report.not_ready.map((reason) => note(reason))];
}

/** @param {Cluster} cluster */
function nodes({ members, sampled_at_ms }) {
  const titles = ["Node", "Status", "Role", ">Lag", ">Applied", ">p99", ">Uptime", ">Version"];
  const rows = members.map((member) => {
    const { node_id, client_address, voter, report, lag_entries, p99_ms } = member;
    const revision = report?.revision && report.revision !== "unknown" && `${report.revision}, `;
    const membership = voter ? "voter" : "learner";
    return [
      [el("strong", {}, `Node ${node_id}`), note(el("code", {}, client_address))],
      status(member),
      // A node that rebuilds its stores calls itself a learner, whatever its membership.
      label(report && !report.repair ? report.role : membership),
      lag_entries === undefined ? UNKNOWN : count(lag_entries),
      report ? count(report.applied_index) : UNKNOWN,
      latency(p99_ms),
      report ? duration(sampled_at_ms - report.started_at_ms) : UNKNOWN,
      report ? [report.version, note(revision, `feature level ${report.level}`)] : UNKNOWN,
    ];
  });
  const terms = "Lag is the number of log entries that a node has yet to receive from the leader.";
  return panel("Nodes", terms, table(titles, rows));
}

/** @param {Cluster} cluster */
export function clusterView(cluster) {
  const details = [stats(cluster), charts(cluster), nodes(cluster), recentRepairs(cluster)];
  return [historyNotice(cluster), summary(cluster), ...details];
}
