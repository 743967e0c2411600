// The page of one account: its balance, its orders and its used stamps.

import { el } from "../../shared/dom.js";
import { Feed, withQuery } from "../feed.js";
import { count, dateTime, UNKNOWN } from "../format.js";
import { portalName } from "../terms.js";
import { t } from "../text.js";
import { address, code, figure, group, heading, link, note, notice, panel, table, wide } from "../widgets.js";
import { Export } from "./csv.js";
import { pageFeed, pageOf, pager } from "./lists.js";
import { KINDS } from "./records.js";

/** @import { Account, UsedStamp, UsedStamps } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */

const ROWS = 20;

/** @param {Account} account */
function stats({ portal, unused, series, unpaid_stamps: unpaid, unpaid_stamps_max: max }) {
  const bySeries = series.map((it) => `${it.series_code}: ${count(it.unused)}`).join(", ");
  const limit = max === undefined ? t("No limit") : t("The limit is {limit}", { limit: count(max) });
  const isFull = unpaid !== undefined && max !== undefined && unpaid >= max;
  return group(
    "stats",
    figure(t("Unused stamps"), count(unused), bySeries || t("None left to use")),
    figure(
      t("Unpaid stamps"),
      unpaid === undefined ? UNKNOWN : count(unpaid),
      limit,
      isFull ? "warn" : undefined,
    ),
    figure(t("Portal"), portalName(portal), t("Of the newest order")),
  );
}

/** @param {UsedStamp[]} used */
function stampTable(used) {
  // A clerk gets no digests, and an auditor no codes.
  const hasDocuments = used.some((stamp) => stamp.document_sha256);
  const rows = used.map((stamp) => [
    [stamp.code && link(stamp.code), note(`${stamp.series_code} ${stamp.number}`)],
    dateTime(stamp.stamped_at_ms),
    link(stamp.order_id),
    [stamp.document_ref, note(code(stamp.document_sha256))],
  ]);
  const titles = [wide(t("Stamp")), wide(t("Used on")), wide(t("Order"))];
  return table(hasDocuments ? [...titles, wide(t("Document"))] : titles, rows, t("No stamp has been used."));
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function accountView({ parameters, render }) {
  const { id = "", orders: ordersToken = "", stamps: stampsToken = "" } = parameters;
  const account_id = id.trim();
  /** @type {Feed<Account>} */
  const account = new Feed({ path: withQuery("account", { account_id }) }, render);
  const orders = pageFeed("orders", { account_id, page_token: ordersToken }, ROWS, render);
  /** @param {string} page_token */
  const stampsPath = (page_token) => withQuery("stamps", { account_id, page_size: `${ROWS}`, page_token });
  /** @param {UsedStamps} page A page is empty if it has read only orders without used stamps. */
  const next = (page) =>
    page.stamps.length === 0 && page.next_page_token ? stampsPath(page.next_page_token) : undefined;
  const used = new Feed({ path: stampsPath(stampsToken), next }, render);
  const exporter = new Export("orders", { account_id }, KINDS.orders.csv);
  const title = group("titled", heading(t("Account {id}", { id: account_id }), null, ""), exporter.element);

  /** @type {<T>(cells: T[]) => T[]} */
  const withoutAccount = (cells) => cells.filter((_, index) => KINDS.orders.titles[index] !== t("Account"));
  /** @type {Parameters<typeof pageOf>[0]} */
  const kind = {
    none: KINDS.orders.none,
    titles: withoutAccount(KINDS.orders.titles).map((it) => (it === t("Placed") ? wide(it) : it)),
    cells: (record) => withoutAccount(KINDS.orders.cells(record)),
  };
  /** @param {Record<string, string>} tokens */
  const addressWith = (tokens) =>
    address("account", { id, orders: ordersToken, stamps: stampsToken, ...tokens });
  const draw = () => {
    if (!account.data?.portal || !used.data) {
      const similar = el(
        "a",
        { href: address("search", { query: account_id }) },
        t("Search for similar ids"),
      );
      return [title, notice("info", t("This account has no orders."), similar)];
    }
    const stampPage = [
      stampTable(used.data.stamps),
      pager((stamps) => addressWith({ stamps }), stampsToken, used.data.next_page_token),
    ];
    return [
      title,
      stats(account.data),
      panel(
        t("Orders"),
        "",
        ...pageOf(kind, orders, ROWS, (token) => addressWith({ orders: token }), ordersToken),
      ),
      panel(t("Used stamps"), "", ...(used.isContinuing ? [el("p", {}, t("Loading…"))] : stampPage)),
    ];
  };
  return { tab: "", feeds: [account, orders, used], draw, close: () => exporter.stop() };
}
