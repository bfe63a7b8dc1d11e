// Shows the access of a person or a group.

import { writeButton } from "../../ui/buttons.js";
import { section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { entries } from "../policy/entries.js";
import { addRule } from "../policy/rule-form.js";
import { isUnrestricted } from "../policy/rules.js";
import { RULES, partsOf, ruleRows } from "../policy/tables.js";

/**
 * @typedef {object} Subject
 * @property {string} name Its name in a new rule.
 * @property {(name: string) => boolean} matches Whether a name includes it, apart from the policy's groups.
 */

/**
 * @param {string} policy
 * @param {Subject} subject
 */
export function accessOf(policy, { name: subject, matches }) {
  const everyone = /^(tag|machine):/.test(subject) ? ["*"] : ["*", "autogroup:member", "autogroup:members"];
  const groups = entries(policy, "groups").map(({ key, value }) => ({
    key,
    members: /** @type {string[]} */ (value ?? []),
  }));
  const own = groups.filter(({ members }) => members.some(matches)).map(({ key }) => key);
  const applies = (/** @type {string} */ name) => [...everyone, ...own].includes(name) || matches(name);
  return { groups, own, rules: ruleRows(policy).filter((row) => row.isOn && partsOf(row)[0]?.sources.some(applies)) };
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
      description: isUnrestricted(policy) && "Everything, because the policy has no network rules.",
      actions: app.canChangeNetwork && writeButton("Give access", give, { icon: "plus" }),
    },
    pagedTable(RULES.headers, accessOf(policy, subject).rules.map(RULES.cells), "No rule applies.", 10),
  );
}
