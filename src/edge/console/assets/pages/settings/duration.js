// Converts between the server's durations, such as `1h30m`, and an amount of one unit.

const SECOND = { symbol: "s", name: "second", ms: 1000 };
const DAY = { symbol: "d", name: "day", ms: 86400000 };

/** The units that forms offer, largest first. */
export const UNITS = [
  DAY,
  { symbol: "h", name: "hour", ms: 3600000 },
  { symbol: "m", name: "minute", ms: 60000 },
  SECOND,
];

/** @type {Record<string, number>} */
const MILLISECONDS = {
  ...Object.fromEntries(UNITS.map(({ symbol, ms }) => [symbol, ms])),
  y: 365 * DAY.ms,
  w: 7 * DAY.ms,
  ms: 1,
};

/**
 * Returns a duration in milliseconds, or NaN if it has an unknown unit.
 * @param {string} text
 */
export function parseDuration(text) {
  const parts = [...text.matchAll(/([\d.]+)([^\d.]+)/g)];
  return parts.reduce((sum, [, amount, unit = ""]) => sum + Number(amount) * (MILLISECONDS[unit] ?? NaN), 0);
}

/**
 * Expresses a duration in the largest unit that divides it, or else in seconds.
 * @param {number} ms
 */
export function largestUnit(ms) {
  const unit = UNITS.find((candidate) => ms % candidate.ms === 0) ?? SECOND;
  return { amount: ms / unit.ms, unit };
}
