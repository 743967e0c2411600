// The chosen file: its bytes, their digests, and the stamps that a sealer wrote into it.
//
// The search works like `find_stamps` in src/pdf: it scans the bytes once, without parsing the PDF.
// A stamp that it finds may be fake, so check.js asks the node to confirm each one.

/** @import { FileProblem } from "./text.js" */
/**
 * `end` is the length of the file when it was stamped. It is unset if the signature has moved.
 * @typedef {{code: string, end?: number, signer?: string}} FoundStamp
 */

/**
 * The browser hashes a file in one piece, which must fit a phone's memory. The messages in text.js
 * repeat this limit.
 */
const FILE_BYTES_MAX = 100 * 1024 * 1024;
/**
 * The same limit as in src/pdf/limits.rs. A stamp costs one digest and two requests. The messages
 * in text.js repeat this limit.
 */
export const STAMPS_PER_FILE_MAX = 10;
/** Twice what a sealer writes between a code and its signature. */
const RANGE_BYTES_MAX = 128;
/** A certificate's name has up to 64 characters, and a sealer spells each in up to 8 bytes. */
const NAME_BYTES_MAX = 1024;
const CODE_CHARS = 22;

/** @param {string} text */
const ascii = (text) => new TextEncoder().encode(text);

const CODE_KEY = ascii("/Stampede_Code");
const PREVIEW_KEY = ascii("/Stampede_Preview");
const OBJECT_START = ascii(" obj\n");
const OBJECT_END = ascii("\nendobj");
const LINE_BREAK = 0x0a;
const [SLASH, OPEN, CLOSE] = ascii("/()");
const WHITE_SPACE = new Set(ascii("\0\t\n\f\r "));
const CODE_ALPHABET = new Set(ascii("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"));
const RANGE = /^\/ByteRange\[0 (\d+) (\d+) (\d+) *\]\/Contents</;
const NAME = /\/Name\(([^()]*)\)\/Stampede_Code$/;
/** One character for each byte. */
const LATIN1 = new TextDecoder("latin1");

/**
 * @param {File} file
 * @returns {Promise<{bytes?: Uint8Array<ArrayBuffer>, problem?: FileProblem}>}
 */
export async function read(file) {
  if (!isSecureContext) return { problem: "insecure" };
  if (file.size > FILE_BYTES_MAX) return { problem: "tooLarge" };
  if (file.size === 0) return { problem: "empty" };
  try {
    return { bytes: new Uint8Array(await file.arrayBuffer()) };
  } catch {
    return { problem: "unreadable" };
  }
}

/** @param {Uint8Array<ArrayBuffer>} bytes */
export async function sha256(bytes) {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Returns the stamps in the order of the file, and stops at the first one above the limit.
 * @param {Uint8Array} bytes
 */
export function findStamps(bytes) {
  /** @type {FoundStamp[]} */
  const found = [];
  let isPreview = false;
  for (let at = 0; at < bytes.length; at++) {
    if (bytes[at] !== SLASH) continue;
    isPreview ||= holds(bytes, at, PREVIEW_KEY);
    const stamp = holds(bytes, at, CODE_KEY) && stampAt(bytes, at + CODE_KEY.length);
    if (stamp && found.push(stamp) > STAMPS_PER_FILE_MAX) break;
  }
  return { found, isPreview };
}

/**
 * Returns the file's length before the sealer appended its update, like `original_length` in
 * src/pdf. The update starts at the last object that does not directly follow another object.
 * @param {Uint8Array} sealed
 */
export function originalLength(sealed) {
  for (let at = sealed.length - 1; at >= 0; at--) {
    if (!holds(sealed, at, OBJECT_START)) continue;
    const lineBreak = sealed.lastIndexOf(LINE_BREAK, at);
    if (lineBreak >= 0 && !holds(sealed, lineBreak - OBJECT_END.length, OBJECT_END)) return lineBreak;
  }
  return undefined;
}

/**
 * @param {Uint8Array} bytes
 * @param {number} at
 * @param {Uint8Array} key
 */
function holds(bytes, at, key) {
  let same = 0;
  while (same < key.length && bytes[at + same] === key[same]) same++;
  return same === key.length;
}

/**
 * Allocates nothing until it has seen a whole code, because a file may hold millions of bare keys.
 * @param {Uint8Array} bytes
 * @param {number} afterKey
 * @returns {FoundStamp | undefined}
 */
function stampAt(bytes, afterKey) {
  let open = afterKey;
  while (WHITE_SPACE.has(bytes[open] ?? -1)) open++;
  const close = open + 1 + CODE_CHARS;
  if (bytes[open] !== OPEN || bytes[close] !== CLOSE) return undefined;
  for (let at = open + 1; at < close; at++) {
    if (!CODE_ALPHABET.has(bytes[at] ?? -1)) return undefined;
  }
  const code = LATIN1.decode(bytes.subarray(open + 1, close));
  const range = RANGE.exec(LATIN1.decode(bytes.subarray(close + 1, close + 1 + RANGE_BYTES_MAX)));
  if (!range || open !== afterKey) return { code };
  const end = Number(range[2]) + Number(range[3]);
  const isInPlace = Number(range[1]) === close + range[0].length && end <= bytes.length;
  return isInPlace ? { code, end, signer: signerBefore(bytes, afterKey) } : { code };
}

/**
 * Returns the name that a sealer writes directly before the code. An encrypted file hides it.
 * @param {Uint8Array} bytes
 * @param {number} afterKey
 */
function signerBefore(bytes, afterKey) {
  const before = bytes.subarray(Math.max(0, afterKey - NAME_BYTES_MAX), afterKey);
  const spelled = NAME.exec(LATIN1.decode(before))?.[1];
  const name = spelled?.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number(`0o${octal}`)));
  if (!name?.startsWith("\xfe\xff")) return name;
  return new TextDecoder("utf-16be").decode(Uint8Array.from(name, (byte) => byte.charCodeAt(0)));
}
