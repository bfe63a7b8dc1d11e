// The dialogs that create and change users.

import { get, request } from "../../core/api.js";
import { confirm } from "../../ui/dialog.js";
import { editForm, form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { notify } from "../../ui/toast.js";
import { consequences, notifyDeleted } from "../trash/undo.js";
import { rejectNewMachines } from "./lifecycle.js";

/** @typedef {import("../../types").User} User */

export const ROLES = [
  { value: "member", label: "Member" },
  { value: "auditor", label: "Auditor" },
  { value: "network-admin", label: "Network admin" },
  { value: "admin", label: "Admin" },
];

export function createUser() {
  const fields = [
    { name: "name", label: "Name", hint: "Identifies the user in commands and in the policy.", required: true },
    { name: "displayName", label: "Full name", placeholder: "Optional" },
    { name: "email", label: "Email address", type: "email", placeholder: "Optional" },
  ];
  return form("Create a user", fields, "Create", async (values) => {
    const { warnings } = await request("POST", "/user", values);
    notify(`Created ${values.name}.`);
    warnings?.forEach((warning) => notify(warning, true));
  });
}

/**
 * @param {User} user
 * @param {string} role
 */
export function editRole(user, role) {
  const hint = "Policies can refer to roles, such as autogroup:admin.";
  const field = {
    name: "role",
    label: "Role",
    options: ROLES,
    value: role,
    hint,
    manual: "guides/oidc#assign-roles",
  };
  return editForm(`Edit the role of ${user.name}`, [field], "Save", async (values) => {
    await request("PUT", `/roles/${user.id}`, values);
    notify(`Saved the role of ${user.name}.`);
  });
}

/** @param {User} user */
export async function renameUser(user) {
  const { isNamedInPolicy } = await get(`/user/${user.id}/assets`);
  const fields = [
    { name: "name", label: "New name", value: user.name, required: true },
    isNamedInPolicy && {
      name: "policy",
      label: "Update the policy too",
      type: "checkbox",
      checked: true,
      hint: `The policy names ${user.name}. Its rules keep applying to them either way.`,
    },
  ];
  await editForm(`Rename ${user.name}`, fields, "Rename", async ({ name = "", policy = "false" }) => {
    const { warnings } = await request(
      "POST",
      `/user/${user.id}/rename/${encodeURIComponent(name)}?updatePolicy=${policy}`,
    );
    notify(`Renamed ${user.name} to ${name}.`);
    warnings?.forEach((warning) => notify(warning, true));
  });
}

/** @param {User} user */
export async function enableUser(user) {
  await request("POST", `/user/${user.id}/enable`);
  notify(`Enabled ${user.name}.`);
}

/** @param {User} user */
export async function disableUser(user) {
  const text = [
    "Their machines, keys and console sessions lose access. Tagged machines are not affected.",
    await consequences([`access:${user.id}`]),
  ];
  if (!(await confirm({ title: `Disable ${user.name}?`, text, action: "Disable user" }))) return;
  await request("POST", `/user/${user.id}/disable`);
  notify(`Disabled ${user.name}.`);
}

/** @param {User} user */
export async function deleteUser(user) {
  const { assets } = await get(`/user/${user.id}/assets`);
  // The number in the table may be out of date.
  const { machines: first, total: machines } = await get(`/machines?userId=${user.id}&limit=5`);
  const names = first.map(({ givenName }) => givenName).join(", ") + (machines > first.length ? " and others" : "");
  const text = machines
    ? `The user's keys and ${count(machines, "machine")} are deleted, too: ${names}. Tagged machines are not affected.`
    : "The user's keys are deleted, too.";
  const targets = [`user:${user.id}`];
  if (
    !(await confirm({
      title: `Delete ${user.name}?`,
      text: [text, await consequences(targets)],
      action: "Delete user",
    }))
  )
    return;
  await rejectNewMachines(user, assets);
  await request("DELETE", `/user/${user.id}${machines ? "?withNodes=true" : ""}`);
  await notifyDeleted(`Deleted ${user.name}.`, targets);
}
