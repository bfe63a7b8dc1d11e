// Controls for forms and toolbars.

import { debounce, h } from "./dom.js";
import { icon } from "./icons.js";

/** @typedef {import("./types").Option} Option */

/** @param {Record<string, unknown>} [props] */
export const switchControl = (props = {}) => h("input", { ...props, type: "checkbox", role: "switch" });

/** @param {{ label: string, placeholder?: string, value?: string, onSearch: (text: string) => unknown, delay?: number }} options */
export function searchBox({ label, placeholder = label, value, onSearch, delay = 150 }) {
  const input = h("input", {
    type: "search",
    "aria-label": label,
    placeholder,
    value,
    autocomplete: "off",
    spellcheck: "false",
  });
  // The user may have left the page during the delay.
  input.addEventListener(
    "input",
    debounce(() => input.isConnected && onSearch(input.value.trim()), delay),
  );
  return h("div", { class: "search-box" }, icon("search"), input);
}

/**
 * Creates a drop-down list for a filter.
 * @param {string} label
 * @param {readonly Option[]} options
 * @param {string} value
 * @param {(value: string) => unknown} onChange
 */
export function select(label, options, value, onChange) {
  const element = h("select", { "aria-label": label }, optionElements(options, value));
  element.addEventListener("change", () => onChange(element.value));
  return element;
}

/**
 * @param {readonly Option[]} options
 * @param {string} [selected]
 */
export function optionElements(options, selected) {
  return options.map(labeled).map(({ value, label }) => h("option", { value, selected: value === selected }, label));
}

/** @param {Option} option */
export const labeled = (option) => (typeof option === "string" ? { value: option, label: option } : option);
