// Custom DNS records.

import { request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { breakable } from "../../ui/format.js";
import { emptyState, section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { sentence } from "../cluster/status.js";
import { rowMenu, sourceCell } from "./rows.js";

/**
 * @param {import("../../types").Dns} dns
 * @param {import("./types").Editor} editor
 */
export function records(dns, editor) {
  const rows = dns.records.map(({ name, type, value, source, warning, public: isPublic }) => {
    const path = /** @type {const} */ (`/dns/records?${new URLSearchParams({ name, type, value })}`);
    return [
      cell([breakable(name), " ", isPublic && badge("Public", "warn")]),
      badge(type),
      cell(h("span", { class: "mono wrap" }, breakable(value)), warning && sentence(warning)),
      sourceCell(source, "dns.extra_records"),
      rowMenu(editor, name, source === "cluster" && { effect: `The ${type} record ${value} will be removed.`, path }),
    ];
  });
  const add = () => addRecord(dns.baseDomain).then(editor.reload);
  return section(
    {
      title: "Records",
      description: "Add names for other addresses, or aliases for machines.",
      manual: "guides/dns#records",
      actions: editor.canWrite && writeButton("Add a record", add, { icon: "plus" }),
    },
    pagedTable(
      ["Name", "Type", "Value", "Source", ""],
      rows,
      emptyState({ title: "No custom records", text: "Machine names resolve without them." }),
    ),
  );
}

/** @param {string} zone */
function addRecord(zone) {
  const isOutside = (name = "") =>
    !zone || (name.includes(".") && !`.${name.toLowerCase().replace(/\.$/, "")}`.endsWith(`.${zone}`));
  /** @type {import("../../ui/types").Field[]} */
  const fields = [
    { name: "name", label: "Name", hint: zone && `"wiki" is short for wiki.${zone}.`, required: true },
    { name: "type", label: "Type", type: "segmented", options: ["A", "AAAA", "CNAME", "TXT"] },
    {
      name: "value",
      label: "Value",
      hint: "An IP address, host name or text. TXT records are always public.",
      required: true,
    },
    {
      name: "isPublic",
      label: "Public",
      type: "switch",
      hint: "The replicas' name servers also serve the record outside the tailnet.",
      when: ({ type }) => type !== "TXT",
    },
    {
      name: "anyDomain",
      label: "Override a name outside the tailnet",
      type: "checkbox",
      hint: "Machines get this record instead of the domain's own.",
      required: true,
      when: ({ name, isPublic }) => isPublic === "false" && isOutside(name),
    },
  ];
  return form("Add a record", fields, "Add record", async ({ isPublic, anyDomain, ...values }) => {
    const record = await request("POST", "/dns/records", {
      ...values,
      public: isPublic === "true",
      anyDomain: anyDomain === "true",
    });
    notify(`Added ${record.name}.`);
  });
}
