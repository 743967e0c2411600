// The search view: the order that a query names, or else whatever else it matches.

import { el } from "../../shared/dom.js";
import { Feed, withQuery } from "../feed.js";
import { dateTime, parseRupiah, rupiah } from "../format.js";
import { label, namer } from "../terms.js";
import { rich, t } from "../text.js";
import {
  accountLink,
  address,
  heading,
  link,
  note,
  notice,
  panel,
  paymentLink,
  table,
  wide,
} from "../widgets.js";
import { foundNothing, pageFeed, pageOf } from "./lists.js";
import { orderPage } from "./order.js";
import { receiptNotice } from "./receipt.js";
import { KINDS } from "./records.js";

/** @import { Found, ListPage, Matches, Stamp } from "../../shared/api.d.ts" */
/** @import { AnyFeed, Context, View } from "../view.d.ts" */

/** Keeps a huge pasted text out of the URL. The node enforces the exact limit, in bytes. */
export const QUERY_CHARS_MAX = 512;
/**
 * The most calls of one search. They cover half a million commands, and then the reader decides
 * whether to continue.
 */
const CALLS_MAX = 50;
const PAYMENT_ROWS = 20;
/**
 * A number with ten digits or more, such as that of a virtual account. As an amount it would be at
 * least a billion rupiah, so it counts as one only after `Rp`.
 */
const RECEIPT_NUMBER = /^\s*\d([\s.,-]*\d){9,}[\s.,-]*$/;

const mentionName = namer({
  reversal: t("Reference of a reversal"),
  settlement: t("Reference of a refund's payout"),
  dispute: t("Reference of a dispute"),
  transfer: t("Reference of a transfer"),
  document: t("Stamped document"),
  sealed_file: t("Sealed file"),
});

/**
 * Returns the digits of the amount that a query names, or else an empty text.
 * @param {string} query
 */
function amountOf(query) {
  const digits = parseRupiah(query) ?? "";
  const hasCurrency = /rp|idr/i.test(query);
  return hasCurrency || !RECEIPT_NUMBER.test(digits) ? digits : "";
}

/** @param {Stamp} stamp */
function stampNotice(stamp) {
  if (stamp.mistyped) {
    return notice("warn", t("If this is a serial code, it is mistyped."), t("Check its 22 characters."));
  }
  const name = { code: stamp.code };
  /** @param {number} ms */
  const since = (ms) => t("since {time}.", { time: dateTime(ms) });
  switch (stamp.status) {
    case "issued":
      if (stamp.unconfirmed) {
        return notice(
          "warn",
          t("Stamp {code} is valid, but may be used.", name),
          t("A restore may have lost its stamping."),
        );
      }
      return notice("good", t("Stamp {code} is valid and unused.", name), t("It belongs to this order."));
    case "stamped":
      return notice("good", t("Stamp {code} is on a document", name), since(stamp.stamped_at_ms));
    case "voided":
      return notice("bad", t("Stamp {code} is void", name), since(stamp.voided_at_ms));
    case "unknown":
      return notice(
        "bad",
        t("Stamp {code} has not been issued.", name),
        t("Its code is genuine: tell an operator."),
      );
    case "gap":
      return notice(
        "warn",
        t("Stamp {code} is genuine, but has no record.", name),
        t("A restore lost or replaced it."),
      );
    case "test":
      return notice("warn", t("This is a test stamp."), t("A drill made it, and it is never valid."));
    case "forged":
      return notice("bad", t("This code is forged."), t("This system never issued it."));
    default:
      return notice("plain", `${stamp.code}:`, label(stamp.status));
  }
}

/** @param {Matches} matches */
function hasMatches({ account_ids, similar_account_ids, orders, payments, mentions }) {
  return [account_ids, similar_account_ids, orders, payments, mentions].some((found) => found.length > 0);
}

/**
 * Searches until it has found something.
 * @param {string} query
 * @param {string} page_token
 * @param {() => void} render
 * @returns {Feed<Matches>}
 */
function matchFeed(query, page_token, render) {
  let calls = 0;
  /** @param {Matches} matches */
  const next = (matches) => {
    calls += 1;
    const isDone = !matches.next_page_token || hasMatches(matches) || calls >= CALLS_MAX;
    return isDone ? undefined : withQuery("find", { query, page_token: matches.next_page_token });
  };
  return new Feed({ path: withQuery("find", { query, page_token }), next }, render);
}

/**
 * @param {Feed<Matches>} feed
 * @param {string} query
 * @param {boolean} isFirstPage
 * @param {Feed<ListPage> | undefined} byAmount
 */
