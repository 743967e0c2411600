// Charts: lines over the last minutes, and bars for days.

import { el, svg } from "../shared/dom.js";
import { ago, compact, measured } from "./format.js";
import { t } from "./text.js";

/** The time span of a line chart, which equals the history that a node keeps. */
const SPAN_MS = 600_000;
/** Points that are further apart are not joined, because nothing was measured between them. */
const GAP_MS = 9_000;
/** The number of line colours in console.css. */
const COLOURS = 5;
/**
 * The widest bar, in percent of the chart's width, so that a single day does not fill the chart.
 */
const BAR_WIDTH_MAX = 8;

/**
 * The smallest of 1, 2, 5, 10, 20 and so on that is at least `value`.
 * @param {number} value
 */
function axisTop(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}

/**
 * @param {string} title
 * @param {{x: string[], y: string[]}} labels
 * @param {Element[]} shapes In a square of 100 by 100.
 */
function frame(title, labels, shapes) {
  /** @param {"x" | "y"} name */
  const axis = (name) =>
    el("div", { class: `axis note ${name}` }, ...labels[name].map((text) => el("span", {}, text)));
  const plot = svg(
    "svg",
    { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": title },
    svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }),
    ...shapes,
  );
  return el("div", { class: "chart" }, axis("y"), plot, axis("x"));
}

/**
 * @typedef {object} Line
 * @property {string} name In the legend, unless it is empty.
 * @property {number} colour
 * @property {{atMs: number, value: number | undefined}[]} samples Oldest first.
 */

/**
 * @param {string} title
 * @param {Line[]} lines
 * @param {number} nowMs
 */
export function lineChart(title, lines, nowMs) {
  /** @param {Line} line */
  const pointsOf = ({ samples }) =>
    samples.flatMap(({ atMs, value }) =>
      value === undefined || nowMs - atMs > SPAN_MS ? [] : { atMs, value },
    );
  const top = axisTop(Math.max(0, ...lines.flatMap(pointsOf).map((point) => point.value)));
  const paths = lines.map((line) => {
    const steps = pointsOf(line).map(({ atMs, value }, index, points) => {
      const at = `${100 - (100 * Math.max(nowMs - atMs, 0)) / SPAN_MS} ${100 - (100 * value) / top}`;
      const previous = points[index - 1];
      return previous && atMs - previous.atMs <= GAP_MS ? `L${at}` : `M${at}h0`;
    });
    return svg("path", { class: `colour-${line.colour % COLOURS}`, d: steps.join("") });
  });
  const chart = frame(title, { x: [ago(SPAN_MS), t("now")], y: [top, top / 2, 0].map(measured) }, paths);
  const keys = lines.map(
    ({ name, colour }) => name && el("span", { class: `colour-${colour % COLOURS}` }, name),
  );
  chart.append(el("div", { class: "legend note" }, ...keys));
  return chart;
}

/**
 * @param {string} title
 * @param {{name: string, value: number, hint: string}[]} bars From left to right.
 */
export function barChart(title, bars) {
  const top = axisTop(Math.max(0, ...bars.map((bar) => bar.value)));
  const slot = 100 / bars.length;
  const width = Math.min(0.75 * slot, BAR_WIDTH_MAX);
  const shapes = bars.map(({ value, hint }, index) => {
    const height = (100 * value) / top;
    const box = { x: `${(index + 0.5) * slot - width / 2}`, y: `${100 - height}` };
    return svg("rect", { ...box, width: `${width}`, height: `${height}` }, svg("title", {}, hint));
  });
  const ends = new Set([bars[0]?.name ?? "", bars.at(-1)?.name ?? ""]);
  return frame(title, { x: [...ends], y: [top, top / 2, 0].map(compact) }, shapes);
}
