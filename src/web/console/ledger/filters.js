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
 * The inputs of one end of the period.
 * @param {Filters} filters
 * @param {"first" | "last"} end
 */
function periodEnd(filters, end) {
  /** @param {string} name */
  const named = (name) => ({ name, value: filters[name] ?? "" });
  return {
    day: el("input", { type: "date", ...named(`${end}_day`), min: "1970-01-01", max: "9999-12-31" }),
    minute: el("input", { type: "time", ...named(`${end}_minute`) }),
  };
}

/**
 * @param {ReturnType<typeof periodEnd>} first
 * @param {ReturnType<typeof periodEnd>} last
 */
function validatePeriod(first, last) {
  for (const { day, minute } of [first, last]) {
    const lacksDay = minute.value !== "" && day.value === "";
    day.setCustomValidity(lacksDay ? t("Choose the day of this time.") : "");
  }

  if (last.day.value !== "" && last.day.value < first.day.value) {
    last.day.setCustomValidity(t("The last day must not be before the first."));
  }

  const isOneDay = first.day.value === last.day.value;
  const isReversed = isOneDay && last.minute.value !== "" && last.minute.value < first.minute.value;
  last.minute.setCustomValidity(isReversed ? t("The last time must not be before the first.") : "");
}

/**
 * @param {string} view
 * @param {Filters} filters The form has fields for minutes if these have `first_minute`.
 * @param {Element[]} fields Those besides the period.
 * @param {Filters} always Parameters that every address of the form has.
 * @param {[string, Filters][]} periods The shortcuts, each with its title.
 */
export function filterForm(view, filters, fields, always = {}, periods = recentPeriods()) {
  const isWholeDays = !filters.first_minute && !filters.last_minute;
  const shortcuts = periods.map(([title, period]) => {
    const hasSameDays = period.first_day === filters.first_day && period.last_day === filters.last_day;
    const href = address(view, { ...filters, first_minute: "", last_minute: "", ...period, ...always });
    return el("a", { href, ...(hasSameDays && isWholeDays && { "aria-current": "true" }) }, title);
  });

  const first = periodEnd(filters, "first");
  const last = periodEnd(filters, "last");
  const takesMinutes = "first_minute" in filters;
  const form = el(
    "form",
    { class: "card filters", "aria-label": t("Filters") },
    group("periods", ...shortcuts, el("span", { class: "note" }, t("A day ends at midnight in Jakarta."))),
    unfolder(filters),
    field(t("From"), first.day),
    takesMinutes && field(t("From time (WIB)"), first.minute),
    field(t("To"), last.day),
    takesMinutes && field(t("To time (WIB)"), last.minute),
    ...fields,
    el("button", { type: "submit", class: "primary" }, t("Apply")),
  );

  form.addEventListener("input", () => validatePeriod(first, last));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const typed = [...new FormData(form)].map(([name, value]) => [name, `${value}`.trim()]);
    go(address(view, { ...filters, ...Object.fromEntries(typed), ...always }));
  });
  return form;
}
