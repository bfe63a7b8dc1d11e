// The policy's DNS profiles, which give groups, users, tags or machines their own name servers.

import { badge, badges } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { editForm, form } from "../../ui/form.js";
import { breakable } from "../../ui/format.js";
import { emptyState, section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { pagedTable } from "../../ui/table.js";
import { splitList } from "../keys/shared.js";
import { changeRow, entries, listIn, removeRow } from "../policy/entries.js";
import { insert } from "../policy/insert.js";
import { setMember } from "../policy/modify.js";
import { define, itemsOf, loadPickers } from "../policy/pickers.js";
import { savePolicy, saveRow, unlessCanceled } from "../policy/save.js";

/** @typedef {import("../policy/types").Row} Row */

const MANUAL = "guides/dns#name-servers-for-some-nodes";
const TARGETS = ["groups", "users", "tags", "nodes"];
const LOCAL_DNS = [
  { value: "", label: "As in the rest of the tailnet" },
  { value: "true", label: "Replace them" },
  { value: "false", label: "Keep them" },
];

/** @param {Row} row */
const targetsOf = (row) => TARGETS.flatMap((kind) => listIn(row, kind));

/** @param {Row} row */
const nameOf = (row) => listIn(row, "name")[0] || `dns[${row.position}]`;

/**
 * Returns the field of a profile that takes a name.
 * @param {string} name
 */
function kindOf(name) {
  if (/^(tag:|autogroup:tagged$)/.test(name)) return "tags";
  if (/^(group:|autogroup:|user:\*@|\*@)/.test(name)) return "groups";
  return name.includes("@") ? "users" : "nodes";
}

/**
 * @param {string} policy
 * @param {import("./types").Editor} editor
 */
export function profiles(policy, { canWrite, reload }) {
  const rows = entries(policy, "dns")
    .filter(({ isOn }) => isOn)
    .map((row) => {
      const remove = () => saveRow(`Remove ${nameOf(row)}?`, policy, row, removeRow).then(reload, unlessCanceled);
      return [
        nameOf(row),
        h("span", { class: "wrap" }, targetsOf(row).join(", ")),
        servers(row),
        canWrite &&
          menu(`Actions for ${nameOf(row)}`, [
            { label: "Edit", icon: "edit", writes: true, action: () => edit(policy, row).then(reload) },
            { label: "Remove", icon: "trash", danger: true, writes: true, action: remove },
          ]),
      ];
    });
  return section(
    {
      title: "Name servers for groups",
      description: "A profile in the access policy gives some groups, users, tags or machines their own resolvers.",
      manual: MANUAL,
      actions: canWrite && writeButton("Add a profile", () => edit(policy).then(reload), { icon: "plus" }),
    },
    pagedTable(
      ["Profile", "Applies to", "Name servers", ""],
      rows,
      emptyState({ title: "No profiles", text: "All machines use the same name servers." }),
    ),
  );
}

/** @param {Row} row */
function servers(row) {
  const addresses = listIn(row, "nameservers");
  const isInherited = !Object.keys(row.value ?? {}).some((key) => key.toLowerCase() === "nameservers");
  return badges(
    addresses.map((address) => h("span", { class: "mono wrap" }, breakable(address))),
    addresses.length === 0 && (isInherited ? "The tailnet's" : "The machine's own"),
    listIn(row, "split").map((domain) => badge(`Split DNS for ${domain}`, "info")),
  );
}

/**
 * @param {string} policy
 * @param {Row} [row]
 */
async function edit(policy, row) {
  const pickers = await loadPickers(policy, row);
  const current = (/** @type {string} */ name) => (row ? listIn(row, name) : []);
  const fields = [
    { name: "name", label: "Name", value: current("name")[0], placeholder: "Optional" },
    pickers.field("targets", "Applies to", "src", row ? targetsOf(row) : [], { required: true }),
    {
      name: "nameservers",
      label: "Name servers",
      value: current("nameservers").join(", "),
      required: !row,
      hint: "IP addresses or DNS-over-HTTPS URLs, separated by commas.",
      manual: MANUAL,
    },
    {
      name: "local",
      label: "The machines' own name servers",
      options: LOCAL_DNS,
      value: row ? (current("overrideLocalDNS")[0] ?? "") : "true",
    },
    { name: "exit", label: "Use with exit node", type: "switch", checked: current("useWithExitNode")[0] === "true" },
  ];
  return (row ? editForm : form)(
    row ? `Edit ${nameOf(row)}` : "Add a DNS profile",
    fields,
    "Review",
    async (values) => {
      const { names, definitions } = await pickers.resolve(itemsOf(values.targets));
      const groups = names.filter(pickers.isNewGroup).map((key) => ({ path: ["groups"], key, value: [] }));
      /** @type {[string, string | string[] | boolean][]} An empty value removes its field. */
      const wanted = [
        ["name", values.name ?? ""],
        ...TARGETS.map(
          (kind) => /** @type {[string, string[]]} */ ([kind, names.filter((name) => kindOf(name) === kind)]),
        ),
        ["nameservers", splitList(values.nameservers)],
        ["overrideLocalDNS", values.local ? values.local === "true" : ""],
        ["useWithExitNode", values.exit === "true" || ""],
      ];
      // An omitted list and an empty one differ in meaning, so only edited fields are written.
      const changes = wanted.filter(([name, value]) => String(value) !== String(current(name)));
      /** @type {(text: string, path: [string, number]) => string} */
      const setFields = (text, path) =>
        changes.reduce((rest, [name, value]) => {
          // The order of name servers matters, and an existing list would keep its own.
          return setMember(name === "nameservers" ? setMember(rest, path, name, []) : rest, path, name, value);
        }, text);
      const [title, needed] = ["Save this DNS profile?", [...groups, ...definitions]];
      const profile = { path: ["dns"], value: Object.fromEntries(changes) };
      if (row) await saveRow(title, policy, row, (text, at) => define(changeRow(text, at, setFields), needed));
      else await savePolicy(title, (text) => define(insert(text, [profile]).text, needed));
    },
  );
}
