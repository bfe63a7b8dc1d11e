// Reads the text of entries that have no typed values: those from 0.4.0 and earlier, and notes that waited for a quorum.
// The wording is frozen, so new actions need no code here.

/** @typedef {import("../../types").AuditRecord} AuditRecord */
/** @typedef {[RegExp, string][]} Alternatives */

/** Matches the local account of an SSH session. */
const LOGIN = /^as "((?:[^"\\]|\\.)*)"/;

/** Matches the owner of a node or key: a user, or a list of tags. */
const OWNER = /^of (user \d+ \(\S*\)|tag:[^\s,]+(?:, tag:[^\s,]+)*)/;

/**
 * Returns the sentences for an operation that is recorded both when it starts and when it succeeds or fails.
 * @param {string} infinitive
 * @returns {Alternatives}
 */
const staged = (infinitive) => [
  [/^begun/, `{actor} started to ${infinitive}`],
  [/^failed/, `{actor} could not ${infinitive}`],
  [/^done/, "{phrase}"],
];

/**
 * @param {string} verb
 * @returns {Alternatives}
 */
const routeDecision = (verb) => [
  [/^0\.0\.0\.0\/0, ::\/0$/, `{actor} ${verb} {subject} as an exit node`],
  [/^(.+)/, `{actor} ${verb} {subject} as a router for {1}`],
];

/**
 * The sentences for details that match a pattern. The pattern's groups are the values.
 * @type {Record<string, Alternatives>}
 */
