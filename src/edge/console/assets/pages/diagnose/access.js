// Answers access questions from the policy, and offers the change that allows a connection.

import { request } from "../../core/api.js";
import { button, writeButton } from "../../ui/buttons.js";
import { downloadCsv } from "../../ui/csv.js";
import { h } from "../../ui/dom.js";
import { callout, help, section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { renderExplanation } from "../machines/explain.js";
import { definedNames } from "../policy/hujson.js";
import { insert } from "../policy/insert.js";
import { addRule } from "../policy/rule-form.js";
import { rules } from "../policy/rules.js";
import { editablePolicy, savePolicy, unlessCanceled } from "../policy/save.js";
import { lineHref } from "../policy/shown.js";
import { nameList } from "../policy/tables.js";
import { lineNumber } from "../policy/text.js";
import { machineAt } from "../machines/requests.js";

/** @typedef {{ source: string, destination: string, protocol: string }} Question */

/** Each is tried on the server. */
const MAX_GROUPS = 3;

/** @param {string} destination */
export function splitDestination(destination) {
  const [, login, target = "", port] = /^(?:([^@:]+)@(?!.*:\d+$))?(.+?)(?::(\d+))?$/.exec(destination) ?? [];
  return { login, target: target.replace(/^\[|\]$/g, ""), port };
}

/** @type {(question: Question, policy?: string) => Promise<import("../../types").AccessExplanation | null>} */
const explain = (question, policy) =>
  request("POST", "/policy/explain/access", { ...question, protocol: question.protocol || undefined, policy }).then(
    (result) => ("access" in result ? result.access : null),
  );

/**
 * @param {Question} question
 * @param {(resolved?: string) => Promise<import("../../types").Children>} offerFixes
 */
export async function policyAnswer(question, offerFixes) {
  const access = await explain(question);
  if (!access) return null;
  if (!access.asked)
    return callout(
      "info",
      "No machines can make this connection",
      renderExplanation({ access }),
      "Leave a field empty to list the rules for the other.",
    );
  const isAllowed = access.verdict === "allowed";
  const title = `${question.source} ${isAllowed ? "can" : access.allowed ? "can partly" : "cannot"} reach ${question.destination}`;
  return callout(
    isAllowed ? "good" : "bad",
    title,
    renderExplanation({ access }),
    !isAllowed && (await offerFixes(access.pairs[0]?.destination.node)),
  );
}

/**
 * Returns a button for each way to allow a connection, with the narrowest first.
 * @param {Question} question
 * @param {string} who The source's name in the policy.
 * @param {() => unknown} onSaved
 * @param {string} [resolved] The machine, service or address that the server found for the destination.
 */
export async function fixes(question, who, onSaved, resolved) {
  const { login, target: typed, port } = splitDestination(question.destination);
  // Rules cannot contain DNS names.
  const target = resolved && /^[\w.-]+\.[a-z][\w-]*\.?$/i.test(typed) ? resolved : typed;
  /** @type {(policy: string, group: string) => string} */
  const withMember = (policy, group) => insert(policy, [{ path: ["groups", group], value: who }]).text;
  const groups = port && /^[^:]*@/.test(who) ? await helpfulGroups(question, withMember).catch(() => []) : [];
  const machine = await machineAt(target);
  const preset = login
    ? { kind: "ssh", users: [login], sshDst: machine?.tags }
    : { ip: port ? [`${question.protocol || "tcp"}:${port}`] : [] };
  return h(
    "div",
    { class: "actions" },
    writeButton(
      "Add a rule that allows it",
      async () =>
        (await addRule({ src: [who], dst: [machine ? `machine:${machine.givenName}` : target], ...preset })) &&
        onSaved(),
      { class: "main" },
    ),
    groups.map((group) => {
      const title = `Add ${who} to ${group}`;
      return writeButton(title, () =>
        savePolicy(`${title}?`, (policy) => withMember(policy, group)).then(onSaved, unlessCanceled),
      );
    }),
  );
}

/**
 * Returns the groups whose members may connect, except those that may reach everything.
 * @param {Question} question
 * @param {(policy: string, group: string) => string} withMember
 */
async function helpfulGroups(question, withMember) {
  const [policy, access] = await Promise.all([editablePolicy(), explain(question)]);
  const [all, defined] = [rules(policy), definedNames(policy, "groups")];
  const broad = all.filter(({ destinations }) => destinations.includes("*")).flatMap(({ sources }) => sources);
  const close = access?.nearMisses.flatMap(({ rule }) =>
    all.filter(({ span }) => lineNumber(policy, span.from) === rule.line),
  );
  const candidates = [...new Set(close?.flatMap(({ sources }) => sources))].filter(
    (name) => defined.includes(name) && !broad.includes(name),
  );
  const helps = async (/** @type {string} */ group) =>
    (await explain(question, withMember(policy, group)))?.verdict === "allowed";
  const helpful = [];
  for (const group of candidates.slice(0, MAX_GROUPS)) if (await helps(group).catch(() => false)) helpful.push(group);
  return helpful;
}

/**
 * Lists the rules for a person or a destination.
 * @param {string} subject
 * @param {string} [policy] A draft.
 */
export async function matchingRules(subject, policy) {
  const { matches, members = {} } = await request("POST", "/policy/explain/rules", { subject, policy });
  const rows = matches.map(({ users, ports, lineNumber: line, postures = [] }) => [
    [
      nameList(users),
      users.map(
        (name) => members[name] && h("div", { class: "soft" }, `${name}: ${members[name].join(", ") || "no members"}`),
      ),
    ],
    ports.join(", "),
    postures.join(", ") || "Any",
    line ? h("a", { href: lineHref(line) }, `Line ${line}`) : "Default",
  ]);
  return section(
    { title: `Rules for ${subject}` },
    pagedTable(["Who", "Can reach", "Postures", "Rule"], rows, "No rule applies."),
  );
}

/**
 * Lists the people and machines that can reach a destination.
 * @param {string} destination
 * @param {string} protocol
 * @param {string} policy
 * @param {boolean} isDraft
 */
export async function allowedSources(destination, protocol, policy, isDraft) {
  const { sources, notes } = await request("POST", "/policy/explain/sources", { destination, protocol, policy });
  const rows = sources.map(({ user, node, nodeId, tags, destinations }) => [
    user || nameList(tags),
    nodeId ? h("a", { href: `#/machines/${nodeId}` }, node) : h("span", { class: "soft" }, "No active machine"),
    destinations.join(", "),
  ]);
  const save = () =>
    downloadCsv(
      `access-${new Date().toISOString().slice(0, 10)}${isDraft ? "-draft" : ""}.csv`,
      ["Destination", "Protocol", "User", "Email", "Machine", "Machine ID", "Tags", "Reaches"],
      sources.map(({ user, email, node, nodeId, tags, destinations }) => [
        destination,
        protocol || "tcp",
        user,
        email,
        node,
        nodeId,
        tags.join(" "),
        destinations.join(" "),
      ]),
    );
  return section(
    {
      title: `Who can reach ${destination}`,
      actions: rows.length > 0 && button("Export CSV", save, { icon: "download" }),
    },
    pagedTable(["Person or tags", "Machine", "Reaches"], rows, "No person or machine can reach it."),
    notes.map((note) => help(`Note: ${note}.`)),
  );
}
