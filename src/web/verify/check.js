// The check of a file, a code or both: asks the node about each stamp, and derives the result.
//
// Only codes and digests are sent. `stampede stamp verify` follows the same rules.

import { findStamps, originalLength, STAMPS_PER_FILE_MAX, sha256 } from "./file.js";

/** @import { Stamp } from "../shared/api.d.ts" */
/** @import { FoundStamp } from "./file.js" */
/** @import { VerificationResult } from "./text.js" */
/**
 * The result for one stamp. `stampedBytes` is set if the file has grown since it was stamped, and
 * is the length of the file at that time.
 * @typedef {object} Finding
 * @property {VerificationResult} result
 * @property {string} code
 * @property {Stamp | undefined} stamp
 * @property {boolean} [isTyped]
 * @property {number} [stampedBytes]
 * @property {string} [signer] Set only if the node has confirmed the bytes that name it.
 */
/**
 * `hasLabels` is set for a valid file from a sealer. Its first `originalBytes` are the document
 * without labels, if the node has confirmed that.
 * @typedef {object} Report
 * @property {VerificationResult} result
 * @property {Finding[]} findings
 * @property {boolean} [hasLabels]
 * @property {number} [originalBytes]
 */

/** Far more than a code with a space after each character. */
const CODE_CHARS_MAX = 200;
const TIMEOUT_MS = 15_000;
const TOO_MANY_REQUESTS = 429;

/** @type {VerificationResult[]} The node's statuses, each of which is also a result. */
const STATUSES = ["forged", "unknown", "issued", "stamped", "voided", "gap", "test"];
/** @type {VerificationResult[]} A file gets the worst result of any of its stamps. */
const WORST_FIRST = [
  "forged",
  "test",
  "unknown",
  "voided",
  "voidedUnconfirmed",
  "notThisFile",
  "issued",
  "unconfirmed",
  "gap",
  "sealMayBeLost",
  "changed",
  "matches",
];

class Shed extends Error {}

/**
 * If one request fails, the whole check fails, because each stamp's result depends on the result of
 * the stamp after it.
 * @param {string} typed A code, the address in a stamp's QR image, or nothing.
 * @param {Uint8Array<ArrayBuffer> | undefined} bytes
 * @param {AbortSignal} signal Stops the check before its next request.
 * @returns {Promise<Report>}
 */
export async function check(typed, bytes, signal) {
  try {
    if (bytes) return await checkFile(typed, bytes, signal);
    const finding = await checkTyped(codeIn(typed), undefined, signal);
    return { result: finding.result, findings: [finding] };
  } catch (error) {
    return { result: error instanceof Shed ? "busy" : "failed", findings: [] };
  }
}

/**
 * @param {string} typed
 * @param {Uint8Array<ArrayBuffer>} bytes
 * @param {AbortSignal} signal
 * @returns {Promise<Report>}
 */
async function checkFile(typed, bytes, signal) {
  const { found, isPreview } = findStamps(bytes);
  if (found.length > STAMPS_PER_FILE_MAX) return { result: "tooManyStamps", findings: [] };
  const findings = await checkFound(found, bytes, signal);
  let result = WORST_FIRST.find((worst) => findings.some((it) => it.result === worst)) ?? "noStamp";
  const code = codeIn(typed);
  if (typed && !found.some((stamp) => folded(stamp.code) === folded(code))) {
    const finding = await checkTyped(code, await sha256(bytes), signal);
    findings.push(finding);
    if (result === "matches" && finding.result === "otherDocument") result = "codeOfOtherDocument";
    else if (result === "matches" || result === "noStamp") result = finding.result;
  }
  if (result !== "matches") return { result: isPreview ? "preview" : result, findings };
  if (findings.length > 1) result = "allMatch";
  const [first] = found;
  if (!first) return { result, findings };
  return { result, findings, hasLabels: true, originalBytes: await findOriginal(first, bytes, signal) };
}

/**
 * Returns the length of the document on which a stamp was put, if the node confirms its digest.
 * @param {FoundStamp} stamp
 * @param {Uint8Array<ArrayBuffer>} bytes
 * @param {AbortSignal} signal
 */
async function findOriginal({ code, end }, bytes, signal) {
  const length = originalLength(bytes.subarray(0, end));
  if (length === undefined) return undefined;
  const digest = await sha256(bytes.subarray(0, length));
  return (await isMadeFrom(code, digest, signal)) ? length : undefined;
}

