// Changes a user's groups by editing the policy.

import { get } from "../../core/api.js";
import { form } from "../../ui/form.js";
import { member, syntaxTree, valueOf } from "../policy/hujson.js";
import { insert } from "../policy/insert.js";
import { setItems } from "../policy/modify.js";
import { policyName } from "../policy/names.js";
import { loadMeanings } from "../policy/namesakes.js";
import { editablePolicy, savePolicy } from "../policy/save.js";

/** @type {(policy: string) => Record<string, string[] | null>} */
const groupsIn = (policy) => valueOf(policy, member(syntaxTree(policy).root, "groups")) ?? {};

/** @param {import("../../types").User} user */
export async function editGroups(user) {
  const groups = groupsIn(await editablePolicy());
  const means = await loadMeanings();
  const isUser = (/** @type {string} */ name) => means(user, name);
  const { users } = await get(`/user/search?id=${user.id}`);
  const current = Object.keys(groups).filter(
    (group) => groups[group]?.some(isUser) && users[0]?.groups?.includes(group),
  );
  const field = {
    name: "groups",
    label: "Groups",
    type: "tags",
    options: Object.keys(groups),
    value: current.join(","),
    allowNew: true,
    vocabulary: { noun: "group", prefix: "group:", unknown: "is not defined." },
    hint: "These are the groups in the policy. Groups from an identity provider are managed there.",
  };
  await form(`Groups of ${user.name}`, [field], "Review", async (values) => {
    const wanted = values.groups?.split(",").filter(Boolean) ?? [];
    await savePolicy(`Save the groups of ${user.name}?`, (policy) => {
      const latest = groupsIn(policy);
      const wasAddedSince = (/** @type {string} */ group) =>
        latest[group]?.some(isUser) && !groups[group]?.some(isUser);
      let after = policy;
      for (const group of wanted.filter((name) => !current.includes(name) && !wasAddedSince(name))) {
        if (group in groups && !(group in latest)) throw new Error(`Someone else deleted ${group}. Remove it here.`);
        after = insert(after, [{ path: ["groups", group], value: policyName(user) }]).text;
      }
      for (const group of current.filter((name) => !wanted.includes(name) && latest[name]))
        after = setItems(after, ["groups", group], latest[group]?.filter((name) => !isUser(name)) ?? []);
      return after;
    });
  });
}
