// The places that the search looks in.

import { get } from "../core/api.js";
import { currentTailnet } from "../core/tailnet.js";
import { href, settingHref } from "../core/url.js";
import { count } from "../ui/format.js";
import { routesFor } from "./routes.js";
import { loadSwitcher } from "./tailnet.js";

/** @typedef {import("../ui/types").IconName} IconName */
/** @typedef {{ title: string, href: string, detail?: string, keywords?: string, icon?: IconName }} Result */

/**
 * @typedef {object} Source
 * @property {string} title
 * @property {IconName} icon
 * @property {(text: string) => Promise<Result[]>} find
 * @property {boolean} [isDefault] Whether it is listed before anything is typed.
 * @property {boolean} [opensTab]
 */

/** The number of results from each source. */
const LIMIT = 5;

/**
 * Returns the sources that a session can read.
 * @param {import("../types").Session} session
 * @returns {Source[]}
 */
export function consoleSources(session) {
  const pages = routesFor(session).map((route) => ({ ...route, href: href(route.path) }));
  const isStaff = session.role !== "member";
  const isOperator = Boolean(currentTailnet()?.isOperator);
  /** @type {(Source | false)[]} */
  const sources = [
    { title: "Pages", icon: "overview", find: inList(async () => pages, pages.length), isDefault: true },
    isOperator && { title: "Tailnets", icon: "layers", find: inList(listTailnets) },
    isStaff && { title: "Users", icon: "user", find: findUsers },
    !session.isGuest && { title: "Machines", icon: "machine", find: findMachines },
    isStaff && { title: "Services", icon: "service", find: inList(listServices) },
    isStaff && { title: "Policy", icon: "shield", find: inList(listPolicyNames) },
    !session.isGuest && { title: "Auth keys", icon: "key", find: findAuthKeys },
    isStaff && { title: "API keys", icon: "key", find: inList(listApiKeys) },
    isStaff && { title: "Settings", icon: "settings", find: inList(listSettings) },
    { ...manualSource(LIMIT), opensTab: true },
  ];
  return sources.filter((source) => source !== false);
}

/**
 * @param {number} limit
 * @returns {Source}
 */
export const manualSource = (limit) => ({ title: "Manual", icon: "book", find: inList(listHeadings, limit) });

/**
 * Searches a list that is loaded once. Every word must match, and matches in the title rank first.
 * @param {() => Promise<Result[]>} load
 * @param {number} [limit]
 * @returns {Source["find"]}
 */
export function inList(load, limit = LIMIT) {
  /** @type {Promise<Result[]> | undefined} */
  let list;
  return async (text) => {
    const phrase = text.toLowerCase();
    /** @param {Result} result */
    const rank = ({ title, keywords = "" }) =>
      Number(title.toLowerCase().startsWith(phrase)) +
      Number(title.toLowerCase().includes(phrase)) +
      Number(phrase.includes(" ") && keywords.includes(phrase)) / 2;
    const matches = (await (list ??= load())).filter(({ title, detail, keywords = "" }) => {
      const searchable = [title, detail].join(" ").toLowerCase();
      return phrase.split(/\s+/).every((word) => searchable.includes(word) || ` ${keywords}`.includes(` ${word}`));
    });
    return matches.sort((a, b) => rank(b) - rank(a)).slice(0, limit);
  };
}

/** @type {Source["find"]} */
async function findMachines(text) {
  const { machines, total } = await get(`/machines?limit=${LIMIT}&search=${encodeURIComponent(text)}`);
  /** @type {Result[]} */
  const results = machines.map(({ id, givenName, ipAddresses, tags, user }) => ({
    title: givenName,
    detail: [ipAddresses[0], tags.join(", ") || user?.name].filter(Boolean).join(" · "),
    href: href(`machines/${id}`),
  }));
  if (total > LIMIT)
    results.push({
      title: `Show all ${count(total, "machine")}`,
      icon: "arrow-right",
      href: href("machines", { q: text }),
    });
  return results;
}

/** @type {Source["find"]} */
async function findUsers(text) {
  const { users } = await get(`/user/search?limit=${LIMIT}&q=${encodeURIComponent(text)}`);
  return users.map(({ user }) => ({
    title: user.name || user.email,
    detail: user.displayName || user.email,
    href: href(`users/${user.id}`),
  }));
}

/** @type {Source["find"]} */
async function findAuthKeys(text) {
  const { keys } = await get(`/preauthkey/search?limit=${LIMIT}&q=${encodeURIComponent(text)}`);
  return keys.map(({ id, description, status }) => ({
    title: description || `Auth key ${id}`,
    detail: status,
    href: href("keys", { q: description || text }),
  }));
}

const listTailnets = async () => (await loadSwitcher()).listTailnets();

async function listApiKeys() {
  const { apiKeys } = await get("/apikey");
  return apiKeys.map(({ prefix, owner }) => ({ title: prefix, detail: owner, href: href("keys/api") }));
}

async function listServices() {
  const { services } = await get("/services");
  return services.map(({ name, comment }) => ({
    title: name,
    detail: comment,
    href: href(`services/${encodeURIComponent(name)}`),
  }));
}

async function listPolicyNames() {
  const { activePolicy } = await import("../pages/policy/active.js");
  const { definedNames } = await import("../pages/policy/hujson.js");
  const policy = await activePolicy();
  const names = [definedNames(policy, "groups"), definedNames(policy, "tagOwners"), definedNames(policy, "hosts")];
  return names.flat().map((name) => ({
    title: name,
    href: name.startsWith("group:")
      ? href(`groups/${encodeURIComponent(name)}`)
      : href(name.startsWith("tag:") ? "policy/tags" : "policy/hosts", { q: name }),
  }));
}

async function listSettings() {
  const { wording } = await import("../pages/settings/labels.js");
  const { settings } = await get("/settings");
  return settings.map((setting) => ({
    title: setting.key === "oidc.issuer" ? "Single sign-on (SSO)" : wording(setting).label,
    keywords: `${setting.label ?? ""} ${setting.help ?? ""} ${setting.description}`.toLowerCase(),
    detail: setting.key,
    href: settingHref(setting.key),
  }));
}

async function listHeadings() {
  const response = await fetch("/console/manual/headings.txt");
  if (!response.ok) throw new Error(`The server responded with status ${response.status}.`);
  const rows = (await response.text())
    .trim()
    .split("\n")
    .map((line) => line.split("\t"));
  return rows.map(([url = "", title = "", page]) => ({ title, detail: page === title ? "" : page, href: url }));
}