function matchesOf({ data, isContinuing }, query, isFirstPage, byAmount) {
  if (!data) return [];
  const time = dateTime(data.next_at_ms);
  const href = address("search", { query, page_token: data.next_page_token });
  const accounts = [...data.account_ids, ...data.similar_account_ids].map((id) => [accountLink(id)]);
  const payments = data.payments.map((name) => [paymentLink(name)]);
  const orders = data.orders.map((it) => [
    link(it.order_id),
    accountLink(it.account_id),
    rupiah(it.amount_idr),
    dateTime(it.placed_at_ms),
  ]);
  const mentions = data.mentions.map((it) => [link(it.order_id), mentionName(it.kind), dateTime(it.at_ms)]);
  let title = isFirstPage && !data.next_page_token ? t("Nothing found") : t("Nothing found in this part");
  const hasResults = hasMatches(data) || (byAmount && !foundNothing(byAmount));
  if (hasResults) title = t("Search results");
  else if (isContinuing) title = t("Searching… now at {time}", { time });
  const isEmpty = !hasResults && !isContinuing;
  const hint = t(
    "Enter an account, 8 or more characters of an order id, a payment id, a serial code, a reference, an amount or a document's SHA-256.",
  );
  return [
    heading(title, null, ""),
    el("p", {}, ...rich("You searched for {query}", { query: el("code", {}, el("bdi", {}, query)) })),
    isEmpty && note(hint),
    isEmpty && receiptNotice(),
    data.digest_withheld &&
      notice("info", t("Your role may not search for documents."), t("An auditor can.")),
    data.has_more_ids && notice("warn", t("More ids start like this."), t("Type more characters.")),
    accounts.length > 0 && panel(t("Accounts"), "", table([t("Account")], accounts)),
    payments.length > 0 && panel(t("Payments"), "", table([t("Payment")], payments)),
    orders.length > 0 &&
      panel(t("Orders"), "", table([wide(t("Order")), t("Account"), t("Amount"), wide(t("Placed"))], orders)),
    mentions.length > 0 &&
      panel(
        t("References and documents"),
        "",
        table([wide(t("Order")), t("Found as"), t("Recorded")], mentions),
      ),
    Boolean(data.next_page_token) &&
      !isContinuing &&
      notice(
        hasMatches(data) ? "info" : "warn",
        t("This search is incomplete."),
        t("Documents and other spellings were searched back to {time}.", { time }),
        " ",
        el("a", { href }, t("Search further back")),
      ),
  ];
}

/**
 * @param {Feed<ListPage>} feed
 * @param {string} amount_idr
 */
function amountPanel(feed, amount_idr) {
  /** @param {string} page_token */
  const addressOf = (page_token) => address("payments", { amount_idr, page_token });
  const title = t("Payments of {amount}", { amount: rupiah(Number(amount_idr)) });
  const narrow = !foundNothing(feed) && note(el("a", { href: addressOf("") }, t("Narrow by day and time")));
  return panel(title, "", narrow, ...pageOf(KINDS.payments, feed, PAYMENT_ROWS, addressOf, ""));
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function searchView({ parameters, render }) {
  const query = (parameters.query ?? "").slice(0, QUERY_CHARS_MAX + 1);
  const token = parameters.page_token ?? "";
  /** @type {AnyFeed[]} */
  const feeds = [];
  /** @type {Feed<Matches> | undefined} */
  let matches;
  /** @type {Feed<Found>} */
  const found = new Feed({ path: withQuery("search", { query }) }, () => {
    // The search for other matches reads far more, so it runs only if the query led to no order.
    if (found.data && !found.data.history) {
      matches = matchFeed(query, token, render);
      feeds.push(matches);
    }
    render();
  });
  feeds.push(found);
  const amount_idr = amountOf(query);
  /** @type {Feed<ListPage> | undefined} */
  const byAmount = amount_idr ? pageFeed("payments", { amount_idr }, PAYMENT_ROWS, render) : undefined;
  if (byAmount) feeds.push(byAmount);
  const draw = () => {
    if (!found.data) return [];
    const { stamp, payments, history, incomplete } = found.data;
    const others = payments
      .filter(({ order_id }) => order_id !== history?.order_id)
      .map(({ payment, order_id }) => [paymentLink(payment), link(order_id)]);
    // A receipt's number, or an account id or a reference that matched, may look like a code. Do not
    // call it forged.
    const isMatched = matches?.data && hasMatches(matches.data);
    const isOther = stamp?.status === "forged" && (isMatched || RECEIPT_NUMBER.test(query));
    return [
      incomplete && notice("warn", t("This result may be incomplete."), t("The search reached a limit.")),
      stamp && !isOther && stampNotice(stamp),
      others.length > 0 &&
        panel(
          t("Other orders' payments with this id"),
          "",
          table([wide(t("Payment")), wide(t("Order"))], others),
        ),
      ...(history ? orderPage(history) : []),
      ...(matches ? matchesOf(matches, query, !token, byAmount) : []),
      byAmount && amountPanel(byAmount, amount_idr),
    ];
  };
  return { tab: "", feeds, draw };
}
