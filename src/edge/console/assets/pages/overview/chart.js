// A small time-series chart. The pointer or the arrow keys select an interval.

import { h, show, svg } from "../../ui/dom.js";

/** @typedef {import("./types").Point} Point */
/** @typedef {import("./types").Metric<Point>} Metric */

/** The height of the drawing in its own units, in which each interval is one unit wide. */
const HEIGHT = 100;

/** @param {Metric} metric */
export function chart(metric) {
  /** @type {Point[]} */
  let points = [];
  const [figure, caption, peak, axis] = [
    h("strong"),
    h("small", { class: "truncate" }),
    h("small"),
    h("div", { class: "chart-axis" }),
  ];
  const drawing = svg("svg", { preserveAspectRatio: "none", "aria-hidden": "true" });
  const cursor = svg("rect", { class: "chart-cursor", width: 1, height: HEIGHT });
  const slider = h("input", { type: "range", min: 0, "aria-label": `${metric.title} over time` });
  let isReading = false;
  const read = (reading = isReading) => {
    isReading = reading;
    if (!reading) slider.value = slider.max;
    const point = points[slider.valueAsNumber];
    if (!point) return;
    const [value, text] = reading ? [metric.value(point), describe(metric, point)] : metric.summary(points);
    figure.textContent = value === null ? "–" : metric.format(value);
    caption.textContent = text;
    slider.ariaValueText = `${figure.textContent}, ${text}`;
    cursor.setAttribute("x", slider.value);
    cursor.setAttribute("visibility", reading ? "visible" : "hidden");
  };
  slider.addEventListener("pointermove", (event) => {
    slider.valueAsNumber = Math.floor((event.offsetX / slider.clientWidth) * points.length);
  });
  for (const type of ["pointermove", "input", "focus"]) slider.addEventListener(type, () => read(true));
  for (const type of ["pointerleave", "blur"]) slider.addEventListener(type, () => read(false));
  /** @param {Point[]} latest */
  const update = (latest) => {
    points = latest;
    const highest = Math.max(...points.map((point) => metric.value(point) ?? 0));
    slider.max = String(points.length - 1);
    drawing.setAttribute("viewBox", `0 0 ${points.length} ${HEIGHT}`);
    show(drawing, shapes(metric, points, highest || 1), cursor);
    show(peak, highest > 0 && `Peak ${metric.format(highest)}`);
    show(axis, h("span", {}, points[0] && clock(points[0].time)), h("span", {}, "Now"));
    read();
  };
  const element = h(
    "div",
    { class: "card chart" },
    h("div", { class: "chart-title" }, h("h3", {}, metric.title), peak),
    figure,
    caption,
    h("div", { class: "chart-plot" }, drawing, slider),
    axis,
  );
  return { element, update };
}

/** @param {number[]} ids */
export function replicaNames(ids) {
  return `${ids.length === 1 ? "replica" : "replicas"} ${new Intl.ListFormat("en").format(ids.map(String))}`;
}

/**
 * @param {Metric} metric
 * @param {Point[]} points
 * @param {number} highest
 */
function shapes(metric, points, highest) {
  const levels = points
    .map(metric.value)
    .map((value) => (value === null ? null : HEIGHT * (1 - (0.92 * value) / highest)));
  const partial = points.map(
    (point, x) =>
      metric.isPerReplica &&
      point.missing.length > 0 &&
      svg("rect", { class: "chart-partial", x, width: 1, height: HEIGHT }),
  );
  return [partial, metric.shape === "bars" ? levels.map(bar) : lines(levels)];
}

/**
 * @param {number | null} level
 * @param {number} x
 */
function bar(level, x) {
  if (level === null) return null;
  // A fast write must remain visible next to a slow one.
  const height = Math.max(2, HEIGHT - level);
  return svg("rect", { class: "chart-bar", x: x + 0.15, y: HEIGHT - height, width: 0.7, height });
}

/**
 * Draws a separate line for each run of values, so that a gap is never bridged.
 * @param {(number | null)[]} levels
 */
function lines(levels) {
  return levels.map((first, start) => {
    if (first === null || typeof levels[start - 1] === "number") return null;
    const end = [...levels, null].indexOf(null, start);
    const vertices = levels.slice(start, end).map((level, n) => `L${start + n + 0.5} ${level}`);
    const line = `M${start} ${first}${vertices.join("")}H${end}`;
    return [
      svg("path", { class: "chart-area", d: `${line}V${HEIGHT}H${start}Z` }),
      svg("path", { class: "chart-line", d: line }),
    ];
  });
}

/**
 * @param {Metric} metric
 * @param {Point} point
 */
function describe(metric, point) {
  const time = clock(point.time);
  if (metric.value(point) === null)
    return `${time}, ${metric.isPerReplica && point.writes === 0 ? "no writes" : "not measured"}`;
  return metric.isPerReplica && point.missing.length ? `${time}, without ${replicaNames(point.missing)}` : time;
}

/** @param {string} time */
function clock(time) {
  const date = new Date(time);
  const day =
    date.toDateString() === new Date().toDateString()
      ? ""
      : `${date.toLocaleDateString("en", { month: "short", day: "numeric" })}, `;
  return day + date.toLocaleTimeString("en", { timeStyle: "short" });
}
