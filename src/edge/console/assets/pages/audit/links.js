// Links the resources in audit log entries to their pages.

import { isHosted } from "../../core/tailnet.js";
import { href, settingHref } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { dateTime } from "../../ui/format.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */
/** @typedef {import("../../types").Children} Children */

/** @type {Record<string, (id: string) => string>} The page for each kind of resource. */
const PAGES = {
  apikey: () => "#/keys/api",
  authkey: (q) => href("keys", { q }),
  cluster: () => "#/cluster",
  federatedidentity: () => "#/keys/federated",
  funnel: () => "#/funnel",
  lock: () => "#/lock",
  node: (id) => `#/machines/${id}`,
  oauthclient: () => "#/keys/oauth",
  policy: () => "#/policy/history",
  preauthkey: (q) => href("keys", { q }),
  replica: () => "#/cluster",
  svc: (id) => `#/services/svc:${id}`,
  tailnet: (q) => (isHosted() ? "" : href("tailnets", { q })),
  user: (id) => `#/users/${id}`,
  webhook: () => "#/webhooks",
};

/** @type {Record<string, string>} */
const KINDS = { apikey: "API key", authkey: "auth key", node: "machine", "scim-group": "SCIM group" };

/**
 * Renders the subject of an entry. A deleted resource has no page, so it is not linked.
 * @param {AuditRecord} record
 * @param {string} label
 * @returns {Children}
 */
export function subjectLink({ action, resource, values }, label) {
  if (!values) return link(label);
  const exists = !/\.(delete|remove|release)$|^service\.rename$/.test(action);
  if (action.startsWith("settings.")) return link(label, settingHref(label));
  if (/^(dns|addresses)\./.test(action)) return link(label, exists && "#/network");
  if (action.startsWith("logstream.")) return link(label, exists && "#/audit/stream");
  const byCategory = PAGES[action.split(".")[0] ?? ""];
  const page = resource?.name ? pageOf(resource.target) : !/^(node|user)\./.test(action) && byCategory?.(label);
  return link(label, exists && page);
}

/** @param {import("./types").Part} part */
export function valueLink({ kind, text, target }) {
  if (kind === "time") return dateTime(text);
  return target ? link(text, pageOf(target)) : text;
}

/**
 * Renders a target such as `user:7`. Only the users and machines that still exist are linked.
 * @param {AuditRecord} record
 * @param {string} target
 */
export function targetLink({ names, changes, summary }, target) {
  const name = names?.[target];
  if (name) return link(name, pageOf(target));
  const [kind = "", id] = target.split(":");
  const change = changes?.find((other) => other.target === target && other.field === "name");
  const recorded = summary?.recordedNames[target] ?? change?.after ?? change?.before;
  return link(String(recorded ?? (kind === "svc" ? target : `${KINDS[kind] ?? kind} ${id}`)));
}

/** @param {string} text */
export const localTime = (text) => (Number.isNaN(Date.parse(text)) ? text : dateTime(text));

/** @param {string} target */
function pageOf(target) {
  const [kind = "", id = ""] = target.split(":");
  return PAGES[kind]?.(id);
}

/**
 * @param {string} text
 * @param {string | false} [page]
 */
function link(text, page) {
  // Names come from clients, and must not be able to reverse the direction of the sentence.
  return page ? h("a", { href: page, dir: "ltr" }, text) : h("b", { dir: "ltr" }, text);
}
