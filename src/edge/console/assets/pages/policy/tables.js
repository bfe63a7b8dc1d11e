// The policy as tables.

import { get } from "../../core/api.js";
import { href, query, setQuery } from "../../core/url.js";
import { badge, badges } from "../../ui/badges.js";
import { markAsWrite, writeButton } from "../../ui/buttons.js";
import { searchBox, switchControl } from "../../ui/controls.js";
import { h, show } from "../../ui/dom.js";
import { count, errorText } from "../../ui/format.js";
import { callout, toolbar } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, keepFocus, pager, table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { followPolicy } from "./active.js";
import { entries, listIn, removeRow, setEnabled } from "./entries.js";
import { editGroup, editHost, editTag, editTest } from "./entry-form.js";
import { kindOf } from "./names.js";
import { addRule, editRule, isOpen } from "./rule-form.js";
import { isUnrestricted, readRule } from "./rules.js";
import { editablePolicy, saveRow, unlessCanceled } from "./save.js";
import { lineHref } from "./shown.js";
import { lineNumber } from "./text.js";

/** @typedef {import("./types").Row} Row */
/** @typedef {import("../../types").Children} Children */
/**
 * @typedef {object} Table
 * @property {string} noun
 * @property {string} add The label of the button that adds an entry.
 * @property {string[]} headers
 * @property {(policy: string) => Row[] | Promise<Row[]>} rows
 * @property {(row: Row) => Children[]} cells
 * @property {import("./entry-form.js").Editor} edit
 * @property {(policy: string) => string} empty
 * @property {boolean} [hasSwitch]
 */

const PAGE_SIZE = 50;
const MAX_NAMES = 6;

/** @param {string} name */
export const groupLink = (name) => h("a", { href: href(`groups/${encodeURIComponent(name)}`) }, name);

/** @param {string[]} names */
export function nameList(names) {
  const one = (/** @type {string} */ name) =>
    badge(name.startsWith("group:") ? groupLink(name) : name === "*" ? "Everything" : name, "", {
      icon: kindOf(name).icon,
      title: kindOf(name).detail,
    });
  return badges(names.slice(0, MAX_NAMES).map(one), names.length > MAX_NAMES && `and ${names.length - MAX_NAMES} more`);
}

/** @param {string} policy */
export const ruleRows = (policy) => ["grants", "acls", "ssh"].flatMap((section) => entries(policy, section));

/** @param {Row} row */
export const partsOf = (row) => readRule(row.section, (name) => listIn(row, name));

/** @param {Row} row */
export const describeRule = (row) =>
  partsOf(row)
    .map(({ sources, destinations, access }) => `${sources.join(", ")} → ${destinations.join(", ")} (${access})`)
    .join("; ");

/** @type {Table} */
export const RULES = {
  noun: "rule",
  add: "Add a rule",
  headers: ["Who", "Can reach", "Ports", "Name"],
  hasSwitch: true,
  rows: ruleRows,
  cells(row) {
    const parts = partsOf(row);
    const conditions = [
      ...listIn(row, "action").filter((action) => action === "check"),
      ...listIn(row, "srcPosture"),
      ...listIn(row, "via").map((tag) => `via ${tag}`),
    ];
    return [
      nameList(parts[0]?.sources ?? []),
      parts.map(({ destinations }) => h("div", {}, nameList(destinations))),
      cell(
        parts.map(({ access }) => h("div", {}, access)),
        conditions.join(", "),
      ),
      row.name,
    ];
  },
  edit: (shown, row) => (row ? editRule(shown, row) : addRule()),
  empty: (policy) => `There are no rules, and all traffic is ${isUnrestricted(policy) ? "allowed" : "denied"}.`,
};

/** @type {Table} */
export const GROUPS = {
  noun: "group",
  add: "Create a group",
  headers: ["Group", "Members"],
  async rows(policy) {
    const outside = {
      section: "",
      index: 0,
      position: 0,
      from: 0,
      to: 0,
      nameFrom: 0,
      isOn: true,
      name: "From an identity provider",
    };
    const others = (await get("/groups")).groups.filter(({ inPolicy }) => !inPolicy);
    return [
      ...entries(policy, "groups"),
      ...others.map(({ name, members }) => ({
        ...outside,
        key: name,
        value: Object.values(members).map((user) => (user.includes("@") ? user : `${user}@`)),
      })),
    ];
  },
  cells: ({ key, name, value }) => [cell(groupLink(key), name), nameList(value ?? [])],
  edit: editGroup,
  empty: () => "Create a group to give several people the same access.",
};

/** @type {Table} */
export const TAGS = {
  noun: "tag",
  add: "Create a tag",
  headers: ["Tag", "Owners"],
  rows: (policy) => entries(policy, "tagOwners"),
  cells: ({ key, name, value }) => [
    cell(h("a", { href: href("machines", { q: key }) }, key), name),
    nameList(value ?? []),
  ],
  edit: editTag,
  empty: () => "Create a tag for machines that belong to a role instead of a person, such as servers.",
};

