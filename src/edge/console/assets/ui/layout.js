// The building blocks of a page.

import { h } from "./dom.js";
import { number } from "./format.js";
import { icon } from "./icons.js";

/** @typedef {import("../types").Children} Children */
/** @typedef {import("./types").Heading} Heading */
/** @typedef {import("./types").IconName} IconName */

/** @param {Heading & { badges?: Children, back?: { label: string, href: string } }} options */
export function pageHeader({ back, badges, ...options }) {
  return h(
    "div",
    { class: "page-header" },
    back && h("a", { class: "back", href: back.href }, icon("chevron-left"), back.label),
    heading(h("div", { class: "page-title" }, h("h1", {}, options.title), badges), options),
  );
}

/**
 * @param {Heading & { id?: string }} options
 * @param {...Children} children
 */
export function section(options, ...children) {
  return h("section", { class: "section", id: options.id }, heading(h("h2", {}, options.title), options), children);
}

/**
 * @param {Heading & { id?: string, class?: string }} options
 * @param {...Children} children
 */
export function card(options, ...children) {
  const top = Boolean(options.title) && heading(h("h2", {}, options.title), options);
  return h("section", { class: `card ${options.class ?? ""}`, id: options.id }, top, children);
}

/**
 * @param {HTMLElement} title
 * @param {Heading} options
 */
function heading(title, { description, manual, actions }) {
  return h(
    "div",
    { class: "heading" },
    h("div", {}, title, help(description, manual)),
    actions && h("div", { class: "actions" }, actions),
  );
}

/**
 * Renders a line of help that ends with a link to the manual.
 * @param {Children} text
 * @param {string} [manual]
 */
export function help(text, manual) {
  return text || manual ? h("p", { class: "help" }, text, manual && [" ", manualLink(manual)]) : null;
}

/**
 * Links to the manual in a new tab, so that unsaved input is kept.
 * @param {string} manual A page of `docs/` without its extension, and an optional anchor.
 * @param {string} [text]
 */
export function manualLink(manual, text = "Learn more") {
  return h("a", { class: "manual-link", href: `/console/manual/${manual}`, target: "_blank" }, text);
}

/** @type {Record<import("./types").Kind, IconName>} */
const CALLOUT_ICONS = { good: "check-circle", warn: "warning", bad: "x-circle", info: "info", "": "info" };

/**
 * @param {import("./types").Kind} kind
 * @param {Children} title
 * @param {...Children} children
 */
export function callout(kind, title, ...children) {
  const body = h("div", {}, title && h("strong", { class: "callout-title" }, title), children);
  return h("div", { class: `callout ${kind}` }, icon(CALLOUT_ICONS[kind]), body);
}

/** @param {{ icon?: IconName, title: string, text?: Children, actions?: Children, manual?: string }} options */
export function emptyState(options) {
  return h(
    "div",
    { class: "empty" },
    options.icon && h("span", { class: "empty-icon" }, icon(options.icon)),
    h("strong", {}, options.title),
    help(options.text, options.manual),
    options.actions && h("div", { class: "actions" }, options.actions),
  );
}

/** @param {...Children} children */
export const toolbar = (...children) => h("div", { class: "toolbar" }, children);

/** @param {(Children[] | false | null | undefined | "")[]} entries Pairs of a term and its value. */
export function definitions(entries) {
  return h(
    "dl",
    {},
    entries.map((entry) => entry && [h("dt", {}, entry[0]), h("dd", {}, entry.slice(1))]),
  );
}

/**
 * Renders links to the views of a page.
 * @param {string} label
 * @param {{ label: string, href: string, current: boolean, count?: number }[]} items
 */
export function tabs(label, items) {
  const links = items.map((item) =>
    h(
      "a",
      { href: item.href, "aria-current": item.current && "page" },
      item.label,
      item.count !== undefined && h("span", { class: "count" }, number(item.count)),
    ),
  );
  return tabStrip({ class: "tabs", "aria-label": label }, links);
}

/**
 * Renders tabs that scroll sideways on a phone, and keeps the current one in view.
 * @param {Record<string, string>} props
 * @param {HTMLElement[]} items
 */
export function tabStrip(props, items) {
  const strip = h("nav", props, items);
  const center = () => {
    const tab = strip.querySelector("[aria-current]:not([aria-current=false])")?.getBoundingClientRect();
    const frame = strip.getBoundingClientRect();
    // scrollIntoView() would also scroll the page.
    if (tab) strip.scrollLeft += tab.left - frame.left - (frame.width - tab.width) / 2;
  };
  const sizes = new ResizeObserver(center);
  for (const element of [strip, ...items]) sizes.observe(element);
  new MutationObserver(center).observe(strip, { subtree: true, attributeFilter: ["aria-current"] });
  return strip;
}

/**
 * Renders a row of buttons, one of which is pressed.
 * @template {string} T
 * @param {string} label
 * @param {readonly { value: T, label: Children, title?: string }[]} options
 * @param {string} value
 * @param {(value: T) => unknown} onChange
 */
export function segmented(label, options, value, onChange) {
  const group = h("div", { class: "segmented", role: "group", "aria-label": label });
  for (const option of options) {
    const props = { title: option.title, "aria-label": option.title, "aria-pressed": String(option.value === value) };
    const choice = h("button", { type: "button", ...props }, option.label);
    choice.addEventListener("click", () => {
      for (const other of group.children) other.setAttribute("aria-pressed", String(other === choice));
      onChange(option.value);
    });
    group.append(choice);
  }
  return group;
}