const DETAILS = {
  "apikey.create": [[/^role ([\w-]+)/, "{phrase} with the role {1}"]],
  "cluster.import": [[/^(\d+ nodes), (\d+ users)$/, "{phrase} with {1} and {2}"]],
  "console.link": [[/^role (.+)/, "{phrase} with the role {1}"]],
  "console.signin": [[/^role (.+)/, "{phrase} with the role {1}"]],
  "dns.domain": [[/^now (.+)/, "{phrase} to {1}"]],
  "dns.nameserver.add": [[/^for (.+)/, "{phrase} for {1}"]],
  "dns.nameserver.remove": [[/^for (.+)/, "{phrase} for {1}"]],
  "dns.record.add": [[/^((?:public )?[A-Z]+) (.+)/, "{actor} added the {1} record {subject} with the value {2}"]],
  "dns.record.remove": [[/^(A|AAAA|CNAME|TXT) (.+)/, "{actor} removed the {1} record {subject} with the value {2}"]],
  "funnel.join": [[/^as the ingress of (replica \d+)/, "{phrase} for {1}"]],
  "invitation.accept": [[/^(replica \d+) at (.+)/, "The server at {2} joined as {1} with {subject}"]],
  "lock.allow": [[/^for (.+), until (.+)/, "{actor} allowed {1} to enable {subject} until {2}"]],
  "login.approve": [
    [OWNER, "{phrase} as {1}"],
    [/^asked from (.+)/, "{phrase} from {1}"],
  ],
  "login.reject": [[/^asked from (.+)/, "{phrase} from {1}"]],
  "node.addresses": [[/^now ([^;]+)/, "{phrase} to {1}"]],
  "node.expire": [
    [/^now$/, "{actor} expired the key of {subject}"],
    [/^never$/, "{actor} disabled key expiry for {subject}"],
    [/^at (.+)/, "{actor} set the key of {subject} to expire on {1}"],
  ],
  "node.login": [[OWNER, "{phrase} as {1}"]],
  "node.owner": [[/^now of (.+); before of (.+)/, "{phrase} from {2} to {1}"]],
  "node.register": [[OWNER, "{phrase} as {1}"]],
  "node.rename": [[/^now (.+)/, "{phrase} to {1}"]],
  "node.routes": [
    [/^none$/, "{actor} withdrew all approved routes of {subject}"],
    [/^(.+)/, "{actor} set the approved routes of {subject} to {1}"],
  ],
  "node.routes.approve": routeDecision("approved"),
  "node.routes.reject": routeDecision("rejected"),
  "node.tags": [[/^(.+)/, "{phrase} to {1}"]],
  "node.update_client": [
    [/^requested for version "([^"]+)"/, "{actor} requested an update of {subject} from version {1}"],
    [/^failed/, "{actor} could not update the client on {subject}"],
  ],
  "node.wireguard": [[OWNER, "{actor} saved the WireGuard peer {subject} for {1}"]],
  "policy.rollback": [[/^to (version \d+)/, "{actor} restored {1} of the access policy as {subject}"]],
  "preauthkey.create": [[OWNER, "{phrase} for {1}"]],
  "recording.fail": [[LOGIN, "{phrase} as {1}"]],
  "recording.reject": [[LOGIN, "{phrase} as {1}"]],
  "recording.terminate": [[LOGIN, "{phrase} as {1}"]],
  "replica.add": staged("add {subject} to the cluster"),
  "replica.promote": staged("promote {subject} to a voter"),
  "replica.remove": staged("remove {subject} from the cluster"),
  "secret.rotate": staged("rotate the cluster secret"),
  "service.approve": [[/^(.+)/, "{actor} approved {1} as a host of {subject}"]],
  "service.reject": [[/^(.+)/, "{actor} rejected {1} as a host of {subject}"]],
  "service.rename": [[/^now ([^;]+)/, "{phrase} to {1}"]],
  "service.reset": [[/^(.+)/, "{phrase} for {1}"]],
  "settings.set": [
    [/^now \(secret\)(?:; before \(secret\))?$/, "{actor} changed the secret setting {subject}"],
    [/^now (.{1,40}); before (.{1,40})$/, "{phrase} from {2} to {1}"],
    [/^now ([^;]{1,60})$/, "{actor} set {subject} to {1}"],
  ],
  "settings.unset": [[/^now unset(?:, unset)*/, "{phrase}"]],
  "share.accept": [
    [/^for (.+)/, "{phrase} for {1}"],
    [/^by ([^;]+)/, "{1} of another tailnet accepted a share of {subject}"],
  ],
  "share.leave": [[/^by ([^;]+)/, "{1} of another tailnet left a share of {subject}"]],
  "ssh.approve": [[/^as "(.+)"$/, "{phrase} as {1}"]],
  "ssh.reject": [[/^as "(.+)"$/, "{phrase} as {1}"]],
  "tailnet.create": [[/^domain (.+)/, "{phrase} with the domain {1}"]],
  "tailnet.rename": [[/^was ([^;]+)/, "{actor} renamed the tailnet {1} to {subject}"]],
  "tailnet.resume": [[/^resumed/, "{phrase}"]],
  "tailnet.suspend": [[/^suspended/, "{phrase}"]],
  "user.access": [
    [/^role (\S+)$/, "{actor} set the role of {subject} to {1}"],
    [/^role (\S+) (.+)/, "{actor} gave {subject} the role {1} and the groups {2}"],
  ],
  "user.create": [[/^as .+ says$/, "{phrase} at their first login"]],
  "user.delete": [[/^with the nodes (.+)/, "{phrase} along with {1}"]],
  "user.rename": [[/^now (.+)/, "{phrase} to {1}"]],
  "user.update": [[/^as .+ says$/, "{actor} updated the profile of {subject}"]],
};

/**
 * Chooses a sentence by the entry's detail. The unmatched rest of the detail becomes the note.
 * @param {AuditRecord} record
 * @returns {import("./types").Wording}
 */
export function wordingFromText({ action, subject, detail }) {
  if (action === "settings.set" && subject.includes(", "))
    return { template: "{phrase}", note: settingPairs(subject, detail) };
  const [pattern = /^/, template = "{phrase}"] = DETAILS[action]?.find(([candidate]) => candidate.test(detail)) ?? [];
  const [matched = "", ...values] = pattern.exec(detail) ?? [];
  const rest = detail.slice(matched.length).replace(/^[,:;] /, "");
  const note = rest.replace(/^(before|was) /, "previously ").replace(/(^|, )until (?=\d{4}-)/, "$1expires ");
  return { template, values, note };
}

/**
 * Pairs each of several settings with its new value, unless a value contains the separator.
 * @param {string} subject
 * @param {string} detail
 */
