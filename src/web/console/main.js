// Entry point of the console: routing, signing in, and the notice that figures are stale.

import { byId, el, update } from "../shared/dom.js";
import { nodeView } from "./cluster/node.js";
import { clusterView } from "./cluster/overview.js";
import { quotasView } from "./cluster/quotas.js";
import { apiKey, Feed, isRefusal } from "./feed.js";
import { timeOfDay } from "./format.js";
import { accountView } from "./ledger/account.js";
import { booksView } from "./ledger/books.js";
import { listView } from "./ledger/lists.js";
import { moneyView } from "./ledger/money.js";
import { movementsView } from "./ledger/movements.js";
import { salesView } from "./ledger/sales.js";
import { QUERY_CHARS_MAX, searchView } from "./ledger/search.js";
import { LANGUAGE, rich, switchLanguage, t } from "./text.js";
import { address, diagnostic, go, notice } from "./widgets.js";

/** @import { Cluster } from "../shared/api.d.ts" */
/** @import { Problem } from "./feed.js" */
/** @import { Context, View } from "./view.d.ts" */

const CLUSTER_EVERY_MS = 2_000;
const TABS = {
  sales: t("Sales"),
  orders: t("Orders"),
  payments: t("Payments"),
  refunds: t("Refunds"),
  money: t("Money"),
  books: t("Books"),
  quotas: t("Portals"),
  cluster: t("Cluster"),
};
/** @type {Map<string, (context: Context) => View>} */
const VIEWS = new Map([
  ["sales", salesView],
  ["orders", (context) => listView("orders", context)],
  ["payments", (context) => listView("payments", context)],
  ["refunds", (context) => listView("refunds", context)],
  ["money", moneyView],
  ["books", booksView],
  ["movements", movementsView],
  ["quotas", quotasView],
  ["account", accountView],
  ["search", searchView],
  ["node", nodeView],
  ["cluster", clusterView],
]);

const content = byId("view", HTMLElement);
const queryField = byId("query", HTMLInputElement);
const signIn = byId("sign-in", HTMLFormElement);
const keyField = byId("key", HTMLInputElement);
const keyProblem = byId("key-problem", HTMLElement);
const signOut = byId("sign-out", HTMLButtonElement);
const languageSwitch = byId("language", HTMLButtonElement);

/**
 * This feed runs in every view, so that the console notices a lost node or leader.
 * @type {Feed<Cluster>}
 */
const cluster = new Feed({ path: "cluster", everyMs: CLUSTER_EVERY_MS }, render);
/**
 * A placeholder view, shown until the caller's role decides the start page.
 * @type {View}
 */
const undecided = { tab: "", feeds: [cluster], draw: () => [] };
let view = openView();
/**
 * The feeds' data at the last draw, kept to skip drawing when nothing has changed.
 * @type {unknown[]}
 */
let drawn = [];

function translateFrame() {
  document.documentElement.lang = LANGUAGE;
  document.title = t("stampede console");
  const words = {
    find: t("Search"),
    "sign-out": t("Sign out"),
    "sign-in-title": t("Sign in"),
    "sign-in-help": t(
      "This cluster needs a client certificate in your browser, or an API key. The key is kept until you close this tab.",
    ),
    "key-label": t("API key"),
    enter: t("Sign in"),
    language: LANGUAGE === "id" ? "English" : "Bahasa Indonesia",
  };
  for (const [id, text] of Object.entries(words)) byId(id, HTMLElement).textContent = text;
  languageSwitch.lang = LANGUAGE === "id" ? "en" : "id";
  queryField.placeholder = t("Order, account, code, reference or amount");
  queryField.ariaLabel = queryField.placeholder;
  byId("views", HTMLElement).ariaLabel = t("Views");
}

/**
 * The start page, for a URL that names no view.
 * @param {Context} context
 */
function homeView(context) {
  if (!cluster.data) return undecided;
  const [role] = cluster.data.caller.split(" ");
  return role === "clerk" || role === "auditor" ? salesView(context) : clusterView(context);
}

