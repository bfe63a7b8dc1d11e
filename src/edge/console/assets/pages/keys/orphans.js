// The credentials whose creators have left, and the machines that they added.

import { get, request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm, reveal } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { date } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { identifier, reloadable } from "./shared.js";

/** @param {import("../../types").App} app */
export function orphans(app) {
  return reloadable(app, async (reload) => {
    const rows = (await get("/orphans")).orphans.map(({ id, name, reason, worksUntil, nodes }) => [
      cell(name, identifier(id)),
      reason,
      worksUntil ? h("span", {}, "Works until ", date(worksUntil)) : badge("Suspended", "warn"),
      app.canWrite && writeButton("Adopt", () => adopt(id, name, nodes).then(reload), { class: "small" }),
    ]);
    if (rows.length === 0) return h("div");
    return section(
      {
        title: "Credentials and machines to adopt",
        description:
          "Someone without a right to these credentials or machines may be able to use them. Adopt the ones that you need, and delete the others.",
        manual: "guides/accounts#adopt-a-leavers-credentials",
      },
      pagedTable(["Name", "Reason", "Status", "Actions"], rows, ""),
    );
  });
}

/**
 * @param {string} id
 * @param {string} name
 * @param {Record<string, string>} nodes
 */
async function adopt(id, name, nodes) {
  const effect = id.startsWith("federated-identity:")
    ? "Check that its rules admit only your own workloads."
    : /^(log-stream|backup-destination|mail-server):/.test(id)
      ? "Check that your organization controls this destination, and that those who have left cannot read it."
      : id.startsWith("node:")
        ? "Check that you recognize this machine. It gets its normal key expiry back."
        : "It gets a new secret, and the former one stops working.";
  const nodeIds = Object.keys(nodes);
  const machines = [
    h("p", {}, "These machines got access through it, and will keep it. First delete any that you don't recognize."),
    h("ul", {}, ...nodeIds.map((node) => h("li", {}, `${nodes[node]} (ID ${node})`))),
  ];
  const text = h("div", {}, h("p", {}, effect), ...(nodeIds.length > 0 ? machines : []));
  if (!(await confirm({ title: `Adopt ${name}?`, text, action: "Adopt" }))) return;
  const { secret } = await request("POST", "/orphans/adopt", nodeIds.length > 0 ? { id, nodeIds } : { id });
  if (secret) await reveal("The new secret", secret);
  else notify(`Adopted ${name}.`);
}