function settingPairs(subject, detail) {
  const keys = subject.split(", ");
  const values = detail.replace(/^now /, "").split(", ");
  return keys.length === values.length ? keys.map((key, n) => `${key}: ${values[n]}`).join("; ") : detail;
}

/** Matches a node, a user or a time. */
export const MENTION = /(\b(?:node|user) \d+ \(\S*\)|\b\d{4}-\d\d-\d\dT[\d:.]+Z)/;

/** The pattern of each kind of resource. The group `name` is displayed, or else `id`. */
const SUBJECTS = {
  node: /^node (?<id>\d+) \((?<name>\S*)\)$/,
  user: /^user (?<id>\d+) \((?<name>.*)\)$/,
  authkey: /^pre-auth key \d+ \((?<id>.+)\)$/,
  apikey: /^API key \d+ \((?<id>.+)\)$/,
  oauthclient: /^OAuth client (?<id>\S+)(?: \((?<name>.*)\))?$/,
  federatedidentity: /^federated identity (?<id>\S+)(?: \((?<name>.*)\))?$/,
  svc: /^service (?<name>svc:(?<id>[\w-]+))$/,
  funnel: /^(?<id>Funnel)$/,
  lock: /^(?<id>tailnet lock)$/,
  tailnet: /^tailnet (?<id>\d+) \((?<name>\S*)\)$/,
  policy: /^policy (?<id>version \d+)$/,
  cluster: /^(?<id>(?:replica|invitation) \S+)$/,
  webhook: /^webhook (?<id>\d+) \((?<name>.+)\)$/,
  session: /^(?:outage )?session (?<id>\S+) \((?<name>.*)\)$/,
  login: /^machine "(?<id>.+)"$/,
};

/**
 * Returns the resource for a text such as "node 7 (web)", or `null`.
 * @param {string} text
 */
export function resourceFromText(text) {
  for (const [kind, pattern] of Object.entries(SUBJECTS)) {
    const { id, name } = pattern.exec(text)?.groups ?? {};
    if (id) return { target: `${kind}:${id}`, name: name || id };
  }
  return null;
}

const SESSION = /^(.*) \((console|outage) session \S+?(?: from (.+))?\)$/;

/**
 * @param {AuditRecord} record
 * @returns {import("./types").Author}
 */
export function authorFromText({ by, from }) {
  if (SESSION.test(by)) return "session";
  if (from.startsWith("socket")) return "socket";
  if (by.startsWith("API key ")) return "apiKey";
  if (/^(OAuth client|federated identity) /.test(by)) return "token";
  if (by.startsWith("oidc ")) return "provider";
  return /^(pre-auth key|machine|node) /.test(by) ? "node" : "cluster";
}

/**
 * Shortens the actor's description, which is stored as a single text.
 * @param {import("./types").Author} author
 * @param {AuditRecord} record
 * @returns {Partial<import("./types").Actor>}
 */
export function actorFromText(author, { by, action }) {
  const session = author === "session" && SESSION.exec(by);
  if (session) {
    const [, owner, kind, source] = session;
    const via = kind === "console" ? "Console" : "Outage console";
    // The creator of a sign-in link chooses the name, so the credential behind it must stay visible.
    const credential = source && !source.startsWith("session ") ? `, ${source}` : "";
    return { name: owner || "A console user", via: via + credential, filter: owner || by };
  }
  if (author === "socket") {
    const user = by.replace(/ on replica \d+$/, "");
    return { name: user, filter: user };
  }
  if (author === "token") return { name: by.replace(/^f/, "F") };
  // The sentence for a sign-in names only the key's owner.
  if (action === "console.signin" && by.startsWith("API key ")) return { via: by };
  if (by.startsWith("oidc ")) return { name: "The identity provider", via: "Single sign-on" };
  if (by.startsWith("pre-auth key ")) return { name: "An auth key", via: by.replace("pre-auth", "Auth") };
  if (/^(machine|node) /.test(by)) return { name: /\((.+)\)$/.exec(by)?.[1] ?? "A machine" };
  return by.startsWith("file ") ? { name: "A file change", via: "Policy file" } : {};
}
