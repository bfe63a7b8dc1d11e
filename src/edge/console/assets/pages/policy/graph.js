// Draws rules in three columns: sources, access and destinations. Each label has its own row in its column, and lines
// run only between the columns, so nothing can overlap a label at any width.

import { h, svg } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { kindOf } from "./names.js";

/** @typedef {import("./types").Rule} Rule */
/** @typedef {{ onName(name: string): void, onRule(rule: Rule): void }} Handlers */
/**
 * A source or destination, with the indexes of its rules. A remainder stands for the names that a long rule omits.
 * @typedef {{ name: string, rules: number[], remainderOf?: Rule }} Endpoint
 */

/** The maximum number of names on each side of one rule. */
const MAX_NAMES = 8;

/**
 * @param {Rule[]} unsorted
 * @param {Handlers} handlers
 */
export function graph(unsorted, handlers) {
  // Fewer lines cross if the rules of a source are adjacent.
  const rank = (/** @type {Rule} */ rule) => unsorted.findIndex(({ sources }) => sources[0] === rule.sources[0]);
  const rules = unsorted.toSorted((a, b) => rank(a) - rank(b));
  const [sources, destinations] = [endpoints(rules, "sources"), endpoints(rules, "destinations")];
  const rows = Math.max(rules.length, sources.length, destinations.length);
  const rowOf = (/** @type {number} */ rule) => ((rule + 0.5) * rows) / rules.length - 0.5;
  const side = (/** @type {Endpoint[]} */ items, /** @type {boolean} */ isSource) => {
    const placed = place(items, rows, rowOf);
    const paths = placed.flatMap(({ row, rules: indexes }) =>
      indexes.map((n) => {
        const [from, to] = isSource ? [row, rowOf(n)] : [rowOf(n), row];
        return svg("path", { d: `M0 ${from} C0.5 ${from} 0.5 ${to} 1 ${to}`, class: rules[n]?.kind, "data-rules": n });
      }),
    );
    return [
      column(
        isSource ? "Sources" : "Destinations",
        placed.map((item) => inRow(nameButton(item, handlers), item.row, item.rules)),
      ),
      svg("svg", { viewBox: `0 -0.5 1 ${rows}`, preserveAspectRatio: "none", "aria-hidden": "true" }, paths),
    ];
  };
  const element = h(
    "div",
    { class: "policy-graph", role: "region", "aria-label": "Diagram of the policy" },
    side(sources, true),
    column(
      "Access",
      rules.map((rule, n) => inRow(ruleButton(rule, handlers), rowOf(n), [n])),
    ),
    side(destinations, false).reverse(),
  );
  element.style.setProperty("--rows", String(rows));
  for (const type of ["pointerover", "focusin"])
    element.addEventListener(type, ({ target }) => highlight(element, target));
  for (const type of ["pointerleave", "focusout"]) element.addEventListener(type, () => highlight(element, null));
  return element;
}

/**
 * @param {Rule[]} rules
 * @param {"sources" | "destinations"} side
 */
function endpoints(rules, side) {
  /** @type {Map<string | Rule, Endpoint>} */
  const found = new Map();
  for (const [n, rule] of rules.entries()) {
    for (const name of rule[side].slice(0, MAX_NAMES))
      found.set(name, { name, rules: [...(found.get(name)?.rules ?? []), n] });
    const omitted = rule[side].length - MAX_NAMES;
    if (omitted > 0) found.set(rule, { name: `${omitted} more`, rules: [n], remainderOf: rule });
  }
  return [...found.values()];
}

/**
 * Places each endpoint near the average row of its rules, and at least one row below the previous endpoint.
 * @param {Endpoint[]} items
 * @param {number} rows
 * @param {(rule: number) => number} rowOf
 */
function place(items, rows, rowOf) {
  const average = (/** @type {Endpoint} */ { rules }) => rules.reduce((sum, n) => sum + rowOf(n), 0) / rules.length;
  let row = -1;
  return items
    .toSorted((a, b) => average(a) - average(b))
    .map((item, n) => {
      row = Math.min(Math.max(average(item), row + 1), rows - (items.length - n));
      return { ...item, row };
    });
}

/**
 * @param {string} title
 * @param {HTMLElement[]} buttons
 */
function column(title, buttons) {
  return h("div", {}, h("h2", {}, title), h("div", { class: "policy-column" }, buttons));
}

/**
 * @param {HTMLElement} element
 * @param {number} row
 * @param {number[]} rules
 */
function inRow(element, row, rules) {
  element.style.setProperty("--row", row.toFixed(3));
  element.dataset.rules = rules.join(" ");
  return element;
}

/**
 * @param {Endpoint} endpoint
 * @param {Handlers} handlers
 */
function nameButton({ name, remainderOf }, { onName, onRule }) {
  const kind = remainderOf ? /** @type {const} */ ({ icon: "more", detail: "" }) : kindOf(name);
  const onclick = () => (remainderOf ? onRule(remainderOf) : onName(name));
  return h(
    "button",
    { type: "button", class: "policy-name", title: name, onclick },
    icon(kind.icon),
    label(name, kind.detail),
  );
}

/**
 * @param {Rule} rule
 * @param {Handlers} handlers
 */
function ruleButton(rule, { onRule }) {
  const { kind, sources, destinations, access, conditions } = rule;
  const title = `${[access, ...conditions].join(", ")} from ${sources.join(", ")} to ${destinations.join(", ")}`;
  return h(
    "button",
    { type: "button", class: `policy-rule ${kind}`, title, onclick: () => onRule(rule) },
    icon(kind === "ssh" ? "terminal" : "arrow-right"),
    label(access, conditions.join(", ")),
  );
}

/**
 * @param {string} text On a phone, it can wrap after a prefix such as "autogroup:".
 * @param {string} detail
 */
function label(text, detail) {
  const parts = text.split(/(?<=^\w+:)/).map((part) => [part, h("wbr")]);
  return h(
    "span",
    {},
    h("span", { class: "policy-label" }, parts),
    detail && h("small", { class: "truncate" }, detail),
  );
}

/**
 * Highlights everything that shares a rule with the target.
 * @param {HTMLElement} element
 * @param {EventTarget | null} target
 */
function highlight(element, target) {
  const rulesOf = (/** @type {Element | null} */ item) => item?.getAttribute("data-rules")?.split(" ") ?? [];
  const chosen = target instanceof Element ? rulesOf(target.closest("button")) : [];
  for (const item of element.querySelectorAll("[data-rules]")) {
    item.classList.toggle(
      "related",
      rulesOf(item).some((rule) => chosen.includes(rule)),
    );
  }
}
