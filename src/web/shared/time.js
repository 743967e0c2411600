// Times in the reader's zone, with its name.

/** Only the Indonesian locale knows the names WIB, WITA and WIT. */
const ZONE = new Intl.DateTimeFormat("id-ID", { timeZoneName: "short" });
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DAYS = {
  en: new Intl.DateTimeFormat("en-GB", { dateStyle: "medium" }),
  id: new Intl.DateTimeFormat("id-ID", { dateStyle: "medium" }),
};

/**
 * For example `14:05:09 WIB`.
 * @param {number} unixMs
 */
export function timeOfDay(unixMs) {
  const zone = ZONE.formatToParts(unixMs).find((part) => part.type === "timeZoneName");
  return `${CLOCK.format(unixMs)}\u00a0${zone?.value ?? ""}`;
}

/**
 * For example `4 Sep 2024`.
 * @param {number} unixMs
 * @param {keyof typeof DAYS} language
 */
export function date(unixMs, language) {
  return DAYS[language].format(unixMs);
}

/**
 * For example `4 Sep 2024, 14:05:09 WIB`.
 * @param {number} unixMs
 * @param {keyof typeof DAYS} language
 */
export function dateTime(unixMs, language = "en") {
  return `${date(unixMs, language)}, ${timeOfDay(unixMs)}`;
}
