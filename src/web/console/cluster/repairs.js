// Parts of the cluster view for disk repairs, lost history and forks.

import { el } from "../../shared/dom.js";
import * as commands from "../commands.js";
import { count, dateTime } from "../format.js";
import { namer } from "../terms.js";
import { rich, t } from "../text.js";
import { badge, code, diagnostic, note, notice, panel, table, wide } from "../widgets.js";

/** @import { Cluster, Member, RepairStatus } from "../../shared/api.d.ts" */

const causeName = namer({
  torn_write: t("Torn write"),
  lost_writes: t("Lost writes"),
  old_copy: t("Old copy"),
  corruption: t("Corruption"),
  divergence: t("Divergence"),
  restart: t("Restart"),
});
const stateName = namer({ waiting: t("Waiting"), catching_up: t("Catching up") });

/**
 * The notice of a fork or of lost history. Neither ends without an operator.
 * @param {Cluster} cluster
 */
export function historyNotice({ members }) {
  const fork = members.find((member) => member.report?.fork)?.report?.fork;
  if (fork && !fork.other_node_id) {
    const advice = rich(
      "Node {node} found another history in the backup target. Keep every node's data and the target, and run {command} for the cause and the next step.",
      { node: `${fork.node_id}`, command: code(commands.STATUS) },
    );
    return notice("bad", t("The cluster has halted."), ...advice);
  }
  if (fork) {
    const nodes = { node: `${fork.node_id}`, other: `${fork.other_node_id}` };
    const advice = rich(
      "Nodes {node} and {other} have committed different entries by log index {index}, so serials may have been issued twice. Keep every node's data, and run {command} to list the orders of each history.",
      { ...nodes, index: count(fork.log_index), command: code(commands.COMPARE_HISTORIES) },
    );
    return notice("bad", t("The history has forked."), ...advice);
  }
  if (!members.some((member) => member.report?.repair?.history_lost)) return undefined;
  const advice = rich(
    "No remaining node has all writes that may have been acknowledged. Keep every node's data, and run {command}.",
    { command: code(commands.PLAN_RECOVERY) },
  );
  return notice("bad", t("History is lost."), ...advice);
}

/** @param {RepairStatus} repair */
function progress({ state, waits_for, history_lost }) {
  if (history_lost) return t("It cannot finish");
  if (waits_for.length === 0) return stateName(state);
  return t("Waiting for {nodes}", { nodes: waits_for.map((id) => `node ${id}`).join(", ") });
}

/** @param {RepairStatus} repair */
export function repairStatus(repair) {
  const why = note(causeName(repair.cause), repair.detail && ": ", diagnostic(repair.detail));
  const parts = [badge("warn", t("In repair")), note(progress(repair)), why];
  if (repair.waits_for.length === 0) return parts;
  const advice = rich("Run {command} for the next step.", { command: code(commands.STATUS) });
  return [...parts, note(...advice)];
}

/** @param {Member[]} members */
export function recentRepairs(members) {
  const all = members.flatMap(({ node_id, report }) =>
    (report?.repairs ?? []).map((repair) => ({ node_id, ...repair })),
  );
  if (all.length === 0) return undefined;
  all.sort((one, other) => other.started_at_ms - one.started_at_ms);
  const rows = all.map(({ node_id, number, cause, detail, started_at_ms, finished_at_ms }) => [
    [
      el("strong", { class: "unbroken" }, `Node ${node_id}`),
      note(t("Repair {number}", { number: `${number}` })),
    ],
    [causeName(cause), note(diagnostic(detail))],
    dateTime(started_at_ms),
    finished_at_ms === 0 ? t("Not yet") : dateTime(finished_at_ms),
  ]);
  const terms = t("A node repairs itself when its disk has lost or damaged data.");
  const titles = [wide("Node"), wide(t("Cause")), t("Started"), t("Finished")];
  return panel(t("Recent repairs"), terms, table(titles, rows));
}
