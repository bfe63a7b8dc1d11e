// Chooses how to answer a question: by testing the path from a machine, or from the policy alone.

import { get, request } from "../../core/api.js";
import { href, query } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { callout, help, section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { machineAt } from "../machines/requests.js";
import { activePolicy } from "../policy/active.js";
import { Draft } from "../policy/draft.js";
import { isNameOf, policyName } from "../policy/names.js";
import { loadPickers } from "../policy/pickers.js";
import { RULES, partsOf, ruleRows } from "../policy/tables.js";
import { accessSection, matchingSources } from "../users/access.js";
import { allowedSources, fixes, matchingRules, policyAnswer, splitDestination } from "./access.js";
import { report } from "./report.js";

/** @typedef {import("./access.js").Question} Question */
/** @typedef {import("../../types").App} App */
/** @typedef {Awaited<ReturnType<typeof identifySource>>} Source */

const isSet = (/** @type {string} */ name) => /^(tag|group|autogroup):|@/.test(name);

/**
 * @param {App} app
 * @param {Question} question
 * @param {() => unknown} askAgain
 * @returns {Promise<import("../../types").Children>}
 */
export async function answer(app, question, askAgain) {
  if (app.isMember) return report(app, await request("POST", "/diagnose", question));
  const draft = new Draft(await activePolicy());
  const isDraft = draft.hasChanges && query().get("version") === "draft";
  const policy = isDraft ? draft.text : draft.original;
  if (!question.source)
    return [
      isDraft && help("This checks your draft, not the active policy."),
      await whoCanReach(question, policy, isDraft),
    ];
  const source = await identifySource(question.source, draft.original);
  if (question.destination)
    return [
      isDraft && help("This checks the active policy, not your draft."),
      await connection(app, question, source, askAgain),
    ];
  const { who, machine } = source;
  if (/^[^:]*@/.test(who)) return matchingRules(who, policy);
  const names = machine ? [machine.givenName, ...machine.tags, "autogroup:tagged"] : [who];
  const subject = machine?.ipAddresses[0] ?? who.replace(/^(machine|host):/, "");
  const sourceLists = isSet(who) ? [] : await matchingSources(subject, policy);
  return accessSection(app, policy, { name: who, matches: (name) => names.includes(name), sourceLists });
}

/**
 * @param {string} typed
 * @param {string} policy
 */
async function identifySource(typed, policy) {
  const at = /^[^@:]+\.[^@:]*$/.test(typed) ? await machineAt(typed) : undefined;
  // The server resolves addresses.
  const { name, machine } = typed.includes(".")
    ? { name: at?.givenName ?? typed, machine: at }
    : await (await loadPickers(policy)).identify(typed);
  const found = name.includes("@")
    ? (await get(`/user/search?q=${encodeURIComponent(name.replace(/@$/, ""))}`)).users
    : [];
  const person = found.find(({ user }) => isNameOf(user, name))?.user;
  const owner = person ?? (machine && !machine.tags.length && machine.user);
  return { name, machine, person, who: owner ? policyName(owner) : machine ? `machine:${name}` : name };
}

/**
 * @param {Question} question
 * @param {string} policy
 * @param {boolean} isDraft
 */
async function whoCanReach({ destination, protocol }, policy, isDraft) {
  const { login, target, port } = splitDestination(destination);
  if (port && !login)
    return Promise.all([allowedSources(destination, protocol, policy, isDraft), matchingRules(destination, policy)]);
  if (!isSet(target)) throw new Error(`Add a port to see who can reach it, as in ${target}:443.`);
  const names = ["*", target, target.startsWith("tag:") ? "autogroup:tagged" : "autogroup:member"];
  const rows = ruleRows(policy).filter(
    (row) => row.isOn && partsOf(row).some(({ destinations }) => destinations.some((name) => names.includes(name))),
  );
  return section(
    { title: `Rules for any port of ${target}` },
    pagedTable(RULES.headers, rows.map(RULES.cells), "No rule applies."),
  );
}

/**
 * @param {App} app
 * @param {Question} question
 * @param {Source} source
 * @param {() => unknown} askAgain
 */
async function connection(app, { destination, protocol }, { name, person, who }, askAgain) {
  const { login, target, port } = splitDestination(destination);
  const own = person ? (await get(`/machines?userId=${person.id}&limit=10`)).machines : [];
  const tested = (own.find(({ online }) => online) ?? own[0])?.givenName;
  const asked = { source: tested ?? name, destination, protocol };
  const offer = async (/** @type {string | undefined} */ resolved) =>
    app.canChangeNetwork && fixes(asked, who, askAgain, resolved);
  const about =
    person &&
    help([
      h("a", { href: `#/users/${person.id}` }, person.name),
      tested ? ` was checked from ${tested}.` : " has no machines yet.",
      own
        .filter(({ givenName }) => givenName !== tested)
        .map(({ givenName: from }) => [
          " ",
          h("a", { href: href("diagnose", { from, to: destination, protocol }) }, `Check from ${from}`),
          ".",
        ]),
    ]);
  if (person?.disabled)
    return callout(
      "bad",
      `${person.name} cannot reach ${destination}`,
      "The user is disabled, so no rule applies to them. ",
      h("a", { href: `#/users/${person.id}` }, "View the user"),
    );
  if (!isSet(asked.source) && !isSet(target)) {
    const diagnosis = await request("POST", "/diagnose", asked);
    const isDenied = diagnosis.findings.some(({ code }) => code === "policyDenied" || code === "sshDenied");
    return [about, report(app, diagnosis, isDenied && (await offer(diagnosis.destination.name)))];
  }
  if (port) return [about, await policyAnswer(asked, offer)];
  return [
    about,
    callout("info", "", login ? "To check SSH, enter one machine at each end." : `Add a port, as in ${target}:443.`),
  ];
}
