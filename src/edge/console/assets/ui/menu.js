// Drop-down menus.

import { button, linkButton, markAsWrite } from "./buttons.js";
import { h } from "./dom.js";
import { icon } from "./icons.js";

/** @typedef {import("./types").MenuItem} MenuItem */

/** The distance in pixels between a menu and its button or the edge of the window. */
const GAP = 6;

/**
 * Creates a button that opens a menu. Returns null if there are no actions.
 * @param {string} label
 * @param {MenuItem[]} items
 * @param {{ text?: string, icon?: import("./types").IconName }} [options]
 */
export function menu(label, items, options = {}) {
  if (!items.some((item) => item && item !== "separator")) return null;
  const props = { type: "button", "aria-label": label, "aria-haspopup": "menu", "aria-expanded": "false" };
  const trigger = options.text
    ? h("button", props, options.icon && icon(options.icon), options.text, icon("chevron-down"))
    : h("button", { ...props, class: "ghost icon-only" }, icon(options.icon ?? "more"));
  trigger.addEventListener("click", () => {
    const wasOpen = trigger.ariaExpanded === "true";
    closeMenu?.();
    if (!wasOpen) open(trigger, label, items);
  });
  return trigger;
}

/** @type {(() => void) | null} */
let closeMenu = null;

/**
 * @param {HTMLElement} trigger
 * @param {string} label
 * @param {MenuItem[]} items
 */
function open(trigger, label, items) {
  const list = h(
    "div",
    { class: "menu", role: "menu", "aria-label": label, popover: "manual", tabindex: "-1" },
    items.map(renderItem),
  );
  // A live update can replace the button while its menu is open.
  const anchor = () =>
    trigger.isConnected ? trigger : document.querySelector(`button[aria-label="${CSS.escape(label)}"]`);
  const listeners = new AbortController();
  const close = () => {
    listeners.abort();
    closeMenu = null;
    list.remove();
    trigger.ariaExpanded = "false";
    /** @type {HTMLElement | null} */ (anchor())?.focus({ preventScroll: true });
  };
  const options = { signal: listeners.signal, capture: true };
  addEventListener(
    "pointerdown",
    (event) => {
      if (!event.composedPath().some((target) => target === list || target === trigger)) close();
    },
    options,
  );
  addEventListener("hashchange", close, options);
  for (const type of ["scroll", "resize"]) addEventListener(type, () => place(list, anchor()), options);
  // Close before the action runs, so that a dialog returns the focus to the button.
  list.addEventListener("click", close, options);
  list.addEventListener("keydown", (event) => handleKey(event, list, close));
  closeMenu = close;
  trigger.ariaExpanded = "true";
  (trigger.closest("dialog, main") ?? document.body).append(list);
  list.showPopover();
  place(list, trigger);
  (enabledItems(list)[0] ?? list).focus({ preventScroll: true });
}

/** @param {MenuItem} item */
function renderItem(item) {
  if (!item) return null;
  if (item === "separator") return h("hr");
  const props = { role: "menuitem", tabindex: "-1", icon: item.icon, class: item.danger ? "ghost danger" : "ghost" };
  if (item.href) return linkButton(item.label, item.href, props);
  const element = button(item.label, () => item.action?.(), props);
  return item.writes ? markAsWrite(element) : element;
}

/**
 * Positions the menu below its button, or above it if there is no room.
 * @param {HTMLElement} list
 * @param {Element | null} anchor
 */
function place(list, anchor) {
  if (!anchor) return;
  const { top, right, bottom } = anchor.getBoundingClientRect();
  const fitsBelow = bottom + list.offsetHeight + 2 * GAP <= innerHeight;
  list.style.top = `${Math.max(GAP, fitsBelow ? bottom + GAP : top - list.offsetHeight - GAP)}px`;
  list.style.left = `${Math.max(GAP, right - list.offsetWidth)}px`;
}

/** @param {HTMLElement} list */
const enabledItems = (list) => /** @type {HTMLElement[]} */ ([...list.querySelectorAll("a, button:enabled")]);

/**
 * @param {KeyboardEvent} event
 * @param {HTMLElement} list
 * @param {() => void} close
 */
function handleKey(event, list, close) {
  const items = enabledItems(list);
  const current = items.findIndex((item) => item === document.activeElement);
  const next = { ArrowDown: (current + 1) % items.length, ArrowUp: current - 1, Home: 0, End: -1 }[event.key];
  if (next !== undefined) items.at(next)?.focus();
  else if (event.key === "Escape" || event.key === "Tab") close();
  else return;
  event.preventDefault();
}
