// Compares two versions of a policy line by line.

import { commonEnds, withLineFeeds } from "./text.js";

/** @typedef {import("./types").DiffLine} Line */

/** The number of unchanged lines to show around a change. */
const CONTEXT = 2;
/** The maximum size of the comparison table. Larger changes are shown as a complete replacement. */
const MAX_CELLS = 4000000;

/**
 * Returns the changed lines and their context.
 * @param {string} before
 * @param {string} after
 */
export function lineDiff(before, after) {
  const [a, b] = [split(before), split(after)];
  const { prefix, suffix } = commonEnds(a, b);
  const changed = lcsDiff(a.slice(prefix, a.length - suffix), b.slice(prefix, b.length - suffix));
  const lines = [...ofKind(" ", a.slice(0, prefix)), ...changed, ...ofKind(" ", a.slice(a.length - suffix))];
  return nearChanges(numbered(lines, 1, 1));
}

/**
 * Parses the server's unified diff.
 * @param {string} diff
 */
export function parseUnified(diff) {
  return withLineFeeds(diff)
    .split(/^@@ /m)
    .slice(1)
    .flatMap((hunk, n) => {
      const [header = "", ...rest] = split(hunk);
      const [, oldStart, newStart] = /-(\d+)\S* \+(\d+)/.exec(header) ?? [];
      const lines = rest.flatMap((line) => {
        const kind = line[0];
        return kind === "+" || kind === "-" || kind === " " ? ofKind(kind, [line.slice(1)]) : [];
      });
      return [...ofKind("@", n ? [""] : []), ...numbered(lines, Number(oldStart), Number(newStart))];
    });
}

/** @param {string} text */
const split = (text) => (text ? withLineFeeds(text).replace(/\n$/, "").split("\n") : []);

/** @type {(kind: Line["kind"], texts: string[]) => Line[]} */
const ofKind = (kind, texts) => texts.map((text) => ({ kind, text }));

/**
 * @param {Line[]} lines
 * @param {number} oldStart
 * @param {number} newStart
 */
function numbered(lines, oldStart, newStart) {
  let [before, after] = [oldStart - 1, newStart - 1];
  return lines.map((line) => {
    if (line.kind !== "+") before += 1;
    if (line.kind !== "-") after += 1;
    return { ...line, number: line.kind === "-" ? before : after };
  });
}

/**
 * Drops the lines that are far from any change, and marks the gaps between the rest.
 * @param {Line[]} lines
 */
function nearChanges(lines) {
  const isNear = lines.map((_, n) =>
    lines.slice(Math.max(0, n - CONTEXT), n + CONTEXT + 1).some(({ kind }) => kind !== " "),
  );
  const last = isNear.lastIndexOf(true);
  return lines.flatMap((line, n) => (isNear[n] ? [line] : ofKind("@", isNear[n - 1] && n < last ? [""] : [])));
}

/**
 * Computes a diff from the longest common subsequence.
 * @param {string[]} a
 * @param {string[]} b
 * @returns {Line[]}
 */
function lcsDiff(a, b) {
  if (!a.length || !b.length || a.length * b.length > MAX_CELLS) return [...ofKind("-", a), ...ofKind("+", b)];
  const width = b.length + 1;
  const common = new Uint32Array((a.length + 1) * width);
  const at = (/** @type {number} */ i, /** @type {number} */ j) => common[i * width + j] ?? 0;
  for (let i = a.length - 1; i >= 0; i -= 1) {
    for (let j = b.length - 1; j >= 0; j -= 1) {
      common[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  /** @type {Line[]} */
  const lines = [];
  let [i, j] = [0, 0];
  while (i < a.length || j < b.length) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      lines.push({ kind: " ", text: a[i] ?? "" });
      i += 1;
      j += 1;
    } else if (j === b.length || (i < a.length && at(i + 1, j) >= at(i, j + 1))) {
      lines.push({ kind: "-", text: a[i] ?? "" });
      i += 1;
    } else {
      lines.push({ kind: "+", text: b[j] ?? "" });
      j += 1;
    }
  }
  return lines;
}
