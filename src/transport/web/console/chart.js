// Line chart of one figure over the last minutes.

import { el, svg } from "../shared/dom.js";
import { measured } from "./format.js";

export const SPAN_MS = 120_000;
/** Points that are further apart are not joined, because nothing was measured between them. */
const GAP_MS = 6_000;

/**
 * The smallest of 1, 2, 5, 10, 20 and so on that is at least `value`.
 * @param {number} value
 */
function ceiling(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}

/**
 * @param {string} title
 * @param {{atMs: number, value: number | undefined}[]} samples Oldest first.
 * @param {number} nowMs
 */
export function chart(title, samples, nowMs) {
  const points = samples.flatMap(({ atMs, value }) => (value === undefined ? [] : { atMs, value }));
  const top = ceiling(Math.max(0, ...points.map((point) => point.value)));
  const line = points.map(({ atMs, value }, index) => {
    const at = `${100 - (100 * (nowMs - atMs)) / SPAN_MS} ${100 - (100 * value) / top}`;
    const previous = points[index - 1];
    return previous && atMs - previous.atMs <= GAP_MS ? `L${at}` : `M${at}h0`;
  });
  /**
   * @param {string} name
   * @param {string[]} labels
   */
  const axis = (name, labels) =>
    el("div", { class: `axis note ${name}` }, ...labels.map((text) => el("span", {}, text)));
  return el(
    "div",
    { class: "chart" },
    axis("y", [top, top / 2, 0].map(measured)),
    svg(
      "svg",
      { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": title },
      svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }),
      svg("path", { d: line.join("") }),
    ),
    axis("x", ["2 minutes ago", "1 minute ago", "now"]),
  );
}
