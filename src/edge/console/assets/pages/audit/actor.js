// Describes the actor of an audit log entry.

/** @type {Record<import("./types").Author, string>} */
const CHANNELS = {
  apiKey: "API",
  session: "Console",
  token: "API",
  socket: "Command line",
  node: "Client",
  providerUser: "Single sign-on",
  provider: "Identity provider",
  cluster: "Cluster",
};

/** The cluster's own tasks, and the actors outside the tailnet. */
const BUILT_IN = new Map([
  ["a cluster operator", { name: "A cluster operator", via: "Default tailnet" }],
  ["another tailnet", { name: "Another tailnet", via: "Sharing" }],
  ["autopilot", { name: "Autopilot" }],
  ["settings", { name: "The role mapping" }],
  ["setup", { name: "Setup" }],
  ["stateful set", { name: "The StatefulSet controller" }],
]);

/**
 * @param {import("../../types").AuditRecord} record
 * @returns {import("./types").Actor}
 */
export function actorOf(record) {
  const { by, author } = record;
  // A newer replica can report a kind of author that this console has no label for.
  const via = author && (CHANNELS[author] ?? author);
  return { name: by, via, filter: by, ...(BUILT_IN.get(by) ?? fromValues(record, via)) };
}

/**
 * @param {import("../../types").AuditRecord} record
 * @param {string} [channel]
 * @returns {Partial<import("./types").Actor>}
 */
function fromValues({ by, action, author, values }, channel) {
  if (!values) return {};
  const { actor, credential, authKey, identity } = values;
  // The creator of a sign-in link chooses the name, so the credential behind it must stay visible.
  const via = typeof credential === "string" ? { via: `${channel}, ${credential}` } : {};
  if (typeof actor === "string") return { name: actor, filter: author === "node" ? by : actor, ...via };
  if (typeof authKey === "string") return { name: "An auth key", via: `Auth key ${authKey}` };
  if (identity || author === "providerUser") return { name: "The identity provider", via: "Single sign-on" };
  // The sentence for a sign-in names only the key's owner.
  return action === "console.signin" ? { via: by } : {};
}
