// The forms for groups, tags, hosts and tests. Each adds an entry if it gets no row.

import { form } from "../../ui/form.js";
import { changeRow, listIn } from "./entries.js";
import { definedNames } from "./hujson.js";
import { insert } from "./insert.js";
import { setMember } from "./modify.js";
import { define, itemsOf, loadPickers } from "./pickers.js";
import { savePolicy, saveRow } from "./save.js";

/** @typedef {(shown: string, row?: import("./types").Row) => Promise<unknown>} Editor */

const NAME = { name: "name", label: "Name", required: true };

/**
 * @param {string} shown
 * @param {import("./types").Row | undefined} row
 * @param {{ section: string, noun: string, prefix: string, field: import("../../ui/types").Field, read(text: string): Promise<string | string[]>, isNewGroup?(name: string): boolean }} kind
 */
function editNamed(shown, row, { section, noun, prefix, field, read, isNewGroup }) {
  return form(
    row ? `Edit ${row.key}` : `Create a ${noun}`,
    [!row && NAME, field],
    "Review",
    async ({ name = "", ...values }) => {
      const value = await read(values[field.name] ?? "");
      const groups = [value]
        .flat()
        .filter((item) => isNewGroup?.(item))
        .map((key) => ({ path: ["groups"], key, value: [] }));
      if (row)
        return saveRow(`Save ${row.key}?`, shown, row, (text) =>
          setMember(define(text, groups), [section], row.key, value),
        );
      const key = name.startsWith(prefix) ? name : prefix + name;
      return savePolicy(`Create ${key}?`, (text) => {
        if (definedNames(text, section).includes(key))
          throw new Error(`${key} already exists. Edit it, or choose another name.`);
        return insert(text, [...groups, { path: [section], key, value }]).text;
      });
    },
  );
}

/** @type {Editor} */
export async function editGroup(shown, row) {
  const { field, resolve } = await loadPickers(shown, row);
  return editNamed(shown, row, {
    section: "groups",
    noun: "group",
    prefix: "group:",
    field: field("members", "Members", "member", row?.value ?? []),
    read: async (text) => (await resolve(itemsOf(text), "person")).names,
  });
}

/** @type {Editor} */
export async function editTag(shown, row) {
  const { field, resolve, isNewGroup } = await loadPickers(shown, row);
  const owners = field("owners", "Owners", "owner", row ? (row.value ?? []) : ["autogroup:admin"], {
    hint: "They can give this tag to their machines.",
  });
  return editNamed(shown, row, {
    section: "tagOwners",
    noun: "tag",
    prefix: "tag:",
    field: owners,
    isNewGroup,
    read: async (text) => (await resolve(itemsOf(text))).names,
  });
}

/** @type {Editor} */
export function editHost(shown, row) {
  const field = {
    name: "address",
    label: "Address or subnet",
    value: row?.value,
    placeholder: "10.0.0.0/24",
    required: true,
  };
  return editNamed(shown, row, { section: "hosts", noun: "host", prefix: "", field, read: async (text) => text });
}

/** @type {Editor} */
export async function editTest(shown, row) {
  const { field, withPorts, resolve, resolveWithPorts } = await loadPickers(shown, row);
  const current = (/** @type {string} */ name) => (row ? listIn(row, name) : []);
  const fields = [
    field("src", "Who", "src", current("src"), { required: true }),
    field("accept", "Must reach", "dst", current("accept"), withPorts),
    field("deny", "Must not reach", "dst", current("deny"), withPorts),
  ];
  return form(row ? "Edit the test" : "Add a test", fields, "Review", async (values) => {
    const lists = await Promise.all([
      resolve(itemsOf(values.src)),
      resolveWithPorts(itemsOf(values.accept)),
      resolveWithPorts(itemsOf(values.deny)),
    ]);
    const [[src = ""], [, other]] = [lists[0].names, itemsOf(values.src)];
    if (other) throw new Error(`A test has one source. Add another test for ${other}.`);
    const value = { src, accept: lists[1].names, deny: lists[2].names };
    const definitions = lists.flatMap((list) => list.definitions);
    /** @type {(text: string, path: [string, number]) => string} */
    const setFields = (text, path) =>
      Object.entries(value).reduce((rest, [name, items]) => setMember(rest, path, name, items), text);
    const title = "Save this test?";
    if (row) await saveRow(title, shown, row, (text, at) => define(changeRow(text, at, setFields), definitions));
    else await savePolicy(title, (text) => define(insert(text, [{ path: ["tests"], value }]).text, definitions));
  });
}