/** @type {Table} */
export const HOSTS = {
  noun: "host",
  add: "Create a host",
  headers: ["Host", "Address"],
  rows: (policy) => entries(policy, "hosts"),
  cells: ({ key, name, value }) => [cell(key, name), h("span", { class: "mono" }, value)],
  edit: editHost,
  empty: () => "Create a host to use a name for an address or a subnet in rules.",
};

/** @type {Table} */
export const TESTS = {
  noun: "test",
  add: "Add a test",
  headers: ["Who", "Must reach", "Must not reach"],
  rows: (policy) => entries(policy, "tests"),
  cells: (row) => [
    cell(nameList(listIn(row, "src")), row.name),
    listIn(row, "accept").join(", "),
    listIn(row, "deny").join(", "),
  ],
  edit: editTest,
  empty: () => "Add a test to verify your access rules. Changes that break a test are rejected.",
};

/**
 * @param {import("../../types").App} app
 * @param {Table} kind
 */
export async function tableTab(app, kind) {
  const [list, total] = [h("div", { class: "policy-table" }), h("span", { class: "soft push", role: "status" })];
  const note = callout("info", "", "Everyone can reach everything. You can change that when you add a rule.");
  let [policy, rows, offset] = ["", /** @type {Row[]} */ ([]), 0];
  const render = (wanted = offset) => {
    const words = query().get("q")?.toLowerCase().match(/\S+/g) ?? [];
    const matches = rows.filter(({ key, name, value }) =>
      words.every((word) => JSON.stringify([key, name, value]).toLowerCase().includes(word)),
    );
    offset = wanted < matches.length ? wanted : 0;
    const cells = matches.slice(offset, offset + PAGE_SIZE).map((row) => {
      const title = row.key || row.name || (kind.hasSwitch ? describeRule(row) : `${kind.noun} ${row.index + 1}`);
      const entry = { policy, row, title, canWrite: app.canChangeNetwork };
      return [...kind.cells(row), ...(kind.hasSwitch ? [onOff(entry)] : []), row.section && rowMenu(entry, kind)];
    });
    const empty = rows.length ? `No ${kind.noun} matches the search.` : kind.empty(policy);
    note.hidden = !kind.hasSwitch || !isOpen(policy);
    show(total, count(matches.length, kind.noun));
    keepFocus(list, () =>
      show(
        list,
        table([...kind.headers, ...(kind.hasSwitch ? ["On"] : []), ""], cells, empty),
        pager({ offset, limit: PAGE_SIZE, total: matches.length, onPage: render }),
      ),
    );
  };
  const load = async () => {
    const text = await editablePolicy();
    [policy, rows] = [text, await kind.rows(text)];
    render();
  };
  await load();
  followPolicy(app, load);
  const onSearch = (/** @type {string} */ q) => {
    setQuery({ q });
    render(0);
  };
  return {
    content: [
      note,
      toolbar(searchBox({ label: `Search ${kind.noun}s`, value: query().get("q") ?? "", onSearch }), total),
      list,
    ],
    actions: app.canChangeNetwork && writeButton(kind.add, () => kind.edit(policy), { class: "main", icon: "plus" }),
  };
}

/** @typedef {{ policy: string, row: Row, title: string, canWrite: boolean }} Shown */

/** @param {Shown} entry */
function onOff({ policy, row, title, canWrite }) {
  const onclick = (/** @type {Event} */ event) => {
    // The switch moves once the change is saved.
    event.preventDefault();
    saveRow(`Turn this rule ${row.isOn ? "off" : "on"}?`, policy, row, (text, at) => setEnabled(text, at, !row.isOn))
      .catch(unlessCanceled)
      .catch((error) => notify(errorText(error), true));
  };
  const control = switchControl({ "aria-label": title, checked: row.isOn, disabled: !canWrite, onclick });
  return canWrite ? markAsWrite(control) : control;
}

/**
 * @param {Shown} entry
 * @param {Table} kind
 */
function rowMenu({ policy, row, title, canWrite }, { noun, edit }) {
  const remove = () => saveRow(`Delete ${row.key || `this ${noun}`}?`, policy, row, removeRow).catch(unlessCanceled);
  return menu(`Actions for ${title}`, [
    canWrite && { label: "Edit", icon: "edit", writes: true, action: () => edit(policy, row) },
    {
      label: "Show in the text editor",
      icon: "code",
      action: () => location.assign(lineHref(lineNumber(policy, row.from))),
    },
    canWrite && { label: "Delete", icon: "trash", danger: true, writes: true, action: remove },
  ]);
}
