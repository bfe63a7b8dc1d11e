// Modal dialogs.

import { copyable } from "./copy.js";
import { h, show, uniqueId } from "./dom.js";

/** @typedef {import("../types").Children} Children */

/** Work in progress, and keys or links that may be shown only once. */
const IRREPLACEABLE = "[aria-busy], progress, .command, [data-shown-once]";

const currentPage = () => location.hash.split("?")[0];

/**
 * Shows a dialog, and returns the value that its content passes to `close`.
 * @param {string} title
 * @param {(close: (result?: unknown) => void) => Children} content
 * @param {{ wide?: boolean }} [options]
 * @returns {Promise<unknown>}
 */
export function dialog(title, content, { wide } = {}) {
  return new Promise((resolve) => {
    const id = uniqueId();
    const element = h("dialog", { "aria-labelledby": id, class: wide && "wide" });
    /** @param {unknown} [result] */
    const close = (result) => {
      // Closing returns the focus to the control that opened the dialog.
      element.close();
      removeEventListener("hashchange", closeWithPage);
      element.remove();
      resolve(result);
    };
    const page = currentPage();
    // After Back, the dialog would act on an item that is no longer shown.
    const closeWithPage = () => {
      if (currentPage() !== page && !element.querySelector(IRREPLACEABLE)) close();
    };
    addEventListener("hashchange", closeWithPage);
    element.addEventListener("close", () => close());
    show(element, h("h2", { id }, title), content(close));
    document.body.append(element);
    element.showModal();
  });
}

/**
 * Asks the user to confirm an action.
 * @param {{ title: string, text: Children, action: string, danger?: boolean }} question
 */
export async function confirm({ title, text, action, danger = true }) {
  const result = await dialog(title, (close) => [
    h("div", { class: "wrap" }, text),
    h(
      "div",
      { class: "actions" },
      h("button", { type: "button", onclick: () => close(false), autofocus: true }, "Cancel"),
      h("button", { type: "button", class: danger ? "main danger" : "main", onclick: () => close(true) }, action),
    ),
  ]);
  return result === true;
}

/**
 * Shows a secret that cannot be retrieved later.
 * @param {string} title
 * @param {string} secret
 * @param {...Children} children
 */
export function reveal(title, secret, ...children) {
  return dialog(title, (close) => [
    h("p", {}, "Copy it now. It will not be shown again."),
    copyable(secret),
    children,
    h("div", { class: "actions" }, h("button", { type: "button", class: "main", onclick: () => close() }, "Done")),
  ]);
}
