// The filters above a list or a report. They are kept in the URL, so that a link includes them.

import { el } from "../../shared/dom.js";
import { DAY_MS, dayOf, parseRupiah } from "../format.js";
import { t } from "../text.js";
import { address, go, group } from "../widgets.js";

/** @typedef {Record<string, string>} Filters */

/** @param {number} days Today is the last of them. */
export function lastDays(days) {
  return { first_day: dayOf(Date.now() - (days - 1) * DAY_MS), last_day: dayOf(Date.now()) };
}

/**
 * Returns the parameters that have these names.
 * @param {Record<string, string | undefined>} parameters
 * @param {string[]} names
 * @returns {Filters}
 */
export function pick(parameters, names) {
  return Object.fromEntries(names.map((name) => [name, parameters[name] ?? ""]));
}

/**
 * @param {string} title
 * @param {Element} control
 */
function field(title, control) {
  control.ariaLabel = title;
  return el("label", {}, el("span", { class: "note" }, title), control);
}

/**
 * @param {Filters} filters
 * @param {string} name
 * @param {string} title
 */
export function textField(filters, name, title) {
  const plain = { autocomplete: "off", autocapitalize: "none", spellcheck: "false" };
  return field(title, el("input", { name, value: filters[name] ?? "", placeholder: t("All"), ...plain }));
}

/**
 * @param {Filters} filters
 * @param {string} name
 * @param {string} title
 * @param {[string, string][]} choices Values and their labels.
 */
export function choiceField(filters, name, title, choices) {
  const chosen = filters[name] ?? "";
  const all = new Map([["", t("All")], ...choices]);
  // The URL may have a value that is not among the choices. Add it, so that the form shows the
  // filter in force.
  if (!all.has(chosen)) all.set(chosen, chosen);
  const options = [...all].map(([value, text]) =>
    el("option", { value, ...(value === chosen && { selected: "" }) }, text),
  );
  return field(title, el("select", { name }, ...options));
}

/** @param {Filters} filters */
export function amountField(filters) {
  const value = filters.amount_idr ?? "";
  const input = el("input", {
    name: "amount_idr",
    value,
    placeholder: t("All"),
    inputmode: "numeric",
    autocomplete: "off",
  });
  input.addEventListener("input", () => {
    const isValid = input.value.trim() === "" || parseRupiah(input.value);
    input.setCustomValidity(isValid ? "" : t("Enter whole rupiah, such as 30,000."));
  });
  return field(t("Amount"), input);
}

/**
 * The switch that unfolds the fields on a phone. It is a checkbox because checking one changes no
 * attribute. A refresh therefore sees an unchanged form, and leaves it unfolded.
 * @param {Filters} filters
 */
function unfolder(filters) {
  const set = Object.values(filters).filter(Boolean).length;
  const title = set > 0 ? `${t("Filters")} (${set})` : t("Filters");
  return el("label", { class: "unfold" }, el("input", { type: "checkbox" }), title);
}

/** @returns {[string, Filters][]} */
function recentPeriods() {
  return [
    [t("Today"), lastDays(1)],
    [t("7 days"), lastDays(7)],
    [t("30 days"), lastDays(30)],
    [t("All time"), { first_day: "", last_day: "" }],
  ];
}

/**
 * @param {string} view
 * @param {Filters} filters
 * @param {Element[]} fields Those besides the period.
 * @param {Filters} always Parameters that every address of the form has.
 * @param {[string, Filters][]} periods The shortcuts, each with its title.
 */
export function filterForm(view, filters, fields, always = {}, periods = recentPeriods()) {
  const shortcuts = periods.map(([title, period]) => {
    const isCurrent = period.first_day === filters.first_day && period.last_day === filters.last_day;
    const href = address(view, { ...filters, ...period, ...always });
    return el("a", { href, ...(isCurrent && { "aria-current": "true" }) }, title);
  });
  /** @param {string} name */
  const day = (name) =>
    el("input", { type: "date", name, value: filters[name] ?? "", min: "1970-01-01", max: "9999-12-31" });
  const [first, last] = [day("first_day"), day("last_day")];
  const form = el(
    "form",
    { class: "card filters", "aria-label": t("Filters") },
    group("periods", ...shortcuts, el("span", { class: "note" }, t("A day ends at midnight in Jakarta."))),
    unfolder(filters),
    field(t("From"), first),
    field(t("To"), last),
    ...fields,
    el("button", { type: "submit", class: "primary" }, t("Apply")),
  );
  form.addEventListener("input", () => {
    const isReversed = last.value !== "" && last.value < first.value;
    last.setCustomValidity(isReversed ? t("The last day must not be before the first.") : "");
  });
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const typed = [...new FormData(form)].map(([name, value]) => [name, `${value}`.trim()]);
    go(address(view, { ...filters, ...Object.fromEntries(typed), ...always }));
  });
  return form;
}
