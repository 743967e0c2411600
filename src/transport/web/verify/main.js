// Entry point of the verification page: the form, the language switch and the verdict.

import { byId, el, svg, update } from "../shared/dom.js";
import { dateTime } from "../shared/time.js";
import { check, hash } from "./check.js";
import { TEXTS } from "./text.js";

/** @import { Stamp } from "../shared/api.d.ts" */
/** @import { Tone } from "../shared/dom.js" */
/** @import { FileProblem, Verdict } from "./text.js" */
/** @typedef {{verdict: Verdict, stamp?: Stamp, fileName?: string}} Result */

/**
 * Only a stamp that is on the chosen document is green.
 * @type {Record<Verdict, Tone>}
 */
const TONES = {
  checking: "plain",
  matches: "good",
  otherDocument: "bad",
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

const codeField = byId("code", HTMLInputElement);
const fileField = byId("document", HTMLInputElement);
const languageSwitch = byId("language", HTMLButtonElement);
const output = byId("result", HTMLElement);

/** @type {keyof typeof TEXTS} */
let language = navigator.languages.find((tag) => /^(id|en)\b/.test(tag))?.startsWith("id") ? "id" : "en";
/** @type {Result | undefined} */
let result;
/** @type {FileProblem | undefined} */
let fileProblem = isSecureContext ? undefined : "insecure";

/** @param {Result} shown */
function verdictCard({ verdict, stamp, fileName }) {
  const text = TEXTS[language];
  const [title, explanation] = text.verdicts[verdict];
  /** @param {number | undefined} ms */
  const time = (ms) => (ms ? dateTime(ms, language) : "");
  const rows = [
    [text.code, stamp?.code && el("code", {}, stamp.code)],
    [text.file, fileName && el("bdi", {}, fileName)],
    [text.issued, time(stamp?.issued_at_ms)],
    [text.stamped, time(stamp?.stamped_at_ms)],
    [text.voided, time(stamp?.voided_at_ms)],
  ].flatMap(([term, value]) => (value ? [el("dt", { class: "muted" }, term), el("dd", {}, value)] : []));
  const tone = TONES[verdict];
  const icon = svg("svg", { viewBox: "0 0 24 24", "aria-hidden": "true" }, svg("path", { d: ICONS[tone] }));
  return el(
    "section",
    { class: `verdict ${tone}` },
    el("h2", {}, icon, title),
    explanation && el("p", {}, explanation),
    rows.length > 0 && el("dl", {}, ...rows),
  );
}

function render() {
  const text = TEXTS[language];
  document.documentElement.lang = language;
  document.title = `${text.title} · e-Meterai`;
  languageSwitch.textContent = text.otherLanguage;
  languageSwitch.lang = language === "id" ? "en" : "id";
  for (const [key, words] of Object.entries(text)) {
    const element = document.querySelector(`[data-text="${key}"]`);
    if (element && typeof words === "string") element.textContent = words;
  }
  byId("document-name", HTMLElement).textContent = fileField.files?.[0]?.name ?? "";
  const problem = fileProblem && el("span", {}, text.fileProblems[fileProblem]);
  update(byId("document-problem", HTMLElement), [problem]);
  update(output, [result && verdictCard(result)]);
}

async function verify() {
  /** @type {Result} */
  const pending = { verdict: "checking" };
  const [code, file] = [codeField.value, fileField.files?.[0]];
  result = pending;
  render();
  const { digest, problem } = file ? await hash(file) : {};
  const checked = await check(code, digest);
  // The form has changed meanwhile, so this is the answer to an old question.
  if (result !== pending) return;
  const isCompared = checked.verdict === "matches" || checked.verdict === "otherDocument";
  result = { ...checked, fileName: isCompared ? file?.name : undefined };
  if (file) fileProblem = problem;
  render();
  output.scrollIntoView({ block: "nearest" });
}

function codeInAddress() {
  const code = location.pathname.replace(/^\/verify\/?/, "").replace(/\/$/, "");
  try {
    return decodeURIComponent(code);
  } catch {
    return code;
  }
}

byId("form", HTMLFormElement).addEventListener("submit", (event) => {
  event.preventDefault();
  verify();
});

// A verdict must never stand beside another code or file than its own.
codeField.addEventListener("input", () => {
  result = undefined;
  render();
});

fileField.addEventListener("change", () => {
  result = undefined;
  if (isSecureContext) fileProblem = undefined;
  if (codeField.value) verify();
  else render();
});

languageSwitch.addEventListener("click", () => {
  language = language === "id" ? "en" : "id";
  render();
});

codeField.value = codeInAddress();
if (codeField.value) verify();
else render();
