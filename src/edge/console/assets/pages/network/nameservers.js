// Global and split DNS name servers.

import { request } from "../../core/api.js";
import { badge, badges } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { breakable } from "../../ui/format.js";
import { emptyState, section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { sentence } from "../cluster/status.js";
import { rowMenu, sourceCell } from "./rows.js";

/** @type {import("../../ui/types").Field[]} */
const FIELDS = [
  {
    name: "address",
    label: "Name server",
    hint: "An IP address, or the URL of a public DNS-over-HTTPS provider.",
    required: true,
  },
  {
    name: "split",
    label: "Restrict to domain (split DNS)",
    type: "switch",
    hint: "Otherwise, it replaces the machines' own name servers for all domains.",
  },
  {
    name: "domain",
    label: "Domain",
    placeholder: "corp.example.com",
    required: true,
    when: ({ split }) => split === "true",
  },
  {
    name: "withExitNode",
    label: "Use with exit node",
    type: "switch",
    hint: "Machines keep using it while they use an exit node.",
    manual: "guides/dns#name-servers-and-split-dns",
  },
];

/**
 * @param {import("../../types").Dns} dns
 * @param {import("./types").Editor} editor
 */
export function nameservers(dns, editor) {
  const rows = dns.nameservers.map(({ domain, address, source, useWithExitNode, warning }) => {
    const effect = `Machines will no longer query it for ${domain || "any domain"}.`;
    const path = /** @type {const} */ (`/dns/nameservers?${new URLSearchParams({ domain, address })}`);
    return [
      cell(h("span", { class: "mono wrap" }, breakable(address)), warning && sentence(warning)),
      badges(
        domain ? [h("span", {}, breakable(domain)), badge("Split DNS", "info")] : "All domains",
        useWithExitNode && badge("Use with exit node"),
      ),
      sourceCell(source, domain ? "dns.nameservers.split" : "dns.nameservers.global"),
      rowMenu(editor, address, source === "cluster" && { effect, path }),
    ];
  });
  return section(
    {
      title: "Name servers",
      description: "Choose the resolvers that machines use, for all domains or for one.",
      manual: "guides/dns#name-servers-and-split-dns",
      actions: editor.canWrite && writeButton("Add a name server", () => add().then(editor.reload), { icon: "plus" }),
    },
    pagedTable(
      ["Name server", "Domain", "Source", ""],
      rows,
      emptyState({ title: "No name servers", text: "Machines use their own." }),
    ),
  );
}

function add() {
  return form("Add a name server", FIELDS, "Add name server", async ({ address, domain, withExitNode }) => {
    await request("POST", "/dns/nameservers", { address, domain, useWithExitNode: withExitNode === "true" });
    notify(`Added ${address}.`);
  });
}
