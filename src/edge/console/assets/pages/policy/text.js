// Line endings, indentation and positions in a policy's text.

import { syntaxTree, tokens } from "./hujson.js";

/** @typedef {import("./types").Span} Span */

/** @param {string} text */
export const withLineFeeds = (text) => text.replace(/\r\n?/g, "\n");

/**
 * Returns the line ending of the first line.
 * @param {string} text
 */
export const lineEnding = (text) => /\r\n?|\n/.exec(text)?.[0] ?? "\n";

/**
 * Returns one level of the text's indentation.
 * @param {string} text
 */
export const indentUnit = (text) => /^(\t| +)[ \t]*"/m.exec(text)?.[1] ?? "  ";

/**
 * Returns the text between the start of a line and an offset in it.
 * @param {string} text
 * @param {number} offset
 */
export function linePrefix(text, offset) {
  const before = text.slice(0, offset);
  return before.slice(Math.max(before.lastIndexOf("\n"), before.lastIndexOf("\r")) + 1);
}

/**
 * Returns the indentation of the line that contains an offset.
 * @param {string} text
 * @param {number} offset
 */
export const indentAt = (text, offset) => /^[ \t]*/.exec(linePrefix(text, offset))?.[0] ?? "";

/**
 * @param {string} text
 * @param {number} offset
 */
export const lineNumber = (text, offset) => text.slice(0, offset).split(/\r\n?|\n/).length;

/**
 * Returns the token at a position that the server reported, or the whole line if there is no column.
 * @param {string} text
 * @param {number} line
 * @param {number} [column]
 * @returns {Span}
 */
export function spanAt(text, line, column) {
  // The server doesn't count a byte order mark.
  const mark = text.startsWith("\ufeff") ? 1 : 0;
  const lines = text.slice(mark).split("\n", line);
  const content = lines.pop() ?? "";
  const start = lines.reduce((sum, { length }) => sum + length + 1, mark);
  if (column === undefined) return { from: start + Math.max(0, content.search(/\S/)), to: start + content.length };
  const skipped = [...content].slice(0, column - 1).join("").length;
  const rest = content.slice(skipped);
  const [token] = tokens(rest);
  // A missing comma is reported at the end of the line, where there is nothing to underline.
  if (!token) return { from: start + Math.max(0, skipped - 1), to: start + skipped };
  const length = /^[[{]/.test(rest) ? (syntaxTree(rest).root?.to ?? 1) : token.index + token[0].length;
  return { from: start + skipped, to: start + skipped + length };
}

/**
 * Returns the lengths of the common prefix and suffix of two sequences. The two never overlap.
 * @param {ArrayLike<string>} a
 * @param {ArrayLike<string>} b
 */
export function commonEnds(a, b) {
  const shortest = Math.min(a.length, b.length);
  let [prefix, suffix] = [0, 0];
  while (prefix < shortest && a[prefix] === b[prefix]) prefix += 1;
  while (prefix + suffix < shortest && a[a.length - 1 - suffix] === b[b.length - 1 - suffix]) suffix += 1;
  return { prefix, suffix };
}

/**
 * Returns the comments directly above an entry, up to an empty line, a banner or code.
 * @param {string} text
 * @param {number} previousEnd
 * @param {number} from
 */
export function nameBetween(text, previousEnd, from) {
  const gap = text.slice(previousEnd, from);
  let [name, start] = ["", gap.length];
  for (const { 0: token, index } of [...tokens(gap)].reverse()) {
    const isAbove =
      /^[ \t]*(\r\n?|\n)[ \t]*$/.test(gap.slice(index + token.length, start)) &&
      /[\r\n][ \t]*$/.test(gap.slice(0, index));
    const content = token.startsWith("//") ? token.slice(2) : token.slice(2, -2).replace(/^\s*\*/gm, "");
    if (!isAbove || !/^\/[/*]/.test(token) || /^(\s*|\soff: )[[\]{}]|":|[-=#*]{3}/.test(content)) break;
    [name, start] = [`${content.trim().replace(/\s*[\r\n]\s*/g, " ")} ${name}`.trim(), index];
  }
  return { name, nameFrom: previousEnd + start };
}
