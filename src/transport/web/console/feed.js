// Calls to the console's API, repeated so that a view stays current and recovers from failures.

const KEY_ITEM = "stampede-api-key";
/** Longer than the node's own deadline, so that its explanation arrives first. */
const TIMEOUT_MS = 6_000;
const RETRY_MS = 2_000;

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
async function call(path) {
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
 * A refusal is not repeated: it would only fill the node's log.
 * @param {Problem} problem
 */
export function isRefusal({ status }) {
  return [400, 401, 403].includes(status);
}

/**
 * The latest response of one route, and the problem of the latest call if that failed.
 * @template T
 */
export class Feed {
  /** @type {T | undefined} */
  data;
  /** @type {Problem | undefined} */
  problem;
  /** When `data` arrived, in Unix milliseconds. */
  receivedAtMs = 0;
  #isStopped = false;

  /**
   * @param {string} path
   * @param {number | undefined} everyMs Without it, the feed ends after one success.
   * @param {() => void} onChange
   */
  constructor(path, everyMs, onChange) {
    this.#run(path, everyMs, onChange);
  }

  stop() {
    this.#isStopped = true;
  }

  /**
   * @param {string} path
   * @param {number | undefined} everyMs
   * @param {() => void} onChange
   */
  async #run(path, everyMs, onChange) {
    while (!this.#isStopped) {
      const result = await call(path);
      if (this.#isStopped) return;
      this.problem = result.problem;
      if (!result.problem) {
        this.data = /** @type {T} */ (result.data);
        this.receivedAtMs = Date.now();
      }
      onChange();
      const pauseMs = result.problem ? !isRefusal(result.problem) && RETRY_MS : everyMs;
      if (!pauseMs) return;
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }
}
