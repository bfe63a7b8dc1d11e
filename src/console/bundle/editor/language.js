// Highlighting, indentation and folding for HuJSON. CodeMirror's JSON grammar rejects comments and trailing commas.

import { StreamLanguage, foldService, matchBrackets } from "@codemirror/language";

/** @typedef {{ depth: number, inComment: boolean }} State */

/** How far to search for the end of a foldable block, in characters. */
const MAX_FOLD = 200000;

export const hujson = [
  StreamLanguage.define({
    name: "hujson",
    startState: () => ({ depth: 0, inComment: false }),
    token,
    indent: (state, rest, { unit }) => Math.max(0, state.depth - (/^[\]}]/.test(rest) ? 1 : 0)) * unit,
    languageData: {
      commentTokens: { line: "//", block: { open: "/*", close: "*/" } },
      closeBrackets: { brackets: ["[", "{", '"'], before: "]}:," },
      indentOnInput: /^\s*[\]}]$/,
    },
  }),
  foldService.of(foldableRange),
];

/**
 * Consumes one token and returns its highlighting tag.
 * @param {import("@codemirror/language").StringStream} stream
 * @param {State} state
 */
function token(stream, state) {
  if (state.inComment || stream.match("/*")) {
    state.inComment = !stream.match(/^.*?\*\//);
    if (state.inComment) stream.skipToEnd();
    return "comment";
  }
  if (stream.eatSpace()) return null;
  if (stream.match(/^\/\/.*/)) return "comment";
  if (stream.match(/^"(?:[^"\\]|\\.)*"?/)) return stream.match(/^\s*:/, false) ? "propertyName" : "string";
  if (stream.match(/^(?:-?\d[\d.eE+-]*|true|false|null)/)) return "number";
  const character = stream.next();
  if (character === "[" || character === "{") state.depth += 1;
  if (character === "]" || character === "}") state.depth -= 1;
  return "punctuation";
}

/**
 * Returns the contents of the list or object that opens at the end of a line.
 * @param {import("@codemirror/state").EditorState} state
 * @param {number} lineStart
 * @param {number} lineEnd
 */
function foldableRange(state, lineStart, lineEnd) {
  const column = state.sliceDoc(lineStart, lineEnd).search(/[[{]\s*(\/\/.*)?$/);
  if (column < 0) return null;
  const end = matchBrackets(state, lineStart + column, 1, { maxScanDistance: MAX_FOLD })?.end;
  return end && end.from > lineEnd ? { from: lineStart + column + 1, to: end.from } : null;
}
