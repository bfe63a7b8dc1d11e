// Renders the fields that an audit log entry changed.

import { h } from "../../ui/dom.js";
import { localTime, targetLink } from "./links.js";
import { shorten } from "./sentence.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */
/** @typedef {import("../../types").Children} Children */
/** @typedef {import("./types").Change} Change */

/** The targets whose fields are keys or names, which keep their spelling. */
const VERBATIM = ["addresses", "dns", "policy", "settings"];

const LABELS = new Map([
  ["hasAuthenticator", "Authenticator app"],
  ["hasPassword", "Password"],
  ["idTokenKey", "ID token key"],
  ["ipv4", "IPv4"],
  ["ipv6", "IPv6"],
  ["scimActive", "Active in SCIM"],
  ["scimDomain", "SCIM domain"],
  ["scimGroups", "SCIM groups"],
  ["scimName", "SCIM name"],
]);

/** The fields that hold the ID of a resource, and its kind. */
const REFERENCES = new Map([
  ["creator", "user"],
  ["node", "node"],
  ["user", "user"],
]);

/** The fields that are true if a thing exists. Their labels name that thing. */
const POSSESSION = /^has[A-Z]/;

const TIMES = ["endDate", "expiry", "revoked"];

/** The end of a list or an item that the server truncated. */
const TRUNCATED = "…";

/** The number of a list's added or removed items to show outside an entry's details. */
const MAX_ITEMS = 12;

/** The number of changes to list for an entry without a summary. */
const MAX_CHANGES = 4;

/** @param {unknown} value */
const isBlank = (value) => value === null || value === "" || (typeof value === "object" && !Object.keys(value).length);

/**
 * @param {unknown} value
 * @returns {value is Record<string, unknown>}
 */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/**
 * Returns the changes to list below an entry's sentence, and the number of others. During an upgrade, an older replica
 * responds without a summary, so the first changes are listed.
 * @param {AuditRecord} record
 * @param {string | null} [focus] The target whose history is shown. Its changes replace those of other targets.
 * @returns {{ changes: Change[], moreChanges: number }}
 */
export function summaryOf(record, focus) {
  if (record.summary) return record.summary;
  const all = allChanges(record);
  const own = all.filter(({ target }) => target === focus);
  const changes = own.length ? own : all;
  return { changes: changes.slice(0, MAX_CHANGES), moreChanges: Math.max(changes.length - MAX_CHANGES, 0) };
}

/**
 * Returns an entry's changes, except for the empty fields of new and deleted records.
 * @param {AuditRecord} record
 */
export const allChanges = ({ changes = [] }) =>
  changes.filter(({ target, field, before, after }) => {
    if (VERBATIM.includes(target)) return true;
    if (POSSESSION.test(field)) return Boolean(before || after);
    return !isBlank(after) || (!isBlank(before) && before !== false);
  });

/**
 * @param {AuditRecord} record
 * @param {Change[]} changes
 * @param {boolean} [isComplete] Whether to show long values and lists in full.
 */
export function changeList(record, changes, isComplete = false) {
  const rows = changes.map((change) => {
    const { target } = change;
    const isOther = target.includes(":") && target !== record.resource?.target;
    const name = h("dt", {}, isOther && [targetLink(record, target), " · "], label(change));
    return h("div", {}, name, h("dd", {}, difference(record, change, isComplete)));
  });
  return rows.length > 0 && h("dl", { class: "audit-changes" }, rows);
}

/**
 * Converts a field such as `approvedRoutes` to "Approved routes".
 * @param {Change} change
 */
function label({ target, field }) {
  if (VERBATIM.includes(target) || !/^[a-z]+$/i.test(field)) return field;
  return LABELS.get(field) ?? field.charAt(0).toUpperCase() + field.slice(1).replace(/[A-Z]/g, " $&").toLowerCase();
}

/**
 * @param {AuditRecord} record
 * @param {Change} change
 * @param {boolean} isComplete
 * @returns {Children}
 */
function difference(record, change, isComplete) {
  const { before, after } = change;
  const mark = (/** @type {"ins" | "del"} */ tag, /** @type {unknown} */ value) => {
    const content = display(record, change, value);
    return h(tag, { dir: "ltr" }, typeof content === "string" && !isComplete ? shorten(content) : content);
  };
  if (!VERBATIM.includes(change.target) && typeof (after ?? before) === "boolean") {
    if (POSSESSION.test(change.field)) return after ? "added" : "removed";
    return after ? "yes" : before ? "no longer" : "no";
  }
  const [old, current] = [before, after].map(itemsOf);
  if (old && current) {
    /** @type {(verb: string, tag: "ins" | "del", items: Set<string>, others: Set<string>) => Children[]} */
    const only = (verb, tag, items, others) => {
      const shown = [...items].filter((item) => item.endsWith(TRUNCATED) || !others.has(item));
      if (!isComplete && shown.length > MAX_ITEMS) shown.splice(MAX_ITEMS, Infinity, TRUNCATED);
      const marks = shown.map((item) => [" ", item === TRUNCATED ? "and more" : mark(tag, item)]);
      return marks.length ? [h("div", {}, verb, marks)] : [];
    };
    const lines = [...only("added", "ins", current, old), ...only("removed", "del", old, current)];
    // A list can also change only its order.
    if (lines.length) return lines;
  }
  if (before === null) return ["set to ", mark("ins", after)];
  if (after === null) return ["removed ", mark("del", before)];
  return ["from ", mark("del", before), " to ", mark("ins", after)];
}

/**
 * Returns the items of a list or the members of an object, or `null` for a single value.
 * @param {unknown} value
 */
function itemsOf(value) {
  const items = isObject(value)
    ? Object.entries(value).flatMap(([key, item]) => (item === null ? [] : `${key}: ${asText(item)}`))
    : (value ?? []);
  return Array.isArray(items) ? new Set(items.map(asText)) : null;
}

/** @param {unknown} value */
const asText = (value) => (typeof value === "string" ? value : JSON.stringify(value));

/**
 * @param {AuditRecord} record
 * @param {Change} change
 * @param {unknown} value
 */
function display(record, { target, field }, value) {
  if (isBlank(value)) return "(empty)";
  if (VERBATIM.includes(target)) return asText(value);
  if (REFERENCES.has(field)) return targetLink(record, `${REFERENCES.get(field)}:${value}`);
  return TIMES.includes(field) ? localTime(asText(value)) : asText(value);
}
