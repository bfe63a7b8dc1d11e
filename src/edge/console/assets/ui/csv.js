// Saves files that are generated in the browser.

import { h } from "./dom.js";

/** @typedef {string | number | boolean | null | undefined} Value */

/** Matches text that a spreadsheet would evaluate as a formula. Some locales also accept the full-width signs. */
const FORMULA = /^(?:[\t\r\n]|\s*[=+\-@＝＋－＠])/;
/** Where the list separator is a semicolon, spreadsheets ignore our quotes and start a cell in the middle of a value. */
const EMBEDDED_FORMULA = /[;\t\r\n](?=[ "]*[=+\-@＝＋－＠])/g;

/** How long the browser has to start a download. */
const URL_LIFETIME = 60000;

/**
 * Saves a CSV file that is safe to open in a spreadsheet.
 * @param {string} fileName
 * @param {string[]} headers
 * @param {Value[][]} rows
 */
export function downloadCsv(fileName, headers, rows) {
  const lines = [headers, ...rows].map((row) => `${row.map(quote).join(",")}\r\n`);
  // Excel needs the byte order mark to recognize UTF-8.
  saveFile(fileName, new Blob(["\ufeff", lines.join("")], { type: "text/csv" }));
}

/** @param {Value} value */
function quote(value) {
  const text = String(value ?? "").replace(EMBEDDED_FORMULA, "$&'");
  const prefix = typeof value === "string" && FORMULA.test(value) ? "'" : "";
  return `"${prefix}${text.replaceAll('"', '""')}"`;
}

/**
 * @param {string} fileName
 * @param {Blob} blob
 */
export function saveFile(fileName, blob) {
  const url = URL.createObjectURL(blob);
  h("a", { href: url, download: fileName }).click();
  setTimeout(() => URL.revokeObjectURL(url), URL_LIFETIME);
}
