// The tailnet's address ranges and reservations.

import { request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { emptyState, section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { rowMenu } from "./rows.js";

/**
 * @param {import("../../types").NetworkSettings} network
 * @param {{ prefix: string, comment: string }[]} reservations
 * @param {import("./types").Editor} editor
 */
export function addresses({ settings }, reservations, editor) {
  const ranges = settings
    .filter(({ key }) => ["prefixes.v4", "prefixes.v6"].includes(key))
    .flatMap(({ values }) => values);
  const effect = "These addresses will become available to new machines.";
  const rows = reservations.map(({ prefix, comment }) => [
    h("span", { class: "mono" }, prefix),
    comment,
    rowMenu(editor, prefix, { effect, path: `/reservations?${new URLSearchParams({ prefix })}` }),
  ]);
  return section(
    {
      title: "Reserved addresses",
      description: `New machines get unreserved addresses from ${ranges.join(" and ")}.`,
      manual: "guides/machines#reserve-addresses",
      actions:
        editor.canWrite && writeButton("Reserve addresses", () => reserve().then(editor.reload), { icon: "plus" }),
    },
    pagedTable(
      ["Addresses", "Comment", ""],
      rows,
      emptyState({ title: "No reserved addresses", text: "Reserve addresses to assign them manually." }),
    ),
  );
}

function reserve() {
  const hint = "For example, 100.64.8.0/24. Reserved addresses can only be assigned manually.";
  const fields = [
    { name: "prefix", label: "Address or prefix", hint, required: true },
    { name: "comment", label: "Comment", placeholder: "Optional" },
  ];
  return form("Reserve addresses", fields, "Reserve", async (values) => {
    await request("POST", "/reservations", values);
    notify(`Reserved ${values.prefix}.`);
  });
}
