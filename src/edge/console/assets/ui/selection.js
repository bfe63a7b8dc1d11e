// The checkboxes of a table, and the bar with the actions for the selected rows.

import { iconButton } from "./buttons.js";
import { h, show } from "./dom.js";
import { number } from "./format.js";

/** @template T */
export class RowSelection {
  bar = h("div", { class: "bulk-bar", role: "group", "aria-label": "Bulk actions", hidden: true });
  selectAll = h("input", { type: "checkbox", "aria-label": "Select all" });
  /** @type {{ row: T, key: string, box: HTMLInputElement }[]} */
  #entries = [];
  /** The key of the row that was clicked last, where a range starts. */
  #anchor = "";
  #options;

  /** @param {import("./types").TableOptions<T>} options */
  constructor(options) {
    this.#options = options;
    this.selectAll.addEventListener("change", () => this.setAll(this.selectAll.checked));
  }

  /**
   * Returns a checkbox for each row. Rows that are no longer listed are deselected, so that an action never affects a
   * row that the user cannot see.
   * @param {T[]} rows
   */
  setRows(rows) {
    const { key, name = key } = this.#options;
    const selected = new Set(this.selected().map((row) => key(row)));
    this.#entries = rows.map((row, index) => {
      const box = h("input", {
        type: "checkbox",
        "aria-label": `Select ${name(row)}`,
        checked: selected.has(key(row)),
      });
      box.addEventListener("click", (event) => {
        if (event.shiftKey) this.#extend(index, box.checked);
        this.#anchor = key(row);
      });
      box.addEventListener("change", () => this.#render());
      return { row, key: key(row), box };
    });
    this.#render();
    return this.#entries.map(({ box }) => box);
  }

  selected() {
    return this.#entries.filter(({ box }) => box.checked).map(({ row }) => row);
  }

  /** @param {boolean} checked */
  setAll(checked) {
    for (const { box } of this.#entries) box.checked = checked;
    this.#render();
  }

  /**
   * @param {number} end
   * @param {boolean} checked
   */
  #extend(end, checked) {
    const start = this.#entries.findIndex(({ key }) => key === this.#anchor);
    if (start < 0) return;
    for (const { box } of this.#entries.slice(Math.min(start, end), Math.max(start, end) + 1)) box.checked = checked;
  }

  #render() {
    const rows = this.selected();
    this.selectAll.checked = rows.length > 0 && rows.length === this.#entries.length;
    this.selectAll.indeterminate = rows.length > 0 && !this.selectAll.checked;
    this.bar.hidden = !rows.length;
    show(
      this.bar,
      rows.length > 0 && [
        h("strong", { role: "status" }, `${number(rows.length)} selected`),
        this.#options.bulk?.(rows),
        iconButton("x", "Clear selection", () => this.setAll(false)),
      ],
    );
  }
}