/**
 * An update at the end of a PDF can replace any page, so a stamp is valid only if nothing follows
 * it but valid stamps, each made from exactly the bytes before it.
 * @param {FoundStamp[]} found
 * @param {Uint8Array<ArrayBuffer>} bytes
 * @param {AbortSignal} signal
 */
async function checkFound(found, bytes, signal) {
  /** @type {Finding[]} */
  const findings = [];
  for (const { code, end, signer } of [...found].reverse()) {
    const digest = end === undefined ? undefined : await sha256(bytes.subarray(0, end));
    const stamp = await ask(code, digest, signal);
    /** @type {Finding} */
    const finding = { result: statusOf(stamp), code, stamp };
    if (stamp.status === "stamped" && !stamp.seal_matches) {
      finding.result = digest && stamp.seal_may_be_lost ? "sealMayBeLost" : "notThisFile";
    } else if (stamp.status === "stamped") {
      const isValid = end === bytes.length || (await isValidAndMadeFrom(findings[0], digest, signal));
      finding.result = isValid ? "matches" : "changed";
      if (isValid) finding.signer = signer;
      else finding.stampedBytes = end;
    }
    findings.unshift(finding);
  }
  return findings;
}

/**
 * @param {Finding | undefined} next
 * @param {string | undefined} digest
 * @param {AbortSignal} signal
 */
async function isValidAndMadeFrom(next, digest, signal) {
  return next?.result === "matches" && (await isMadeFrom(next.code, digest, signal));
}

/**
 * @param {string} code
 * @param {string | undefined} digest
 * @param {AbortSignal} signal
 */
async function isMadeFrom(code, digest, signal) {
  const stamp = await ask(code, digest, signal);
  return stamp.document_matches && !stamp.seal_matches;
}

/**
 * @param {string} code
 * @param {string | undefined} digest Of the whole file.
 * @param {AbortSignal} signal
 * @returns {Promise<Finding>}
 */
async function checkTyped(code, digest, signal) {
  // A code of only dots cannot be sent, because URLs treat such a segment as a folder.
  const canBeSent = !/^\.*$/.test(code) && code.length <= CODE_CHARS_MAX;
  const stamp = canBeSent ? await ask(code, digest, signal) : undefined;
  let result = !stamp || stamp.mistyped ? "mistyped" : statusOf(stamp);
  if (result === "stamped" && digest) result = stamp?.document_matches ? "matches" : "otherDocument";
  return { result, code: stamp?.code ?? "", stamp, isTyped: true };
}

/**
 * Asks the node about a code. A response without a known status fails the check, and is never shown
 * as a result for the stamp.
 * @param {string} code
 * @param {string | undefined} digest
 * @param {AbortSignal} signal
 */
async function ask(code, digest, signal) {
  signal.throwIfAborted();
  const query = digest ? `?document_sha256=${digest}` : "";
  const response = await fetch(`/verify/api/${encodeURIComponent(code)}${query}`, {
    cache: "no-store",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (response.status === TOO_MANY_REQUESTS) throw new Shed();
  /** @type {Stamp} */
  const stamp = await response.json();
  if (!response.ok || !STATUSES.includes(stamp.status)) throw new Error("the response has no known status");
  return stamp;
}

/**
 * @param {Stamp} stamp
 * @returns {VerificationResult}
 */
function statusOf({ status, unconfirmed }) {
  if (unconfirmed && status === "issued") return "unconfirmed";
  return unconfirmed && status === "voided" ? "voidedUnconfirmed" : status;
}

/**
 * Extracts the code from typed text, which may be a link. Messaging apps add a query or a fragment
 * to the links that they share.
 * @param {string} typed
 */
function codeIn(typed) {
  return typed
    .replace(/[?#].*/s, "")
    .replace(/^.*\/verify\//is, "")
    .replace(/\/$/, "")
    .trim();
}

/**
 * Drops the differences that the node ignores in a typed code.
 * @param {string} code
 */
function folded(code) {
  return code
    .toUpperCase()
    .replace(/[\s\p{Pd}\p{Cf}\u2212]/gu, "")
    .replace(/O/g, "0")
    .replace(/[IL]/g, "1");
}
