// The wording of audit log entries. The server stores terse text that can never change, so the sentences are built here.

/**
 * A sentence, optionally followed by alternatives for details that match a pattern. `{actor}` and `{subject}` stand for
 * the entry's fields, and `{1}` for a group of the pattern. The unmatched rest of the detail is shown as a note.
 * @typedef {string | [string, ...[RegExp, string][]]} Phrase
 */

/** Matches the local account of an SSH session. */
const LOGIN = /^as "((?:[^"\\]|\\.)*)"/;

/** Matches the owner of a node or key: a user, or a list of tags. */
const OWNER = /^of (user \d+ \(\S*\)|tag:[^\s,]+(?:, tag:[^\s,]+)*)/;

/**
 * Returns a phrase whose ending is added if the detail matches the pattern.
 * @param {string} sentence
 * @param {RegExp} pattern
 * @param {string} ending
 * @returns {Phrase}
 */
const extended = (sentence, pattern, ending) => [sentence, [pattern, `${sentence} ${ending}`]];

/**
 * Returns the phrase for an operation that is recorded both when it starts and when it succeeds or fails.
 * @param {string} infinitive
 * @param {string} past
 * @returns {Phrase}
 */
const staged = (infinitive, past) => [
  `{actor} ${past}`,
  [/^begun/, `{actor} started to ${infinitive}`],
  [/^failed/, `{actor} could not ${infinitive}`],
  [/^done/, `{actor} ${past}`],
];

/**
 * @param {string} verb
 * @returns {Phrase}
 */
const routeDecision = (verb) => [
  `{actor} ${verb} routes of {subject}`,
  [/^0\.0\.0\.0\/0, ::\/0$/, `{actor} ${verb} {subject} as an exit node`],
  [/^(.+)/, `{actor} ${verb} {subject} as a router for {1}`],
];

