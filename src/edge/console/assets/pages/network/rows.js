// The cells that the page's tables have in common.

import { request } from "../../core/api.js";
import { copy } from "../../ui/copy.js";
import { confirm } from "../../ui/dialog.js";
import { menu } from "../../ui/menu.js";
import { notify } from "../../ui/toast.js";
import { settingLink } from "../cluster/status.js";

/**
 * Renders where an entry is defined, with a link to its setting if it cannot be removed on this page.
 * @param {string} source
 * @param {string} key
 */
export function sourceCell(source, key) {
  return source === "cluster" ? "Cluster" : settingLink(key, source === "file" ? "Configuration file" : "Settings");
}

/**
 * @param {import("./types").Editor} editor
 * @param {string} name
 * @param {{ effect: string, path: `/${"dns/nameservers" | "dns/records" | "reservations"}?${string}` } | false} removal
 */
export function rowMenu({ canWrite, reload }, name, removal) {
  const remove = async () => {
    if (!removal || !(await confirm({ title: `Remove ${name}?`, text: removal.effect, action: "Remove" }))) return;
    await request("DELETE", removal.path);
    notify(`Removed ${name}.`);
    await reload();
  };
  return menu(`Actions for ${name}`, [
    { label: "Copy", icon: "copy", action: () => copy(name) },
    canWrite && removal && { label: "Remove", icon: "trash", danger: true, writes: true, action: remove },
  ]);
}
