// Building blocks of the views.

import { el, svg } from "../shared/dom.js";

/** @import { Child, Tone } from "../shared/dom.js" */
/** @import { PaymentName } from "../shared/api.d.ts" */

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return el("span", { class: `badge ${tone}` }, text);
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
 * @param {string[]} titles A leading `>` aligns the column to the right.
 * @param {(Child | Child[])[][]} rows
 * @param {string} whenEmpty
 */
export function table(titles, rows, whenEmpty = "") {
  if (rows.length === 0) return empty(whenEmpty);
  /** @param {number} column */
  const align = (column) => ({ class: titles[column]?.startsWith(">") ? "number" : "" });
  const head = titles.map((title, column) => el("th", align(column), title.replace(/^>/, "")));
  const body = rows.map((cells) =>
    el("tr", {}, ...cells.map((cell, column) => el("td", align(column), ...[cell].flat()))),
  );
  const parts = [el("thead", {}, el("tr", {}, ...head)), el("tbody", {}, ...body)];
  return el("div", { class: "scroll" }, el("table", {}, ...parts));
}

/**
 * A bar beside a number that says the same.
 * @param {number} part
 * @param {number} whole
 */
export function meter(part, whole) {
  const width = `${whole > 0 ? ((100 * part) / whole).toFixed(1) : 0}%`;
  const bar = svg("rect", { width, height: "100%" });
  return svg("svg", { class: "meter", "aria-hidden": "true" }, bar);
}

/** @param {string} query */
export function searchAddress(query) {
  return `#search?${new URLSearchParams({ query })}`;
}

/**
 * An id that leads to its history.
 * @param {string} query
 */
export function link(query) {
  return el("a", { href: searchAddress(query) }, el("code", {}, query));
}

/** @param {PaymentName} name */
export function paymentLink(name) {
  return link(`${name.gateway}/${name.payment_id}`);
}
