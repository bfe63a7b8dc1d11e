// Badges, status dots and avatars.

import { h } from "./dom.js";
import { icon } from "./icons.js";

/** @typedef {import("./types").Kind} Kind */
/** @typedef {import("../types").Children} Children */

/**
 * @param {Children} text
 * @param {Kind} [kind]
 * @param {{ icon?: import("./types").IconName, title?: string }} [options]
 */
export function badge(text, kind = "", options = {}) {
  return h("span", { class: `badge ${kind}`, title: options.title }, options.icon && icon(options.icon), text);
}

/** @param {string} tag */
export const tagBadge = (tag) => h("span", { class: "badge tag" }, tag);

/** @param {...Children} children */
export const badges = (...children) => h("span", { class: "badges" }, children);

/**
 * @param {Kind} kind
 * @param {...Children} label
 */
export const statusDot = (kind, ...label) => h("span", { class: `status ${kind}` }, label);

/** Returns the status of an online machine, which reads "was online" while the data is stale. */
export const onlineBadge = () => statusDot("good", h("span", { class: "if-stale" }, "was "), "online");

/**
 * Renders the initial of a name, in a color that is derived from the name.
 * @param {string} name
 */
export function avatar(name) {
  const initial = /[\p{L}\p{N}]/u.exec(name)?.[0].toUpperCase() ?? "?";
  const element = h("span", { class: "avatar", "aria-hidden": "true", "data-initial": initial });
  const hue = [...name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 0);
  element.style.setProperty("--hue", String(hue));
  return element;
}
