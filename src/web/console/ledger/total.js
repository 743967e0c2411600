// The number and the sum of a list's records, with whether they cover the whole list.

import { el, update } from "../../shared/dom.js";
import { Feed, withQuery } from "../feed.js";
import { rupiah } from "../format.js";
import { t } from "../text.js";
import { diagnostic, group } from "../widgets.js";
import { PAGE_SIZE, rowCount } from "./csv.js";

/** @import { ListedRecord, ListPage } from "../../shared/api.d.ts" */

/**
 * The totals above a list. Summing the whole list means reading every page, so that happens only on
 * request.
 */
export class Total {
  #text = el("span", {});
  #button = el("button", { type: "button" }, t("Count all"));
  #element = group("actions total", this.#text, this.#button);
  #amount;
  /** @type {Feed<ListPage> | undefined} */
  #feed;

  /**
   * @param {string} route
   * @param {Record<string, string>} filters
   * @param {(record: ListedRecord) => number} amount
   */
  constructor(route, filters, amount) {
    this.#amount = amount;
    this.#button.addEventListener("click", () => this.#countAll(route, filters));
  }

  /**
   * @param {ListPage} page
   * @param {boolean} isFirst
   */
  draw({ records, next_page_token }, isFirst) {
    if (this.#feed) return this.#element;
    const isWhole = isFirst && !next_page_token;
    const values = { rows: rowCount(records.length), amount: rupiah(this.#sum(records)) };
    this.#show(isWhole ? t("In all: {rows}, {amount}", values) : t("This page: {rows}, {amount}", values));
    this.#button.hidden = isWhole;
    return this.#element;
  }

  stop() {
    this.#feed?.stop();
  }

  /** @param {ListedRecord[]} records */
  #sum(records) {
    return records.reduce((sum, record) => sum + this.#amount(record), 0);
  }

  /** @param {string} text */
  #show(text) {
    const problem = this.#feed?.problem;
    const cause = problem?.detail ? diagnostic(problem.detail) : t("the node is not responding");
    update(this.#text, [
      el("strong", {}, text),
      problem && el("span", { class: "toned bad" }, " (", cause, ")"),
    ]);
  }

  /**
   * @param {string} route
   * @param {Record<string, string>} filters
   */
  #countAll(route, filters) {
    let rows = 0;
    let idr = 0;
    let isDone = false;
    /** @param {string} page_token */
    const path = (page_token) => withQuery(route, { ...filters, page_size: PAGE_SIZE, page_token });
    /** @param {ListPage} page */
    const next = ({ records, next_page_token }) => {
      rows += records.length;
      idr += this.#sum(records);
      isDone = !next_page_token;
      return isDone ? undefined : path(next_page_token);
    };
    const report = () => {
      const values = { rows: rowCount(rows), amount: rupiah(idr) };
      this.#show(isDone ? t("In all: {rows}, {amount}", values) : t("Counting: {rows} so far…", values));
    };
    this.#button.hidden = true;
    this.#feed = new Feed({ path: path(""), next }, report);
    report();
  }
}
