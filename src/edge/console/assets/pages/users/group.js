// The list of groups, and one group's members, access and history.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { href } from "../../core/url.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { count, errorText } from "../../ui/format.js";
import { pageHeader, section } from "../../ui/layout.js";
import { pager, table } from "../../ui/table.js";
import { PolicyCopy } from "../policy/active.js";
import { STARTER_POLICY } from "../policy/draft.js";
import { entries } from "../policy/entries.js";
import { editGroup } from "../policy/entry-form.js";
import { editablePolicy } from "../policy/save.js";
import { GROUPS, tableTab } from "../policy/tables.js";
import { ACCESS_SECTIONS, accessSection } from "./access.js";
import { accessHistory } from "./history.js";
import { assetLabel } from "./lifecycle.js";

const PAGE_SIZE = 10;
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
      description: "Give access to a group, and manage its members.",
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
  const active = new PolicyCopy(ACCESS_SECTIONS);
  const [page, history] = [h("div"), accessHistory(active)];
  const subject = { name, matches: (/** @type {string} */ other) => other === name };
  await follow(
    app,
    () => Promise.all([get("/groups"), active.refresh()]),
    ([{ groups }]) => {
      const policy = active.text || STARTER_POLICY;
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
      const row = groupRow(policy, name);
      const edit =
        row && app.canChangeNetwork && writeButton("Edit members", () => editMembers(name), { icon: "edit" });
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
          {
            title: count(Object.keys(group.members).length, "member"),
            description: group.unmatched.length > 0 && `Also listed, but not users yet: ${group.unmatched.join(", ")}.`,
          },
          memberList(app, group.members),
        ),
        history(subject),
      );
    },
  )();
  return page;
}

/** @type {(policy: string, name: string) => import("../policy/types").Row | undefined} */
const groupRow = (policy, name) => entries(policy, "groups").find(({ key }) => key === name);

/**
 * Opens the form with the whole policy, of which the page has only a part.
 * @param {string} name
 */
async function editMembers(name) {
  const policy = await editablePolicy();
  const row = groupRow(policy, name);
  if (!row) throw new Error(`Someone else deleted ${name} from the policy.`);
  return editGroup(policy, row);
}

/**
 * @param {import("../../types").App} app
 * @param {Record<string, string>} members
 */
function memberList(app, members) {
  const [list, all] = [h("div"), Object.entries(members).sort(([, a], [, b]) => a.localeCompare(b))];
  const row = async (/** @type {[string, string]} */ [id, name]) => {
    const [{ machines, total }, owned] = await Promise.all([
      get(`/machines?userId=${id}&limit=5`),
      app.session.role === "admin" ? get(`/user/${id}/assets`) : null,
    ]);
    const links = machines.map((machine, n) => [
      n > 0 && ", ",
      h("a", { href: `#/machines/${machine.id}` }, machine.givenName),
    ]);
    const credentials = owned?.assets.filter((asset) => !asset.id.startsWith("node:")).map(assetLabel);
    return [
      h("a", { href: `#/users/${id}` }, name),
      [links, total > links.length && " and more"],
      credentials
        ? credentials.length > 3
          ? count(credentials.length, "credential")
          : credentials.join(", ")
        : "Visible to admins",
    ];
  };
  /** @type {(offset: number) => Promise<void>} */
  const onPage = async (offset) => {
    const rows = [];
    for (const member of all.slice(offset, offset + PAGE_SIZE)) rows.push(await row(member));
    show(
      list,
      table(["User", "Machines", "Credentials"], rows, "No members."),
      pager({ offset, limit: PAGE_SIZE, total: all.length, onPage }),
    );
  };
  onPage(0).catch((error) => show(list, h("p", { class: "problem" }, errorText(error))));
  return list;
}
