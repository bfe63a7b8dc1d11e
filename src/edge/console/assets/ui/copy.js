// Copies text to the clipboard.

import { button, iconButton } from "./buttons.js";
import { h, show } from "./dom.js";
import { breakable } from "./format.js";
import { icon } from "./icons.js";
import { notify } from "./toast.js";

const CONFIRMATION_TIME = 2000;

/**
 * Renders a command or a secret in a block with a copy button.
 * @param {string} text
 */
export function copyable(text) {
  const run = async () => {
    await writeClipboard(text);
    show(control, icon("check"), "Copied");
    setTimeout(() => show(control, icon("copy"), "Copy"), CONFIRMATION_TIME);
  };
  const control = button("Copy", run, { icon: "copy", class: "small" });
  // Browsers would break the line at the hyphens in a flag, or in the middle of a URL.
  const parts = text.split(/(?<= )(--[a-z-]{1,22}|https?:\S+)/).map((part, n) => (n % 2 ? flagOrUrl(part) : part));
  return h("div", { class: "command" }, h("code", { tabindex: "0" }, parts), control);
}

/** @param {string} text */
const flagOrUrl = (text) => h("span", { class: text.startsWith("--") ? "nowrap" : "command-url" }, breakable(text));

/**
 * @param {string} text
 * @param {string} label
 */
export function copyButton(text, label) {
  return iconButton("copy", label, () => copy(text), { class: "small copy" });
}

/**
 * Renders an inline value with a copy button.
 * @param {string} text
 * @param {string} [label]
 */
export function copyValue(text, label = `Copy ${text}`) {
  return h("span", { class: "copy-value" }, h("span", { class: "mono" }, breakable(text)), copyButton(text, label));
}

/**
 * Copies text and confirms it with a notification.
 * @param {string} text
 */
export async function copy(text) {
  await writeClipboard(text);
  notify("Copied to the clipboard.");
}

/** @param {string} text */
async function writeClipboard(text) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    if (!copyBySelection(text)) throw new Error("The browser blocked the clipboard. Select the text and copy it.");
  }
}

/**
 * Copies text without the Clipboard API, which requires HTTPS.
 * @param {string} text
 */
function copyBySelection(text) {
  const focused = document.activeElement;
  const source = h("textarea", { class: "sr-only", readonly: true, value: text });
  // Nothing outside of an open dialog can be selected.
  ([...document.querySelectorAll("dialog[open]")].at(-1) ?? document.body).append(source);
  source.select();
  const isCopied = document.execCommand("copy");
  source.remove();
  if (focused instanceof HTMLElement) focused.focus();
  return isCopied;
}
