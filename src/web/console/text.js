// Translation. Each text is written in English where it is used, and is its own key in the
// Indonesian catalogue, so the type check fails for a text that has no translation.

import { INDONESIAN } from "./indonesian.js";

/** @import { Child } from "../shared/dom.js" */
/** @typedef {keyof typeof INDONESIAN} Text */

const LANGUAGE_ITEM = "stampede-language";

const preferred = [localStorage.getItem(LANGUAGE_ITEM) ?? "", ...navigator.languages];
/** The language changes only with a reload, so a module may translate its constants once. */
export const LANGUAGE = preferred.find((tag) => /^(id|en)\b/.test(tag))?.startsWith("id") ? "id" : "en";
export const LOCALE = LANGUAGE === "id" ? "id-ID" : "en-GB";

export function switchLanguage() {
  localStorage.setItem(LANGUAGE_ITEM, LANGUAGE === "id" ? "en" : "id");
  location.reload();
}

/**
 * Translates a text, and puts a value, which may be an element, in place of each `{name}`.
 * @param {Text} text
 * @param {Record<string, Child>} values
 * @returns {Child[]}
 */
export function rich(text, values) {
  const parts = (LANGUAGE === "id" ? INDONESIAN[text] : text).split(/\{(\w+)\}/);
  return parts.map((part, index) => (index % 2 === 1 ? values[part] : part));
}

/**
 * @param {Text} text
 * @param {Record<string, string>} values
 */
export function t(text, values = {}) {
  return rich(text, values).join("");
}

/**
 * A number with its noun. Indonesian has one form for all numbers.
 * @param {number} number
 * @param {string} one The English for 1.
 * @param {Text} other
 */
export function counted(number, one, other) {
  return number === 1 && LANGUAGE === "en" ? one : t(other, { count: number.toLocaleString(LOCALE) });
}
