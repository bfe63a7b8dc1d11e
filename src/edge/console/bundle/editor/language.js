// Highlighting, indentation and folding for HuJSON. CodeMirror's JSON grammar rejects comments and trailing commas.

import { StreamLanguage, foldService } from "@codemirror/language";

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
  const opening = /^(?!\s*\/\/)(.*?[[{])\s*(\/\/.*)?$/.exec(state.sliceDoc(lineStart, lineEnd))?.[1];
  if (!opening) return null;
  // Scan the text, because the syntax tree may end with the visible lines.
  const rest = state.sliceDoc(lineEnd, lineEnd + MAX_FOLD);
  let depth = 1;
  for (const { 0: text, index } of rest.matchAll(/"(?:[^"\\\n]|\\.)*"|\/\/.*|\/\*[^]*?\*\/|[[\]{}]/g)) {
    if (text === "[" || text === "{") depth += 1;
    if (text === "]" || text === "}") depth -= 1;
    if (depth === 0) return { from: lineStart + opening.length, to: lineEnd + index };
  }
  return null;
}
