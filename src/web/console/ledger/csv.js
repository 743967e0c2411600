// Export of a whole list as CSV. The file is offered only once every page has been read.

import { el } from "../../shared/dom.js";
import { call, isRefusal, pause, RETRY_MS, withQuery } from "../feed.js";
import { counted, LANGUAGE, rich, t } from "../text.js";
import { diagnostic, group } from "../widgets.js";

/** @import { Problem } from "../feed.js" */
/**
 * The name of each column, and its value in a row.
 * @template R
 * @typedef {Record<string, (row: R) => string | number | undefined>} Columns
 */

/** Where the comma is the decimal mark, spreadsheets expect semicolons. */
const SEPARATOR = LANGUAGE === "id" ? ";" : ",";
/** The largest page size that a node allows. */
export const PAGE_SIZE = "1000";
/** Consecutive failures after which an export gives up. The retries outlast an election. */
const FAILURES_MAX = 5;
/** The most rows that fit below the header in a sheet of Excel or LibreOffice. */
const SHEET_ROWS_MAX = 1_048_575;
const MONTH = "(jan|feb|mar|apr|may|mei|jun|jul|aug|agu|sep|oct|okt|nov|dec|des)[a-z]*";
/** What a spreadsheet would take for a formula, a number, a date or a truth value. */
const NOT_TEXT = [
  /^\s*[=+\-@"']/,
  /^[\d.,/-]+(e-?\d+)?$/i,
  new RegExp(`^(\\d+[./-]?${MONTH}[\\d./-]*|${MONTH}[\\d./-]+)$`, "i"),
  /^(true|false)$/i,
];
/** The name of a column of days, times or truth values, which a spreadsheet should read as such. */
const PLAIN = /(^|_)day$|_wib$|^ended$/;

/**
 * Marks text with an apostrophe, as a spreadsheet itself does, if it would be read as something else.
 * @param {string | number | undefined} value
 * @param {boolean} isPlain
 */
function cell(value = "", isPlain = false) {
  if (typeof value === "number" || isPlain) return `${value}`;
  const text = NOT_TEXT.some((pattern) => pattern.test(value)) ? `'${value}` : value;
  return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/**
 * @template R
 * @param {Columns<R>} columns
 * @param {R[]} rows
 */
export function lines(columns, rows) {
  const all = Object.entries(columns).map(([name, value]) => ({ value, isPlain: PLAIN.test(name) }));
  const cells = rows.map((row) => all.map((it) => cell(it.value(row), it.isPlain)));
  return cells.map((row) => `${row.join(SEPARATOR)}\r\n`).join("");
}

/**
 * @param {string} name
 * @param {object} columns
 * @param {BlobPart[]} parts
 */
export function download(name, columns, parts) {
  const header = `${Object.keys(columns).join(SEPARATOR)}\r\n`;
  const href = URL.createObjectURL(new Blob([header, ...parts], { type: "text/csv" }));
  el("a", { href, download: `${name}.csv` }).click();
  // Revoke the URL only later, because the browser may still be reading the file.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * The button that exports a list, with its progress.
 * @template R
 */
export class Export {
  #status = el("span", { class: "note", "aria-live": "polite" });
  #button = el("button", { type: "button" }, t("Export CSV"));
  element = group("actions", this.#status, this.#button);
  /** Increases at every stop, so that a running export can detect that it was stopped. */
  #run = 0;
  #isRunning = false;

  /**
   * @param {string} route
   * @param {Record<string, string>} filters
   * @param {Columns<R>} columns
   */
  constructor(route, filters, columns) {
    this.#button.addEventListener("click", () => {
      if (this.#isRunning) this.stop(t("The export was cancelled."));
      else this.#read(route, filters, columns);
    });
  }

  /** @param {(Node | string | null | undefined | false)[]} message */
  stop(...message) {
    this.#run += 1;
    this.#isRunning = false;
    this.#button.textContent = t("Export CSV");
    this.#status.replaceChildren(el("span", {}, ...message));
  }

  /**
   * @param {string} route
   * @param {Record<string, string>} filters
   * @param {Columns<R>} columns
   */
  async #read(route, filters, columns) {
    const run = this.#run;
    this.#isRunning = true;
    this.#button.textContent = t("Cancel");
    /** @type {Blob[]} */
    const parts = [];
    let page_token = "";
    let rows = 0;
    let failures = 0;
    for (;;) {
      this.#status.textContent = t("Exporting: {rows} so far…", { rows: rowCount(rows) });
      const result = await call(withQuery(route, { ...filters, page_size: PAGE_SIZE, page_token }));
      if (run !== this.#run) return;
      failures = result.problem ? failures + 1 : 0;
      if (result.problem) {
        if (isRefusal(result.problem) || failures === FAILURES_MAX) return this.stop(failure(result.problem));
        await pause(RETRY_MS);
        if (run !== this.#run) return;
        continue;
      }
      const page = /** @type {{records: R[], next_page_token: string}} */ (result.data);
      parts.push(new Blob([lines(columns, page.records)]));
      page_token = page.next_page_token;
      rows += page.records.length;
      if (!page_token) break;
    }
    const period = [filters.first_day, filters.first_minute, filters.last_day, filters.last_minute];
    const name = [route, ...period].filter(Boolean).join("_");
    download(name.replaceAll(":", ""), columns, parts);
    const isTooLong = rows > SHEET_ROWS_MAX;
    const advice = isTooLong && t("A spreadsheet cannot open so many: export a shorter period for one.");
    this.stop(t("Exported {rows}.", { rows: rowCount(rows) }), " ", advice);
  }
}

/** @param {number} rows */
export function rowCount(rows) {
  return counted(rows, "1 row", "{count} rows");
}

/** @param {Problem} problem */
function failure({ detail }) {
  const cause = detail ? diagnostic(detail) : t("the node is not responding");
  const text = rich("The export failed, so no file was saved: {cause}.", { cause });
  return el("span", { class: "toned bad", role: "alert" }, ...text);
}
