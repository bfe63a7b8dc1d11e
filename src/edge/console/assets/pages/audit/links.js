// Turns the references in audit log entries, such as "node 7 (web)", into links.

import { href } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { dateTime } from "../../ui/format.js";

/** @typedef {import("../../types").Children} Children */

/** Matches a node, a user or a time. */
const INLINE = /(\b(?:node|user) \d+ \(\S*\)|\b\d{4}-\d\d-\d\dT[\d:.]+Z)/;

/**
 * The pattern of each kind of subject, and its page. The group `name` is displayed, or else `id`.
 * @type {[RegExp, ((id: string) => string) | null][]}
 */
const SUBJECTS = [
  [/^node (?<id>\d+) \((?<name>\S*)\)$/, (id) => `#/machines/${id}`],
  [/^user (?<id>\d+) \((?<name>.*)\)$/, (id) => href("users", { id })],
  [/^pre-auth key \d+ \((?<id>.+)\)$/, (q) => href("keys", { q })],
  [/^API key \d+ \((?<id>.+)\)$/, () => "#/keys/api"],
  [/^OAuth client (?<id>\S+)(?: \((?<name>.*)\))?$/, () => "#/keys/oauth"],
  [/^federated identity (?<id>\S+)(?: \((?<name>.*)\))?$/, () => "#/keys/federated"],
  [/^service (?<id>svc:[\w-]+)$/, (id) => `#/services/${id}`],
  [/^(?<id>Funnel)$/, () => "#/funnel"],
  [/^(?<id>tailnet lock)$/, () => "#/lock"],
  [/^tailnet (?<id>\d+) \((?<name>\S*)\)$/, (q) => href("tailnets", { q })],
  [/^policy (?<id>version \d+)$/, () => "#/policy/history"],
  [/^(?<id>(?:replica|invitation) \S+)$/, () => "#/cluster"],
  [/^webhook (?<id>\d+) \((?<name>.+)\)$/, () => "#/webhooks"],
  [/^(?:outage )?session (?<id>\S+) \((?<name>.*)\)$/, null],
  [/^machine "(?<id>.+)"$/, null],
];

/**
 * Renders the subject of an entry. A deleted resource has no page, so it is not linked.
 * @param {import("../../types").AuditRecord} record
 * @returns {Children}
 */
export function subjectLink({ action, subject }) {
  const exists = !/\.(delete|remove|release)$|^service\.rename$/.test(action);
  if (action.startsWith("settings."))
    return subject.split(", ").map((key, n) => [n > 0 && ", ", link(key, `#/settings/${encodeURIComponent(key)}`)]);
  if (/^(dns|addresses)\./.test(action)) return link(subject, exists && "#/network");
  if (action.startsWith("logstream.")) return link(subject, exists && "#/audit/stream");
  return reference(subject, exists) ?? withLinks(subject);
}

/**
 * Links the nodes and users in a text, and converts its times to the local time zone.
 * @param {string} text
 * @returns {Children}
 */
export function withLinks(text) {
  return text.split(INLINE).map((part, n) => {
    if (n % 2 === 0) return part;
    return reference(part, true) ?? (Number.isNaN(Date.parse(part)) ? part : dateTime(part));
  });
}

/**
 * @param {string} text
 * @param {boolean} exists
 */
function reference(text, exists) {
  for (const [pattern, page] of SUBJECTS) {
    const { id, name } = pattern.exec(text)?.groups ?? {};
    if (id) return link(name || id, exists && page?.(id));
  }
  return null;
}

/**
 * @param {string} text
 * @param {string | false | undefined} target
 */
function link(text, target) {
  // Names come from clients, and must not be able to reverse the direction of the sentence.
  return target ? h("a", { href: target, dir: "ltr" }, text) : h("b", { dir: "ltr" }, text);
}
