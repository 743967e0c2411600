// Every command line that the console advises, quoted for a POSIX shell.
//
// A value that the reader must supply is in angle brackets. No id may contain angle brackets, so a
// line that is pasted unchanged is refused.

/** @param {string} word */
function quoted(word) {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * Builds a command line. An id may start with a hyphen, so it is placed where it cannot be taken
 * for a flag.
 * @param {string} command
 * @param {string} subject
 * @param {Record<string, string>} options
 */
function line(command, subject, options = {}) {
  const flags = Object.entries(options).map(([name, value]) => {
    const separator = value.startsWith("-") ? "=" : " ";
    return `--${name}${separator}${quoted(value)}`;
  });
  const words = subject.startsWith("-") ? [...flags, "--", quoted(subject)] : [quoted(subject), ...flags];
  return ["stampede", command, ...words].join(" ");
}

export const STATUS = "stampede status";
export const HEALTH = "stampede health";
export const CHECK_INVARIANTS = "stampede check invariants";
export const RECOVERY_STATUS = "stampede recover status";
export const COMPARE_HISTORIES = "stampede recover compare --from '<data-dir-1>' --from '<data-dir-2>'";
export const PLAN_RECOVERY = "stampede recover plan --from '<data-dir-1>' --from '<data-dir-2>'";
export const CLAIM_BATCH = "stampede refund claim --limit 200 -o csv";
export const SETTLE_BATCH = "stampede refund settle --file '<payouts.csv>'";

/** @param {string} payment */
export function claim(payment) {
  return line("refund claim", payment);
}

/**
 * The command names the batch, so that a line copied from a stale page cannot end a later claim.
 * @param {string} payment
 * @param {string} batch
 */
export function unclaim(payment, batch) {
  return line("refund unclaim", payment, { batch });
}

/**
 * @param {string} payment
 * @param {number} idr
 */
export function settle(payment, idr) {
  return line("refund settle", payment, { "amount-idr": `${idr}`, reference: "<reference>" });
}

/**
 * @param {string} payment
 * @param {number} index
 * @param {number} offset
 */
export function bookPaidTwice(payment, index, offset) {
  return line("payment correct", payment, { entry: `${index}.${offset}`, reason: "paid-twice" });
}

/** @param {string} payment */
export function correctSameMoney(payment) {
  return line("payment correct", payment, { reason: "same-money" });
}

/** @param {string} payment */
export function retry(payment) {
  return line("refund retry", payment);
}

/**
 * @param {string} payment
 * @param {number} attempt
 */
export function abandon(payment, attempt) {
  return line("refund abandon", payment, { attempt: `${attempt}` });
}

/**
 * @param {string} payment
 * @param {string} reference
 */
export function winDispute(payment, reference) {
  return line("payment reinstate", payment, { reference });
}

/**
 * The reader must supply the amount, because the ledger does not know how much is disputed.
 * @param {string} payment
 * @param {string} reference
 */
export function loseDispute(payment, reference) {
  return line("payment reverse", payment, { kind: "chargeback", reference, "amount-idr": "<rupiah>" });
}

/** @param {string} portal */
export function enableEndpoint(portal) {
  return line("portal webhook enable", portal);
}

/** @param {string} portal */
export function listFailures(portal) {
  return line("portal webhook failures", portal);
}

/** @param {string} portal */
export function replayFailures(portal) {
  return line("portal webhook replay --failures", portal);
}
