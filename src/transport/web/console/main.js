// Entry point of the console: routing, signing in, and the notice that figures are stale.

import { byId, el, update } from "../shared/dom.js";
import { timeOfDay } from "../shared/time.js";
import { clusterView, record } from "./cluster.js";
import { apiKey, Feed, isRefusal } from "./feed.js";
import { moneyView } from "./money.js";
import { searchView } from "./search.js";
import { notice, searchAddress } from "./widgets.js";

/** @import { Cluster, Found, Money } from "../shared/api.d.ts" */
/** @import { Problem } from "./feed.js" */
/**
 * @typedef {object} View
 * @property {string} name
 * @property {Feed<unknown>} feed
 * @property {() => (Element | null | undefined | false)[] | undefined} draw
 */

const CLUSTER_EVERY_MS = 2_000;
const MONEY_EVERY_MS = 5_000;
/** Keeps a pasted page out of the address. The node has the exact limit, in bytes. */
const QUERY_CHARS_MAX = 512;

const content = byId("view", HTMLElement);
const queryField = byId("query", HTMLInputElement);
const signIn = byId("sign-in", HTMLFormElement);
const keyField = byId("key", HTMLInputElement);
const keyProblem = byId("key-problem", HTMLElement);
const signOut = byId("sign-out", HTMLButtonElement);

/** It runs under every view, to notice a lost node or leader. */
const cluster = watchCluster();
let view = openView();
/**
 * The data that is on the page.
 * @type {unknown}
 */
let drawn;

/** @returns {Feed<Cluster>} */
function watchCluster() {
  return new Feed("cluster", CLUSTER_EVERY_MS, () => {
    if (cluster.data) record(cluster.data);
    render();
  });
}

/** @returns {View} */
function openView() {
  const [, name = "", parameters] = location.hash.match(/^#(\w+)\??(.*)$/s) ?? [];
  const query = new URLSearchParams(parameters).get("query");
  if (name === "search" && query) {
    queryField.value = query;
    const path = `search?${new URLSearchParams({ query: query.slice(0, QUERY_CHARS_MAX + 1) })}`;
    /** @type {Feed<Found>} */
    const feed = new Feed(path, undefined, render);
    return { name, feed, draw: () => feed.data && searchView(feed.data, query) };
  }
  if (name === "money") {
    /** @type {Feed<Money>} */
    const feed = new Feed("money", MONEY_EVERY_MS, render);
    return { name, feed, draw: () => feed.data && moneyView(feed.data) };
  }
  return { name: "cluster", feed: cluster, draw: () => cluster.data && clusterView(cluster.data) };
}

function navigate() {
  if (view.feed !== cluster) view.feed.stop();
  view = openView();
  content.replaceChildren();
  drawn = undefined;
  render();
}

/** Says why the view is not current, if it is not. */
function staleness() {
  const failure = [cluster.problem, view.feed.problem].find((it) => it && !isRefusal(it));
  const isLeaderless = cluster.data?.leader_id === 0 && view.feed !== cluster;
  if (!failure && !isLeaderless) return null;
  let cause = `The node could not read them: ${failure?.detail}.`;
  if (failure?.status === 0) cause = "This node is not responding: try another one's console.";
  else if (isLeaderless || failure?.reason === "NO_LEADER") cause = "The cluster has no leader.";
  const title = view.feed.data
    ? `These figures are stale: they are from ${timeOfDay(view.feed.receivedAtMs)}.`
    : "There are no figures yet.";
  return notice("warn", title, cause, " This page recovers by itself.");
}

/** @param {Problem} problem */
function refusal({ status, reason, detail }) {
  if (reason === "TLS_REQUIRED") {
    return notice("bad", "This cluster requires TLS.", "Open this address with https://.");
  }
  if (status === 403) {
    const needed = view.name === "cluster" ? "clerk, auditor or operator" : "clerk or auditor";
    return notice("info", "Your role may not see this.", `It needs the role ${needed} (${detail}).`);
  }
  return notice("warn", "The request was refused:", `${detail}.`);
}

/** @param {Problem} problem */
function askForKey({ detail }) {
  if (apiKey.get()) keyProblem.textContent = `The key was not accepted: ${detail}.`;
  apiKey.forget();
  cluster.stop();
  view.feed.stop();
  signIn.hidden = false;
  keyField.focus();
}

function render() {
  const problems = [cluster.problem, view.feed.problem];
  const denial = problems.find((it) => it?.status === 401 && it.reason !== "TLS_REQUIRED");
  if (denial) askForKey(denial);
  const stale = !denial && staleness();
  update(byId("banner", HTMLElement), [stale]);
  content.classList.toggle("stale", Boolean(stale));

  const { data, problem } = view.feed;
  if (denial) {
    update(content, []);
  } else if (problem && isRefusal(problem)) {
    update(content, [refusal(problem)]);
  } else if (!data) {
    update(content, [!stale && el("p", { class: "muted" }, "Loading…")]);
  } else if (data !== drawn) {
    update(content, view.draw() ?? []);
    drawn = data;
  }
  renderFrame(!denial);
}

/** @param {boolean} isSignedIn */
function renderFrame(isSignedIn) {
  for (const tab of document.querySelectorAll("nav a")) {
    if (tab.getAttribute("href") === `#${view.name}`) tab.setAttribute("aria-current", "page");
    else tab.removeAttribute("aria-current");
  }
  const known = isSignedIn ? cluster.data : undefined;
  signOut.hidden = !apiKey.get();
  byId("caller", HTMLElement).textContent = known?.caller ?? "";
  const read = `Read-only. From node ${known?.node_id}, at ${timeOfDay(view.feed.receivedAtMs)}.`;
  byId("source", HTMLElement).textContent = known && view.feed.data ? read : "";
}

addEventListener("hashchange", navigate);

byId("search", HTMLFormElement).addEventListener("submit", (event) => {
  event.preventDefault();
  const address = searchAddress(queryField.value.slice(0, QUERY_CHARS_MAX + 1));
  if (location.hash === address) navigate();
  else location.hash = address;
});

// After a change of credentials the page starts again, so that nothing of the old role remains.
signIn.addEventListener("submit", (event) => {
  event.preventDefault();
  const key = keyField.value.trim();
  if (/^stampede_[!-~]+$/.test(key)) {
    apiKey.set(key);
    location.reload();
  } else {
    keyProblem.textContent = "An API key is one word that starts with stampede_. Paste it again.";
  }
});

signOut.addEventListener("click", () => {
  apiKey.forget();
  location.reload();
});

render();
