// Parts that the cluster view and a node's page share. What a node has not reported is unknown.

import { el } from "../../shared/dom.js";
import { lineChart } from "../chart.js";
import { Feed } from "../feed.js";
import { ago, bytes, count, DAY_MS, dateTime, duration, measured, UNKNOWN } from "../format.js";
import { namer } from "../terms.js";
import { counted, t } from "../text.js";
import { address, badge, diagnostic, empty, group, meter, note, panel, table } from "../widgets.js";
import { repairStatus } from "./repairs.js";

/** @import { Child, Tone } from "../../shared/dom.js" */
/** @import { Certificate, Cluster, LoadSample, Member, NodeDetails, Nodes } from "../../shared/api.d.ts" */
/** @typedef {Member & {details?: NodeDetails}} Node */

const EVERY_MS = 2_000;
/** A disk with less than this share free counts as low, as in the alert StampedeDiskLow. */
const FREE_SHARE_MIN = 0.1;
/**
 * `stampede cert` backdates certificates by this time, which does not count towards their lifetime.
 */
const BACKDATED_MS = 3_600_000;

export const certificateName = namer({
  node: t("Node certificate"),
  ca: t("CA certificate"),
  webhook: t("Webhook certificate"),
});
const roleName = namer({
  uninitialized: t("Not initialised"),
  learner: "Learner",
  follower: "Follower",
  candidate: t("Candidate"),
  leader: "Leader",
  shutdown: t("Stopped"),
  voter: "Voter",
});
const checkName = namer({
  started: t("It is starting"),
  running: t("Consensus has stopped"),
  initialized: t("The cluster is not initialised"),
  voter: t("It is not a voter yet"),
  leader: t("It has no contact with a leader"),
  applied: t("It is behind"),
  ledger: t("Its ledger cannot be used"),
  disk: t("Its disk is nearly full"),
  serial_key: t("It lacks a serial key"),
  serving: t("It is drained or stopping"),
  fit: t("It is much slower than the other nodes"),
});

/**
 * @param {() => void} render
 * @returns {Feed<Nodes>}
 */
export function watchNodes(render) {
  return new Feed({ path: "nodes", everyMs: EVERY_MS }, render);
}

/**
 * The two responses may be a moment apart, so the details of a member that is gone are dropped.
 * @param {Cluster} cluster
 * @param {Nodes} nodes
 * @returns {Node[]}
 */
export function withDetails({ members }, { nodes }) {
  return members.map((member) => ({
    ...member,
    details: member.report && nodes.find(({ node_id }) => node_id === member.node_id),
  }));
}

export function unknown() {
  return badge("plain", t("Unknown"));
}

/** @param {number} id */
export function nodeLink(id) {
  return el("a", { href: address("node", { id: `${id}` }), class: "unbroken" }, `Node ${id}`);
}

/** @param {number | undefined} ms */
export function latency(ms) {
  return ms === undefined ? UNKNOWN : `${measured(ms)}\u00a0ms`;
}

/** @param {Node} node */
export function status({ contact, problem, report, details }) {
  if (contact === "unreachable") return [badge("bad", t("Unreachable")), note(diagnostic(problem))];
  if (!report) return [unknown(), note(t("It is up, but reports nothing"))];
  if (report.fork) return [badge("bad", t("Forked")), note(t("It serves only stale reads"))];
  if (report.repair) return repairStatus(report.repair);
  if (report.not_ready.length === 0) return [badge("good", t("Ready"))];
  const checks = (details?.failing_checks ?? []).map((name) => el("p", {}, checkName(name)));
  return [
    badge("warn", t("Not ready")),
    ...checks,
    ...report.not_ready.map((reason) => note(diagnostic(reason))),
  ];
}

/** @param {Node} node */
export function role({ report, voter }) {
  // A node that rebuilds its stores calls itself a learner, whatever its membership.
  const membership = voter ? "voter" : "learner";
  return roleName(report && !report.repair ? report.role : membership);
}

/**
 * An unreachable node's lag of 0 is shown as unknown. In an idle cluster even a dead node has no
 * lag, and it must not look healthy.
 * @param {Node} node
 */
export function lag({ contact, lag_entries }) {
  return lag_entries === undefined || (lag_entries === 0 && contact === "unreachable")
    ? UNKNOWN
    : count(lag_entries);
}

/** @param {Node} node */
export function version({ report }) {
  if (!report) return UNKNOWN;
  const revision = report.revision && report.revision !== "unknown" && `${report.revision}, `;
  return [report.version, note(revision, t("feature level {level}", { level: `${report.level}` }))];
}

/**
 * @param {Tone | undefined} tone
 * @param {string} text
 */
function toned(tone, text) {
  return el("span", { class: tone ? `toned ${tone}` : "" }, text);
}

