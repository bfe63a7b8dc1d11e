// Adds rules and definitions to a policy by inserting text, so that its comments and formatting stay as they are.

import { member, parse, syntaxTree, valueOf } from "./hujson.js";
import { indentAt, indentUnit, lineEnding, linePrefix, nameBetween } from "./text.js";

/** @typedef {import("./types").Addition} Addition */
/** @typedef {import("./types").SyntaxNode} SyntaxNode */

/** A rule that is longer than this is written with one field per line. */
const MAX_INLINE = 96;

/** The policy cannot take an addition. */
export class InsertError extends Error {}

/**
 * Returns the policy with the additions that it doesn't have yet, and the location of the last one.
 * @param {string} policy
 * @param {Addition[]} additions
 */
export function insert(policy, additions) {
  let text = withRoot(policy);
  let span;
  for (const addition of additions) {
    const parent = ensurePath(text, addition.path, addition.key === undefined ? "list" : "object");
    if (!contains(parent.text, parent.node, addition)) ({ text, span } = append(parent.text, parent.node, addition));
  }
  if (!span) throw new InsertError("The policy already contains this rule.");
  return { text, span };
}

/**
 * Adds the outer braces to a policy that is empty or has only comments.
 * @param {string} text
 */
function withRoot(text) {
  const eol = lineEnding(text);
  if (!syntaxTree(text).root) return `${text}${linePrefix(text, text.length).trim() && eol}{}${eol}`;
  return text;
}

/**
 * Returns the list or object at a path, and creates it and its parents if they are missing or `null`.
 * @param {string} policy
 * @param {string[]} path
 * @param {"list" | "object"} kind
 * @returns {{ text: string, node: SyntaxNode }}
 */
function ensurePath(policy, path, kind) {
  const key = path.at(-1);
  if (key === undefined) {
    const { root } = syntaxTree(policy);
    if (root?.kind === "object" && parse(policy)) return { text: policy, node: root };
    throw new InsertError("The policy has a syntax error. Fix it in the editor first.");
  }
  const { text, node: parent } = ensurePath(policy, path.slice(0, -1), "object");
  // Sections and fields ignore case, but the names of groups and tags don't.
  const node = key.includes(":") ? parent.entries.find((entry) => entry.key === key)?.value : member(parent, key);
  if (node?.kind === kind) return { text, node };
  const value = kind === "list" ? [] : {};
  if (!node) return ensurePath(append(text, parent, { key, value }).text, path, kind);
  if (valueOf(text, node) !== null) {
    throw new InsertError(`"${key}" must be ${kind === "list" ? "a list" : "an object"}. Fix it in the editor first.`);
  }
  return ensurePath(text.slice(0, node.from) + inline(value) + text.slice(node.to), path, kind);
}

/**
 * @param {string} text
 * @param {SyntaxNode} parent
 * @param {Addition} addition
 */
function contains(text, { entries }, { key, value }) {
  if (key !== undefined) return entries.some((entry) => entry.key === key);
  return entries.some((entry) => inline(valueOf(text, entry.value)) === inline(value));
}

/**
 * Adds an entry at the end of a list or object, in the style of the previous entry.
 * @param {string} text
 * @param {SyntaxNode} parent
 * @param {Omit<Addition, "path">} addition
 */
export function append(text, parent, addition) {
  const last = parent.entries.at(-1);
  const outer = indentAt(text, parent.from);
  const startsLine = last && linePrefix(text, last.from).trim() === "";
  const newLine = lineEnding(text) + (startsLine ? indentAt(text, last.from) : outer + indentUnit(text));
  // Insert after any trailing comments, which belong to the previous entry.
  const contentEnd = text.slice(0, parent.to - 1).trimEnd().length;
  const lineBreak = text.slice(contentEnd, parent.to).search(/[\r\n]/);
  const at = lineBreak < 0 ? parent.to - 1 : contentEnd + lineBreak;
  const isShort = addition.key === undefined ? typeof addition.value === "string" : last !== undefined;
  const isInline = lineBreak < 0 && isShort && !addition.comment;
  const comma = (last ? last.hasComma : !isInline && hasTrailingComma(syntaxTree(text).root)) ? "," : "";
  const lastEnd = last?.value?.to ?? at;
  const isExpanded = last !== undefined && /[\r\n]/.test(text.slice(last.from, lastEnd));
  const entry = entryLines(addition, { isExpanded, comma, unit: indentUnit(text) }).join(newLine);
  const separated = text.slice(0, lastEnd) + (last && !last.hasComma ? "," : "") + text.slice(lastEnd, at);
  // Without an empty line, a comment at the end of the list would become the new entry's name.
  const isBelowComment =
    !isInline &&
    nameBetween(separated + newLine, last?.value?.to ?? parent.from + 1, separated.length + newLine.length).name;
  const head = separated + (isBelowComment ? lineEnding(text) : "") + (isInline ? (last ? " " : "") : newLine);
  const tail = (lineBreak < 0 && !isInline ? lineEnding(text) + outer : "") + text.slice(at);
  return { text: head + entry + tail, span: { from: head.length, to: head.length + entry.length } };
}

/**
 * Returns true if the policy uses trailing commas. If it doesn't, other tools may be reading it as plain JSON.
 * @param {SyntaxNode | undefined} node
 * @returns {boolean}
 */
function hasTrailingComma(node) {
  return Boolean(node?.entries.at(-1)?.hasComma || node?.entries.some(({ value }) => hasTrailingComma(value)));
}

/**
 * @param {Omit<Addition, "path">} addition
 * @param {{ isExpanded: boolean, comma: string, unit: string }} style
 */
function entryLines({ key, value, comment }, { isExpanded, comma, unit }) {
  const comments = comment ? comment.split(/[\r\n\u2028\u2029]+/).map((line) => `// ${line}`) : [];
  if (key !== undefined) return [...comments, `${inline(key)}: ${inline(value)}${comma}`];
  if (!isObject(value) || (!isExpanded && inline(value).length <= MAX_INLINE))
    return [...comments, inline(value) + comma];
  const body = fields(value).map((field, n, all) => unit + field + (n < all.length - 1 ? "," : comma));
  return [...comments, "{", ...body, `}${comma}`];
}

/**
 * Formats a value on one line.
 * @param {unknown} value
 * @returns {string}
 */
function inline(value) {
  if (Array.isArray(value)) return `[${value.map(inline).join(", ")}]`;
  return isObject(value) ? `{${fields(value).join(", ")}}` : JSON.stringify(value);
}

/** @param {object} object */
function fields(object) {
  return Object.entries(object).map(([key, value]) => `${inline(key)}: ${inline(value)}`);
}

/**
 * @param {unknown} value
 * @returns {value is object}
 */
function isObject(value) {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
