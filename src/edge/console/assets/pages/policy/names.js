// The names that a policy can refer to: its own definitions, the tailnet's users and services, and the built-in ones.

import { get, onChange } from "../../core/api.js";
import { hasApps } from "../../core/tailnet.js";
import { definedNames } from "./hujson.js";

/** @typedef {import("./types").Usage} Usage */
/** @typedef {{ detail: string, icon: import("../../ui/types").IconName, usages: Usage[] }} NameKind */

/** @type {Usage[]} */
const GROUP = ["src", "dst", "sshSrc", "owner"];

/** @type {Map<string, NameKind>} */
const BUILT_IN = new Map([
  ["autogroup:member", { detail: "All users", icon: "users", usages: [...GROUP, "sshDst"] }],
  ["autogroup:self", { detail: "The user's own machines", icon: "user", usages: ["dst", "sshDst"] }],
  ["autogroup:admin", { detail: "Admins", icon: "users", usages: GROUP }],
  ["*", { detail: "Everything", icon: "globe", usages: ["src", "dst"] }],
  ["autogroup:internet", { detail: "Internet, via exit nodes", icon: "exit", usages: ["dst"] }],
  ["autogroup:tagged", { detail: "All tagged machines", icon: "tag", usages: ["src", "dst", "sshSrc", "sshDst"] }],
  ["autogroup:network-admin", { detail: "Network admins", icon: "users", usages: GROUP }],
  ["autogroup:auditor", { detail: "Auditors", icon: "users", usages: GROUP }],
]);

/** @type {[RegExp, NameKind][]} */
const PATTERNS = [
  [/^tag:/, { detail: "Tag", icon: "tag", usages: [...GROUP, "sshDst", "via"] }],
  [/^(group|autogroup|user):/, { detail: "Group", icon: "users", usages: GROUP }],
  [/^svc:/, { detail: "Service", icon: "service", usages: ["dst"] }],
  [/^app:/, { detail: "Application", icon: "globe", usages: ["dst"] }],
  [/^ipset:/, { detail: "IP set", icon: "route", usages: ["src", "dst"] }],
  [/^posture:/, { detail: "Posture", icon: "shield", usages: ["posture"] }],
  [/@/, { detail: "User", icon: "user", usages: [...GROUP, "sshDst", "member"] }],
  [/\/\d+$/, { detail: "Subnet", icon: "route", usages: ["src", "dst"] }],
];

/** @type {NameKind} */
const HOST = { detail: "Host", icon: "server", usages: ["src", "dst"] };

/** @type {Partial<Record<Usage, Record<string, string>>>} */
const COMMON_VALUES = {
  ip: {
    "*": "All ports",
    "tcp:22": "SSH",
    "tcp:80": "HTTP",
    "tcp:443": "HTTPS",
    "tcp:3389": "Remote Desktop",
    "udp:53": "DNS",
    "icmp:*": "Ping",
  },
  login: { "autogroup:nonroot": "Any account except root", root: "The superuser" },
};

/** @param {string} name */
export function kindOf(name) {
  return BUILT_IN.get(name) ?? PATTERNS.find(([pattern]) => pattern.test(name))?.[1] ?? HOST;
}

/**
 * Returns a function that suggests names, and keeps the tailnet's names current while the page is open.
 * @param {import("../../types").App} app
 * @returns {Promise<import("./types").Suggest>}
 */
export async function loadSuggestions(app) {
  /** @type {[string[], string[]]} */
  let [ofUsers, ofServices] = [[], []];
  // Suggestions are optional, so a failed request must not keep the editor from opening.
  const reloadUsers = async () => {
    ofUsers = await userNames().catch(() => ofUsers);
  };
  const reloadServices = async () => {
    ofServices = await serviceNames().catch(() => ofServices);
  };
  app.onLeave(
    onChange(({ kinds }) => {
      if (kinds.includes("user")) void reloadUsers();
      if (kinds.includes("service")) void reloadServices();
    }),
  );
  await Promise.all([reloadUsers(), reloadServices()]);
  return (policy, usage) => suggestions(policy, [...ofServices, ...ofUsers], usage);
}

/**
 * @param {string} policy
 * @param {string[]} known The names that the tailnet defines.
 * @param {import("./types").Usage} usage
 */
export function suggestions(policy, known, usage) {
  const common = COMMON_VALUES[usage];
  if (common) return Object.entries(common).map(([label, detail]) => ({ label, detail }));
  const defined = definedNames(policy, "groups", "tagOwners", "hosts", "ipsets", "postures");
  return [...new Set([...defined, ...known, ...BUILT_IN.keys()])]
    .filter((name) => kindOf(name).usages.includes(usage))
    .map((label) => ({ label, detail: kindOf(label).detail }));
}

/**
 * Returns the name of a user in a policy.
 * @param {import("../../types").User} user
 */
export function policyName({ name, email, provider, providerId }) {
  // At a provider, someone else can choose the same name later.
  const login = (provider && (email || providerId)) || name || email;
  return login.includes("@") ? login : `${login}@`;
}

/**
 * Returns a name that finds a user now, for questions that are not saved.
 * @param {import("../../types").User} user
 */
export const searchName = (user) => policyName({ ...user, providerId: "" });

/** @type {(user: import("../../types").User, text: string) => boolean} */
export const isNameOf = ({ name, email, providerId }, text) =>
  [name, `${name}@`, `${providerId}@`].includes(text) || (email !== "" && email.toLowerCase() === text.toLowerCase());

export const tailnetNames = async () => (await Promise.all([serviceNames(), userNames()])).flat();

async function userNames() {
  const [{ users }, roles] = await Promise.all([get("/user"), get("/roles")]);
  // Users of different identity providers can have the same name, so prefer their email addresses.
  return [...roles.users.flatMap(({ groups }) => groups), ...users.map(policyName)];
}

async function serviceNames() {
  const [{ services }, published] = await Promise.all([get("/services"), hasApps() ? get("/apps") : null]);
  return [...services.map(({ name }) => name), ...(published?.apps ?? []).map(({ name }) => `app:${name}`)];
}
