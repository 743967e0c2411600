// The result card: the verification result, and below it the stamp or stamps that were checked.

import { el, svg } from "../shared/dom.js";
import { dateTime } from "../shared/time.js";
import { TEXTS } from "./text.js";

/** @import { Child, Tone } from "../shared/dom.js" */
/** @import { Finding } from "./check.js" */
/** @import { Language, VerificationResult } from "./text.js" */
/** @typedef {{href: string, download: string}} Download */
/** @typedef {Finding & {download?: Download}} ShownFinding */
/**
 * @typedef {object} CardContent
 * @property {VerificationResult} result
 * @property {ShownFinding[]} findings
 * @property {string} [fileName]
 * @property {boolean} [hasLabels]
 * @property {Download} [original] The document without labels.
 */

/**
 * Only a file whose every stamp is valid for it is green.
 * @type {Record<VerificationResult, Tone>}
 */
const TONES = {
  checking: "plain",
  matches: "good",
  allMatch: "good",
  changed: "warn",
  notThisFile: "bad",
  sealMayBeLost: "warn",
  preview: "warn",
  noStamp: "warn",
  tooManyStamps: "bad",
  otherDocument: "bad",
  codeOfOtherDocument: "warn",
  stamped: "info",
  issued: "warn",
  unconfirmed: "warn",
  voided: "bad",
  voidedUnconfirmed: "bad",
  unknown: "bad",
  gap: "warn",
  test: "bad",
  forged: "bad",
  mistyped: "warn",
  busy: "plain",
  failed: "plain",
};

/** @type {Record<Tone, string>} */
const ICONS = {
  good: "m7 12.5 3.5 3.5 6.5-7.5",
  bad: "m8 8 8 8m0-8-8 8",
  warn: "M12 6.5v7m0 4v0",
  info: "M12 10.5v7m0-11v0",
  plain: "M7 12v0m5 0v0m5 0v0",
};

/**
 * @param {CardContent} content
 * @param {Language} language
 */
export function resultCard({ result, findings, fileName, hasLabels, original }, language) {
  const text = TEXTS[language];
  const [title, explanation] = text.results[result];
  const tone = TONES[result];
  const icon = svg("svg", { viewBox: "0 0 24 24", "aria-hidden": "true" }, svg("path", { d: ICONS[tone] }));
  const only = findings.length === 1 && findings[0]?.result === result ? findings[0] : undefined;
  const items = only ? [] : findings.map((finding, index) => item(finding, index, language));
  return el(
    "section",
    { class: `verdict ${tone}` },
    el("h2", {}, icon, title),
    explanation && el("p", {}, explanation),
    hasLabels && el("p", {}, original ? text.labelsCover : text.originalNotFound),
    original && el("a", original, text.downloadOriginal),
    terms([[text.file, fileName && el("bdi", {}, fileName)], ...(only ? facts(only, language) : [])]),
    only && downloadLink(only, language),
    items.length > 0 && el("ol", {}, ...items),
  );
}

/**
 * An item has no colour of its own, so that one valid stamp cannot make a changed file look valid.
 * @param {ShownFinding} finding
 * @param {number} index
 * @param {Language} language
 */
function item(finding, index, language) {
  const text = TEXTS[language];
  const name = finding.isTyped ? text.typedCode : `${text.stamp} ${index + 1}`;
  return el(
    "li",
    {},
    el("p", {}, `${name}: `, el("strong", {}, text.results[finding.result][0])),
    terms(facts(finding, language)),
    downloadLink(finding, language),
  );
}

/**
 * @param {Finding} finding
 * @param {Language} language
 * @returns {[string, Child][]}
 */
function facts({ code, stamp, signer }, language) {
  const text = TEXTS[language];
  /** @param {number | undefined} ms */
  const time = (ms) => (ms ? dateTime(ms, language) : "");
  return [
    [text.code, code && el("code", {}, code)],
    [text.signer, signer && el("bdi", {}, signer)],
    [text.faceValue, stamp?.face_value_idr ? `Rp${stamp.face_value_idr.toLocaleString(language)}` : ""],
    [text.issued, time(stamp?.issued_at_ms)],
    [text.stamped, time(stamp?.stamped_at_ms)],
    [text.voided, time(stamp?.voided_at_ms)],
  ];
}

/** @param {[string, Child][]} rows Those without a value are left out. */
function terms(rows) {
  const cells = rows.flatMap(([term, value]) =>
    value ? [el("dt", { class: "muted" }, term), el("dd", {}, value)] : [],
  );
  return cells.length > 0 && el("dl", {}, ...cells);
}

/**
 * @param {ShownFinding} finding
 * @param {Language} language
 */
function downloadLink({ download }, language) {
  return download && el("a", download, TEXTS[language].download);
}
