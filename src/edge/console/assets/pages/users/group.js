// The list of groups, and one group's members, access and history.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { href } from "../../core/url.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { pageHeader, section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { entries } from "../policy/entries.js";
import { editGroup } from "../policy/entry-form.js";
import { editablePolicy } from "../policy/save.js";
import { GROUPS, tableTab } from "../policy/tables.js";
import { accessHistory, accessSection } from "./access.js";

const BACK = { label: "Groups", href: "#/groups" };

/** @param {import("../../types").App} app */
export default async function groupsPage(app) {
  const [name] = app.path;
  if (name) return groupPage(app, name);
  const { content, actions } = await tableTab(app, GROUPS);
  return h(
    "div",
    {},
    pageHeader({
      title: "Groups",
      description: "Give access to a group, and manage who is in it.",
      manual: "guides/policy#groups",
      actions,
    }),
    content,
  );
}

/**
 * @param {import("../../types").App} app
 * @param {string} name
 */
async function groupPage(app, name) {
  const [page, history] = [h("div"), accessHistory()];
  const subject = { name, matches: (/** @type {string} */ other) => other === name };
  await follow(
    app,
    () => Promise.all([get("/groups"), editablePolicy()]),
    ([{ groups }, policy]) => {
      const group = groups.find((candidate) => candidate.name === name);
      if (!group)
        return show(
          page,
          pageHeader({
            title: "Group not found",
            description: `${name} is not in the policy, and has no members.`,
            back: BACK,
          }),
        );
      const row = entries(policy, "groups").find(({ key }) => key === name);
      const members = Object.entries(group.members)
        .sort(([, a], [, b]) => a.localeCompare(b))
        .map(([id, user]) => [
          h("a", { href: `#/users/${id}` }, user),
          h("a", { href: href("machines", { user, userId: id }) }, "Machines"),
          h("a", { href: href("keys", { user, userId: id }) }, "Auth keys"),
        ]);
      const edit =
        row && app.canChangeNetwork && writeButton("Edit members", () => editGroup(policy, row), { icon: "edit" });
      show(
        page,
        pageHeader({
          title: name,
          back: BACK,
          description: row ? row.name : "An identity provider manages its members.",
          actions: [linkButton("Check access", href("diagnose", { from: name }), { icon: "activity" }), edit],
        }),
        accessSection(app, policy, subject),
        section(
          { title: count(members.length, "member") },
          pagedTable(["User", "Machines", "Credentials"], members, "No members.", 10),
        ),
        history(subject),
      );
    },
  )();
  return page;
}
