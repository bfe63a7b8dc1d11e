// The clients that have to log in again after a restore.

import { get } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count, relativeTime } from "../../ui/format.js";
import { callout, help } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";

/** @param {import("../../types").ClusterStatus} status */
export function strandedNotice({ stranded }) {
  if (!stranded) return null;
  const text = h("p", {}, "Their logins are newer than the backup that this cluster was restored from.");
  return callout("warn", `${count(stranded, "machine")} must log in again`, text, button("Show machines", list));
}

async function list() {
  const { clients } = await get("/cluster/stranded");
  const rows = clients.map(({ hostname, os, address, since }) => [cell(hostname, os), address, relativeTime(since)]);
  await dialog("Machines that must log in", () => [
    help("Run tailscale up on each of them. They report their own names.", "guides/backups#after-a-restore"),
    pagedTable(["Machine", "Connects from", "First seen"], rows, "All machines have logged in", 8),
  ]);
}