/** @type {Record<string, Phrase>} */
export const PHRASES = {
  "access.approve": "{actor} approved access for {subject}",
  "access.expire": "{actor} ended the access of {subject} on schedule",
  "access.reject": "{actor} rejected the access request of {subject}",
  "access.request": "{actor} requested access",
  "access.revoke": "{actor} ended the requested access of {subject}",
  "account.create": "{actor} accepted their invitation",
  "account.reset": "{actor} reset the account of {subject}",
  "account.signin": "{actor} signed in to their account",
  "account.update": "{actor} changed their sign-in methods",
  "addresses.release": "{actor} released the reserved addresses {subject}",
  "addresses.reserve": "{actor} reserved the addresses {subject}",
  "apikey.create": extended("{actor} created the API key {subject}", /^role ([\w-]+)/, "with the role {1}"),
  "apikey.delete": "{actor} deleted the API key {subject}",
  "apikey.expire": "{actor} expired the API key {subject}",
  "backup.take": "{actor} downloaded a backup",
  "cluster.import": extended("{actor} imported {subject}", /^(\d+ nodes), (\d+ users)$/, "with {1} and {2}"),
  "cluster.restore": "{actor} was restored from {subject}",
  "console.link": extended("{actor} created a sign-in link for {subject}", /^role (.+)/, "with the role {1}"),
  "console.signin": extended("{subject} signed in to the console", /^role (.+)/, "with the role {1}"),
  "console.signout": "{actor} closed a console session of {subject}",
  "dns.domain": extended("{actor} renamed the tailnet {subject}", /^now (.+)/, "to {1}"),
  "dns.nameserver.add": extended("{actor} added the name server {subject}", /^for (.+)/, "for {1}"),
  "dns.nameserver.remove": extended("{actor} removed {subject} from the DNS configuration", /^for (.+)/, "for {1}"),
  "dns.record.add": [
    "{actor} added the DNS record {subject}",
    [/^((?:public )?[A-Z]+) (.+)/, "{actor} added the {1} record {subject} with the value {2}"],
  ],
  "dns.record.remove": [
    "{actor} removed DNS records of {subject}",
    [/^(A|AAAA|CNAME|TXT) (.+)/, "{actor} removed the {1} record {subject} with the value {2}"],
  ],
  "federatedidentity.create": "{actor} created the federated identity {subject}",
  "federatedidentity.delete": "{actor} deleted the federated identity {subject}",
  "federatedidentity.update": "{actor} edited the federated identity {subject}",
  "funnel.disable": "{actor} disabled {subject}",
  "funnel.enable": "{actor} enabled {subject}",
  "funnel.join": extended("{subject} joined as a Funnel ingress", /^as the ingress of (replica \d+)/, "for {1}"),
  "idtoken.rotate": "{actor} created {subject} for ID tokens",
  "invitation.accept": [
    "A server accepted {subject}",
    [/^(replica \d+) at (.+)/, "The server at {2} joined as {1} with {subject}"],
  ],
  "invitation.create": "{actor} created {subject} for a new replica",
  "invitation.revoke": "{actor} revoked {subject}",
  "leader.transfer": "{actor} transferred leadership to {subject}",
  "lock.allow": [
    "{actor} allowed enabling {subject}",
    [/^for (.+), until (.+)/, "{actor} allowed {1} to enable {subject} until {2}"],
  ],
  "lock.disable": "{actor} disabled {subject}",
  "lock.disallow": "{actor} withdrew the consent to enable {subject}",
  "lock.init": "{actor} enabled {subject}",
  "lock.update": "{actor} updated the trusted keys of {subject}",
  "login.approve": [
    "{actor} approved the login of {subject}",
    [OWNER, "{actor} approved the login of {subject} as {1}"],
    [/^asked from (.+)/, "{actor} approved the login of {subject} from {1}"],
  ],
  "login.reject": extended("{actor} rejected the login of {subject}", /^asked from (.+)/, "from {1}"),
  "logstream.create": "{actor} started streaming the audit log to {subject}",
  "logstream.delete": "{actor} stopped streaming the audit log to {subject}",
  "logstream.update": "{actor} edited the log stream to {subject}",
  "node.addresses": extended("{actor} changed the addresses of {subject}", /^now ([^;]+)/, "to {1}"),
  "node.approve": "{actor} approved the machine {subject}",
  "node.attributes": "{actor} changed the posture attributes of {subject}",
  "node.backfillips": "{actor} assigned or removed {subject} to match the tailnet's prefixes",
  "node.delete": "{actor} deleted the machine {subject}",
  "node.disconnect": "{subject} was disconnected by its user",
  "node.expire": [
    "{actor} changed the key expiry of {subject}",
    [/^now$/, "{actor} expired the key of {subject}"],
    [/^never$/, "{actor} disabled key expiry for {subject}"],
    [/^at (.+)/, "{actor} set the key of {subject} to expire on {1}"],
  ],
  "node.login": extended("{subject} logged in again", OWNER, "as {1}"),
  "node.logout": "{subject} logged out",
  "node.owner": extended("{actor} changed the owner of {subject}", /^now of (.+); before of (.+)/, "from {2} to {1}"),
  "node.register": extended("{subject} joined the tailnet", OWNER, "as {1}"),
  "node.reject": "{actor} rejected the machine {subject}",
  "node.rename": extended("{actor} renamed the machine {subject}", /^now (.+)/, "to {1}"),
  "node.routes": [
    "{actor} changed the approved routes of {subject}",
    [/^none$/, "{actor} withdrew all approved routes of {subject}"],
    [/^(.+)/, "{actor} set the approved routes of {subject} to {1}"],
  ],
  "node.routes.approve": routeDecision("approved"),
  "node.routes.reject": routeDecision("rejected"),
  "node.sign": "{actor} signed the machine {subject}",
  "node.tags": extended("{actor} changed the tags of {subject}", /^(.+)/, "to {1}"),
  "node.unapprove": "{actor} revoked the approval of {subject}",
  "node.update_client": [
    "{actor} requested a client update on {subject}",
    [/^requested for version "([^"]+)"/, "{actor} requested an update of {subject} from version {1}"],
    [/^failed/, "{actor} could not update the client on {subject}"],
  ],
  "node.wireguard": [
    "{actor} saved {subject} that use plain WireGuard",
    [OWNER, "{actor} saved the WireGuard peer {subject} for {1}"],
  ],
  "oauthclient.create": "{actor} created the OAuth client {subject}",
  "oauthclient.delete": "{actor} deleted the OAuth client {subject}",
  "oauthclient.update": "{actor} edited the OAuth client {subject}",
  "playback.start": "{actor} opened the SSH recording {subject}",
  "policy.rollback": [
    "{actor} restored an earlier access policy as {subject}",
    [/^to (version \d+)/, "{actor} restored {1} of the access policy as {subject}"],
  ],
  "policy.set": "{actor} saved {subject} of the access policy",
  "preauthkey.create": extended("{actor} created the auth key {subject}", OWNER, "for {1}"),
  "preauthkey.delete": "{actor} deleted the auth key {subject}",
  "preauthkey.expire": "{actor} expired the auth key {subject}",
  "preauthkey.revoke": "{actor} revoked the auth key {subject}",
  "recording.fail": extended("{actor} allowed an unrecorded SSH session from {subject}", LOGIN, "as {1}"),
  "recording.reject": extended("{actor} refused an unrecorded SSH session from {subject}", LOGIN, "as {1}"),
  "recording.terminate": extended(
    "{actor} could not finish recording and closed an SSH session from {subject}",
    LOGIN,
    "as {1}",
  ),
  "replica.add": staged("add {subject} to the cluster", "added {subject} to the cluster"),
  "replica.promote": staged("promote {subject} to a voter", "promoted {subject} to a voter"),
  "replica.remove": staged("remove {subject} from the cluster", "removed {subject} from the cluster"),
  "scim.connect": "{actor} created a SCIM token for {subject}",
  "scim.delete": "{actor} deleted {subject}",
  "scim.disconnect": "{actor} disconnected {subject} from SCIM",
  "scim.update": "{actor} provisioned {subject}",
  "secret.rotate": staged("rotate the cluster secret", "rotated the cluster secret"),
  "service.approve": ["{actor} approved a host of {subject}", [/^(.+)/, "{actor} approved {1} as a host of {subject}"]],
  "service.create": "{actor} created the service {subject}",
  "service.delete": "{actor} deleted the service {subject}",
  "service.rebalance": "{actor} rebalanced the clients of {subject}",
  "service.reject": ["{actor} rejected a host of {subject}", [/^(.+)/, "{actor} rejected {1} as a host of {subject}"]],
  "service.rename": extended("{actor} renamed the service {subject}", /^now ([^;]+)/, "to {1}"),
  "service.reset": extended("{actor} reset the approval to host {subject}", /^(.+)/, "for {1}"),
  "service.update": "{actor} edited the service {subject}",
  "settings.set": [
    "{actor} changed {subject}",
    [/^now \(secret\)(?:; before \(secret\))?$/, "{actor} changed the secret setting {subject}"],
    [/^now (.{1,40}); before (.{1,40})$/, "{actor} changed {subject} from {2} to {1}"],
    [/^now ([^;]{1,60})$/, "{actor} set {subject} to {1}"],
  ],
  "settings.unset": ["{actor} reset {subject}", [/^now unset(?:, unset)*/, "{actor} reset {subject}"]],
  "share.accept": [
    "{actor} accepted a share of {subject}",
    [/^for (.+)/, "{actor} accepted a share of {subject} for {1}"],
    [/^by ([^;]+)/, "{1} of another tailnet accepted a share of {subject}"],
  ],
  "share.create": "{actor} created an invitation to share {subject}",
  "share.leave": [
    "{actor} left a share of {subject}",
    [/^by ([^;]+)/, "{1} of another tailnet left a share of {subject}"],
  ],
  "share.revoke": "{actor} revoked a share of {subject}",
  "ssh.approve": extended("{actor} approved an SSH session from {subject}", /^as "(.+)"$/, "as {1}"),
  "ssh.reject": extended("{actor} rejected an SSH session from {subject}", /^as "(.+)"$/, "as {1}"),
  "tailnet.create": extended("{actor} created the tailnet {subject}", /^domain (.+)/, "with the domain {1}"),
  "tailnet.delete": "{actor} deleted the tailnet {subject}",
  "tailnet.export": "{actor} exported the tailnet {subject}",
  "tailnet.import": "{actor} imported the tailnet {subject}",
  "tailnet.quota": "{actor} changed the quotas of the tailnet {subject}",
  "tailnet.rename": [
    "{actor} renamed the tailnet {subject}",
    [/^was ([^;]+)/, "{actor} renamed the tailnet {1} to {subject}"],
  ],
  "tailnet.restore": "{actor} restored the tailnet {subject} from the trash",
  "tailnet.resume": ["{actor} resumed the tailnet {subject}", [/^resumed/, "{actor} resumed the tailnet {subject}"]],
  "tailnet.suspend": [
    "{actor} suspended the tailnet {subject}",
    [/^suspended/, "{actor} suspended the tailnet {subject}"],
  ],
  "trash.purge": "{actor} purged {subject} from the trash",
  "trash.restore": "{actor} restored {subject} from the trash",
  "user.access": [
    "{actor} changed the role or groups of {subject}",
    [/^role (\S+)$/, "{actor} set the role of {subject} to {1}"],
    [/^role (\S+) (.+)/, "{actor} gave {subject} the role {1} and the groups {2}"],
  ],
  "user.create": extended("{actor} created the user {subject}", /^as .+ says$/, "at their first login"),
  "user.delete": extended("{actor} deleted the user {subject}", /^with the nodes (.+)/, "along with {1}"),
  "user.disable": "{actor} disabled the user {subject}",
  "user.enable": "{actor} enabled the user {subject}",
  "user.end_date": "{actor} set the end date of {subject}",
  "user.invite": "{actor} invited {subject}",
  "user.merge": "{actor} merged another user into {subject}",
  "user.offboard": "{actor} offboarded {subject}",
  "user.rename": extended("{actor} renamed the user {subject}", /^now (.+)/, "to {1}"),
  "user.uninvite": "{actor} revoked the invitation of {subject}",
  "user.update": ["{actor} updated the user {subject}", [/^as .+ says$/, "{actor} updated the profile of {subject}"]],
  "webhook.create": "{actor} created a webhook for {subject}",
  "webhook.delete": "{actor} deleted the webhook for {subject}",
  "webhook.rotate": "{actor} rotated the secret of the webhook for {subject}",
  "webhook.test": "{actor} sent a test event to {subject}",
  "webhook.update": "{actor} changed the events of the webhook for {subject}",
};

