// API keys.

import { get, request, roleName } from "../../core/api.js";
import { badge, badges } from "../../ui/badges.js";
import { reveal } from "../../ui/dialog.js";
import { form } from "../../ui/form.js";
import { date } from "../../ui/format.js";
import { emptyState, section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, sortableTable } from "../../ui/table.js";
import { confirmedItem, createButton, identifier, inDays, lifetimeField, reloadable, timeOrNever } from "./shared.js";

/** @typedef {import("../../types").ApiKey & { createdAt: string, suspended?: boolean }} ApiKey */
/** @typedef {import("./shared.js").Reload} Reload */

const ROLES = [
  { value: "auditor", label: "Auditor" },
  { value: "network-admin", label: "Network admin" },
  { value: "admin", label: "Admin" },
];

/** @param {import("../../types").App} app */
export function apiKeys(app) {
  return reloadable(app, async (reload) => {
    const keys = (await get("/apikey")).apiKeys;
    const rows = keys
      .reverse()
      .map((key) => [
        cell(badges(key.owner || `API key ${key.id}`, key.suspended && suspended()), identifier(key.prefix)),
        cell(roleLabel(key.role), key.user && `Depends on user ${key.user}`),
        date(key.createdAt),
        timeOrNever(key.lastSeen),
        isExpired(key) ? badge("Expired") : timeOrNever(key.expiration),
        app.canWrite && keyMenu(key, reload),
      ]);
    return section(
      {
        title: "API keys",
        description: "Authenticate scripts and remote use of the command line.",
        manual: "guides/adding-nodes#api-keys",
        actions: app.canWrite && createButton("Create an API key", () => create(reload)),
      },
      sortableTable(
        ["API key", "Role", "Created", "Last used", "Expires", ""],
        rows,
        emptyState({ icon: "code", title: "No API keys yet" }),
      ),
    );
  });
}

/** @param {string} role */
export const roleLabel = (role) => ROLES.find(({ value }) => value === roleName(role))?.label ?? "Member";

const suspended = () => badge("Suspended: user has no access", "warn");

/** @param {ApiKey} key */
const isExpired = ({ expiration }) => expiration !== null && Date.parse(expiration) <= Date.now();

/**
 * @param {ApiKey} key
 * @param {Reload} reload
 */
function keyMenu(key, reload) {
  const { id, owner } = key;
  const name = owner ? `API key ${id} (${owner})` : `API key ${id}`;
  const text = "Scripts that use this key will stop working, and its console sessions will be signed out.";
  const target = `api-key:${id}`;
  return menu(`Actions for ${name}`, [
    !isExpired(key) &&
      confirmedItem({ verb: "Expire", name, text, target }, () => request("POST", "/apikey/expire", { id }), reload),
    confirmedItem({ verb: "Delete", name, text, target }, () => request("DELETE", `/apikey/?id=${id}`), reload),
  ]);
}

/** @param {Reload} reload */
async function create(reload) {
  const fields = [
    { name: "owner", label: "Owner", maxlength: 64, hint: 'The name in the audit log, such as "backup script".' },
    {
      name: "role",
      label: "Role",
      options: ROLES,
      hint: "An auditor can only read. A network admin can also change the policy, DNS, routes and addresses.",
      manual: "guides/adding-nodes#api-keys",
    },
    lifetimeField(90),
  ];
  const key = await form(
    "Create an API key",
    fields,
    "Create",
    async ({ owner, role, days }) =>
      (await request("POST", "/apikey", { owner, role, expiration: inDays(days) })).apiKey,
  );
  if (typeof key === "string") await Promise.all([reveal("Your new API key", key), reload()]);
}
