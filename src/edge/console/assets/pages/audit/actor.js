// Describes the actor of an audit log entry.

import { actorFromText, authorFromText } from "./from-text.js";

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
  const { by, author = authorFromText(record) } = record;
  // A newer replica can report a kind of author that this console has no label for.
  return {
    name: by,
    via: CHANNELS[author] ?? author,
    filter: by,
    ...(BUILT_IN.get(by) ?? actorFromText(author, record)),
  };
}
