// Shows resource usage, as a table of all hosted tailnets or as one tailnet's history.

import { get } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { downloadCsv } from "../../ui/csv.js";
import { dialog } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { errorText, number, size } from "../../ui/format.js";
import { emptyState, segmented, toolbar } from "../../ui/layout.js";
import { dataTable } from "../../ui/table.js";
import { chart } from "../overview/chart.js";

/** @typedef {import("./types").TailnetUsage} Usage */

const PERIODS = [
  { value: "hour", label: "48 hours" },
  { value: "day", label: "92 days" },
];
const MAX_ROWS = 20;
const COLUMNS = /** @type {const} */ ([
  "id",
  "name",
  "time",
  "nodes",
  "nodesOnline",
  "storedBytes",
  "requests",
  "writes",
  "cpuSeconds",
  "applySeconds",
  "relayBytes",
]);

/** @param {number[]} values */
const sum = (values) => values.reduce((total, value) => total + value, 0);
/** @param {number} value */
const seconds = (value) => (value < 1 ? `${Math.round(value * 1000)} ms` : `${number(Math.round(value * 10) / 10)} s`);
/** @param {Usage} row */
const refused = (row) => sum(Object.values(row.refusals));

/** @type {[string, (row: Usage) => number, (value: number) => string][]} */
const MEASURES = [
  ["CPU time", (row) => row.cpuSeconds, seconds],
  ["Apply time", (row) => row.applySeconds, seconds],
  ["Relayed", (row) => row.relayBytes, size],
  ["Requests", (row) => row.requests, number],
  ["Writes", (row) => row.writes, number],
  ["Refusals", refused, number],
];

/** @param {string} [name] The tailnet whose history to show. */
export function showUsage(name = "") {
  /** @type {Usage[]} */
  let rows = [];
  let selected = "";
  const content = h("div", {}, h("span", { class: "loading" }, "Loading…"));
  const load = async (/** @type {string} */ period) => {
    selected = period;
    const result = await get(`/usage?name=${name}&period=${period}`).catch(errorText);
    if (selected !== period) return;
    if (typeof result === "string") return show(content, h("p", { class: "problem" }, result));
    rows = result.usage;
    show(content, name ? history(rows) : ranking(rows));
  };
  const save = () =>
    downloadCsv(
      `usage-${name || "tailnets"}.csv`,
      [...COLUMNS, "refusals"],
      rows.map((row) => [...COLUMNS.map((key) => row[key]), refused(row)]),
    );
  void load("hour");
  return dialog(
    name ? `Usage of ${name}` : "Busiest tailnets",
    (close) => [
      toolbar(segmented("Time range", PERIODS, "hour", load)),
      content,
      h(
        "div",
        { class: "actions" },
        button("Export as CSV", save),
        button("Close", () => close()),
      ),
    ],
    { wide: true },
  );
}

/** @param {Usage[]} rows */
function history(rows) {
  const points = rows.map((row) => ({ ...row, missing: [] }));
  const charts = MEASURES.map(([title, value, format]) => {
    /** @type {import("../overview/types").Metric<Usage & { missing: number[] }>} */
    const metric = {
      title,
      shape: "bars",
      isPerReplica: false,
      value,
      format,
      summary: () => [sum(rows.map(value)), "in total"],
    };
    const { element, update } = chart(metric);
    update(points);
    return element;
  });
  const limits = [...new Set(rows.flatMap((row) => Object.keys(row.refusals)))];
  const refusals = limits.map((limit) => `${limit}: ${number(sum(rows.map((row) => row.refusals[limit] ?? 0)))}`);
  return [
    h("div", { class: "charts" }, charts),
    limits.length > 0 && h("p", { class: "chart-notes" }, `Refusals by limit: ${refusals.join(", ")}`),
  ];
}

/** @param {Usage[]} rows */
function ranking(rows) {
  /** @type {import("../../ui/types").Column<Usage>[]} */
  const columns = MEASURES.map(([header, value, format]) => ({ header, cell: (row) => format(value(row)) }));
  columns.unshift({ header: "Tailnet", cell: (row) => row.name });
  const table = dataTable({
    label: "Usage",
    columns,
    key: (row) => row.id,
    empty: () => emptyState({ icon: "search", title: "No hosted tailnets" }),
  });
  table.setRows(rows.slice(0, MAX_ROWS));
  return [
    table.element,
    rows.length > MAX_ROWS && h("p", { class: "chart-notes" }, `The export has all ${number(rows.length)} tailnets.`),
  ];
}
