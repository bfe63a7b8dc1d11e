// Notifications in the corner of the window.

import { h } from "./dom.js";
import { icon } from "./icons.js";

const LIFETIME = 6000;
/** More than this would cover the page. */
const MAX_TOASTS = 4;

const toasts = h("div", { id: "notices", popover: "manual" });

/**
 * Shows a notification, which screen readers announce. An error stays until it is dismissed.
 * @param {string} text
 * @param {boolean} [isError]
 * @param {HTMLElement} [action] A button, such as Undo.
 */
export function notify(text, isError = false, action = undefined) {
  const dismiss = h("button", { type: "button", class: "ghost icon-only small", "aria-label": "Dismiss" }, icon("x"));
  const toast = h(
    "div",
    { class: isError ? "notice bad" : "notice good", role: isError ? "alert" : "status" },
    icon(isError ? "x-circle" : "check-circle"),
    h("span", {}, text),
    action,
    dismiss,
  );
  action?.addEventListener("click", () => toast.remove());
  dismiss.addEventListener("click", () => toast.remove());
  if (toasts.childElementCount >= MAX_TOASTS) (toasts.querySelector(".good") ?? toasts.firstElementChild)?.remove();
  if (!toasts.isConnected) document.body.append(toasts);
  // Reopening the popover raises it above an open dialog.
  toasts.togglePopover(false);
  toasts.togglePopover(true);
  toasts.append(toast);
  if (!isError) setTimeout(() => toast.remove(), action ? 3 * LIFETIME : LIFETIME);
}
