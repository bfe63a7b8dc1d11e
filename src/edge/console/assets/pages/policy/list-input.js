// A text input for a comma-separated list, with suggestions for the item that is being typed.

import { h, show } from "../../ui/dom.js";

/** @typedef {import("./types").Suggestion} Suggestion */

const MAX_SUGGESTIONS = 50;

/**
 * Returns the distinct items of a list. Quotes are dropped, so that items can be pasted from a policy. Spaces also
 * separate items, except in the name of an identity provider's group.
 */
export function splitList(text = "") {
  return [...new Set(text.match(/group:[^,"@]+@[\w-]+(?![^\s,"])|[^\s,"]+/g))];
}

/**
 * Turns an input into a combobox.
 * @param {HTMLInputElement} input
 * @param {() => Suggestion[]} suggestions
 */
export function suggestItems(input, suggestions) {
  const list = h("div", { id: `${input.id}-options`, role: "listbox", "aria-label": "Suggestions", tabindex: "-1" });
  /** @param {Suggestion[]} items */
  const render = (items) => {
    show(
      list,
      items.map(({ label, detail }, n) =>
        h(
          "div",
          { id: `${list.id}-${n}`, role: "option", onclick: () => accept(label) },
          h("span", { class: "truncate" }, label),
          h("small", {}, detail),
        ),
      ),
    );
    list.hidden = !items.length;
    input.setAttribute("aria-expanded", String(!list.hidden));
    input.removeAttribute("aria-activedescendant");
  };
  const open = () => render(document.activeElement === input ? matching(input.value, suggestions()) : []);
  const close = () => render([]);
  const accept = (/** @type {string} */ item) => {
    input.value = `${[...splitList(input.value.replace(/[^,]*$/, "")), item].join(", ")}, `;
    input.dispatchEvent(new Event("input", { bubbles: true }));
    close();
  };
  const attributes = {
    role: "combobox",
    "aria-autocomplete": "list",
    "aria-controls": list.id,
    autocapitalize: "off",
    pattern: '.*[^\\s,"].*',
    title: "Enter at least one value.",
  };
  for (const [name, value] of Object.entries(attributes)) input.setAttribute(name, value);
  for (const type of ["input", "click"]) input.addEventListener(type, open);
  input.addEventListener("blur", close);
  input.addEventListener("keydown", (event) => onKey(event, { input, list, open, close }));
  // Otherwise the input would lose the focus, and the list would close before the click.
  list.addEventListener("mousedown", (event) => event.preventDefault());
  const wrapper = h("div", { class: "policy-combobox" });
  input.replaceWith(wrapper);
  wrapper.append(input, list);
  close();
}

/**
 * @param {string} text
 * @param {Suggestion[]} suggestions
 */
function matching(text, suggestions) {
  const typed = text
    .slice(text.lastIndexOf(",") + 1)
    .trim()
    .toLowerCase();
  const present = splitList(text);
  return suggestions
    .filter(({ label, detail }) => !present.includes(label) && `${label} ${detail}`.toLowerCase().includes(typed))
    .slice(0, MAX_SUGGESTIONS);
}

/**
 * @param {KeyboardEvent} event
 * @param {{ input: HTMLElement, list: HTMLElement, open(): void, close(): void }} combobox
 */
function onKey(event, { input, list, open, close }) {
  const active = list.querySelector("[aria-selected]");
  if (event.key === "ArrowDown" || event.key === "ArrowUp") {
    if (list.hidden) open();
    const next =
      event.key === "ArrowDown"
        ? (active?.nextElementSibling ?? list.firstElementChild)
        : (active?.previousElementSibling ?? list.lastElementChild);
    if (!next) return;
    active?.removeAttribute("aria-selected");
    next.setAttribute("aria-selected", "true");
    next.scrollIntoView({ block: "nearest" });
    input.setAttribute("aria-activedescendant", next.id);
  } else if (event.key === "Enter" && active instanceof HTMLElement) active.click();
  else if (event.key === "Escape" && !list.hidden) close();
  else return;
  event.preventDefault();
}
