// Entry point of the verification page: the form, the language switch and the current result.

import { byId, el, update } from "../shared/dom.js";
import { resultCard } from "./card.js";
import { check } from "./check.js";
import { read } from "./file.js";
import { TEXTS } from "./text.js";

/** @import { CardContent } from "./card.js" */
/** @import { Report } from "./check.js" */
/** @import { FileProblem, Language } from "./text.js" */

const codeField = byId("code", HTMLInputElement);
const fileField = byId("document", HTMLInputElement);
const languageSwitch = byId("language", HTMLButtonElement);

/** @type {Language} */
let language = navigator.languages.find((tag) => /^(id|en)\b/.test(tag))?.startsWith("id") ? "id" : "en";
/** @type {CardContent | undefined} */
let shown;
/** @type {FileProblem | undefined} */
let fileProblem;
let currentCheck = new AbortController();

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
  const problem = isSecureContext ? fileProblem : "insecure";
  update(byId("document-problem", HTMLElement), [problem && el("span", {}, text.fileProblems[problem])]);
  update(byId("result", HTMLElement), [shown && resultCard(shown, language)]);
}

/**
 * Replaces the result and stops the check in flight, so that a result is never shown beside a code
 * or file that it does not belong to.
 * @param {CardContent | undefined} next
 * @param {FileProblem} [problem]
 */
function show(next, problem) {
  currentCheck.abort();
  for (const { download } of shown?.findings ?? []) {
    if (download) URL.revokeObjectURL(download.href);
  }
  if (shown?.original) URL.revokeObjectURL(shown.original.href);
  shown = next;
  fileProblem = problem;
  render();
}

async function verify() {
  const typed = codeField.value.trim();
  const file = fileField.files?.[0];
  if (!typed && !file) return show(undefined, "missing");
  show({ result: "checking", findings: [] });
  currentCheck = new AbortController();
  const { signal } = currentCheck;
  const { bytes, problem } = file ? await read(file) : {};
  const report = typed || bytes ? await check(typed, bytes, signal) : undefined;
  if (signal.aborted) return;
  if (!report || !file || !bytes) show(report, problem);
  else show(withDownloads(report, file));
  scrollTo(0, 0);
}

/**
 * Adds links to the earlier revisions, which the browser cuts from the file itself.
 * @param {Report} report
 * @param {File} file
 * @returns {CardContent}
 */
function withDownloads(report, file) {
  const findings = report.findings.map((finding) => ({
    ...finding,
    download: linkToStart(file, finding.stampedBytes, finding.code),
  }));
  const original = linkToStart(file, report.originalBytes, "original");
  return { ...report, findings, original, fileName: file.name };
}

/**
 * @param {File} file
 * @param {number | undefined} length
 * @param {string} suffix Follows the file's name.
 */
function linkToStart(file, length, suffix) {
  if (length === undefined) return undefined;
  const href = URL.createObjectURL(file.slice(0, length, "application/pdf"));
  return { href, download: `${file.name.replace(/\.pdf$/i, "")}-${suffix}.pdf` };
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

codeField.addEventListener("input", () => show(undefined));
fileField.addEventListener("change", verify);

// Accept a dropped file anywhere on the page. The browser would otherwise leave the page to open
// it.
document.addEventListener("dragover", (event) => {
  if (event.dataTransfer?.types.includes("Files")) event.preventDefault();
});

document.addEventListener("drop", (event) => {
  const files = event.dataTransfer?.files;
  if (!files?.length) return;
  event.preventDefault();
  if (files.length > 1) {
    fileField.value = "";
    show(undefined, "several");
  } else {
    fileField.files = files;
    verify();
  }
});

languageSwitch.addEventListener("click", () => {
  language = language === "id" ? "en" : "id";
  render();
});

// Show the host name as the issuer, because it is the only name that the browser has authenticated.
byId("issuer", HTMLElement).textContent = location.hostname;
codeField.value = codeInAddress();
if (codeField.value) verify();
else render();
