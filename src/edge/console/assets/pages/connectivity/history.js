// The charts of a machine's traffic and online status.

import { h, svg } from "../../ui/dom.js";
import { size } from "../../ui/format.js";

/** @typedef {import("./types").Connectivity} Connectivity */
/** @typedef {import("./types").Bytes} Bytes */
/** @typedef {import("./types").OnlineStatus} OnlineStatus */

/** The height of the traffic chart in its own units, in which each hour is one unit wide. */
const HEIGHT = 100;
const HOUR = 3600;

/** @type {[keyof Bytes, string][]} */
const PATHS = [
  ["direct", "Direct"],
  ["peerRelay", "Peer relay"],
  ["relay", "Relayed"],
];

/** @type {Record<OnlineStatus, string>} */
const STATUSES = { online: "Online", partly: "Partly", offline: "Offline", unknown: "Not recorded" };

/** @param {Bytes | null} bytes */
const totalBytes = (bytes) => (bytes ? bytes.direct + bytes.peerRelay + bytes.relay : 0);

/** @param {Connectivity} connectivity */
export function trafficHistory({ node, hours }) {
  const peak = Math.max(1, ...hours.map(({ bytes }) => totalBytes(bytes)));
  const bars = hours.map(({ time, bytes }, x) => {
    let top = HEIGHT;
    const parts = PATHS.map(([path]) => {
      const height = (HEIGHT * (bytes?.[path] ?? 0)) / peak;
      top -= height;
      return svg("rect", { "data-kind": path, x: x + 0.12, y: top, width: 0.76, height });
    });
    const amounts = bytes ? PATHS.map(([path, label]) => `${label} ${size(bytes[path])}`).join(", ") : "not measured";
    const area = svg("rect", { class: "connectivity-hour", x, width: 1, height: HEIGHT });
    return svg("g", {}, svg("title", {}, `${clock(Date.parse(time))}: ${amounts}`), area, parts);
  });
  /** @param {keyof Bytes} path Only relayed traffic is counted while no one is looking. */
  const total = (path) => (node.bytes[path] > 0 || path === "relay" ? size(node.bytes[path]) : "none measured");
  return [
    legend(PATHS.map(([path, label]) => [path, label, total(path)])),
    drawing("connectivity-traffic", "Traffic for each hour", `0 0 ${hours.length} ${HEIGHT}`, bars),
    h(
      "div",
      { class: "connectivity-axis" },
      [0, hours.length / 2].map((n) => h("span", {}, clock(Date.parse(hours[n]?.time ?? "")))),
      h("span", {}, "Now"),
    ),
  ];
}

/** @param {Connectivity} connectivity */
export function onlineHistory({ hours, slotSeconds }) {
  const slots = hours.flatMap((hour) => hour.online);
  /** @param {number} slot */
  const start = (slot) => clock(Date.parse(hours[0]?.time ?? "") + slot * slotSeconds * 1000);
  const runs = slots.map((status, first) => {
    if (slots[first - 1] === status) return null;
    const end = [...slots, null].findIndex((other, n) => n > first && other !== status);
    const title = svg("title", {}, `${start(first)} to ${start(end)}: ${STATUSES[status]}`);
    return svg("rect", { "data-kind": status, x: first, width: end - first, height: 1 }, title);
  });
  /** @type {[string, string, string][]} */
  const totals = Object.entries(STATUSES).flatMap(([status, label]) => {
    const minutes = (slots.filter((slot) => slot === status).length * slotSeconds) / 60;
    const parts = [minutes >= 60 && `${Math.floor(minutes / 60)} h`, minutes % 60 > 0 && `${minutes % 60} min`];
    return minutes ? [[status, label, parts.filter(Boolean).join(" ")]] : [];
  });
  const box = `0 0 ${(hours.length * HOUR) / slotSeconds} 1`;
  return [drawing("connectivity-online", "Online status over time", box, runs), legend(totals)];
}

/** @param {[string, string, string][]} entries The kind, label and amount of each color. */
function legend(entries) {
  const items = entries.map(([kind, label, amount]) =>
    h("li", { "data-kind": kind }, `${label} `, h("strong", {}, amount)),
  );
  return h("ul", { class: "connectivity-legend" }, items);
}

/**
 * @param {string} name
 * @param {string} label
 * @param {string} viewBox
 * @param {import("../../types").Children} shapes
 */
function drawing(name, label, viewBox, shapes) {
  return svg("svg", { class: name, role: "img", "aria-label": label, viewBox, preserveAspectRatio: "none" }, shapes);
}

/** @param {number} time */
const clock = (time) => new Date(time).toLocaleTimeString("en", { timeStyle: "short" });
