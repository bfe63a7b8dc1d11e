// Renders the sentences that the server words for audit log entries.

import { href } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { CATEGORIES } from "./categories.js";
import { subjectLink, valueLink } from "./links.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */

/** The number of characters of a value to show outside an entry's details. A batch can name thousands of items. */
const MAX_VALUE = 300;

/** @param {string} text */
export function shorten(text) {
  const characters = [...text];
  return characters.length > MAX_VALUE ? `${characters.slice(0, MAX_VALUE).join("")}…` : text;
}

/** @param {import("./types").Part} part */
const shortened = (part) => ({ ...part, text: shorten(part.text) });

/**
 * Returns an entry's wording. During an upgrade, an older replica responds without one, so the entry is shown as stored.
 * @param {AuditRecord} record
 * @returns {import("./types").Wording}
 */
export function wordingOf({ wording, by, action, subject, detail }) {
  if (wording) return wording;
  return {
    sentence: [
      { kind: "actor", text: by },
      { kind: "words", text: ` ${action} ` },
      { kind: "value", text: subject },
    ],
    note: detail ? [{ kind: "words", text: detail }] : [],
    actorFilter: by,
  };
}

/**
 * Returns a sentence such as "alice renamed the machine web to db", with links.
 * @param {AuditRecord} record
 */
export function auditSentence(record) {
  const { sentence, actorFilter } = wordingOf(record);
  const actor = { class: "audit-actor", dir: "ltr", href: href("audit", { by: actorFilter }), title: record.by };
  const parts = sentence.map(shortened).map((part) => {
    if (part.kind === "words") return part.text;
    if (part.kind === "subject") return subjectLink(record, part.text);
    if (part.kind !== "actor") return h("b", { dir: "ltr" }, valueLink(part));
    return h("a", actor, record.renamedActor ? `${part.text} (now ${record.renamedActor})` : part.text);
  });
  return h("span", { class: "audit-sentence" }, parts);
}

/**
 * Returns the details that the sentence leaves out, or `null`.
 * @param {AuditRecord} record
 */
export function auditNote(record) {
  const { note } = wordingOf(record);
  return note.length ? note.map(shortened).map(valueLink) : null;
}

/** @param {AuditRecord} record */
export function auditIcon({ action }) {
  return CATEGORIES[action.split(".")[0] ?? ""]?.[1] ?? "log";
}
