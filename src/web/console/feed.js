// Calls to the console's API, repeated so that a view stays current and recovers from failures.

const KEY_ITEM = "stampede-api-key";
/** Longer than the node's own deadline, so that its explanation arrives first. */
const TIMEOUT_MS = 6_000;
export const RETRY_MS = 2_000;

/**
 * @typedef {object} Problem
 * @property {number} status The HTTP status, or 0 if there was no usable response.
 * @property {string} reason
 * @property {string} detail
 */

export const apiKey = {
  get: () => sessionStorage.getItem(KEY_ITEM),
  /** @param {string} key */
  set: (key) => sessionStorage.setItem(KEY_ITEM, key),
  forget: () => sessionStorage.removeItem(KEY_ITEM),
};

/**
 * @template T
 * @param {string} path
 * @returns {Promise<{data: T, problem?: undefined} | {problem: Problem}>}
 */
export async function call(path) {
  const key = apiKey.get();
  try {
    const response = await fetch(`/console/api/${path}`, {
      headers: key ? { Authorization: `Bearer ${key}` } : {},
      cache: "no-store",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const body = await response.json();
    if (response.ok) return { data: body };
    return { problem: { status: response.status, reason: body.reason, detail: body.detail } };
  } catch {
    return { problem: { status: 0, reason: "", detail: "" } };
  }
}

/**
 * Whether the call was refused. Such a call is not retried, as retries would only fill the node's
 * log.
 * @param {Problem} problem
 */
export function isRefusal({ status }) {
  return [400, 401, 403].includes(status);
}

/** @param {number} ms */
export function pause(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Returns a route with its parameters, without the empty ones.
 * @param {string} route
 * @param {Record<string, string>} parameters
 */
export function withQuery(route, parameters) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== ""));
  return `${route}?${query}`.replace(/\?$/, "");
}

/**
 * @template T
 * @typedef {object} Plan
 * @property {string} path The first call.
 * @property {number} [everyMs] Repeats that call.
 * @property {(data: T) => string | undefined} [next] Returns the call that continues the data.
 * @property {(data: T, more: T) => T} [merge] Adds the response of such a call.
 */

/**
 * The latest data of one route, and the problem of the latest call if that failed.
 * @template T
 */
export class Feed {
  /** @type {T | undefined} */
  data;
  /** @type {Problem | undefined} */
  problem;
  /** When `data` arrived, in Unix milliseconds. */
  receivedAtMs = 0;
  /** A call that continues `data` is in flight. */
  isContinuing = false;
  #isStopped = false;

  /**
   * @param {Plan<T>} plan
   * @param {() => void} onChange
   */
  constructor(plan, onChange) {
    this.#run(plan, onChange);
  }

  stop() {
    this.#isStopped = true;
  }

  /**
   * @param {Plan<T>} plan
   * @param {() => void} onChange
   */
  async #run({ path, everyMs, next, merge }, onChange) {
    let continuation;
    while (!this.#isStopped) {
      const result = await call(continuation ?? path);
      if (this.#isStopped) return;
      this.problem = result.problem;
      if (!result.problem) {
        const data = /** @type {T} */ (result.data);
        this.data = this.data && merge ? merge(this.data, data) : data;
        this.receivedAtMs = Date.now();
        continuation = next?.(this.data);
        this.isContinuing = Boolean(continuation);
      }
      onChange();
      if (!result.problem && continuation) continue;
      const pauseMs = result.problem ? !isRefusal(result.problem) && RETRY_MS : everyMs;
      if (!pauseMs) return;
      await pause(pauseMs);
    }
  }
}
