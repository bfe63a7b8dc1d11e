// Reads HuJSON (JSON with comments and trailing commas). Validating the policy is left to the server.

/** @typedef {import("./types").SyntaxNode} SyntaxNode */

/** Matches a string, a comment, punctuation or a bare word. Strings and comments may be unterminated. */
const TOKEN = /"(?:[^"\\\r\n]|\\.)*"?|\/\/[^\r\n]*|\/\*[^]*?(?:\*\/|$)|[[\]{}:,/]|[^\s[\]{}:,"/]+/g;

/** @param {string} text */
export const tokens = (text) => text.matchAll(TOKEN);

/**
 * Replaces each carriage return inside a `//` comment with a space, as the server does. Only a line feed ends such a
 * comment, but an editor would start a new line, and turn the rest of the comment into rules.
 * @param {string} text
 */
export function normalize(text) {
  if (!text.includes("\n")) return text;
  return text.replace(/"(?:[^"\\]|\\.)*"|\/\*[^]*?\*\/|\/\/[^\n]*/g, (token) =>
    token.startsWith("//") ? token.replace(/\r(?!$)/g, " ") : token,
  );
}

/** @param {string} token */
const isComment = (token) => token.startsWith("//") || /^\/\*[^]*\*\/$/.test(token);

/**
 * @param {string} text
 * @returns {any} `null` if the text is not valid HuJSON.
 */
export function parse(text) {
  const parts = (text.match(TOKEN) ?? []).filter((token) => !isComment(token));
  const isTrailingComma = (/** @type {number} */ n) =>
    parts[n] === "," && /^[\]}]/.test(parts[n + 1] ?? "") && !/^[[{]/.test(parts[n - 1] ?? "");
  try {
    return JSON.parse(
      parts
        .filter((_, n) => !isTrailingComma(n))
        .join(" ")
        .replaceAll("\t", "\\t"),
    );
  } catch {
    return null;
  }
}

/**
 * Returns the location of every value, and the lists and objects that are still open at the end of the text. Tolerates
 * syntax errors, because completion runs on unfinished text.
 * @param {string} text
 */
export function syntaxTree(text) {
  /** @type {SyntaxNode} */
  const top = { kind: "list", from: 0, to: text.length, entries: [] };
  /** @type {SyntaxNode[]} */
  const open = [];
  for (const { 0: token, index: from } of tokens(text)) {
    if (token === ":" || isComment(token)) continue;
    const parent = open.at(-1) ?? top;
    const last = parent.entries.at(-1);
    const kind = token === "{" ? "object" : token === "[" ? "list" : "scalar";
    if (token === ",") {
      if (last) last.hasComma = true;
    } else if (token === "]" || token === "}") {
      parent.to = from + 1;
      open.pop();
    } else if (kind === "scalar" && expectsKey(parent)) {
      const key = token.includes("\\") ? String(parse(token)) : token.replaceAll('"', "");
      parent.entries.push({ from, key, hasComma: false });
    } else {
      /** @type {SyntaxNode} */
      const value = { kind, from, to: from + token.length, entries: [] };
      if (last && !last.value) last.value = value;
      else parent.entries.push({ from, key: "", value, hasComma: false });
      if (kind !== "scalar") open.push(value);
    }
  }
  return { root: top.entries[0]?.value, open };
}

/**
 * Returns true if the next token in an open node is the name of a member.
 * @param {SyntaxNode} node
 */
export function expectsKey({ kind, entries }) {
  const last = entries.at(-1);
  return kind === "object" && (!last || last.hasComma || last.value !== undefined);
}

/**
 * Returns the value of a field. Like the server, this ignores the case of the field's name.
 * @param {SyntaxNode | undefined} object
 * @param {string} name
 */
export function member(object, name) {
  return object?.entries.find(({ key }) => key.toLowerCase() === name.toLowerCase())?.value;
}

/**
 * Returns the parsed value of a node, or `null` if it is absent or malformed.
 * @param {string} text
 * @param {SyntaxNode | undefined} node
 */
export function valueOf(text, node) {
  return node ? parse(text.slice(node.from, node.to)) : null;
}

/**
 * Returns the names that sections such as `tagOwners` define.
 * @param {string} text
 * @param {...string} sections
 */
export function definedNames(text, ...sections) {
  const { root } = syntaxTree(text);
  return sections
    .flatMap((section) => member(root, section)?.entries ?? [])
    .map(({ key }) => key)
    .filter(Boolean);
}
