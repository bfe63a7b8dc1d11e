// The history of the cluster.

import { get } from "../../core/api.js";
import { badge, badges, statusDot } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { relativeTime } from "../../ui/format.js";
import { table } from "../../ui/table.js";

/** @typedef {import("../../types").ClusterEvents} ClusterEvents */

/** The number of events that the cluster keeps. */
const ALL = 1000;

/** @type {Record<string, import("../../ui/types").Kind>} */
const SEVERITIES = {
  "replica-down": "bad",
  "quorum-lost": "bad",
  "backup-failed": "bad",
  "replica-back": "good",
  "quorum-restored": "good",
  "backup-recovered": "good",
  "leader-elected": "info",
  "replica-repaired": "warn",
  "cluster-restored": "warn",
  "clock-corrected": "warn",
};

/**
 * @param {number} limit
 * @returns {Promise<ClusterEvents>}
 */
export const loadEvents = (limit = ALL) => get(`/cluster/events?limit=${limit}`);

/** @param {ClusterEvents} list */
export function eventTable({ events }) {
  const format = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "medium" });
  const rows = events.map((event) => [
    h("div", { class: "cluster-event" }, statusDot(SEVERITIES[event.kind] ?? ""), eventText(event)),
    h("time", { datetime: event.time }, format.format(new Date(event.time))),
    h("span", { class: "nowrap" }, `Replica ${event.observed_by}`),
  ]);
  return table(["Event", "Time", "Observed by"], rows, "No events have been recorded yet.");
}

/** @param {import("../../types").ClusterEvent} event */
export function eventText({ text, ongoing, replicated }) {
  return h(
    "span",
    { class: "wrap" },
    text,
    " ",
    badges(ongoing && badge("Ongoing", "bad"), !replicated && badge("Not replicated yet", "warn")),
  );
}

/**
 * Returns the time at which a replica went down, if it is still down.
 * @param {ClusterEvents} list
 * @param {number} id
 */
export function downSince({ faults }, id) {
  const fault = faults.find(({ kind, replica }) => kind === "replica-down" && replica === id);
  return fault && h("span", {}, "Went down ", relativeTime(fault.time));
}