/**
 * The label and icon for the first part of an action.
 * @type {Record<string, [string, import("../../ui/types").IconName]>}
 */
export const CATEGORIES = {
  policy: ["Access policy", "shield"],
  access: ["Access requests", "inbox"],
  account: ["Accounts", "user"],
  addresses: ["Addresses", "globe"],
  apikey: ["API keys", "key"],
  preauthkey: ["Auth keys", "key"],
  backup: ["Backups", "database"],
  secret: ["Cluster secret", "lock"],
  console: ["Console sessions", "lock"],
  dns: ["DNS", "globe"],
  federatedidentity: ["Federated identities", "key"],
  funnel: ["Funnel", "funnel"],
  idtoken: ["ID tokens", "key"],
  cluster: ["Imports and restores", "upload"],
  invitation: ["Invitations", "cluster"],
  leader: ["Leadership", "cluster"],
  logstream: ["Log streaming", "log"],
  login: ["Logins", "inbox"],
  node: ["Machines", "machine"],
  oauthclient: ["OAuth clients", "key"],
  playback: ["Session playback", "terminal"],
  recording: ["Session recording", "terminal"],
  replica: ["Replicas", "cluster"],
  scim: ["SCIM", "users"],
  service: ["Services", "service"],
  settings: ["Settings", "settings"],
  share: ["Shares", "share"],
  ssh: ["SSH checks", "terminal"],
  lock: ["Tailnet lock", "lock"],
  tailnet: ["Tailnets", "layers"],
  trash: ["Trash", "trash"],
  user: ["Users", "user"],
  webhook: ["Webhooks", "webhook"],
};
