// Shows the access of a person or a group.

import { ApiError, request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { callout, section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { entries } from "../policy/entries.js";
import { addRule } from "../policy/rule-form.js";
import { isUnrestricted } from "../policy/rules.js";
import { RULES, partsOf, ruleRows } from "../policy/tables.js";

/**
 * @typedef {object} Subject
 * @property {string} name Its name in a new rule.
 * @property {(name: string) => boolean} matches Whether a name includes it, apart from the policy's groups.
 * @property {string[] | null} [sourceLists] The result of `matchingSources`.
 * @property {boolean} [isDisabled]
 */

/** The sections of the policy that `accessOf` reads. */
export const ACCESS_SECTIONS = ["groups", "grants", "acls", "ssh"];

/** @param {string[]} sources */
const listKey = (sources) => JSON.stringify([...new Set(sources)].sort());

/**
 * Returns the source lists of the rules that apply to a user or a machine. The server resolves hosts, subnets and IP
 * sets to addresses. Returns null if the request fails.
 * @param {string} subject A user's ID or a machine's name or address.
 * @param {string} [policy] A draft.
 */
export async function matchingSources(subject, policy) {
  try {
    const { matches } = await request("POST", "/policy/explain/rules", { subject, policy });
    return [...new Set(matches.map(({ users }) => listKey(users)))];
  } catch (error) {
    // The subject is gone, or has no access.
    return error instanceof ApiError && error.status === 404 ? [] : null;
  }
}

/**
 * @param {string} policy
 * @param {Subject} subject
 */
export function accessOf(policy, { name: subject, matches, sourceLists }) {
  const everyone = /^(tag|machine):/.test(subject) ? ["*"] : ["*", "autogroup:member", "autogroup:members"];
  const groups = entries(policy, "groups").map(({ key, value }) => ({
    key,
    members: /** @type {string[]} */ (value ?? []),
  }));
  const own = groups.filter(({ members }) => members.some(matches)).map(({ key }) => key);
  const applies = (/** @type {string} */ name) => [...everyone, ...own].includes(name) || matches(name);
  const lists = new Set(sourceLists);
  const includes = (/** @type {string[]} */ sources) => sources.some(applies) || lists.has(listKey(sources));
  return { groups, own, rules: ruleRows(policy).filter((row) => row.isOn && includes(partsOf(row)[0]?.sources ?? [])) };
}

/**
 * @param {import("../../types").App} app
 * @param {string} policy
 * @param {Subject} subject
 */
export function accessSection(app, policy, subject) {
  const give = () => addRule({ title: `Give ${subject.name} access`, src: [subject.name] });
  return section(
    {
      title: "Can reach",
      description: subject.isDisabled
        ? "Nothing while the user is disabled. These rules apply again if you enable them."
        : isUnrestricted(policy) && "Everything, because the policy has no network rules.",
      actions: app.canChangeNetwork && writeButton("Give access", give, { icon: "plus" }),
    },
    subject.sourceLists === null && callout("warn", "", "Rules that name a machine's address could not be checked."),
    pagedTable(RULES.headers, accessOf(policy, subject).rules.map(RULES.cells), "No rule applies.", 10),
  );
}
