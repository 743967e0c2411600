// The portals view: each portal's unpaid stamps, its limits and its webhook.

import { el } from "../../shared/dom.js";
import { Feed } from "../feed.js";
import { count } from "../format.js";
import { portalName } from "../terms.js";
import { t } from "../text.js";
import { badge, figure, group, heading, meter, note, notice, numeric, panel, table } from "../widgets.js";
import { endpointBadge, endpointPanel } from "./endpoints.js";

/** @import { Endpoint, PortalQuota, Quotas } from "../../shared/api.d.ts" */
/** @import { Context, View } from "../view.d.ts" */

const EVERY_MS = 5_000;
/** A portal is shown as near its limit once it has used this share of the limit. */
const NEARLY_FULL = 0.8;

/** @param {number | undefined} stamps */
function limit(stamps) {
  return stamps === undefined ? t("No limit") : count(stamps);
}

/**
 * @param {PortalQuota} quota
 * @param {Endpoint[]} endpoints
 */
function row(
  { portal, terms, portal_stamps_max: max, account_stamps_max, unpaid_stamps: unpaid },
  endpoints,
) {
  let state = badge("good", t("Within its limit"));
  if (max === undefined) state = badge("plain", t("No limit"));
  else if (unpaid >= max) state = badge("bad", t("At its limit"));
  else if (unpaid >= NEARLY_FULL * max) state = badge("warn", t("Near its limit"));
  /** @param {unknown} own */
  const inherited = (own) => !own && note(t("default"));
  return [
    el("strong", {}, portalName(portal)),
    state,
    [count(unpaid), max !== undefined && meter(Math.min(unpaid, max), max)],
    [limit(max), inherited(terms.portal_limit)],
    [limit(account_stamps_max), inherited(terms.account_limit)],
    endpointBadge(endpoints.find((endpoint) => endpoint.portal === portal)),
  ];
}

/**
 * @param {Quotas} quotas
 * @param {Endpoint[]} endpoints
 */
function draw({ default_terms: defaults, portals, incomplete }, endpoints) {
  const busiestFirst = [...portals].sort((one, other) => other.unpaid_stamps - one.unpaid_stamps);
  const unpaid = portals.reduce((sum, it) => sum + it.unpaid_stamps, 0);
  const titles = [
    t("Portal"),
    t("State"),
    t("Unpaid stamps"),
    ...[t("Portal's limit"), t("Limit per account")].map(numeric),
    t("Webhook"),
  ];
  const rows = busiestFirst.map((quota) => row(quota, endpoints));
  const none = t("No portal has unpaid stamps or limits of its own.");
  return [
    heading(t("Portals"), null, t("A quota limits the stamps that unpaid orders reserve.")),
    incomplete && notice("warn", t("This list is incomplete."), t("It has the first 1,000 portals by name.")),
    group(
      "stats",
      figure(t("Unpaid stamps"), count(unpaid), t("Of the portals below")),
      figure(t("Portal's limit"), limit(defaults.portal_limit?.stamps), t("Unless a portal has its own")),
      figure(t("Limit per account"), limit(defaults.account_limit?.stamps), t("Unless a portal has its own")),
    ),
    panel(t("Quotas"), "", table(titles, rows, none)),
    endpointPanel(endpoints),
  ];
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function quotasView({ render }) {
  /** @type {Feed<Quotas>} */
  const feed = new Feed({ path: "quotas", everyMs: EVERY_MS }, render);
  /** @type {Feed<{endpoints: Endpoint[]}>} */
  const webhooks = new Feed({ path: "endpoints", everyMs: EVERY_MS }, render);
  return {
    tab: "quotas",
    feeds: [feed, webhooks],
    draw: () => (feed.data && webhooks.data ? draw(feed.data, webhooks.data.endpoints) : []),
  };
}
