// Entry point of the verification page: the form, the language switch and the current verdict.

import { byId, el, update } from "../shared/dom.js";
import { verdictCard } from "./card.js";
import { check } from "./check.js";
import { read } from "./file.js";
import { TEXTS } from "./text.js";

/** @import { Result } from "./card.js" */
/** @import { Report } from "./check.js" */
/** @import { FileProblem, Language } from "./text.js" */

const codeField = byId("code", HTMLInputElement);
const fileField = byId("document", HTMLInputElement);
const languageSwitch = byId("language", HTMLButtonElement);

/** @type {Language} */
let language = navigator.languages.find((tag) => /^(id|en)\b/.test(tag))?.startsWith("id") ? "id" : "en";
/** @type {Result | undefined} */
let result;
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
  update(byId("result", HTMLElement), [result && verdictCard(result, language)]);
}

/**
 * Replaces the verdict and stops the check in flight, so that a verdict never stands beside
 * another code or file than its own.
 * @param {Result | undefined} next
 * @param {FileProblem} [problem]
 */
function show(next, problem) {
  currentCheck.abort();
  for (const { download } of result?.findings ?? []) {
    if (download) URL.revokeObjectURL(download.href);
  }
  if (result?.original) URL.revokeObjectURL(result.original.href);
  [result, fileProblem] = [next, problem];
  render();
}

async function verify() {
  const [typed, file] = [codeField.value.trim(), fileField.files?.[0]];
  if (!typed && !file) return show(undefined, "missing");
  show({ verdict: "checking", findings: [] });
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
 * @returns {Result}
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

// The whole page takes a dropped file, which the browser would otherwise open in its place.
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

// The host is the one name of the issuer that the browser has authenticated.
byId("issuer", HTMLElement).textContent = location.hostname;
codeField.value = codeInAddress();
if (codeField.value) verify();
else render();
