// The actions with which a cluster operator manages hosted tailnets.

import { request, resync } from "../../core/api.js";
import { consolePath } from "../../core/tailnet.js";
import { href } from "../../core/url.js";
import { loadCluster } from "../../shell/tailnet.js";
import { linkButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { editForm, form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { menu } from "../../ui/menu.js";
import { notify } from "../../ui/toast.js";
import { notifyDeleted } from "../trash/undo.js";
import { QUOTAS } from "./quotas.js";
import { showUsage } from "./usage.js";

/** @typedef {import("./types").TailnetSummary} Tailnet */

const MAX_QUOTA = 1_000_000;

const NAME = {
  name: "name",
  label: "Name",
  hint: "Lowercase letters, digits and hyphens, starting with a letter.",
  maxlength: 50,
  required: true,
};

/** Creates a tailnet, and opens the Tailnets page. */
export async function createTailnet() {
  const domain = {
    name: "domain",
    label: "DNS name",
    placeholder: "Optional",
    hint: "The domain of its machines' names. The default is NAME.internal.",
  };
  const description = "A tailnet has its own users, machines, access policy and admins. It shares only the replicas.";
  /** @param {Record<string, string>} values */
  const save = (values) => request("POST", "/tailnets", { name: values.name, domain: values.domain || undefined });
  const created = /** @type {Tailnet | undefined} */ (
    await form("Create a tailnet", [NAME, domain], "Create tailnet", save, { description })
  );
  if (!created) return;
  const open = linkButton("Open", `${consolePath(created.id)}#/`, { class: "small" });
  notify(`Created the tailnet ${created.name}.`, false, open);
  // The page exists only once the shell has seen a second tailnet.
  await loadCluster();
  location.hash = href("tailnets");
  resync();
}

/**
 * @param {Tailnet} tailnet
 * @param {() => Promise<void>} refresh
 */
export function tailnetMenu(tailnet, refresh) {
  /** @type {(label: string, icon: import("../../ui/types").IconName, action: (tailnet: Tailnet) => Promise<unknown>, danger?: boolean) => import("../../ui/types").MenuItem} */
  const item = (label, icon, action, danger) => ({
    label,
    icon,
    danger,
    writes: true,
    action: () => action(tailnet).then(refresh),
  });
  return menu(`Actions for ${tailnet.name}`, [
    { label: "Open", icon: "arrow-right", href: `${consolePath(tailnet.id)}#/` },
    { label: "View usage", icon: "clock", action: () => showUsage(tailnet.name) },
    item("Rename", "edit", rename),
    item("Edit quotas", "settings", editQuotas),
    "separator",
    tailnet.isSuspended ? item("Resume", "refresh", resume) : item("Suspend", "lock", suspend, true),
    item("Delete", "trash", remove, true),
  ]);
}

/**
 * @param {Tailnet} tailnet
 * @param {Record<string, unknown>} changes
 * @param {string} message
 */
async function update({ id }, changes, message) {
  await request("PATCH", `/tailnets/${id}`, changes);
  notify(message);
}

/** @param {Tailnet} tailnet */
function rename(tailnet) {
  /** @param {Record<string, string>} values */
  const save = ({ name }) => update(tailnet, { name }, `Renamed ${tailnet.name} to ${name}.`);
  const description = `Its machines keep their names in ${tailnet.domain}. Update any scripts that use the old name.`;
  return editForm(`Rename ${tailnet.name}`, [{ ...NAME, value: tailnet.name }], "Rename", save, { description });
}

/** @param {Tailnet} tailnet */
function editQuotas(tailnet) {
  const fields = QUOTAS.map(({ name, label, unit }) => ({
    name,
    label: unit ? `${label} (${unit})` : label,
    type: "number",
    min: 1,
    max: MAX_QUOTA,
    value: String(tailnet.quotas?.[name]),
    required: true,
  }));
  /** @param {Record<string, string>} values */
  const save = (values) => {
    // Another operator may have changed the other quotas.
    const edited = fields.filter(({ name, value }) => values[name] !== value);
    const quotas = Object.fromEntries(edited.map(({ name }) => [name, Number(values[name])]));
    return update(tailnet, { quotas }, `Saved the quotas of ${tailnet.name}.`);
  };
  const description = "Each replica applies the rates to its own work.";
  return editForm(`Quotas of ${tailnet.name}`, fields, "Save", save, { description });
}

/** @param {Tailnet} tailnet */
async function suspend(tailnet) {
  const { name, nodes } = tailnet;
  const text = `This disconnects its ${count(nodes, "machine")} and locks out its users and admins until you resume it. Its data is kept.`;
  if (await confirm({ title: `Suspend ${name}?`, text, action: "Suspend tailnet" }))
    await update(tailnet, { isSuspended: true }, `Suspended ${name}.`);
}

/** @param {Tailnet} tailnet */
const resume = (tailnet) => update(tailnet, { isSuspended: false }, `Resumed ${tailnet.name}.`);

/** @param {Tailnet} tailnet */
async function remove({ id, name, nodes, users }) {
  const text = `The tailnet moves to the trash with its ${count(nodes, "machine")} and ${count(users, "user")}. Its machines are disconnected immediately.`;
  if (!(await confirm({ title: `Delete ${name}?`, text, action: "Delete tailnet" }))) return;
  await request("DELETE", `/tailnets/${id}`);
  await notifyDeleted(`${name} was deleted.`, [`tailnet:${id}`]);
}
