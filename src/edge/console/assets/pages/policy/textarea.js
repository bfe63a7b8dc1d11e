// The editor for builds without Node.js, which don't include CodeMirror: a text area with line numbers.

import { h, show } from "../../ui/dom.js";
import { lineNumber } from "./text.js";

/** The number of lines that stay visible above a selection. */
const SCROLL_MARGIN = 5;

/** @type {import("./types").CreateTextView} */
export function createTextArea(host, { text, label, indent, isReadOnly, onChange }) {
  const area = h("textarea", {
    spellcheck: "false",
    autocapitalize: "off",
    wrap: "off",
    "aria-label": label,
    readonly: isReadOnly,
    value: text,
  });
  const gutter = lineGutter(area);
  /** @type {import("./types").TextView["replace"]} */
  const replace = ({ from, to }, inserted) => {
    area.setRangeText(inserted, from, to, "end");
    area.dispatchEvent(new Event("input"));
  };
  area.addEventListener("input", onChange);
  area.addEventListener("keydown", (event) => {
    if (event.key !== "Tab" || event.shiftKey || isReadOnly) return;
    event.preventDefault();
    replace({ from: area.selectionStart, to: area.selectionStart }, indent);
  });
  show(host, h("div", { class: "policy-plain" }, gutter.element, area));
  return {
    text: () => area.value,
    replace,
    select({ from, to }) {
      area.focus();
      area.setSelectionRange(from, to);
      area.scrollTop = (lineNumber(area.value, from) - SCROLL_MARGIN) * parseFloat(getComputedStyle(area).lineHeight);
    },
    mark: gutter.mark,
    destroy: () => show(host),
  };
}

/** @param {HTMLTextAreaElement} area */
function lineGutter(area) {
  const element = h("div", { class: "policy-gutter", "aria-hidden": "true" });
  const update = () => {
    const lines = area.value.split("\n").length;
    for (let line = element.children.length; line > lines; line -= 1) element.lastChild?.remove();
    for (let line = element.children.length; line < lines; line += 1) element.append(h("div", {}, line + 1));
  };
  area.addEventListener("input", update);
  area.addEventListener("scroll", () => {
    element.scrollTop = area.scrollTop;
  });
  update();
  /** @param {import("./types").Diagnostic[]} marks */
  const mark = (marks) => {
    for (const marked of element.querySelectorAll("[class]")) marked.removeAttribute("class");
    for (const { line = 0, severity } of marks) element.children[line - 1]?.classList.add(`policy-${severity}`);
  };
  return { element, mark };
}
