// Form fields for the names in a policy, which also accept short names and machines, and create what is missing.

import { get } from "../../core/api.js";
import { machineNamed } from "../machines/requests.js";
import { activePolicy } from "./active.js";
import { defineTag } from "./examples.js";
import { definedNames } from "./hujson.js";
import { insert } from "./insert.js";
import { isNameOf, policyName, suggestions, tailnetNames } from "./names.js";
import { savePolicy } from "./save.js";

/** @typedef {import("../../ui/types").Field} Field */
/** @typedef {import("./types").Usage} Usage */

/** Other machines are looked up when their names are typed. */
const SUGGESTED_MACHINES = 200;

/** @type {Partial<Record<Usage, string>>} */
const NOUNS = {
  src: "person, group, tag or machine",
  dst: "machine, tag, service or subnet",
  sshDst: "tag or person",
  member: "person, or paste a list",
  ip: "port, such as 443 or udp:53",
  login: "login name",
  via: "tag",
  posture: "posture",
};

export const itemsOf = (text = "") => text.split("\n").filter(Boolean);

/** @type {(policy: string, additions: import("./types").Addition[]) => string} */
export function define(policy, additions) {
  const missing = additions.filter(({ path, key = "" }) => !definedNames(policy, ...path).includes(key));
  return missing.length ? insert(policy, missing).text : policy;
}

/** @param {string} policy */
export async function loadPickers(policy) {
  const [known, { users }, { machines }] = await Promise.all([
    tailnetNames(),
    get("/user"),
    get(`/machines?limit=${SUGGESTED_MACHINES}`),
  ]);
  const defined = new Set([...known, ...definedNames(policy, "groups", "tagOwners", "hosts", "ipsets")]);
  const offered = [...known, ...machines.map(({ givenName }) => givenName)];

  /** @type {(name: string, label: string, usage: Usage, items: string[], rest?: Partial<Field>) => Field} */
  const field = (name, label, usage, items, rest) => ({
    name,
    label,
    items,
    type: "tags",
    allowNew: true,
    options: suggestions(policy, offered, usage).map((option) => option.label),
    vocabulary: { noun: NOUNS[usage] ?? "person, group or tag", prefix: "", unknown: "" },
    ...rest,
  });

  /**
   * Returns what a typed name is in the policy, and the definition that it needs.
   * @param {string} typed
   * @param {boolean} isPerson
   * @returns {Promise<[string, import("./types").Addition?]>}
   */
  const resolveOne = async (typed, isPerson) => {
    if (typed.startsWith("tag:") && !isPerson) return [typed, defineTag(typed)];
    if (/[@:*/]|^[\d.-]+$/.test(typed) || (!isPerson && defined.has(typed))) return [typed];
    const machine = !isPerson && (machines.find(({ givenName }) => givenName === typed) ?? (await machineNamed(typed)));
    if (machine) return [machine.givenName, { path: ["hosts"], key: machine.givenName, value: machine.ipAddresses[0] }];
    const prefixed = (isPerson ? [] : ["group:", "tag:", "svc:"]).map((prefix) => prefix + typed);
    const [first, second] = [
      ...users.filter((user) => isNameOf(user, typed)).map(policyName),
      ...prefixed.filter((name) => defined.has(name)),
    ];
    if (second) throw new Error(`"${typed}" can mean ${first} or ${second}. Enter one of those.`);
    if (first) return [first];
    throw new Error(
      isPerson
        ? `No user is named "${typed}". Check the spelling, or enter their email address.`
        : `Nothing is named "${typed}". Check the spelling, or enter group:${typed} or tag:${typed} to create it.`,
    );
  };

  /** @param {string[]} typed */
  const resolve = async (typed, isPerson = false) => {
    const all = await Promise.all(typed.map((name) => resolveOne(name, isPerson)));
    return {
      names: [...new Set(all.map(([name]) => name))],
      definitions: all.flatMap(([, definition]) => definition ?? []),
    };
  };
  /** @param {string[]} typed Destinations such as `db:5432`. */
  const resolveWithPorts = async (typed) => {
    const all = await Promise.all(
      typed.map(async (text) => {
        const [, target, ports] = /^(.+):([\d*][\d,-]*)$/.exec(text) ?? [];
        if (!target) throw new Error(`"${text}" has no port. Add one, as in ${text}:443.`);
        const [name, definition] = await resolveOne(target, false);
        return { name: `${name}:${ports}`, definition };
      }),
    );
    return { names: all.map(({ name }) => name), definitions: all.flatMap(({ definition }) => definition ?? []) };
  };
  /** @param {string} name */
  const isNewGroup = (name) => /^group:[^@:]+$/.test(name) && !defined.has(name);
  return { field, resolve, resolveWithPorts, isNewGroup };
}

/**
 * Returns a field that adds the tags that are new to the policy before its form is submitted.
 * @param {string} hint
 * @param {string[]} inUse Tags that are accepted even if the policy no longer defines them.
 * @returns {Promise<Field>}
 */
export async function tagsField(hint = "", inUse = []) {
  const options = [...new Set([...definedNames(await activePolicy(), "tagOwners"), ...inUse])];
  /** @param {string} value */
  const prepare = async (value) => {
    const missing = value.split(",").filter((tag) => !options.includes(tag));
    if (missing.length)
      await savePolicy(`Create ${missing.join(", ")}?`, (policy) => define(policy, missing.map(defineTag)));
  };
  return {
    name: "tags",
    label: "Tags",
    type: "tags",
    options,
    allowNew: true,
    prepare,
    hint: `${hint} Type a new name to create a tag.`.trim(),
  };
}
