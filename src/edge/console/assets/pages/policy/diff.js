// Compares two versions of a policy line by line.

import { commonEnds, withLineFeeds } from "./text.js";

/** @typedef {import("./types").DiffLine} Line */

/** The number of unchanged lines to show around a change. */
const CONTEXT = 2;
/** The maximum number of added and removed lines. Larger changes are shown as a complete replacement. */
const MAX_EDITS = 1500;

/**
 * Returns the changed lines and their context.
 * @param {string} before
 * @param {string} after
 */
export function lineDiff(before, after) {
  const [a, b] = [split(before), split(after)];
  const { prefix, suffix } = commonEnds(a, b);
  const changed = shortestDiff(a.slice(prefix, a.length - suffix), b.slice(prefix, b.length - suffix));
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
 * A way to turn the first `i` old lines into the first `j` new ones: an edit, followed by `common` unchanged lines.
 * @typedef {{ i: number, j: number, common: number, edit?: Line, previous?: Path }} Path
 */

/**
 * Finds the fewest edits with Myers' algorithm, which stays fast if a few changes are far apart in a long policy.
 * @param {string[]} a
 * @param {string[]} b
 */
function shortestDiff(a, b) {
  /** @type {(i: number, j: number, edit?: Line, previous?: Path) => Path} */
  const extend = (i, j, edit, previous) => {
    let common = 0;
    while (i + common < a.length && a[i + common] === b[j + common]) common += 1;
    return { i: i + common, j: j + common, common, edit, previous };
  };
  const remove = (/** @type {Path} */ path) => extend(path.i + 1, path.j, { kind: "-", text: a[path.i] ?? "" }, path);
  const add = (/** @type {Path} */ path) => extend(path.i, path.j + 1, { kind: "+", text: b[path.j] ?? "" }, path);
  // The longest path for each number of removals. Each round allows one more edit.
  let paths = [extend(0, 0)];
  while (paths.length <= MAX_EDITS) {
    const complete = paths.find(({ i, j }) => i === a.length && j === b.length);
    if (complete) return linesOf(complete, a);
    const next = paths.map((path, n, all) => {
      const fewer = all[n - 1];
      return fewer && fewer.i >= path.i ? remove(fewer) : add(path);
    });
    paths = [...next, ...paths.slice(-1).map(remove)];
  }
  return [...ofKind("-", a), ...ofKind("+", b)];
}

/**
 * @param {Path | undefined} end
 * @param {string[]} old
 */
function linesOf(end, old) {
  const parts = [];
  for (let path = end; path; path = path.previous)
    parts.push(ofKind(" ", old.slice(path.i - path.common, path.i)), path.edit ?? []);
  return parts.reverse().flat();
}
