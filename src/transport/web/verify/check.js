// The check of a stamp: hashes the document, asks the node, and names the verdict.

/** @import { Stamp } from "../shared/api.d.ts" */
/** @import { FileProblem, Verdict } from "./text.js" */

/** The browser hashes a file in one piece, which must fit a phone's memory. text.js states it. */
const FILE_BYTES_MAX = 100 * 1024 * 1024;
/** Far more than a code with a space after each character. */
const CODE_CHARS_MAX = 200;
const TIMEOUT_MS = 15_000;

/** @type {Verdict[]} The statuses that are verdicts as they are. */
const STATUSES = ["forged", "unknown", "issued", "stamped", "voided", "gap", "test"];

/**
 * @param {File} file
 * @returns {Promise<{digest?: string, problem?: FileProblem}>}
 */
export async function hash(file) {
  if (!isSecureContext) return { problem: "insecure" };
  if (file.size > FILE_BYTES_MAX) return { problem: "tooLarge" };
  if (file.size === 0) return { problem: "empty" };
  try {
    const bytes = new Uint8Array(await crypto.subtle.digest("SHA-256", await file.arrayBuffer()));
    return { digest: Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("") };
  } catch {
    return { problem: "unreadable" };
  }
}

/**
 * Anything but a status that this page knows is a failed check, never a verdict on the stamp.
 * @param {string} typed A code, or the address in a stamp's QR image.
 * @param {string | undefined} digest
 * @returns {Promise<{verdict: Verdict, stamp?: Stamp}>}
 */
export async function check(typed, digest) {
  const code = typed.replace(/^.*\/verify\//, "").trim();
  // These cannot be sent: in an address, dots alone name a folder.
  if (/^\.*$/.test(code) || code.length > CODE_CHARS_MAX) return { verdict: "mistyped" };
  try {
    const query = digest ? `?document_sha256=${digest}` : "";
    const response = await fetch(`/verify/api/${encodeURIComponent(code)}${query}`, {
      cache: "no-store",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    /** @type {Stamp} */
    const stamp = await response.json();
    if (!response.ok || !STATUSES.includes(stamp.status)) return { verdict: "failed" };
    if (stamp.mistyped) return { verdict: "mistyped" };
    if (stamp.unconfirmed && stamp.status === "issued") return { verdict: "unconfirmed", stamp };
    if (stamp.unconfirmed && stamp.status === "voided") return { verdict: "voidedUnconfirmed", stamp };
    if (stamp.status !== "stamped" || !digest) return { verdict: stamp.status, stamp };
    return { verdict: stamp.document_matches ? "matches" : "otherDocument", stamp };
  } catch {
    return { verdict: "failed" };
  }
}
