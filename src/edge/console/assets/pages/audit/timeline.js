// Lists audit log entries, grouped by day.

import { button, iconButton } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { definitions } from "../../ui/layout.js";
import { actorOf } from "./actor.js";
import { auditIcon, auditNote, auditSentence } from "./sentence.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

const DAY = new Intl.DateTimeFormat("en", { dateStyle: "full" });
const CLOCK = new Intl.DateTimeFormat("en", { timeStyle: "medium" });

/** @param {AuditRecord[]} records */
export function timeline(records) {
  const dayOf = (/** @type {AuditRecord} */ record) => DAY.format(new Date(record.time));
  const days = [...new Set(records.map(dayOf))].map((day) => [
    h("h2", {}, day),
    h("ol", {}, records.filter((record) => dayOf(record) === day).map(entry)),
  ]);
  return h("div", { class: "audit-log" }, days);
}

/** @param {AuditRecord} record */
function entry(record) {
  const note = auditNote(record);
  const isRemoval = /\.(delete|remove|reject|revoke|disable|unapprove)/.test(record.action);
  return h(
    "li",
    {},
    h("span", { class: isRemoval ? "audit-icon audit-removal" : "audit-icon" }, icon(auditIcon(record))),
    h("div", { class: "audit-text" }, auditSentence(record), note && h("div", { class: "audit-note" }, note)),
    h(
      "div",
      { class: "audit-origin" },
      h("span", {}, `${actorOf(record).via} · ${record.from.replace(/^socket of /, "")}`),
      h("time", { datetime: record.time, title: record.time }, CLOCK.format(new Date(record.time))),
    ),
    iconButton("chevron-right", `Details of entry ${record.id}`, () => showDetails(record)),
  );
}

/**
 * Shows an entry exactly as it is stored.
 * @param {AuditRecord} record
 */
function showDetails({ id, time, by, from, action, subject, detail }) {
  return dialog(`Audit log entry ${id}`, (close) => [
    definitions([
      ["Time", time],
      ["Actor", by],
      ["Source", from],
      ["Action", h("code", {}, action)],
      ["Subject", subject],
      detail !== "" && ["Detail", detail],
    ]),
    h(
      "div",
      { class: "actions" },
      button("Close", () => close()),
    ),
  ]);
}
