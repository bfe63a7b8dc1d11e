// Buttons, and the read-only mode that disables some of them during an outage.

import { h } from "./dom.js";
import { errorText } from "./format.js";
import { icon } from "./icons.js";
import { notify } from "./toast.js";

/** @typedef {import("./types").ButtonProps} ButtonProps */
/** @typedef {import("../types").Children} Children */

/**
 * Creates a button that ignores clicks while its action is running, and displays any error.
 * @param {Children} label
 * @param {() => unknown} action
 * @param {ButtonProps} [props]
 */
export function button(label, action, { icon: name, ...props } = {}) {
  const element = h("button", { type: "button", ...props }, name && icon(name), label);
  element.addEventListener("click", () => whileBusy(element, action).catch((error) => notify(errorText(error), true)));
  return element;
}

/**
 * Marks a control as busy while its action runs. Does nothing if it is already busy.
 * @param {HTMLElement} control
 * @param {() => unknown} action
 */
export async function whileBusy(control, action) {
  if (control.hasAttribute("aria-busy")) return;
  control.setAttribute("aria-busy", "true");
  try {
    await action();
  } finally {
    control.removeAttribute("aria-busy");
  }
}

/**
 * Creates a button for an action that needs a quorum.
 * @param {Children} label
 * @param {() => unknown} action
 * @param {ButtonProps} [props]
 */
export function writeButton(label, action, props = {}) {
  return markAsWrite(button(label, action, props));
}

/**
 * Creates a link that looks like a button.
 * @param {Children} label
 * @param {string} href
 * @param {ButtonProps} [props]
 */
export function linkButton(label, href, { icon: name, ...props } = {}) {
  return h("a", { ...props, href, class: `action ${props.class ?? ""}` }, name && icon(name), label);
}

/**
 * Creates a button that shows only an icon. The label is its tooltip and accessible name.
 * @param {import("./types").IconName} name
 * @param {string} label
 * @param {() => unknown} action
 * @param {ButtonProps} [props]
 */
export function iconButton(name, label, action, props = {}) {
  const classes = `ghost icon-only ${props.class ?? ""}`;
  return button(null, action, { "aria-label": label, title: label, ...props, icon: name, class: classes });
}

/** The reason that changes are disabled, or an empty string. */
let readOnlyReason = "";

/**
 * Marks a control that needs a quorum, so that it is disabled during an outage.
 * @template {HTMLElement & { disabled: boolean }} T
 * @param {T} control
 */
export function markAsWrite(control) {
  control.dataset.writes = "";
  control.dataset.title ??= control.title;
  control.disabled = Boolean(readOnlyReason);
  control.title = readOnlyReason || control.dataset.title;
  return control;
}

/**
 * Disables all write controls, or enables them if the reason is empty.
 * @param {string} reason
 */
export function setReadOnly(reason) {
  if (reason === readOnlyReason) return;
  readOnlyReason = reason;
  for (const control of document.querySelectorAll("[data-writes]"))
    markAsWrite(/** @type {HTMLButtonElement} */ (control));
}
