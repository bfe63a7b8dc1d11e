// Lists audit log entries, grouped by day.

import { button, iconButton } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { definitions } from "../../ui/layout.js";
import { allChanges, changeList, notableChanges } from "./changes.js";
import { auditIcon, auditNote, auditSentence, wordingOf } from "./sentence.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

const DAY = new Intl.DateTimeFormat("en", { dateStyle: "full" });
const CLOCK = new Intl.DateTimeFormat("en", { timeStyle: "medium" });

/** The number of changes to list below a sentence. */
const MAX_CHANGES = 4;

/**
 * @param {AuditRecord[]} records
 * @param {string | null} [focus] The resource whose history this is, such as `user:7`.
 */
export function timeline(records, focus) {
  const dayOf = (/** @type {AuditRecord} */ record) => DAY.format(new Date(record.time));
  const days = [...new Set(records.map(dayOf))].map((day) => [
    h("h2", {}, day),
    h(
      "ol",
      {},
      records.filter((record) => dayOf(record) === day).map((record) => entry(record, focus)),
    ),
  ]);
  return h("div", { class: "audit-log" }, days);
}

/**
 * @param {AuditRecord} record
 * @param {string | null} [focus]
 */
function entry(record, focus) {
  const changes = notableChanges(record, focus);
  const omitted = changes.length - MAX_CHANGES;
  const note = auditNote(record);
  const isRemoval = /\.(delete|remove|reject|revoke|disable|unapprove)/.test(record.action);
  return h(
    "li",
    {},
    h("span", { class: isRemoval ? "audit-icon audit-removal" : "audit-icon" }, icon(auditIcon(record))),
    h(
      "div",
      { class: "audit-text" },
      auditSentence(record),
      note && h("div", { class: "audit-note" }, note),
      changeList(record, changes.slice(0, MAX_CHANGES)),
      omitted > 0 && button(count(omitted, "more change"), () => showDetails(record), { class: "ghost small" }),
    ),
    h(
      "div",
      { class: "audit-origin" },
      h("span", {}, [wordingOf(record).via, record.from].filter(Boolean).join(" · ")),
      h("time", { datetime: record.time, title: record.time }, CLOCK.format(new Date(record.time))),
    ),
    iconButton("chevron-right", `Details of entry ${record.id}`, () => showDetails(record)),
  );
}

/**
 * Shows an entry as it is stored, with all of its changes.
 * @param {AuditRecord} record
 */
function showDetails(record) {
  const { id, time, by, from, action, subject, detail } = record;
  const changes = changeList(record, allChanges(record), true);
  return dialog(`Audit log entry ${id}`, (close) => [
    definitions([
      ["Time", time],
      ["Actor", by],
      ["Source", from],
      ["Action", h("code", {}, action)],
      ["Subject", subject],
      detail !== "" && ["Detail", detail],
    ]),
    changes && [h("h3", {}, "Changes"), changes],
    h(
      "div",
      { class: "actions" },
      button("Close", () => close()),
    ),
  ]);
}
