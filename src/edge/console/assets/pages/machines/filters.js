// The search box and the filters above the list.

import { isHosted } from "../../core/tailnet.js";
import { query } from "../../core/url.js";
import { optionElements, searchBox, select } from "../../ui/controls.js";
import { show } from "../../ui/dom.js";
import { number } from "../../ui/format.js";
import { filterToolbar } from "../../ui/filters.js";
import { osName } from "./labels.js";

/** @typedef {import("./types").Summary} Summary */
/** @typedef {Record<string, string>} Parameters */
/** @typedef {{ parameters: Parameters, label: string, total?: number }} Choice */
/** @typedef {{ label: string, any: string, keys: string[], choices: (summary?: Summary) => Choice[] }} Filter */

const STATUSES = {
  online: "Online",
  offline: "Offline",
  "needs-approval": "Needs approval",
  "locked-out": "Locked out",
  "pending-routes": "Routes to approve",
  expiring: "Expiring soon",
  expired: "Expired",
};

const PROPERTIES = {
  "exit-node": "Exit node",
  subnets: "Subnets",
  ssh: "SSH",
  funnel: "Funnel on",
  ephemeral: "Ephemeral",
  "update-available": "Update available",
  "security-update": "Needs a security update",
  "expiry-disabled": "Expiry disabled",
  wireguard: "WireGuard",
};

/** @type {Filter[]} */
const FILTERS = [
  {
    label: "Status",
    any: "Any status",
    keys: ["status"],
    choices: (summary) => fixed("status", STATUSES, summary?.statuses),
  },
  {
    label: "Owner",
    any: "Any owner",
    keys: ["user", "userId", "tag"],
    choices: (summary) => [...users(summary), ...counted("tag", String, summary?.tags)],
  },
  { label: "OS", any: "Any OS", keys: ["os"], choices: (summary) => counted("os", osName, summary?.os) },
  {
    label: "Property",
    any: "Any property",
    keys: ["property"],
    choices: (summary) =>
      fixed("property", PROPERTIES, summary?.properties).filter(
        ({ label }) => label !== PROPERTIES.funnel || !isHosted(),
      ),
  },
];

/**
 * Creates the toolbar. It works before the counts have loaded.
 * @param {import("../../types").App} app
 * @param {(changes: Parameters) => unknown} onChange Receives the URL parameters to change.
 */
export function filterBar(app, onChange) {
  /** @type {HTMLElement} */
  const search = searchBox({
    label: "Search machines",
    placeholder: "Name, owner, OS, version, address or route",
    value: query().get("q") ?? "",
    delay: 0,
    onSearch: oneAtATime((q) => search.isConnected && onChange({ q })),
  });
  const lists = FILTERS.filter(({ label }) => !app.isMember || label !== "Owner").map((filter) =>
    dropDown(filter, onChange),
  );
  return {
    element: filterToolbar(
      search,
      lists.map(({ element }) => element),
    ),
    setCounts: (/** @type {Summary} */ summary) => lists.forEach((list) => list.setCounts(summary)),
  };
}

/**
 * Starts a search immediately, and combines the keystrokes that arrive while it runs into the next one.
 * @param {(text: string) => unknown} search
 */
function oneAtATime(search) {
  /** @type {Promise<unknown>} */
  let queue = Promise.resolve();
  let latest = "";
  return (/** @type {string} */ text) => {
    latest = text;
    queue = queue.then(() => text === latest && search(text));
  };
}

/**
 * Creates a drop-down list whose values are query strings, because an owner can be a user or a tag.
 * @param {Filter} filter
 * @param {(changes: Parameters) => unknown} onChange
 */
function dropDown(filter, onChange) {
  const element = select(filter.label, options(filter), String(chosen(filter)), (value) => {
    const parameters = new URLSearchParams(value);
    onChange(Object.fromEntries(filter.keys.map((key) => [key, parameters.get(key) ?? ""])));
  });
  let hasCounts = false;
  /** @param {Summary} summary */
  const setCounts = (summary) => {
    const render = () => show(element, optionElements(options(filter, summary), String(chosen(filter))));
    // Replacing the options would disturb an open list.
    element.onblur = render;
    if (!hasCounts || document.activeElement !== element) render();
    hasCounts = true;
  };
  return { element, setCounts };
}

/** @param {Filter} filter */
const chosen = ({ keys }) =>
  new URLSearchParams(keys.map((key) => [key, query().get(key) ?? ""]).filter(([, value]) => value));

/**
 * @param {Filter} filter
 * @param {Summary} [summary]
 */
function options(filter, summary) {
  const known = filter.choices(summary).map(({ parameters, label, total }) => ({
    value: String(new URLSearchParams(parameters)),
    label: total === undefined ? label : `${label} (${number(total)})`,
  }));
  const all = [{ value: "", label: filter.any }, ...known];
  const current = chosen(filter);
  // A link can name a value that no machine has.
  if (all.some(({ value }) => value === String(current))) return all;
  return [...all, { value: String(current), label: [...current.values()][0] ?? "" }];
}

/** @type {(key: string, labels: Record<string, string>, totals?: Record<string, number>) => Choice[]} */
const fixed = (key, labels, totals) =>
  Object.entries(labels).map(([value, label]) => ({ parameters: { [key]: value }, label, total: totals?.[value] }));

/** @type {(key: string, labelOf: (value: string) => string, totals?: Record<string, number>) => Choice[]} */
const counted = (key, labelOf, totals = {}) =>
  Object.entries(totals).map(([value, total]) => ({ parameters: { [key]: value }, label: labelOf(value), total }));

/** @param {Summary} [summary] */
function users(summary) {
  return Object.entries(summary?.users ?? {})
    .map(([userId, { name, total }]) => ({ parameters: { user: name, userId }, label: name, total }))
    .sort((a, b) => a.label.localeCompare(b.label));
}
