// Changes a user's groups by editing the policy.

import { get, request } from "../../core/api.js";
import { form } from "../../ui/form.js";
import { notify } from "../../ui/toast.js";
import { activePolicy } from "../policy/active.js";
import { member, syntaxTree, valueOf } from "../policy/hujson.js";
import { insert } from "../policy/insert.js";
import { setItems } from "../policy/modify.js";
import { review } from "../policy/review.js";

/** @param {import("../../types").User} user */
export async function editGroups(user) {
  const before = await activePolicy();
  /** @type {Record<string, string[] | null>} */
  const groups = valueOf(before, member(syntaxTree(before).root, "groups")) ?? {};
  const token = (user.provider && user.email) || (user.name.includes("@") ? user.name : `${user.name}@`);
  const aliases = [user.name, `${user.name}@`, user.email].map((alias) => alias.toLowerCase());
  const isUser = (/** @type {string} */ name) => aliases.includes(name.toLowerCase());
  // Two users can share a name, and only the server can tell which of them an entry refers to.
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
    let after = before;
    for (const group of wanted.filter((name) => !current.includes(name)))
      after = insert(after, [{ path: ["groups", group], value: token }]).text;
    for (const group of current.filter((name) => !wanted.includes(name)))
      after = setItems(after, ["groups", group], groups[group]?.filter((name) => !isUser(name)) ?? []);
    if (after === before || !(await review({ title: "Save this policy?", action: "Save", before, after }))) return;
    await request("PUT", "/policy", { policy: after });
    notify(`Saved the groups of ${user.name}.`);
  });
}
