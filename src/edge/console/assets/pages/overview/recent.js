// The latest cluster events and audit log entries, in one list.

import { get } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { linkButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { relativeTime } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { card } from "../../ui/layout.js";
import { auditIcon, auditSentence } from "../audit/sentence.js";
import { eventText } from "../cluster/events.js";
import { redraw } from "../cluster/follow.js";

/** @typedef {import("../../types").ClusterEvents} ClusterEvents */
/** @typedef {import("../../types").AuditRecord} AuditRecord */

export const RECENT_EVENTS = 7;

export function recentEvents() {
  const content = h("div", {}, h("p", { class: "loading" }, "Loading…"));
  const props = { class: "ghost small" };
  const actions = [
    !isHosted() && linkButton("Cluster events", "#/cluster/events", props),
    linkButton("Audit log", "#/audit", props),
  ];
  let requested = 0;
  let drawn = 0;
  /** @param {ClusterEvents} events */
  const refresh = async (events) => {
    const sequence = (requested += 1);
    const audit = await get(`/audit?limit=${RECENT_EVENTS}&summary=true`).catch(() => null);
    if (sequence < drawn) return;
    drawn = sequence;
    redraw(
      content,
      eventList(events, audit?.records ?? []),
      !audit && h("p", { class: "remark" }, "The audit log could not be loaded."),
    );
  };
  return { element: card({ title: "Recent events", actions }, content), refresh };
}

/**
 * Lists ongoing faults first, so that routine changes cannot displace them.
 * @param {ClusterEvents} events
 * @param {AuditRecord[]} records
 */
function eventList({ faults, events }, records) {
  /** @param {import("../../types").ClusterEvent} event */
  const ofEvent = (event) => ({
    time: event.time,
    content: [icon(event.ongoing ? "warning" : "cluster"), eventText(event)],
  });
  const past = [
    ...events.filter((event) => !event.ongoing).map(ofEvent),
    ...records.map((record) => ({ time: record.time, content: [icon(auditIcon(record)), auditSentence(record)] })),
  ].sort((first, second) => Date.parse(second.time) - Date.parse(first.time));
  const items = [...faults.map(ofEvent), ...past].slice(0, RECENT_EVENTS);
  if (!items.length) return h("p", { class: "soft" }, "No events have been recorded yet.");
  return h(
    "ul",
    { class: "overview-events" },
    items.map(({ time, content }) => h("li", {}, content, relativeTime(time))),
  );
}
