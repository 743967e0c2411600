// The check of a file, a code or both: asks the node about each stamp, and names the verdict.
//
// Only codes and digests are sent. `stampede stamp verify` follows the same rules.

import { findStamps, originalLength, STAMPS_PER_FILE_MAX, sha256 } from "./file.js";

/** @import { Stamp } from "../shared/api.d.ts" */
/** @import { FoundStamp } from "./file.js" */
/** @import { Verdict } from "./text.js" */
/**
 * The verdict on one stamp. `stampedBytes` is set if the file has grown since it was stamped: so
 * many of its first bytes are the stamped revision.
 * @typedef {object} Finding
 * @property {Verdict} verdict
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
 * @property {Verdict} verdict
 * @property {Finding[]} findings
 * @property {boolean} [hasLabels]
 * @property {number} [originalBytes]
 */

/** Far more than a code with a space after each character. */
const CODE_CHARS_MAX = 200;
const TIMEOUT_MS = 15_000;
const TOO_MANY_REQUESTS = 429;

/** @type {Verdict[]} The statuses that are verdicts as they are. */
const STATUSES = ["forged", "unknown", "issued", "stamped", "voided", "gap", "test"];
/** @type {Verdict[]} A file has the first of these that one of its stamps has. */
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
 * One request that fails makes the whole check fail, because the verdict on a stamp depends on
 * that on the next.
 * @param {string} typed A code, the address in a stamp's QR image, or nothing.
 * @param {Uint8Array<ArrayBuffer> | undefined} bytes
 * @param {AbortSignal} signal Stops the check before its next request.
 * @returns {Promise<Report>}
 */
export async function check(typed, bytes, signal) {
  try {
    if (bytes) return await checkFile(typed, bytes, signal);
    const finding = await checkTyped(codeIn(typed), undefined, signal);
    return { verdict: finding.verdict, findings: [finding] };
  } catch (error) {
    return { verdict: error instanceof Shed ? "busy" : "failed", findings: [] };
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
  if (found.length > STAMPS_PER_FILE_MAX) return { verdict: "tooManyStamps", findings: [] };
  const findings = await checkFound(found, bytes, signal);
  let verdict = WORST_FIRST.find((worst) => findings.some((it) => it.verdict === worst)) ?? "noStamp";
  const code = codeIn(typed);
  if (typed && !found.some((stamp) => folded(stamp.code) === folded(code))) {
    const finding = await checkTyped(code, await sha256(bytes), signal);
    findings.push(finding);
    if (verdict === "matches" && finding.verdict === "otherDocument") verdict = "codeOfOtherDocument";
    else if (verdict === "matches" || verdict === "noStamp") verdict = finding.verdict;
  }
  if (verdict !== "matches") return { verdict: isPreview ? "preview" : verdict, findings };
  if (findings.length > 1) verdict = "allMatch";
  const [first] = found;
  if (!first) return { verdict, findings };
  return { verdict, findings, hasLabels: true, originalBytes: await findOriginal(first, bytes, signal) };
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
    const finding = { verdict: statusOf(stamp), code, stamp };
    if (stamp.status === "stamped" && !stamp.seal_matches) {
      finding.verdict = digest && stamp.seal_may_be_lost ? "sealMayBeLost" : "notThisFile";
    } else if (stamp.status === "stamped") {
      const isValid = end === bytes.length || (await isValidAndMadeFrom(findings[0], digest, signal));
      finding.verdict = isValid ? "matches" : "changed";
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
  return next?.verdict === "matches" && (await isMadeFrom(next.code, digest, signal));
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
  // These cannot be sent: in an address, dots alone name a folder.
  const canBeSent = !/^\.*$/.test(code) && code.length <= CODE_CHARS_MAX;
  const stamp = canBeSent ? await ask(code, digest, signal) : undefined;
  let verdict = !stamp || stamp.mistyped ? "mistyped" : statusOf(stamp);
  if (verdict === "stamped" && digest) verdict = stamp?.document_matches ? "matches" : "otherDocument";
  return { verdict, code: stamp?.code ?? "", stamp, isTyped: true };
}

/**
 * Anything but a status that this page knows is a failed check, never a verdict on the stamp.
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
 * @returns {Verdict}
 */
function statusOf({ status, unconfirmed }) {
  if (unconfirmed && status === "issued") return "unconfirmed";
  return unconfirmed && status === "voided" ? "voidedUnconfirmed" : status;
}

/**
 * Messaging apps add a query or a fragment to the links that they share.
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
