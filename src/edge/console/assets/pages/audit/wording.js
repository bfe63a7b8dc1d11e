// Chooses the sentence for an entry from its typed fields.

/** @typedef {import("../../types").AuditRecord} AuditRecord */
/** @typedef {import("./types").Wording} Wording */
/** @typedef {(record: AuditRecord) => Wording | undefined} Rule Returns nothing if the entry lacks a field. */

export const PLACEHOLDER = /\{(\w+)\}/;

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
  return { template: "{actor} set the key of {subject} to expire on {1}", values: [{ time: expiry }], covers };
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

/** @type {(verb: string) => string[]} */
const routeDecision = (verb) => [
  `{actor} ${verb} {subject} as a router for {routes}`,
  `{actor} ${verb} {subject} as an exit node`,
];

/**
 * The sentences that use an entry's values. The first one whose values are all present replaces the entry's detail.
 * @type {Record<string, string[]>}
 */
const SENTENCES = {
  "apikey.create": ["{phrase} with the role {role}"],
  "console.link": ["{phrase} with the role {role}"],
  "console.signin": ["{phrase} with the role {role}"],
  "dns.record.add": ["{actor} added the {type} record {subject} with the value {value}"],
  "dns.record.remove": ["{actor} removed the {type} record {subject} with the value {value}"],
  "funnel.join": ["{phrase} for replica {replica}"],
  "invitation.accept": ["The server at {address} joined as replica {replica} with {subject}"],
  "lock.allow": ["{node}", "any node"].map((node) => `{actor} allowed ${node} to enable {subject} until {time}`),
  "login.approve": ["{phrase} as {owner}", "{phrase} from {address}"],
  "login.reject": ["{phrase} from {address}"],
  "node.expire": ["{actor} set the key of {subject} to expire on {time}"],
  "node.login": ["{phrase} as {owner}"],
  "node.owner": ["{phrase} from {before} to {owner}"],
  "node.register": ["{phrase} as {owner}"],
  "node.routes.approve": routeDecision("approved"),
  "node.routes.reject": routeDecision("rejected"),
  "node.update_client": ["{actor} requested an update of {subject} from version {version}"],
  "node.wireguard": ["{actor} saved the WireGuard peer {subject} for {owner}"],
  "policy.rollback": ["{actor} restored version {version} of the access policy as {subject}"],
  "preauthkey.create": ["{phrase} for {owner}"],
  "service.approve": ["{actor} approved {node} as a host of {subject}"],
  "service.reject": ["{actor} rejected {node} as a host of {subject}"],
  "service.rename": ["{phrase} to {name}"],
  "service.reset": ["{phrase} for {node}"],
  "share.accept": ["{phrase} for {owner}", "{recipient} of another tailnet accepted a share of {subject}"],
  "share.leave": ["{recipient} of another tailnet left a share of {subject}"],
  "tailnet.rename": ["{actor} renamed the tailnet {before} to {subject}"],
  "user.delete": ["{phrase} along with {nodes}"],
};

/** @type {Record<string, string>} The operations that are also recorded when they start or fail. */
const STAGED = {
  "node.update_client": "update the client on {subject}",
  "replica.add": "add {subject} to the cluster",
  "replica.promote": "promote {subject} to a voter",
  "replica.remove": "remove {subject} from the cluster",
  "secret.rotate": "rotate the cluster secret",
};

const REMARKS = {
  note: "{note}",
  dependsOn: "depends on {dependsOn}",
  label: "owner {label}",
  expiry: "expires {expiry}",
};

/** @param {AuditRecord} record */
function sentenceFor({ action, values = {} }) {
  const isKnown = (/** @type {string} */ name) => name in values || ["actor", "phrase", "subject"].includes(name);
  if (values.stage === "done") return "{phrase}";
  if (values.stage && STAGED[action])
    return `{actor} ${values.stage === "begun" ? "started to" : "could not"} ${STAGED[action]}`;
  if (values.login) return "{phrase} as {login}";
  if (values.identity)
    return action === "user.create" ? "{phrase} at their first login" : "{actor} updated the profile of {subject}";
  return SENTENCES[action]?.find((template) =>
    template.split(PLACEHOLDER).every((part, n) => n % 2 === 0 || isKnown(part)),
  );
}

/**
 * Returns the wording of an entry. An entry without values, such as one from 0.4.0 or earlier, is shown as stored.
 * @param {AuditRecord} record
 * @returns {Wording}
 */
export function wordingOf(record) {
  const { action, detail, values } = record;
  const general = { template: "{phrase}", note: detail };
  // The outcome of such an operation is only in its detail.
  if (!values) return STAGED[action] ? { ...general, template: `{actor} asked to ${STAGED[action]}` } : general;
  const template = sentenceFor(record);
  const remarks = Object.entries(REMARKS).flatMap(([name, remark]) => (name in values ? [remark] : []));
  return RULES[action]?.(record) ?? (template ? { template, remark: remarks.join(", ") } : general);
}
