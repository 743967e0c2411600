// Numbers, sizes and times in the reader's locale.

import * as time from "../shared/time.js";
import { counted, LANGUAGE, LOCALE, t } from "./text.js";

export const DAY_MS = 86_400_000;
export const UNKNOWN = "–";

const WHOLE = new Intl.NumberFormat(LOCALE, { maximumFractionDigits: 0 });
const DECIMAL = new Intl.NumberFormat(LOCALE, { maximumFractionDigits: 1 });
const COMPACT = new Intl.NumberFormat(LOCALE, { notation: "compact", maximumFractionDigits: 1 });
const DAY = new Intl.DateTimeFormat(LOCALE, { dateStyle: "medium", timeZone: "UTC" });
/** Western Indonesian Time is UTC+7 all year. */
const JAKARTA_OFFSET_MS = 7 * 3_600_000;

/** @param {number} number */
export function count(number) {
  return WHOLE.format(number);
}

/** @param {number} idr */
export function rupiah(idr) {
  const amount = `Rp${count(idr)}`;
  // JSON numbers above 2^53 have lost their last digits.
  return Number.isSafeInteger(idr) ? amount : t("about {amount}", { amount });
}

/**
 * Returns the digits of an amount in whole rupiah as people write it, such as `Rp 30.000,00`.
 * @param {string} text
 */
export function parseRupiah(text) {
  const number = text.trim().replace(/^(rp\.?|idr)\s*/i, "");
  const whole = number.replace(/[.,](00|-)$/, "");
  const isAmount = /^(0|[1-9]\d{0,12}|[1-9]\d{0,2}([.,\s]\d{3}){1,4})$/.test(whole);
  return isAmount ? whole.replace(/\D/g, "") : undefined;
}

/** @param {number} number */
export function stamps(number) {
  return counted(number, "1 stamp", "{count} stamps");
}

/**
 * A measurement, with one decimal while it is small.
 * @param {number} number
 */
export function measured(number) {
  return (number < 10 ? DECIMAL : WHOLE).format(number);
}

/** @param {number} number */
export function compact(number) {
  return COMPACT.format(number);
}

/** @param {number} size */
export function bytes(size) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(size, 1)) / 10));
  return `${measured(size / 1024 ** power)}\u00a0${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/**
 * Rounds down to one unit.
 * @param {number} ms
 */
export function duration(ms) {
  if (ms >= DAY_MS) return counted(Math.floor(ms / DAY_MS), "1 day", "{count} days");
  if (ms >= 3_600_000) return counted(Math.floor(ms / 3_600_000), "1 hour", "{count} hours");
  if (ms >= 60_000) return counted(Math.floor(ms / 60_000), "1 minute", "{count} minutes");
  return t("under a minute");
}

/** @param {number} ms */
export function ago(ms) {
  return ms < 60_000 ? t("Just now") : t("{duration} ago", { duration: duration(ms) });
}

/** @param {number} unixMs */
export function timeOfDay(unixMs) {
  const text = time.timeOfDay(unixMs);
  // Indonesian separates hours, minutes and seconds with full stops.
  return LANGUAGE === "id" ? text.replaceAll(":", ".") : text;
}

/** @param {number} unixMs */
export function dateTime(unixMs) {
  return `${time.date(unixMs, LANGUAGE)}, ${timeOfDay(unixMs)}`;
}

/**
 * The time in Jakarta, such as `2024-09-04 14:05:09`.
 * @param {number} unixMs
 */
export function inJakarta(unixMs) {
  return new Date(unixMs + JAKARTA_OFFSET_MS).toISOString().slice(0, 19).replace("T", " ");
}

/**
 * The day in Jakarta, as the API writes it.
 * @param {number} unixMs
 */
export function dayOf(unixMs) {
  return inJakarta(unixMs).slice(0, 10);
}

/** @param {string} day As the API writes it. */
export function dayName(day) {
  return DAY.format(Date.parse(day));
}
