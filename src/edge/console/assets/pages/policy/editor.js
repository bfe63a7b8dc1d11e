// The policy's text field. Like a <textarea>, it has a `value` and fires `input` events.

import { commonEnds, indentUnit, lineEnding, spanAt, withLineFeeds } from "./text.js";

/** @typedef {import("./types").TextViewOptions} Options */

export class PolicyEditor extends HTMLElement {
  /** The text with its original line endings, which the view doesn't keep. */
  #value;
  #view;
  #previousKey = "";

  /**
   * @param {import("./types").CreateTextView} createView
   * @param {Pick<Options, "text" | "isReadOnly" | "complete">} options
   */
  constructor(createView, { text, ...options }) {
    super();
    this.#value = text;
    this.#view = createView(this, {
      ...options,
      text: withLineFeeds(text),
      label: "Policy",
      indent: indentUnit(text),
      onChange: () => this.#onChange(),
    });
    this.addEventListener("keydown", (event) => this.#releaseTab(event), { capture: true });
    // The browser's own input events arrive before the view has applied the change.
    this.addEventListener("input", (event) => {
      if (event.isTrusted) event.stopImmediatePropagation();
    });
  }

  get value() {
    return this.#value;
  }

  /** Replaces only the part that differs, which keeps the cursor and the scroll position. */
  set value(text) {
    const [before, after] = [this.#view.text(), withLineFeeds(text)];
    const { prefix, suffix } = commonEnds(before, after);
    this.#value = text;
    if (before === after) this.#onChange();
    else this.#view.replace({ from: prefix, to: before.length - suffix }, after.slice(prefix, after.length - suffix));
  }

  /** @param {import("./types").Span} span A part of `value`. */
  select({ from, to }) {
    const inView = (/** @type {number} */ offset) => withLineFeeds(this.#value.slice(0, offset)).length;
    this.#view.select({ from: inView(from), to: inView(to) });
  }

  /**
   * @param {number} line
   * @param {number} [column]
   */
  goTo(line, column) {
    this.#view.select(spanAt(this.#view.text(), line, column));
  }

  /** @param {import("./types").Diagnostic[]} diagnostics */
  mark(diagnostics) {
    const text = this.#view.text();
    this.#view.mark(
      diagnostics.flatMap((item) => (item.line ? { ...item, ...spanAt(text, item.line, item.column) } : [])),
    );
  }

  destroy() {
    this.#view.destroy();
  }

  #onChange() {
    const text = this.#view.text();
    if (text !== withLineFeeds(this.#value)) this.#value = text.replaceAll("\n", lineEnding(this.#value));
    this.dispatchEvent(new Event("input"));
  }

  /**
   * Hides a Tab that follows Escape from the view, so that it moves the focus instead of indenting.
   * @param {KeyboardEvent} event
   */
  #releaseTab(event) {
    if (event.key === "Tab" && this.#previousKey === "Escape") event.stopPropagation();
    if (event.key !== "Shift") this.#previousKey = event.key;
  }
}

customElements.define("policy-editor", PolicyEditor);
