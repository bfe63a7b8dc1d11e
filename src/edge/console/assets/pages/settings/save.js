// Saves settings, and creates the backup key when a change needs one.

import { get, request } from "../../core/api.js";
import { checkUnchanged, update } from "../../core/update.js";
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
 * @param {Values} [shown] The values that the form started with, which nobody else may have changed.
 * @returns {Promise<Settings | undefined>}
 */
export async function saveSettings(values, shown) {
  if (Object.keys(values).some((key) => key.startsWith("oidc."))) return saveProviders(values, shown);
  const needsKey = BACKUP_DESTINATIONS.some((key) => values[key]) && !values[BACKUP_KEY];
  return needsKey && !hasBackupKey(await get("/settings")) ? saveWithFirstKey(values, shown) : patch(values, shown);
}

/**
 * Sets the cluster's first backup key, together with any other values. Returns `undefined` if the user cancels.
 * @param {Values} values
 * @param {Values} [shown]
 */
export function saveWithFirstKey(values = {}, shown = {}) {
  return withNewKey("From now on, backups are encrypted with this key.", "Use this key", (key) =>
    patch({ ...values, [BACKUP_KEY]: key }, shown, (current) => {
      // Replacing that key would leave its owner with a copy that cannot restore anything.
      if (hasBackupKey(current))
        throw new Error("A backup key was set while this dialog was open. Cancel, and try again to use that key.");
    }),
  );
}

/**
 * @param {Values} values
 * @param {Values} [shown]
 */
async function saveProviders(values, shown) {
  const { removedProviders, losingAccess } = await request("POST", "/settings/preview", { values });
  if (removedProviders.length + losingAccess.length === 0) return patch(values, shown);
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
  const saved = await patch(values, shown);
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
 * @param {Values} shown
 * @param {(current: Settings) => void} [check] Throws if the values must not be saved.
 * @returns {Promise<Settings>}
 */
export const patch = (values, shown = {}, check = undefined) =>
  update("/settings", (current, headers) => {
    check?.(current);
    for (const { key, value } of current.settings)
      if (key in values && key in shown) checkUnchanged(key, shown[key], value, values[key]);
    return request("PATCH", "/settings", { values }, headers);
  });

/** @param {Settings} current */
function hasBackupKey({ settings }) {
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
