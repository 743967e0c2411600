// Parts of the cluster view for disk repairs, lost history and forks.

import { el } from "../shared/dom.js";
import { dateTime } from "../shared/time.js";
import { count, label } from "./format.js";
import { badge, note, notice, panel, table } from "./widgets.js";

/** @import { Cluster, RepairStatus } from "../shared/api.d.ts" */

/**
 * The notice of a fork or of lost history. Neither ends without an operator.
 * @param {Cluster} cluster
 */
export function historyNotice({ members }) {
  const fork = members.find((member) => member.report?.fork)?.report?.fork;
  if (fork && !fork.other_node_id) {
    return notice(
      "bad",
      "The cluster has halted.",
      `Node ${fork.node_id} found another history in the backup target. Keep every node's data and the target, and run `,
      el("code", {}, "stampede status"),
      " for the cause and the next step.",
    );
  }
  if (fork) {
    return notice(
      "bad",
      "The history has forked.",
      `Nodes ${fork.node_id} and ${fork.other_node_id} have committed different entries by log index `,
      `${count(fork.log_index)}, so serials may have been issued twice. Keep every node's data, and run `,
      el("code", {}, "stampede recover compare"),
      " to list the orders of each history.",
    );
  }
  if (!members.some((member) => member.report?.repair?.history_lost)) return undefined;
  return notice(
    "bad",
    "History is lost.",
    "No node has all writes that may have been acknowledged. Keep every node's data: the way on is ",
    el("code", {}, "stampede recover"),
    ".",
  );
}

/** @param {RepairStatus} repair */
function progress({ state, waits_for, history_lost }) {
  if (history_lost) return "It cannot finish";
  if (waits_for.length === 0) return label(state);
  return `Waiting for ${waits_for.map((id) => `node ${id}`).join(", ")}`;
}

/** @param {RepairStatus} repair */
export function repairStatus(repair) {
  const why = [label(repair.cause), repair.detail].filter(Boolean).join(": ");
  return [badge("warn", "In repair"), note(progress(repair)), note(why)];
}

/** @param {Cluster} cluster */
export function recentRepairs({ members }) {
  const all = members.flatMap(({ node_id, report }) =>
    (report?.repairs ?? []).map((repair) => ({ node_id, ...repair })),
  );
  if (all.length === 0) return undefined;
  all.sort((one, other) => other.started_at_ms - one.started_at_ms);
  const rows = all.map(({ node_id, number, cause, detail, started_at_ms, finished_at_ms }) => [
    [el("strong", { class: "unbroken" }, `Node ${node_id}`), note(`Repair ${number}`)],
    [label(cause), note(detail)],
    dateTime(started_at_ms),
    finished_at_ms === 0 ? "Not yet" : dateTime(finished_at_ms),
  ]);
  const terms = "A node repairs itself when its disk has lost or damaged data.";
  return panel("Recent repairs", terms, table(["Node", "Cause", "Started", "Finished"], rows));
}
