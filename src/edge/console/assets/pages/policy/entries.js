// The entries of a policy's sections. An entry's name is the comment above it, and an entry that is turned off is
// commented out, so other tools and earlier releases read the same policy.

import { member, syntaxTree, tokens, valueOf } from "./hujson.js";
import { removeEntry, withoutComma } from "./modify.js";
import { indentAt, lineEnding, linePrefix, nameBetween } from "./text.js";

/** @typedef {import("./types").Row} Row */

const OFF = "// off: ";

/**
 * Replaces the markers of the entries that are off. Strings and other comments can contain the same characters.
 * @param {string} text
 * @param {string} replacement
 */
function unmark(text, replacement) {
  let [result, end] = ["", 0];
  for (const { 0: token, index } of tokens(text)) {
    if (!token.startsWith(OFF)) continue;
    result += text.slice(end, index) + replacement;
    end = index + OFF.length;
  }
  return result + text.slice(end);
}

/**
 * @param {string} text
 * @param {string} section
 * @returns {Row[]}
 */
export function entries(text, section) {
  const parent = member(syntaxTree(text).root, section);
  if (!parent) return [];
  /** @type {Row[]} */
  const rows = [];
  let end = parent.from + 1;
  /** @type {(from: number, to: number, rest: Pick<Row, "key" | "value" | "position" | "isOn">) => void} */
  const add = (from, to, rest) => {
    rows.push({ section, index: rows.length, from, to, ...nameBetween(text, end, from), ...rest });
    end = to;
  };
  for (const [position, entry] of [...parent.entries, undefined].entries()) {
    const start = end;
    const gap = text.slice(start, entry?.from ?? parent.to - 1);
    for (const { 0: token, index } of parent.kind === "list" ? tokens(gap) : []) {
      if (!token.startsWith(`${OFF}{`) || start + index < end) continue;
      const rest = unmark(gap.slice(index), " ".repeat(OFF.length));
      const { root } = syntaxTree(rest);
      const value = valueOf(rest, root);
      if (root && value && rest[root.to] === ",")
        add(start + index, start + index + root.to, { key: "", value, position, isOn: false });
    }
    if (entry?.value)
      add(entry.from, entry.value.to, { key: entry.key, value: valueOf(text, entry.value), position, isOn: true });
  }
  return rows;
}

/**
 * Returns a field of a rule as a list. Like the server, this ignores the case of the field's name.
 * @param {Pick<Row, "value">} row
 * @param {string} name
 * @returns {string[]}
 */
export function listIn({ value }, name) {
  const found = Object.entries(value ?? {}).find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1] ?? [];
  return typeof found === "object" && !Array.isArray(found) ? Object.keys(found) : [found].flat().map(String);
}

/** @type {(text: string, row: Row) => Row} */
const located = (text, row) => entries(text, row.section)[row.index] ?? row;

/**
 * @param {string} text
 * @param {Row} row
 * @param {boolean} isOn
 */
export function setEnabled(text, row, isOn) {
  const { section, position, from, to, isOn: wasOn } = located(text, row);
  if (isOn === wasOn) return text;
  const siblings = member(syntaxTree(text).root, section)?.entries ?? [];
  if (isOn) {
    const previous = siblings[position - 1];
    const at = previous && !previous.hasComma && previous.value?.to;
    const head = at ? `${text.slice(0, at)},${text.slice(at, from)}` : text.slice(0, from);
    return head + unmark(text.slice(from, to), "") + text.slice(to);
  }
  const indent = indentAt(text, from);
  const tail = (siblings[position]?.hasComma ? withoutComma(text, to) : text).slice(to);
  const marked = text.slice(from, to).replace(new RegExp(`(\\r\\n?|\\n)(${indent})?`, "g"), `$&${OFF}`);
  const lineBreak = /^[ \t]*([\r\n]|\/\/(?! off: ))/.test(tail) ? "" : lineEnding(text) + indent;
  return `${text.slice(0, from)}${OFF}${marked},${lineBreak}${tail}`;
}

/**
 * @param {string} text
 * @param {Row} row
 * @param {string} wanted
 */
export function setName(text, row, wanted) {
  const { name, nameFrom, from } = located(text, row);
  if (wanted === name) return text;
  const newLine = lineEnding(text) + indentAt(text, from);
  const comment =
    wanted && `${linePrefix(text, nameFrom).trim() && newLine}// ${wanted.replace(/\s+/g, " ")}${newLine}`;
  return text.slice(0, nameFrom) + comment + text.slice(from);
}

/**
 * Names an entry that the user hasn't asked to rename. A comment of several lines is more than a name, so it stays.
 * @param {string} text
 * @param {Row} row
 * @param {string} name
 */
export function relabel(text, row, name) {
  const { nameFrom, from } = located(text, row);
  if (!/[\r\n]/.test(text.slice(nameFrom, from).trim())) return setName(text, row, name);
  return `${text.slice(0, from)}// ${name}${lineEnding(text)}${indentAt(text, from)}${text.slice(from)}`;
}

/**
 * Changes an entry, whether it is on or off.
 * @param {string} text
 * @param {Row} row
 * @param {(text: string, path: [string, number]) => string} change
 */
export const changeRow = (text, row, change) =>
  setEnabled(change(setEnabled(text, row, true), [row.section, row.position]), row, row.isOn);

/**
 * Removes an entry and its name, which would otherwise name the next entry.
 * @param {string} text
 * @param {Row} row
 */
export const removeRow = (text, row) =>
  removeEntry(setName(setEnabled(text, row, true), row, ""), [row.section], row.position);
