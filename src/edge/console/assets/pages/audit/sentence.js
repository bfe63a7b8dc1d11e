// Renders audit log entries as sentences.

import { href } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { actorOf } from "./actor.js";
import { subjectLink, withLinks } from "./links.js";
import { CATEGORIES, PHRASES } from "./phrases.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

/**
 * Returns a sentence such as "alice renamed the machine web to db", with links.
 * @param {AuditRecord} record
 */
export function auditSentence(record) {
  const { template, groups } = choosePhrase(record);
  const { name, filter } = actorOf(record);
  const parts = template.split(/\{(\w+)\}/).map((part, n) => {
    if (n % 2 === 0) return part;
    if (part === "subject") return subjectLink(record);
    if (part !== "actor") return h("b", { dir: "ltr" }, withLinks(groups[Number(part)] ?? ""));
    return h("a", { class: "audit-actor", dir: "ltr", href: href("audit", { by: filter }), title: record.by }, name);
  });
  return h("span", { class: "audit-sentence" }, parts);
}

/**
 * Returns the details that the sentence leaves out, or `null`.
 * @param {AuditRecord} record
 */
export function auditNote(record) {
  const pairs = settingPairs(record);
  if (pairs) return pairs;
  const matched = choosePhrase(record).groups[0] ?? "";
  const rest = record.detail.slice(matched.length).replace(/^[,:;] /, "");
  const note = rest.replace(/^(before|was) /, "previously ").replace(/(^|, )until (?=\d{4}-)/, "$1expires ");
  return note ? withLinks(note) : null;
}

/** @param {AuditRecord} record */
const hasSeveralSettings = ({ action, subject }) => action === "settings.set" && subject.includes(", ");

/**
 * Pairs each of several settings with its new value, unless a value contains the separator.
 * @param {AuditRecord} record
 */
function settingPairs(record) {
  const keys = record.subject.split(", ");
  const values = record.detail.replace(/^now /, "").split(", ");
  if (!hasSeveralSettings(record) || keys.length !== values.length) return null;
  return keys.map((key, n) => `${key}: ${values[n]}`).join("; ");
}

/** @param {AuditRecord} record */
export function auditIcon({ action }) {
  return CATEGORIES[action.split(".")[0] ?? ""]?.[1] ?? "log";
}

/**
 * @param {AuditRecord} record
 * @returns {{ template: string, groups: string[] }}
 */
function choosePhrase(record) {
  const { action, detail } = record;
  if (hasSeveralSettings(record)) return { template: "{actor} changed {subject}", groups: [] };
  // During an upgrade, a newer replica can record an action that this console has no phrase for.
  const phrase = PHRASES[action] ?? `{actor} performed ${action} on {subject}`;
  if (typeof phrase === "string") return { template: phrase, groups: [] };
  const [general, ...alternatives] = phrase;
  for (const [pattern, template] of alternatives) {
    const groups = pattern.exec(detail);
    if (groups) return { template, groups };
  }
  return { template: general, groups: [] };
}
