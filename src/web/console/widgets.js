// Building blocks of the views.

import { el, svg } from "../shared/dom.js";
import { withQuery } from "./feed.js";
import { label } from "./terms.js";

/** @import { States } from "./terms.js" */
/** @import { Child, Tone } from "../shared/dom.js" */
/** @import { PaymentName } from "../shared/api.d.ts" */

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return el("span", { class: `badge ${tone}` }, text);
}

/**
 * @param {States} states
 * @param {string} state
 */
export function stateBadge(states, state) {
  return badge(...(states[state] ?? ["plain", label(state)]));
}

/** @param {Child[]} children */
export function note(...children) {
  return el("p", { class: "note" }, ...children);
}

/**
 * @param {Tone} tone
 * @param {string} title
 * @param {Child[]} children
 */
export function notice(tone, title, ...children) {
  return el("p", { class: `notice ${tone}` }, el("strong", {}, title), " ", ...children);
}

/**
 * @param {string} title
 * @param {Child} status
 * @param {string} subtitle
 */
export function heading(title, status, subtitle) {
  const below = subtitle && el("p", { class: "muted" }, subtitle);
  return el("div", { class: "heading" }, el("h1", {}, title), status, below);
}

/**
 * @param {string} title
 * @param {string} subtitle
 * @param {Child[]} children
 */
export function panel(title, subtitle, ...children) {
  const top = [el("h2", {}, title), subtitle && note(subtitle)];
  return el("section", { class: "card panel", "aria-label": title }, ...top, ...children);
}

/**
 * One headline number.
 * @param {string} title
 * @param {string} value
 * @param {string} detail
 * @param {Tone} [tone]
 */
export function figure(title, value, detail, tone) {
  return el(
    "section",
    { class: "card figure", "aria-label": title },
    el("p", { class: "muted" }, title),
    el("p", { class: tone ? `value toned ${tone}` : "value" }, value),
    note(detail),
  );
}

/** @param {string} text Stands in a panel that has nothing to list. */
export function empty(text) {
  return el("p", { class: "muted empty" }, text);
}

/**
 * @typedef {object} Column
 * @property {string} title
 * @property {"number" | "wide"} kind A number is aligned to the right, and a wide cell has its own
 *   line on a phone.
 */

/**
 * @param {string} title
 * @returns {Column}
 */
export function numeric(title) {
  return { title, kind: "number" };
}

/**
 * @param {string} title
 * @returns {Column}
 */
export function wide(title) {
  return { title, kind: "wide" };
}

/**
 * On a phone, each row becomes a block if the table has many columns or a wide column.
 * @param {(string | Column)[]} titles
 * @param {(Child | Child[])[][]} rows
 * @param {string} whenEmpty
 */
export function table(titles, rows, whenEmpty = "") {
  if (rows.length === 0) return empty(whenEmpty);
  const columns = titles.map((it) => (typeof it === "string" ? { title: it, kind: "" } : it));
  const head = columns.map(({ title, kind }) => el("th", { class: kind }, title));
  const body = rows.map((cells) => {
    const shown = columns.map(({ title, kind }, index) =>
      el("td", { class: kind, "data-title": title }, ...[cells[index]].flat()),
    );
    return el("tr", {}, ...shown);
  });
  const isStacked = columns.length > 4 || columns.some(({ kind }) => kind === "wide");
  const parts = [el("thead", {}, el("tr", {}, ...head)), el("tbody", {}, ...body)];
  return el("div", { class: "scroll" }, el("table", { class: isStacked ? "stacked" : "" }, ...parts));
}

/** @param {[string, Child | Child[]][]} rows Terms and their values. */
export function facts(rows) {
  const items = rows.map(([term, value]) =>
    el("div", {}, el("dt", { class: "muted" }, term), el("dd", {}, ...[value].flat())),
  );
  return el("dl", { class: "card facts" }, ...items);
}

/**
 * @param {string} name The class that lays them out.
 * @param {Child[]} children
 */
export function group(name, ...children) {
  return el("div", { class: name }, ...children);
}

/** @param {string} text */
export function code(text) {
  return el("code", {}, text);
}

/**
 * An advised action, with its line from commands.js. One click selects the whole line.
 * @param {string} advice
 * @param {string} command
 */
export function step(advice, command) {
  return el("span", { class: "step" }, el("span", { class: "note" }, advice), " ", code(command));
}

/**
 * A diagnostic that a node wrote, which is in English.
 * @param {string} text
 */
export function diagnostic(text) {
  return el("span", { lang: "en" }, text);
}

/**
 * A bar that illustrates the number beside it, and so is hidden from screen readers.
 * @param {number} part
 * @param {number} whole
 */
export function meter(part, whole) {
  const width = `${whole > 0 ? ((100 * part) / whole).toFixed(1) : 0}%`;
  const bar = svg("rect", { width, height: "100%" });
  return svg("svg", { class: "meter", "aria-hidden": "true" }, bar);
}

/**
 * @param {string} view
 * @param {Record<string, string>} parameters
 */
export function address(view, parameters) {
  return withQuery(`#${view}`, parameters);
}

/**
 * An id that leads to its history.
 * @param {string} query
 * @param {string} text
 */
export function link(query, text = query) {
  return el("a", { href: address("search", { query }) }, code(text));
}

/** @param {PaymentName} name */
export function paymentText({ gateway, payment_id }) {
  return `${gateway}/${payment_id}`;
}

/** @param {PaymentName} name */
export function paymentLink(name) {
  return link(paymentText(name));
}

/** @param {string} id */
export function accountLink(id) {
  return el("a", { href: address("account", { id }) }, id);
}

/**
 * Opens an address. If it is the current one, its view reads its data again.
 * @param {string} hash
 */
export function go(hash) {
  if (location.hash === hash) dispatchEvent(new HashChangeEvent("hashchange"));
  else location.hash = hash;
}
