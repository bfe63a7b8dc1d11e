// Saves settings, and creates the backup key when a change needs one.

import { get, request } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { saveFile } from "../../ui/csv.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { moveUsers } from "./move-users.js";

/** @typedef {import("../../types").Settings} Settings */
/** @typedef {Record<string, unknown>} Values */

export const BACKUPS_ENABLED = "cluster.backup.enabled";
export const BACKUP_KEY = "cluster.backup.key";
const BACKUP_DESTINATIONS = ["cluster.backup.directory", "cluster.backup.s3.url"];

/** The generated key that is not stored yet. A canceled dialog offers it again, since the user may have saved it. */
let pendingKey = "";
/** The key that the user has copied or downloaded. After a reload, their copy is of a key that was never stored. */
let takenKey = "";

/**
 * Applies all values or none. Returns `undefined` if the user cancels.
 * @param {Values} values
 * @returns {Promise<Settings | undefined>}
 */
export async function saveSettings(values) {
  if (Object.keys(values).some((key) => key.startsWith("oidc."))) return saveProviders(values);
  const needsKey = BACKUP_DESTINATIONS.some((key) => values[key]) && !values[BACKUP_KEY];
  return needsKey && !(await hasBackupKey()) ? saveWithFirstKey(values) : patch(values);
}

/**
 * Sets the cluster's first backup key, together with any other values. Returns `undefined` if the user cancels.
 * @param {Values} values
 */
export function saveWithFirstKey(values = {}) {
  return withNewKey("From now on, backups are encrypted with this key.", "Use this key", async (key) => {
    // Replacing that key would leave its owner with a copy that cannot restore anything.
    if (await hasBackupKey())
      throw new Error("A backup key was set while this dialog was open. Cancel, and try again to use that key.");
    return patch({ ...values, [BACKUP_KEY]: key });
  });
}

/** @param {Values} values */
async function saveProviders(values) {
  const { removedProviders, losingAccess } = await request("POST", "/settings/preview", { values });
  if (removedProviders.length + losingAccess.length === 0) return patch(values);
  const replaced = removedProviders.find((provider) => provider.replaced);
  const next = replaced
    ? "They are signed out of the console, including you if you are one of them. Their machines stop working unless you move them to the new provider within 24 hours."
    : "To keep their access, move them to another provider.";
  const text = h(
    "div",
    {},
    removedProviders.map(({ issuer, users }) => h("p", {}, `${issuer} has ${count(users, "user")}. ${next}`)),
    losingAccess.length > 0 && [
      h("p", {}, "These users lose access at once, with their machines, passwords and keys:"),
      h(
        "ul",
        {},
        losingAccess.map(({ name, nodes }) => h("li", {}, `${name} (${count(nodes, "machine")})`)),
      ),
    ],
  );
  const question = replaced
    ? { title: "Change the identity provider?", action: "Change provider" }
    : { title: "End these users' access?", action: "End access" };
  if (!(await confirm({ ...question, text }))) return undefined;
  const saved = await patch(values);
  // The caller's dialog closes first.
  if (replaced) setTimeout(() => moveUsers(replaced.issuer));
  return saved;
}

/** Replaces the backup key. Returns `undefined` if the user cancels. */
export function replaceBackupKey() {
  const text = "New backups will be encrypted with this key. Existing backups still need the previous one.";
  return withNewKey(text, "Use this key", (key) => patch({ [BACKUP_KEY]: key }));
}

/**
 * @param {Values} values
 * @returns {Promise<Settings>}
 */
const patch = (values) => request("PATCH", "/settings", { values });

async function hasBackupKey() {
  const { settings } = await get("/settings");
  return settings.some(({ key, display }) => key === BACKUP_KEY && display !== "");
}

/**
 * Generates a key, and stores it only after the user has saved a copy, because the API never returns it.
 * @param {string} text
 * @param {string} action
 * @param {(key: string) => Promise<Settings>} store
 */
function withNewKey(text, action, store) {
  pendingKey ||= Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) =>
    byte.toString(16).padStart(2, "0"),
  ).join("");
  const key = pendingKey;
  const submit = async () => {
    if (takenKey !== key)
      throw new Error("Copy or download this key first. It differs from any that you saved before.");
    const result = await store(key);
    pendingKey = "";
    return result;
  };
  const take = () => {
    takenKey = key;
  };
  const download = () => {
    take();
    saveFile("backup.key", new Blob([`${key}\n`]));
  };
  const description = [
    `${text} You cannot restore a backup without its key, and this key will not be shown again.`,
    h("div", { onclick: take, oncopy: take }, copyable(key)),
    button("Download backup.key", download, { icon: "download" }),
  ];
  const saved = {
    name: "saved",
    type: "checkbox",
    label: "I have saved the key",
    hint: "Keep it away from the replicas, such as in a password manager.",
    manual: "guides/backups#scheduled-backups",
    required: true,
  };
  return /** @type {Promise<Settings | undefined>} */ (
    form("Save your backup key", [saved], action, submit, { description })
  );
}
