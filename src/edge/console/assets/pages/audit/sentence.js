// Renders audit log entries as sentences.

import { href } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { actorOf } from "./actor.js";
import { subjectLink, valueLink } from "./links.js";
import { CATEGORIES, PHRASES } from "./phrases.js";
import { PLACEHOLDER, wordingOf } from "./wording.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

/**
 * Returns a sentence such as "alice renamed the machine web to db", with links.
 * @param {AuditRecord} record
 */
export function auditSentence(record) {
  const { template, values = [] } = wordingOf(record);
  // During an upgrade, a newer replica can record an action that this console has no phrase for.
  const phrase = PHRASES[record.action] ?? `{actor} performed ${record.action} on {subject}`;
  const sentence = template.replace("{phrase}", phrase);
  const { name, filter } = actorOf(record);
  const parts = sentence.split(PLACEHOLDER).map((part, n) => {
    if (n % 2 === 0) return part;
    if (part === "subject") return subjectLink(record);
    if (part !== "actor") return h("b", { dir: "ltr" }, valueLink(record.values?.[part] ?? values[Number(part) - 1]));
    return h("a", { class: "audit-actor", dir: "ltr", href: href("audit", { by: filter }), title: record.by }, name);
  });
  return h("span", { class: "audit-sentence" }, parts);
}

/**
 * Returns the details that the sentence leaves out, or `null`.
 * @param {AuditRecord} record
 */
export function auditNote(record) {
  const { note, remark } = wordingOf(record);
  if (remark) return remark.split(PLACEHOLDER).map((part, n) => (n % 2 ? valueLink(record.values?.[part]) : part));
  return note || null;
}

/** @param {AuditRecord} record */
export function auditIcon({ action }) {
  return CATEGORIES[action.split(".")[0] ?? ""]?.[1] ?? "log";
}
