// Formats times, numbers and errors for display.

import { h } from "./dom.js";

/** Shared, because creating a formatter for each row of a table is slow. */
const RELATIVE = new Intl.RelativeTimeFormat("en", { numeric: "auto" });

/**
 * Renders a relative time, with the absolute time as its tooltip.
 * @param {string | null | undefined} time
 */
export function relativeTime(time) {
  if (!isSet(time)) return never();
  const seconds = (new Date(time).getTime() - Date.now()) / 1000;
  /** @type {[Intl.RelativeTimeFormatUnit, number][]} */
  const units = [
    ["year", 31536000],
    ["month", 2592000],
    ["day", 86400],
    ["hour", 3600],
    ["minute", 60],
  ];
  const [unit, length] = units.find(([, shortest]) => Math.abs(seconds) >= shortest) ?? ["second", 1];
  return h(
    "time",
    { datetime: time, title: new Date(time).toLocaleString() },
    RELATIVE.format(Math.round(seconds / length), /** @type {Intl.RelativeTimeFormatUnit} */ (unit)),
  );
}

/**
 * Formats a count with a singular or plural noun.
 * @param {number} amount
 * @param {string} singular
 * @param {string} [plural]
 */
export function count(amount, singular, plural = `${singular}s`) {
  return `${number(amount)} ${amount === 1 ? singular : plural}`;
}

/**
 * Formats a number of bytes with a unit.
 * @param {number} bytes
 */
export function size(bytes) {
  const units = ["bytes", "KB", "MB", "GB", "TB"];
  const exponent = Math.min(units.length - 1, bytes < 1 ? 0 : Math.floor(Math.log10(bytes) / 3));
  return `${(bytes / 1000 ** exponent).toFixed(exponent && bytes / 1000 ** exponent < 10 ? 1 : 0)} ${units[exponent]}`;
}

/**
 * Lets a DNS name, IPv6 address, URL or path wrap between its parts instead of inside a word.
 * @param {string} text
 */
export function breakable(text) {
  return text.split(/(?<=[.@])(?=[a-z])|(?<=\/|:\w{0,4}:)(?=\w)/i).map((part, n) => [n > 0 && h("wbr"), part]);
}

/** @param {number} value */
export const number = (value) => value.toLocaleString("en");

/** @param {string | null | undefined} time */
export const date = (time) => absoluteTime(time, { dateStyle: "medium" });

/** @param {string | null | undefined} time */
export const dateTime = (time) => absoluteTime(time, { dateStyle: "medium", timeStyle: "short" });

/** @param {unknown} error */
export const errorText = (error) => (error instanceof Error ? error.message : String(error));

/**
 * @param {string | null | undefined} time
 * @param {Intl.DateTimeFormatOptions} format
 */
function absoluteTime(time, format) {
  if (!isSet(time)) return never();
  const value = new Date(time);
  return h("time", { datetime: time, title: value.toLocaleString() }, value.toLocaleString("en", format));
}

/**
 * Returns false for a missing time, which parts of the API report as the year 1.
 * @param {string | null | undefined} time
 * @returns {time is string}
 */
function isSet(time) {
  return Boolean(time && !time.startsWith("0001-"));
}

const never = () => h("span", { class: "soft" }, "never");
