// Changes existing entries of a policy by editing its text, so that its comments and formatting stay as they are.

import { member, syntaxTree, tokens, valueOf } from "./hujson.js";
import { InsertError, append } from "./insert.js";

/** @typedef {(string | number)[]} Path Names of members and positions of entries. */

/**
 * @param {string} text
 * @param {Path} path
 */
function find(text, path) {
  let node = syntaxTree(text).root;
  for (const step of path) {
    const exact = node?.entries.find(({ key }, position) => step === key || step === position);
    node = exact?.value ?? member(node, String(step));
  }
  if (!node) throw new InsertError("The policy no longer has this entry.");
  return node;
}

/**
 * Makes a list contain exactly these strings.
 * @param {string} policy
 * @param {Path} path
 * @param {string[]} items
 */
export function setItems(policy, path, items) {
  const current = find(policy, path).entries.map(({ value }) => valueOf(policy, value));
  let text = policy;
  for (const value of new Set(items))
    if (!current.includes(value)) ({ text } = append(text, find(text, path), { value }));
  return current.reduceRight(
    (rest, item, position) => (items.includes(item) ? rest : removeEntry(rest, path, position)),
    text,
  );
}

/**
 * Removes an entry and one comma from a list or object.
 * @param {string} text
 * @param {Path} path
 * @param {number} position
 */
export function removeEntry(text, path, position) {
  const { entries } = find(text, path);
  const [entry, previous] = [entries[position], entries[position - 1]?.value];
  if (!entry?.value) return text;
  if (entry.hasComma) return cut(withoutComma(text, entry.value.to), entry.from, entry.value.to);
  const rest = cut(text, entry.from, entry.value.to);
  return previous ? withoutComma(rest, previous.to) : rest;
}

/**
 * @param {string} text
 * @param {number} from
 */
export function withoutComma(text, from) {
  for (const token of tokens(text.slice(from))) {
    if (token[0] === ",")
      return text.slice(0, from + token.index) + text.slice(from + token.index + 1).replace(/^ (?=[^/])/, "");
  }
  return text;
}

/**
 * Removes a range, and its line if nothing else is on it.
 * @param {string} text
 * @param {number} from
 * @param {number} to
 */
function cut(text, from, to) {
  const [head, tail] = [text.slice(0, from), text.slice(to)];
  return (/^[ \t]*[\r\n]/.test(tail) ? head.replace(/\r?\n[ \t]*$/, "") : head) + tail;
}

/**
 * Sets a member of an object, and keeps the comments in a list that already exists.
 * @param {string} text
 * @param {Path} path
 * @param {string} key
 * @param {string | string[] | boolean} value
 */
export function setMember(text, path, key, value) {
  const isEmpty = typeof value !== "boolean" && !value.length;
  const parent = find(text, path);
  // Fields ignore case, but the names in a section don't.
  const node = path.length > 1 ? member(parent, key) : parent.entries.find((entry) => entry.key === key)?.value;
  if (!node) return isEmpty ? text : append(text, parent, { key, value }).text;
  // An empty srcPosture would override the default posture.
  if (path.length > 1 && isEmpty)
    return removeEntry(
      text,
      path,
      parent.entries.findIndex((entry) => entry.value === node),
    );
  if (node.kind === "list" && Array.isArray(value)) return setItems(text, [...path, key], value);
  return text.slice(0, node.from) + JSON.stringify(value) + text.slice(node.to);
}
