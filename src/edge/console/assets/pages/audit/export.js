// Exports every audit log entry that matches the filters.

import { downloadCsv, saveFile } from "../../ui/csv.js";
import { count } from "../../ui/format.js";
import { menu } from "../../ui/menu.js";
import { notify } from "../../ui/toast.js";
import { apiFilters, fetchEntries } from "./filters.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

/** The API's largest page. */
const BATCH = 1000;

const COLUMNS = /** @type {const} */ (["id", "time", "by", "from", "action", "subject", "detail", "description"]);

export function exportMenu() {
  const items = [
    { label: "Export as CSV", action: () => exportAs("csv") },
    { label: "Export as JSON", action: () => exportAs("json") },
  ];
  return menu("Export", items, { text: "Export", icon: "download" });
}

/** @param {"csv" | "json"} format */
async function exportAs(format) {
  const entries = await readAll(apiFilters());
  const fileName = `audit-log-${new Date().toISOString().slice(0, 10)}.${format}`;
  if (format === "csv") {
    const rows = entries.map((entry) => COLUMNS.map((column) => entry[column]));
    downloadCsv(fileName, [...COLUMNS], rows);
  } else {
    saveFile(fileName, new Blob([JSON.stringify(entries, null, 2), "\n"], { type: "application/json" }));
  }
  notify(`Exported ${count(entries.length, "entry", "entries")}.`);
}

/** @param {Record<string, string>} filters */
async function readAll(filters) {
  /** @type {(Omit<AuditRecord, "wording"> & { wording: undefined })[]} */
  const entries = [];
  for (;;) {
    // Paging by ID keeps new entries from shifting the pages.
    const records = await fetchEntries(filters, BATCH, entries.at(-1)?.id);
    entries.push(...records.map((record) => ({ ...record, wording: undefined })));
    if (records.length < BATCH) return entries;
    if (entries.length === BATCH) notify("Preparing the export…");
  }
}
