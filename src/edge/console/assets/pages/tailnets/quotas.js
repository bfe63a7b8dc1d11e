// The names of the quotas, and bars that show their usage.

import { h } from "../../ui/dom.js";
import { number } from "../../ui/format.js";

const MIB = 2 ** 20;

/** The fraction of a quota from which its bar shows a warning. */
const NEARLY_FULL = 0.8;

/** @type {{ name: keyof import("../../types").Quotas, label: string, unit?: string }[]} */
export const QUOTAS = [
  { name: "nodes", label: "Machines" },
  { name: "storageMib", label: "Storage", unit: "MiB" },
  { name: "writesPerSecond", label: "Changes", unit: "per second" },
  { name: "policySecondsPerMinute", label: "Policy checks", unit: "seconds per minute" },
  { name: "relayMbitPerSecond", label: "Relay traffic", unit: "Mbit/s" },
];

/**
 * @param {number} used
 * @param {number} limit
 * @param {string} text
 */
function usageBar(used, limit, text) {
  const kind = used >= limit ? "bad" : used >= NEARLY_FULL * limit ? "warn" : "";
  const bar = h("div", { class: `quota-bar ${kind}`, "aria-hidden": "true" });
  bar.style.setProperty("--used", `${Math.min(100, (100 * used) / limit)}%`);
  return h("div", { class: "quota" }, text, bar);
}

/**
 * @param {number} nodes
 * @param {number} limit
 */
export const machineUsage = (nodes, limit) => usageBar(nodes, limit, `${number(nodes)} of ${number(limit)}`);

/**
 * @param {number} bytes
 * @param {number} limit In MiB.
 */
export function storageUsage(bytes, limit) {
  const used = Math.ceil((10 * bytes) / MIB) / 10;
  return usageBar(bytes, limit * MIB, `${number(used)} of ${number(limit)} MiB`);
}
