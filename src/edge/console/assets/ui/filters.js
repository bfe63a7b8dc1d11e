// The toolbar above a list. On a phone, its filters are hidden until the user opens them.

import { button } from "./buttons.js";
import { h } from "./dom.js";
import { toolbar } from "./layout.js";

/**
 * @param {HTMLElement} search
 * @param {...import("../types").Children} filters
 */
export function filterToolbar(search, ...filters) {
  const active = h("span", { class: "count" });
  const expand = () => toggle.setAttribute("aria-expanded", String(toggle.ariaExpanded !== "true"));
  /** @type {HTMLElement} */
  const toggle = button(["Filters", active], expand, {
    icon: "filter",
    class: "filter-toggle",
    "aria-expanded": "false",
  });
  const element = toolbar(search, toggle, filters);
  const countActive = () => {
    const controls = [...element.querySelectorAll("select"), ...element.querySelectorAll("input")];
    const total = controls.filter((control) => control.value && !search.contains(control)).length;
    active.textContent = String(total);
    active.hidden = total === 0;
  };
  element.addEventListener("change", countActive);
  countActive();
  return element;
}
