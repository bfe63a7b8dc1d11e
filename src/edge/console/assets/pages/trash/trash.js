// Deleted machines, users, services and tailnets that can still be restored.

import { get, request, resync } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { update } from "../../core/update.js";
import { button, writeButton } from "../../ui/buttons.js";
import { confirm, dialog } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { count, date, relativeTime } from "../../ui/format.js";
import { emptyState, pageHeader, toolbar } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { restore } from "./undo.js";

/** @typedef {import("./types").Deletion} Deletion */

const RELOAD_INTERVAL = 2000;
/** @type {Record<string, string>} */
const KINDS = { node: "Machine", user: "User", service: "Service", app: "Application", tailnet: "Tailnet" };

/** @type {import("../../types").Page} */
export default async function trashPage(app) {
  const container = h("div");
  /** @type {() => Promise<{ deletions: Deletion[] }>} */
  const load = () => get("/trash");
  await follow(app, load, ({ deletions }) => show(container, content(deletions, app.canWrite)), RELOAD_INTERVAL)();
  const description = "Restore deleted machines, users and services with their names and addresses.";
  return h("div", {}, pageHeader({ title: "Trash", description, manual: "guides/backups#undo-a-deletion" }), container);
}

/**
 * @param {Deletion[]} deletions
 * @param {boolean} canWrite
 */
function content(deletions, canWrite) {
  const rows = deletions.map((deletion) => [
    summary(deletion, canWrite),
    cell(relativeTime(deletion.deletedAt), `by ${deletion.deletedBy}`),
    date(deletion.expiresAt),
    canWrite &&
      h(
        "div",
        { class: "actions" },
        writeButton("Restore", () => restore([deletion.id]), { class: "small" }),
        writeButton("Purge", () => purge(describe(deletion), deletions, deletion), { class: "small" }),
      ),
  ]);
  const empty = emptyState({ icon: "trash", title: "The trash is empty", text: "Ephemeral machines skip the trash." });
  return [
    canWrite &&
      rows.length > 0 &&
      toolbar(writeButton("Empty trash", () => purge("everything in the trash", deletions))),
    pagedTable(["Item", "Deleted", "Kept until", "Actions"], rows, empty),
  ];
}

/**
 * @param {Deletion} deletion
 * @param {boolean} canWrite
 */
function summary({ items }, canWrite) {
  const [first] = items;
  if (!first) return null;
  if (items.length === 1) return cell(first.name, [KINDS[first.kind], ...first.addresses.slice(0, 1)].join(" · "));
  /** @param {() => void} close */
  const rows = (close) =>
    items.map(({ name, kind, addresses, target }) => [
      cell(name, addresses[0] ?? KINDS[kind]),
      canWrite && writeButton("Restore", () => restore([target]).then(close), { class: "small" }),
    ]);
  const open = () =>
    dialog("Deleted together", (close) => [
      pagedTable(["Item", "Actions"], rows(close), "No items", 8),
      h(
        "div",
        { class: "actions" },
        button("Close", () => close()),
      ),
    ]);
  return cell(first.name, button(`and ${count(items.length - 1, "machine")}`, open, { class: "small" }));
}

/** @param {Deletion} deletion */
function describe({ items }) {
  const [first, ...others] = items;
  if (!first) return "this item";
  const name = `the ${KINDS[first.kind]?.toLowerCase()} ${first.name}`;
  if (first.kind === "tailnet") return `${name} and all its data`;
  return others.length
    ? `${name} and ${count(others.length, first.kind === "node" ? "other machine" : "machine")}`
    : name;
}

/** @param {Deletion[]} deletions */
const itemsOf = (deletions) =>
  deletions.flatMap(({ id, deletedAt, items }) => items.map(({ target }) => `${id} ${deletedAt} ${target}`));

/**
 * @param {string} name
 * @param {Deletion[]} shown
 * @param {Deletion} [deletion] Selects one deletion instead of all.
 */
async function purge(name, shown, deletion) {
  if (!(await confirm({ title: `Purge ${name}?`, text: "This cannot be undone.", action: "Purge" }))) return;
  const seen = new Set(itemsOf(shown));
  await update("/trash", ({ deletions }, headers) => {
    if (itemsOf(deletions.filter(({ id }) => !deletion || id === deletion.id)).some((item) => !seen.has(item)))
      throw new Error("Nothing was purged, because more items were deleted in the meantime. Check the list again.");
    return deletion
      ? request("POST", "/trash/purge", { targets: [deletion.id] }, headers)
      : request("DELETE", "/trash", undefined, headers);
  });
  resync();
}
