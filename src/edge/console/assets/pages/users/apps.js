// A person's applications, and whether they are limited to them.

import { request } from "../../core/api.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { publicLink } from "../apps/labels.js";
import { nameList } from "../policy/tables.js";

/** @param {import("../../../api").V1["UserApp"][]} apps */
export function appsSection(apps) {
  const rows = apps.map((it) => [h("a", { href: `#/apps/${it.name}` }, it.title), publicLink(it), nameList(it.via)]);
  return section({ title: "Applications" }, pagedTable(["Application", "Address", "Through"], rows, "None.", 10));
}

/**
 * @param {import("../../types").User} user
 * @param {boolean} guest
 */
export async function setGuest({ id, name }, guest) {
  const kind = guest ? "guest" : "member";
  const text = guest
    ? "They can open only the applications that are granted to them or their groups, and cannot add machines."
    : "They can add machines, and the policy's rules for all members apply to them.";
  if (!(await confirm({ title: `Make ${name} a ${kind}?`, text, action: `Make ${kind}`, danger: false }))) return;
  await request("POST", `/user/${id}/guest`, { guest });
  notify(`${name} is now a ${kind}.`);
}
