// Numbers and the ledger's terms, in words that a clerk knows.

/**
 * Groups digits with spaces: a comma or a full stop is a decimal mark in Indonesian or in English.
 * @param {number} number
 */
export function count(number) {
  return number.toLocaleString("en-US", { maximumFractionDigits: 0 }).replaceAll(",", "\u00a0");
}

/** @param {number} idr */
export function rupiah(idr) {
  // JSON numbers above 2^53 have lost their last digits.
  return `${Number.isSafeInteger(idr) ? "" : "about "}Rp${count(idr)}`;
}

/**
 * @param {number} number
 * @param {string} noun
 */
export function counted(number, noun) {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

/**
 * A measurement, with one decimal while it is small.
 * @param {number} number
 */
export function measured(number) {
  return number < 10 && !Number.isInteger(number) ? number.toFixed(1) : count(number);
}

/** @type {[string, number][]} */
const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
];

/**
 * Rounds down to one unit.
 * @param {number} ms
 */
export function duration(ms) {
  const unit = UNITS.find(([, size]) => ms >= size);
  return unit ? counted(Math.floor(ms / unit[1]), unit[0]) : "under a minute";
}

/**
 * An enum value as a label. A value of a newer node is readable too.
 * @param {string} value
 */
export function label(value) {
  return value.charAt(0).toUpperCase() + value.slice(1).replaceAll("_", " ");
}

/** @type {Record<string, string | undefined>} */
const METHODS = {
  "": "Method not recorded",
  qris: "QRIS",
  gopay: "GoPay",
  shopeepay: "ShopeePay",
  dana: "DANA",
  ovo: "OVO",
  linkaja: "LinkAja",
  astrapay: "AstraPay",
  other: "Another method",
};

/** @param {string} name A payment's method. */
export function method(name) {
  return METHODS[name] ?? label(name);
}

/** @type {Record<string, string | undefined>} */
const REASONS = {
  order_unknown: "The payment names no known order",
  order_cancelled: "The order had been cancelled",
  order_voided: "The order had been voided",
  already_paid: "The order had already been paid",
  wrong_amount: "The amount differs from the order's price",
  no_stock: "Paid too late, and no stamps were left",
  void: "The buyer returned the stamps",
  seller_fault: "The seller voided the stamps",
  reversal_undone: "A reversal voided the stamps, and was undone",
};

/** @param {string} reason A refund's reason, or the outcome of a payment that issued nothing. */
export function why(reason) {
  return REASONS[reason.replace(/^refund_due_/, "")] ?? label(reason);
}