/** @param {Node} node */
export function disk({ details }) {
  if (!details?.disk) return unknown();
  const { size_bytes, free_bytes, floor_bytes } = details.disk;
  const isLow = free_bytes < Math.max(floor_bytes, FREE_SHARE_MIN * size_bytes);
  const text = t("{free} free of {size}", { free: bytes(free_bytes), size: bytes(size_bytes) });
  return [toned(isLow ? "bad" : undefined, text), meter(size_bytes - free_bytes, size_bytes)];
}

/** @param {Node} node */
export function shed({ details }) {
  if (!details) return unknown();
  const isRecent = details.load.some((sample) => sample.shed_per_second > 0);
  const total = count(details.shed.reduce((sum, { calls }) => sum + calls, 0));
  return [toned(isRecent ? "warn" : undefined, total), isRecent && note(t("Some in the last 10 minutes"))];
}

/**
 * The alert StampedeCertificateExpiresSoon has the same margin.
 * @param {Certificate} certificate
 * @param {number} nowMs
 */
export function expiresSoon({ valid_from_ms, expires_at_ms }, nowMs) {
  const margin = Math.min(Math.max((expires_at_ms - valid_from_ms - BACKDATED_MS) / 4, 300_000), 30 * DAY_MS);
  return expires_at_ms - nowMs < margin;
}

/**
 * @param {Certificate} certificate
 * @param {number} nowMs
 */
export function expiry(certificate, nowMs) {
  const left = certificate.expires_at_ms - nowMs;
  if (left <= 0) return toned("bad", t("Expired"));
  return toned(
    expiresSoon(certificate, nowMs) ? "bad" : undefined,
    t("{duration} left", { duration: duration(left) }),
  );
}

/**
 * @param {number} atMs
 * @param {number} nowMs
 * @param {boolean} isLate
 */
function since(atMs, nowMs, isLate) {
  if (atMs === 0) return toned("warn", t("None known"));
  return [toned(isLate ? "warn" : undefined, ago(nowMs - atMs)), note(dateTime(atMs))];
}

/**
 * The backups panel. Only the leader checks the backup target, so the details come from its report.
 * @param {Cluster} cluster
 * @param {Node[]} nodes
 */
export function backups({ leader_id, backup, sampled_at_ms: nowMs }, nodes) {
  const title = t("Backups");
  const known = nodes.find((node) => node.node_id === leader_id)?.details?.backup;
  if (known && backup.interval_ms === 0) {
    return panel(title, "", empty(t("Set backup.target to schedule backups")));
  }
  /** @type {Child | Child[]} */
  let lag =
    known?.archive_interval_ms === 0 ? t("Archiving is off") : known && toned("warn", t("None known"));
  if (known?.archive_interval_ms && known.archived_at_ms) {
    const ms = Math.max(nowMs - known.archived_at_ms, 0);
    const text = ms < 120_000 ? counted(Math.round(ms / 1000), "1 second", "{count} seconds") : duration(ms);
    const isLate = ms > Math.max(3 * known.archive_interval_ms, 60_000);
    lag = [toned(isLate ? "warn" : undefined, text), note(t("A restore would lose the writes of this time"))];
  }
  const isOverdue = nowMs - backup.taken_at_ms > 2 * backup.interval_ms;
  const rows = [
    [t("Last backup"), backup.taken_at_ms || known ? since(backup.taken_at_ms, nowMs, isOverdue) : unknown()],
    [t("Last verified"), known ? since(known.verified_at_ms, nowMs, false) : unknown()],
    [t("Archive lag"), lag ?? unknown()],
  ];
  const terms = t("The leader verifies that the target has every file that a restore needs.");
  return panel(title, terms, table([t("Check"), t("State")], rows));
}

/**
 * @param {Node[]} nodes
 * @param {number} nowMs
 */
export function charts(nodes, nowMs) {
  /**
   * @param {string} title
   * @param {Exclude<keyof LoadSample, "at_ms">} field
   * @param {Node[]} shown
   */
  const plot = (title, field, shown) => {
    const lines = shown.map(({ node_id, details }, colour) => ({
      name: shown.length > 1 ? `Node ${node_id}` : "",
      colour,
      samples: (details?.load ?? []).map((sample) => ({ atMs: sample.at_ms, value: sample[field] })),
    }));
    return panel(title, "", lineChart(title, lines, nowMs));
  };
  // Every node measures the orders of the whole cluster, so the longest history is enough.
  /** @param {Node} node */
  const measures = ({ details }) =>
    details?.load.filter((it) => it.orders_per_second !== undefined).length ?? 0;
  const longest = [...nodes].sort((one, other) => measures(other) - measures(one)).slice(0, 1);
  return group(
    "columns narrow",
    plot(t("Order rate, per second"), "orders_per_second", longest),
    plot(t("p99, in ms"), "p99_ms", nodes),
    plot(t("Shed calls, per second"), "shed_per_second", nodes),
  );
}
