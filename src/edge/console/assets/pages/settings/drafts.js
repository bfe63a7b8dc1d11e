// Keeps unsaved settings while the user visits other pages. They can include secrets, so they stay in memory.

import { storageKey } from "../../core/tailnet.js";
import { count } from "../../ui/format.js";
import { notify } from "../../ui/toast.js";

/** @typedef {ReturnType<typeof import("./row.js").settingRow>} Row */
/** @typedef {{ value: unknown, shown: import("../../types").Setting["value"] }} Draft */

/**
 * The rows that each page last showed. Another user or tailnet has its own entries.
 * @type {Map<string, Row[]>}
 */
const pages = new Map();

/** @param {Row[]} rows */
const edited = (rows) => rows.filter((row) => row.isEdited());

/**
 * Restores the input that the user left on a page, and keeps it when they leave again.
 * @param {import("../../types").App} app
 * @param {string} page
 * @param {Map<string, Row>} rows
 */
export function keepDrafts(app, page, rows) {
  const id = storageKey(`${app.session.role} ${app.session.owner} ${page}`);
  for (const row of edited(pages.get(id) ?? [])) rows.get(row.key)?.restore({ value: row.value(), shown: row.shown() });
  const current = [...rows.values()];
  pages.set(id, current);
  app.onLeave(() => {
    const { length } = edited(current);
    if (length && !location.hash.startsWith(`#/${page}`))
      notify(`Keeping ${count(length, "unsaved setting")} until you reload or close this tab.`);
  });
}

addEventListener("beforeunload", (event) => {
  if (edited([...pages.values()].flat()).length) event.preventDefault();
});
