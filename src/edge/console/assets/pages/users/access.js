// What a person or a group can reach, and how that has changed.

import { get } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { dateTime, errorText } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { entries } from "../policy/entries.js";
import { normalize } from "../policy/hujson.js";
import { addRule } from "../policy/rule-form.js";
import { isUnrestricted } from "../policy/rules.js";
import { RULES, describeRule, partsOf, ruleRows } from "../policy/tables.js";

/**
 * @typedef {object} Subject
 * @property {string} name Its name in a new rule.
 * @property {(name: string) => boolean} matches Whether a name includes it, apart from the policy's groups.
 */

/** Each version is downloaded. */
const VERSIONS = 20;

/**
 * @param {string} policy
 * @param {Subject} subject
 */
function accessOf(policy, { name: subject, matches }) {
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

/** Returns a function that renders the changes. It keeps the versions that it has read. */
export function accessHistory() {
  /** @type {Map<string, string[]>} */
  const known = new Map();
  const list = h("div", {}, "Reading the policy's history…");
  /** @type {(subject: Subject, version?: string) => Promise<string[]>} */
  const factsOf = async (subject, version) => {
    if (!version) return [];
    if (!known.has(version)) {
      const { groups, own, rules } = accessOf(normalize((await get(`/policy/history/${version}`)).policy), subject);
      const members = groups.find(({ key }) => key === subject.name)?.members ?? [];
      known.set(version, [
        ...members.map((name) => `the member ${name}`),
        ...own.map((name) => `membership in ${name}`),
        ...rules.map(describeRule),
      ]);
    }
    return known.get(version) ?? [];
  };
  /** @param {Subject} subject */
  const load = async (subject) => {
    const { versions } = await get("/policy/history");
    const rows = [];
    for (const [n, { version, updatedAt, author }] of versions.slice(0, VERSIONS).entries()) {
      if (version !== "1" && !versions[n + 1]) break;
      const [after, before] = [
        new Set(await factsOf(subject, version)),
        new Set(await factsOf(subject, versions[n + 1]?.version)),
      ];
      const changes = [
        ...[...after].filter((fact) => !before.has(fact)).map((fact) => `Gained ${fact}`),
        ...[...before].filter((fact) => !after.has(fact)).map((fact) => `Lost ${fact}`),
      ];
      rows.push(...changes.map((change) => [change, author, dateTime(updatedAt)]));
    }
    show(list, pagedTable(["Change", "By", "Time"], rows, "No changes.", 10));
  };
  return (/** @type {Subject} */ subject) => {
    load(subject).catch((error) => show(list, h("p", { class: "problem" }, errorText(error))));
    return section({ title: "Access history", description: `From the last ${VERSIONS} versions of the policy.` }, list);
  };
}
