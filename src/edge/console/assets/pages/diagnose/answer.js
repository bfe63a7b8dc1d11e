// Chooses how to answer a question: by testing the path from a machine, or from the policy alone.

import { get, request } from "../../core/api.js";
import { href, query } from "../../core/url.js";
import { h } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { callout, help } from "../../ui/layout.js";
import { activePolicy } from "../policy/active.js";
import { Draft } from "../policy/draft.js";
import { isNameOf, policyName } from "../policy/names.js";
import { machineNamed } from "../machines/requests.js";
import { fixes, matchingRules, policyAnswer, splitDestination } from "./access.js";
import { report } from "./report.js";

/** @param {string} name */
async function personNamed(name) {
  const { users } = await get(`/user/search?q=${encodeURIComponent(name.replace(/@$/, ""))}`);
  return users.find(({ user }) => isNameOf(user, name))?.user;
}

/**
 * @param {import("../../types").App} app
 * @param {import("./access.js").Question} question
 * @param {() => unknown} askAgain
 * @returns {Promise<import("../../types").Children>}
 */
export async function answer(app, question, askAgain) {
  const { source, destination, protocol } = question;
  if (app.isMember) return report(app, await request("POST", "/diagnose", question));
  const draft = query().get("version") === "draft" ? new Draft(await activePolicy()).text : undefined;
  const { target, port } = splitDestination(destination);
  if (!source) {
    if (!port) throw new Error(`Add a port to see who can reach it, as in ${target}:443.`);
    const address = (await machineNamed(target))?.ipAddresses[0];
    return matchingRules(address ? `${address}:${port}` : destination, draft);
  }
  const machine = await machineNamed(source);
  const person = machine ? undefined : await personNamed(source);
  if (!destination)
    return person ? matchingRules(policyName(person), draft) : help(`Enter a destination to check for ${source}.`);

  const owner = person ?? (machine && !machine.tags.length && machine.user);
  const who = owner ? policyName(owner) : source;
  const own = person ? (await get(`/machines?userId=${person.id}&limit=10`)).machines : [];
  const tested = (own.find(({ online }) => online) ?? own[0])?.givenName;
  const asked = { ...question, source: tested ?? (person ? who : source) };
  const offer = async () => app.canChangeNetwork && fixes(asked, who, askAgain);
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
  const isSet = (/** @type {string} */ name) => /^(tag|group|autogroup):|@/.test(name);
  if (isSet(asked.source) || isSet(target))
    return [about, await policyAnswer(asked, offer).catch((error) => callout("warn", "", errorText(error)))];
  const diagnosis = await request("POST", "/diagnose", asked);
  const isDenied = diagnosis.findings.some(({ code }) => code === "policyDenied" || code === "sshDenied");
  return [about, report(app, diagnosis, isDenied && (await offer()))];
}
