// Chooses the sentence for an entry from its typed fields.

import { wordingFromText } from "./from-text.js";

/** @typedef {import("../../types").AuditRecord} AuditRecord */
/** @typedef {import("./types").Wording} Wording */
/** @typedef {(record: AuditRecord) => Wording | undefined} Rule Returns nothing if the entry lacks a field. */

/** The length of the longest value of a setting that fits in a sentence. */
const MAX_VALUE = 40;

/** @type {(record: AuditRecord, field: string) => import("./types").Change | undefined} */
const changeOf = ({ changes, resource }, field) =>
  changes?.find((change) => change.field === field && (!resource || change.target === resource.target));

/** @type {Rule} The list of changes replaces the detail. */
const listed = ({ changes }) => changes && { template: "{phrase}" };

/** @type {(field: string) => Rule} */
const renamed = (field) => (record) => {
  const covers = changeOf(record, field);
  return covers && { template: "{phrase} to {1}", values: [String(covers.after)], covers };
};

/** @type {Rule} */
function keyExpiry(record) {
  const [expiry, covers] = [record.keyExpiry, changeOf(record, "expiry")];
  if (!expiry) return undefined;
  if (expiry === "now") return { template: "{actor} expired the key of {subject}", covers };
  if (expiry === "never") return { template: "{actor} disabled key expiry for {subject}", covers };
  return { template: "{actor} set the key of {subject} to expire on {1}", values: [expiry], covers };
}

/** @type {Rule} */
function access(record) {
  const covers = changeOf(record, "role");
  if (!covers) return changeOf(record, "groups") && { template: "{actor} changed the groups of {subject}" };
  const values = [covers.before, covers.after].map(String);
  return { template: "{actor} changed the role of {subject} from {1} to {2}", values, covers };
}

/** @type {Rule} */
function setting(record) {
  const covers = record.changes?.find(({ field }) => field === record.subject);
  const values = [covers?.after, covers?.before].filter((value) => value !== null);
  const fits = values.every((value) => typeof value !== "object" && value !== "" && String(value).length <= MAX_VALUE);
  if (!covers || !fits) return listed(record);
  if (covers.after === "(secret)") return { template: "{actor} changed the secret setting {subject}", covers };
  const template = covers.before === null ? "{actor} set {subject} to {1}" : "{phrase} from {2} to {1}";
  return { template, values: values.map(String), covers };
}

/** @type {Record<string, Rule>} */
const RULES = {
  "dns.domain": renamed("dns.base_domain"),
  "federatedidentity.update": listed,
  "node.addresses": listed,
  "node.expire": keyExpiry,
  "node.rename": renamed("name"),
  "node.routes": listed,
  "node.tags": listed,
  "oauthclient.update": listed,
  "service.update": listed,
  "settings.set": setting,
  "settings.unset": listed,
  "tailnet.quota": listed,
  "user.access": access,
  "user.end_date": listed,
  "user.rename": renamed("name"),
  "webhook.update": listed,
};

/** @param {AuditRecord} record */
export const wordingOf = (record) => RULES[record.action]?.(record) ?? wordingFromText(record);
