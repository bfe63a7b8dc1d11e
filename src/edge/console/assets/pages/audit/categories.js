// The categories of audit log entries.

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
  credential: ["Adopted credentials", "key"],
  dns: ["DNS", "globe"],
  federatedidentity: ["Federated identities", "key"],
  funnel: ["Funnel", "funnel"],
  funnel_domain: ["Funnel domains", "funnel"],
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
  upgrade: ["Upgrades", "upload"],
  user: ["Users", "user"],
  webhook: ["Webhooks", "webhook"],
};
