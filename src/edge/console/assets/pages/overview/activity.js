// The charts of machines online, write latency and relay traffic.

import { get } from "../../core/api.js";
import { query, setQuery } from "../../core/url.js";
import { h, show } from "../../ui/dom.js";
import { count, errorText, number, size } from "../../ui/format.js";
import { section, segmented } from "../../ui/layout.js";
import { duration } from "../cluster/distances.js";
import { chart, replicaNames } from "./chart.js";

/** @typedef {import("./types").Activity} Activity */
/** @typedef {import("./types").ActivityPoint} ActivityPoint */

const RANGES = [
  { value: "1h", label: "1 hour" },
  { value: "24h", label: "24 hours" },
  { value: "7d", label: "7 days" },
];

/** A short history is stretched to fill the chart, but to no fewer intervals than this. */
const MIN_POINTS = 20;

/** @type {import("./types").Metric[]} */
const METRICS = [
  {
    title: "Machines online",
    shape: "line",
    isPerReplica: false,
    value: (point) => point.nodes_online,
    format: number,
    summary: (points) => [points.at(-1)?.nodes_online ?? null, "latest average"],
  },
  {
    title: "Write latency",
    shape: "bars",
    isPerReplica: true,
    value: (point) => point.write_latency_ms,
    format: duration,
    summary: meanLatency,
  },
  {
    title: "Relay traffic",
    shape: "line",
    isPerReplica: true,
    value: (point) => point.relay_bytes_per_second,
    format: (rate) => `${size(rate).replace("bytes", "B")}/s`,
    summary: (points) => [points.at(-1)?.relay_bytes_per_second ?? null, "latest average"],
  },
];

export function activityCharts() {
  let range = RANGES.find(({ value }) => value === query().get("range"))?.value ?? "1h";
  const charts = METRICS.map(chart);
  const grid = h(
    "div",
    { class: "charts", hidden: true },
    charts.map(({ element }) => element),
  );
  const notes = h("p", { class: "chart-notes" }, h("span", { class: "loading" }, "Loading…"));
  const refresh = async () => {
    const requested = range;
    const result = await get(`/cluster/activity?range=${range}`).catch(errorText);
    if (requested !== range) return;
    grid.hidden = typeof result === "string";
    if (typeof result === "string") return show(notes, `The activity could not be loaded: ${result}`);
    const points = recorded(result.points);
    for (const { update } of charts) update(points);
    notes.textContent = caveats(result, points);
  };
  const ranges = segmented("Time range", RANGES, range, (value) => {
    range = value;
    setQuery({ range });
    return refresh();
  });
  return { element: section({ title: "Activity", id: "activity", actions: ranges }, grid, notes), refresh };
}

/**
 * Drops the time before the history began, and the current interval until it has its first sample.
 * @param {ActivityPoint[]} points
 */
function recorded(points) {
  const sampled = points.map((point) => point.nodes_online !== null || point.writes !== null);
  const end = sampled.at(-1) ? points.length : points.length - 1;
  return points.slice(Math.max(0, Math.min(sampled.indexOf(true), end - MIN_POINTS)), end);
}

/**
 * @param {ActivityPoint[]} points
 * @returns {[number | null, string]}
 */
function meanLatency(points) {
  const writes = points.reduce((sum, point) => sum + (point.writes ?? 0), 0);
  const total = points.reduce((sum, point) => sum + (point.writes ?? 0) * (point.write_latency_ms ?? 0), 0);
  return writes ? [total / writes, `average of ${count(writes, "write")}`] : [null, "no writes recorded"];
}

/**
 * @param {Activity} activity
 * @param {ActivityPoint[]} points
 */
function caveats({ unreachable }, points) {
  return [
    points.some((point) => point.missing.length) &&
      "Yellow intervals lack the writes and relay traffic of at least one replica.",
    unreachable.length > 0 && `There is no response from ${replicaNames(unreachable)}.`,
  ]
    .filter(Boolean)
    .join(" ");
}
