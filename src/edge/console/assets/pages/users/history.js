// How the access of a person or a group has changed.

import { get } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { dateTime, errorText } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { normalize } from "../policy/hujson.js";
import { describeRule } from "../policy/tables.js";
import { versionText } from "../policy/versions.js";
import { accessOf } from "./access.js";

/** @typedef {import("./access.js").Subject} Subject */

const VERSIONS = 20;

/** The history of a longer policy is read on request, because every version has to be parsed. */
const SMALL_POLICY = 16000;

const NONE = { version: "", stored: "" };

/**
 * Returns a function that renders the changes. It keeps the results for the versions that it has read.
 * @param {import("../policy/active.js").PolicyCopy} active
 */
export function accessHistory(active) {
  /** @type {Map<string, Set<string>>} */
  const known = new Map();
  const list = h("div");
  let [isRequested, latest] = [false, 0];
  /** @type {string | null} The version of the policy that the list is for. */
  let listed = null;
  /** The whole text of the newest version that was read, so that a later one only needs a diff. */
  let newest = NONE;
  /** @param {Subject} subject */
  const load = async (subject) => {
    const turn = (latest += 1);
    listed = active.version || null;
    if (!list.querySelector("table")) show(list, h("p", { role: "status" }, "Reading the policy's history…"));
    const versions = (await get("/policy/history")).versions.slice(0, VERSIONS + 1);
    let nearest = versions.some(({ version }) => version === newest.version) ? newest : NONE;
    for (const { version } of versions) {
      if (known.has(version)) continue;
      nearest = { version, stored: await versionText(version, nearest) };
      if (Number(version) > Number(newest.version)) newest = nearest;
      known.set(version, factsOf(normalize(nearest.stored), subject));
    }
    if (turn === latest)
      show(list, pagedTable(["Change", "By", "Time"], changeRows(versions, known), "No changes.", 10));
  };
  return (/** @type {Subject} */ subject) => {
    const start = () => {
      isRequested = true;
      load(subject).catch((error) => {
        listed = null;
        show(list, h("p", { class: "problem" }, errorText(error)), button("Try again", start));
      });
    };
    if (!isRequested && active.size > SMALL_POLICY) show(list, button("Show access history", start));
    else if (listed !== active.version) start();
    return section({ title: "Access history", description: `From the last ${VERSIONS} versions of the policy.` }, list);
  };
}

/**
 * @param {string} policy
 * @param {Subject} subject
 */
function factsOf(policy, subject) {
  const { groups, own, rules } = accessOf(policy, subject);
  const members = groups.find(({ key }) => key === subject.name)?.members ?? [];
  return new Set([
    ...members.map((name) => `the member ${name}`),
    ...own.map((name) => `membership in ${name}`),
    ...rules.map(describeRule),
  ]);
}

/**
 * @param {import("../policy/types").PolicyVersion[]} versions Newest first.
 * @param {Map<string, Set<string>>} facts
 */
function changeRows(versions, facts) {
  return versions.slice(0, VERSIONS).flatMap(({ version, updatedAt, author }, n) => {
    const previous = versions[n + 1]?.version ?? "";
    if (version !== "1" && !previous) return [];
    const [after, before] = [new Set(facts.get(version)), new Set(facts.get(previous))];
    const changes = [
      ...[...after].filter((fact) => !before.has(fact)).map((fact) => `Gained ${fact}`),
      ...[...before].filter((fact) => !after.has(fact)).map((fact) => `Lost ${fact}`),
    ];
    return changes.map((change) => [change, author, dateTime(updatedAt)]);
  });
}
