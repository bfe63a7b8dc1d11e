// Reads a version of the policy as a diff from another, which is usually a small part of its size.

import { get } from "../../core/api.js";
import { skipIfLimited } from "./active.js";

/** The diff of a text with fewer lines, such as minified JSON, can be larger than the text. */
const MIN_LINES = 50;

/**
 * Splits a text as the server's diff does, and keeps the line endings.
 * @type {(text: string) => string[]}
 */
const linesOf = (text) => text.match(/[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g) ?? [];

/**
 * Returns the text of a version as the server stores it.
 * @param {string} version
 * @param {{ version: string, stored: string }} known Another version. Its number is empty if there is none.
 * @returns {Promise<string>}
 */
export async function versionText(version, known) {
  if (version === known.version) return known.stored;
  const lines = linesOf(known.stored);
  const isDiffable = known.version !== "" && lines.length >= MIN_LINES;
  const found = isDiffable && (await get(`/policy/diff?from=${known.version}&to=${version}`).catch(skipIfLimited));
  return (found ? patched(lines, found.diff) : null) ?? (await get(`/policy/history/${version}`)).policy;
}

/**
 * Applies a unified diff. Returns `null` if it doesn't match the lines.
 * @param {string[]} lines
 * @param {string} diff
 */
function patched(lines, diff) {
  const changes = linesOf(diff).slice(2);
  let [text, position] = ["", 0];
  for (const [n, change] of changes.entries()) {
    const kind = change[0];
    if (kind === "@") {
      const start = Number(/\d+/.exec(change)?.[0]) - 1;
      if (!(start >= position)) return null;
      text += lines.slice(position, start).join("");
      position = start;
    } else if (kind !== "\\") {
      // A line that starts with a backslash marks the previous one as having no line ending.
      const line = changes[n + 1]?.startsWith("\\") ? change.slice(1, -1) : change.slice(1);
      if (kind !== "+" && lines[position++] !== line) return null;
      if (kind !== "-") text += line;
    }
  }
  return text + lines.slice(position).join("");
}
