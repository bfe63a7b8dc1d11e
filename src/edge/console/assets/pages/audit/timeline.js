// Lists audit log entries, grouped by day.

import { button, iconButton } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { definitions } from "../../ui/layout.js";
import { allChanges, changeList, summaryOf } from "./changes.js";
import { completeEntry } from "./filters.js";
import { auditIcon, auditNote, auditSentence, wordingOf } from "./sentence.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

const DAY = new Intl.DateTimeFormat("en", { dateStyle: "full" });
const CLOCK = new Intl.DateTimeFormat("en", { timeStyle: "medium" });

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
  const { changes, moreChanges } = summaryOf(record, focus);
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
      changeList(record, changes),
      moreChanges > 0 && button(count(moreChanges, "more change"), () => showDetails(record), { class: "ghost small" }),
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
 * @param {AuditRecord} listed
 */
async function showDetails(listed) {
  const page = location.hash;
  const record = await completeEntry(listed);
  if (location.hash !== page) return undefined;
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
