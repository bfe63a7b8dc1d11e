// Splits the actor of an audit log entry into a name and a description of the credential.

/** The names of the cluster's own tasks. */
const TASKS = new Map([
  ["autopilot", "Autopilot"],
  ["settings", "The role mapping"],
  ["setup", "Setup"],
  ["stateful set", "The StatefulSet controller"],
]);

/**
 * Returns the actor's display name, how they made the change, and the value of the actor filter that finds them.
 * @param {import("../../types").AuditRecord} record
 * @returns {{ name: string, via: string, filter: string }}
 */
export function actorOf({ by, from, action }) {
  const session = /^(.*) \((console|outage) session \S+?(?: from (.+))?\)$/.exec(by);
  if (session) {
    const [, owner, kind, source] = session;
    const via = kind === "console" ? "Console" : "Outage console";
    // The creator of a sign-in link chooses the name, so the credential behind it must stay visible.
    const credential = source && !source.startsWith("session ") ? `, ${source}` : "";
    return { name: owner || "A console user", via: via + credential, filter: owner || by };
  }
  if (from.startsWith("socket")) {
    const user = by.replace(/ on replica \d+$/, "");
    return { name: user, via: "Command line", filter: user };
  }
  const actor = (/** @type {string} */ name, /** @type {string} */ via) => ({ name, via, filter: by });
  // The sentence for a sign-in names only the key's owner.
  if (action === "console.signin" && by.startsWith("API key ")) return actor(by, by);
  if (/^(API key|OAuth client|federated identity) /.test(by)) return actor(by.replace(/^f/, "F"), "API");
  if (by.startsWith("oidc ")) return actor("The identity provider", "Single sign-on");
  if (by.startsWith("pre-auth key ")) return actor("An auth key", by.replace("pre-auth", "Auth"));
  if (/^(machine|node) /.test(by)) return actor(/\((.+)\)$/.exec(by)?.[1] ?? "A machine", "Client");
  if (by === "a cluster operator") return actor("A cluster operator", "Default tailnet");
  if (by === "another tailnet") return actor("Another tailnet", "Sharing");
  if (by.startsWith("file ")) return actor("A file change", "Policy file");
  return actor(TASKS.get(by) ?? by, "Cluster");
}
