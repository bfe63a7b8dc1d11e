// The forms that edit an existing rule, group or tag in the draft.

import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { cell, pagedTable } from "../../ui/table.js";
import { member, parse, syntaxTree, valueOf } from "./hujson.js";
import { splitList } from "./list-input.js";
import { removeEntry, setItems } from "./modify.js";

/** @typedef {import("./editor.js").PolicyEditor} PolicyEditor */
/** @typedef {{ name: string, path: import("./modify.js").Path, items: string[] }} List */
/** @typedef {{ kind: string, title: string, parent: string, position: number, lists: List[] }} Entry */

const KINDS = { grants: "Grant", acls: "ACL", ssh: "SSH rule", groups: "Group", tagOwners: "Tag" };
/** @type {Record<string, string>} */
const LABELS = {
  src: "Sources",
  dst: "Destinations",
  ip: "Ports",
  users: "Users",
  via: "Via",
  srcPosture: "Postures",
  groups: "Members",
  tagOwners: "Owners",
};

/**
 * @param {string} text
 * @returns {Entry[]}
 */
function entries(text) {
  const { root } = syntaxTree(text);
  return Object.entries(KINDS).flatMap(([parent, kind]) =>
    (member(root, parent)?.entries ?? []).map(({ key, value }, position) => {
      const content = valueOf(text, value) ?? {};
      const fields = key
        ? [{ name: parent, path: [parent, position], items: content }]
        : Object.entries(content).map(([name, items]) => ({ name, path: [parent, position, name], items }));
      const lists = fields.filter(({ items }) => Array.isArray(items));
      return { kind, parent, position, lists, title: key || lists.map(({ items }) => items.join(", ")).join(" → ") };
    }),
  );
}

/** @param {PolicyEditor} editor */
export async function editEntry(editor) {
  const text = editor.value;
  if (text.trim() && !parse(text)) throw new Error("The policy has a syntax error. Fix it in the editor first.");
  const chosen = await dialog("Edit a rule, group or tag", (close) => {
    const rows = entries(text).map((entry) => [
      cell(entry.title, entry.kind),
      button("Edit", () => close(entry), { class: "small", "aria-label": `Edit ${entry.title}` }),
    ]);
    return [
      pagedTable(["Entry", "Actions"], rows, "The policy has none yet.", 8),
      h(
        "div",
        { class: "actions" },
        button("Cancel", () => close()),
      ),
    ];
  });
  if (chosen) await edit(editor, text, /** @type {Entry} */ (chosen));
}

/**
 * @param {PolicyEditor} editor
 * @param {string} text
 * @param {Entry} entry
 */
function edit(editor, text, { title, parent, position, lists }) {
  const fields = [
    ...lists.map(({ name, items }) => ({ name, label: LABELS[name] ?? name, value: items.join(", ") })),
    { name: "remove", label: "Delete this entry", type: "switch" },
  ];
  return form(title, fields, "Update draft", (values) => {
    if (editor.value !== text) throw new Error("The policy has changed. Cancel, and open this entry again.");
    const changed = lists.filter(({ name, items }) => values[name] !== items.join(", "));
    // An ACL's destination can contain commas, as in tag:web:80,443.
    const split = (value = "") =>
      parent === "acls" ? value.split(/,(?![\d-]+(?:,|$))\s*/).filter(Boolean) : splitList(value);
    editor.value =
      values.remove === "true"
        ? removeEntry(text, [parent], position)
        : changed.reduce((rest, { name, path }) => setItems(rest, path, split(values[name])), text);
  });
}
