// The contract between the console's frame and its views.

import type { Cluster } from "../shared/api.d.ts";
import type { Feed } from "./feed.js";

export type Parts = (Element | null | undefined | false)[];

/** A feed of any data. */
export type AnyFeed = Pick<Feed<unknown>, "data" | "problem" | "receivedAtMs" | "stop">;

export interface Context {
  /** The parameters in the URL. */
  parameters: Record<string, string | undefined>;
  cluster: Feed<Cluster>;
  /** Redraws the page. Every feed of the view calls this after a change. */
  render: () => void;
}

export interface View {
  /** The tab to highlight, or "". */
  tab: string;
  feeds: AnyFeed[];
  /** The heading and the filters, which are also shown without data. */
  top?: () => Parts;
  /** Builds the content. It is called only when every feed has data. */
  draw: () => Parts;
  /** Stops what the view runs besides its feeds. */
  close?: () => void;
}