function openView() {
  const [, name = "", query] = location.hash.match(/^#(\w+)\??(.*)$/s) ?? [];
  const parameters = Object.fromEntries(new URLSearchParams(query));
  if (name === "search") queryField.value = parameters.query ?? "";
  return (VIEWS.get(name) ?? homeView)({ parameters, cluster, render });
}

function closeView() {
  for (const feed of view.feeds) if (feed !== cluster) feed.stop();
  view.close?.();
}

function navigate() {
  closeView();
  view = openView();
  content.replaceChildren();
  drawn = [];
  render();
  scrollTo(0, 0);
}

/** @param {Problem[]} problems */
function staleness(problems) {
  const failure = problems.find((it) => !isRefusal(it));
  const isLeaderless = cluster.data?.leader_id === 0 && !view.feeds.includes(cluster);
  if (!failure && !isLeaderless) return null;
  let cause = rich("The node could not read them: {detail}.", { detail: diagnostic(failure?.detail ?? "") });
  if (failure?.status === 0) cause = [t("This node is not responding: try another one's console.")];
  else if (isLeaderless || failure?.reason === "NO_LEADER") cause = [t("The cluster has no leader.")];
  const since = receivedAtMs();
  const title = since
    ? t("These figures are stale: they are from {time}.", { time: timeOfDay(since) })
    : t("There are no figures yet.");
  return notice("warn", title, ...cause, " ", t("This page recovers by itself."));
}

/** The time of the view's oldest data, or 0 until all has arrived. */
function receivedAtMs() {
  return Math.min(...view.feeds.map((feed) => feed.receivedAtMs));
}

/** @param {Problem} problem */
function refusal({ status, reason, detail }) {
  if (reason === "TLS_REQUIRED") {
    return [notice("bad", t("This cluster requires TLS."), t("Open this address with https://."))];
  }
  if (status === 403) {
    const needed =
      view === undecided || ["cluster", "quotas"].includes(view.tab)
        ? rich("It needs the role clerk, auditor or operator ({detail}).", { detail: diagnostic(detail) })
        : rich("It needs the role clerk or auditor ({detail}).", { detail: diagnostic(detail) });
    return [notice("info", t("Your role may not see this."), ...needed)];
  }
  return [...(view.top?.() ?? []), notice("warn", t("The request was refused:"), diagnostic(`${detail}.`))];
}

/** @param {Problem} problem */
function askForKey({ detail }) {
  if (apiKey.get()) keyProblem.textContent = t("The key was not accepted: {detail}.", { detail });
  apiKey.forget();
  cluster.stop();
  closeView();
  signIn.hidden = false;
  keyField.focus();
}

function render() {
  if (view === undecided && cluster.data) view = openView();
  const problems = [cluster, ...view.feeds].flatMap((feed) => feed.problem ?? []);
  const denial = problems.find((it) => it.status === 401 && it.reason !== "TLS_REQUIRED");
  if (denial) askForKey(denial);
  const stale = !denial && staleness(problems);
  update(byId("banner", HTMLElement), [stale]);
  content.classList.toggle("stale", Boolean(stale));

  const refused = view.feeds.flatMap((feed) => feed.problem ?? []).find(isRefusal);
  const data = view.feeds.map((feed) => feed.data);
  if (denial) {
    update(content, []);
  } else if (refused) {
    update(content, refusal(refused));
  } else if (data.includes(undefined)) {
    update(content, [...(view.top?.() ?? []), !stale && el("p", { class: "muted" }, t("Loading…"))]);
  } else if (data.some((it, index) => it !== drawn[index])) {
    update(content, [...(view.top?.() ?? []), ...view.draw()]);
    drawn = data;
  }
  renderFrame(!denial);
}

/** @param {boolean} isSignedIn */
function renderFrame(isSignedIn) {
  const tabs = Object.entries(TABS).map(([name, title]) =>
    el("a", { href: `#${name}`, ...(name === view.tab && { "aria-current": "page" }) }, title),
  );
  update(byId("views", HTMLElement), tabs);
  const known = isSignedIn ? cluster.data : undefined;
  signOut.hidden = !apiKey.get();
  byId("caller", HTMLElement).textContent = known?.caller ?? "";
  const source = { node: `${known?.node_id}`, time: timeOfDay(receivedAtMs()) };
  const isShown = known && receivedAtMs() > 0;
  byId("source", HTMLElement).textContent = isShown
    ? t("Read-only. From node {node}, at {time}.", source)
    : "";
}

addEventListener("hashchange", navigate);
languageSwitch.addEventListener("click", switchLanguage);

byId("search", HTMLFormElement).addEventListener("submit", (event) => {
  event.preventDefault();
  go(address("search", { query: queryField.value.slice(0, QUERY_CHARS_MAX + 1) }));
});

// After a change of credentials the page starts again, so that nothing of the old role remains.
signIn.addEventListener("submit", (event) => {
  event.preventDefault();
  const key = keyField.value.trim();
  if (/^stampede_[!-~]+$/.test(key)) {
    apiKey.set(key);
    location.reload();
  } else {
    keyProblem.textContent = t("An API key is one word that starts with stampede_. Paste it again.");
  }
});

signOut.addEventListener("click", () => {
  apiKey.forget();
  location.reload();
});

translateFrame();
render();
