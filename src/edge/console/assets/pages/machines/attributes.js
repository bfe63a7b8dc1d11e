// The posture attributes on a machine's page.

import { request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { editForm, form } from "../../ui/form.js";
import { relativeTime } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";

/** @typedef {import("../../types").Machine} Machine */
/** @typedef {import("../../types").PostureAttribute} PostureAttribute */

const PREFIX = "custom:";
const NEVER = "never";
const UNCHANGED = "unchanged";
/** The choices for an attribute's lifetime, in hours. */
const LIFETIMES = new Map([
  ["in 1 hour", 1],
  ["in 8 hours", 8],
  ["in 1 day", 24],
  ["in 7 days", 7 * 24],
  ["in 30 days", 30 * 24],
]);

/**
 * Renders the posture attributes of a machine.
 * @param {import("./types").Context} context
 * @param {Machine} node
 * @param {PostureAttribute[]} attributes
 */
export function postureAttributes({ app, refresh }, node, attributes) {
  const rows = attributes.map((attribute) => [
    attribute.name,
    h("code", {}, JSON.stringify(attribute.value)),
    relativeTime(attribute.expiry),
    [attribute.setByNode ? "machine" : "admin", attribute.ignored && [" ", badge("Ignored by the policy", "warn")]],
    attribute.comment,
    app.canWrite &&
      attribute.name.startsWith(PREFIX) &&
      menu(`Actions for ${attribute.name}`, [
        { label: "Edit", icon: "edit", writes: true, action: () => edit(node, attribute, refresh) },
        { label: "Remove", icon: "trash", writes: true, danger: true, action: () => remove(node, attribute, refresh) },
      ]),
  ]);
  return section(
    {
      title: "Posture attributes",
      description: "Access rules can require these values.",
      manual: "guides/policy#grant-temporary-access",
      actions: app.canWrite && writeButton("Add attribute", () => edit(node, null, refresh), { icon: "plus" }),
    },
    table(["Attribute", "Value", "Expires", "Set by", "Comment", ""], rows, "This machine has no posture attributes."),
  );
}

/**
 * @param {Machine} node
 * @param {string} name
 */
function path(node, name) {
  return /** @type {const} */ (`/node/${node.id}/attributes/${encodeURIComponent(name)}`);
}

/**
 * Shows the form for a new or an existing attribute.
 * @param {Machine} node
 * @param {PostureAttribute | null} old
 * @param {() => Promise<void>} refresh
 */
function edit(node, old, refresh) {
  const nameField = { name: "name", label: "Name", value: PREFIX, hint: "For example, custom:oncall.", required: true };
  return (old ? editForm : form)(
    old ? `Edit ${old.name} on ${node.givenName}` : `Add an attribute to ${node.givenName}`,
    [
      ...(old ? [] : [nameField]),
      { name: "type", label: "Type", options: ["boolean", "string", "number"], value: typeof (old?.value ?? true) },
      { name: "value", label: "Value", value: String(old?.value ?? true) },
      {
        name: "expires",
        label: "Expires",
        options: [...(old?.expiry ? [UNCHANGED] : []), NEVER, ...LIFETIMES.keys()],
        hint: "When the attribute expires, the machine loses any access that depends on it.",
      },
      {
        name: "comment",
        label: "Comment",
        placeholder: "Optional",
        value: old?.comment ?? "",
        hint: "Also added to the audit log.",
      },
    ],
    "Save",
    async ({ name = "", type = "", value = "", expires = NEVER, comment }) => {
      const hours = LIFETIMES.get(expires);
      const chosen = hours === undefined ? null : new Date(Date.now() + hours * 3_600_000).toISOString();
      const expiry = expires === UNCHANGED ? old?.expiry : chosen;
      await request("PUT", path(node, old?.name ?? name.trim()), { value: typed(type, value), expiry, comment });
      await refresh();
    },
  );
}

/**
 * Converts the text of a field to the chosen type.
 * @param {string} type
 * @param {string} text
 */
function typed(type, text) {
  if (type === "string") return text;
  if (type === "number") {
    if (!/^-?\d+$/.test(text.trim())) throw new Error("Enter an integer, or change the type to string.");
    return Number(text);
  }
  if (!["true", "false"].includes(text.trim())) throw new Error("Enter true or false, or change the type.");
  return text.trim() === "true";
}

/**
 * @param {Machine} node
 * @param {PostureAttribute} attribute
 * @param {() => Promise<void>} refresh
 */
async function remove(node, { name }, refresh) {
  const isConfirmed = await confirm({
    title: `Remove ${name} from ${node.givenName}?`,
    text: "Rules that test this attribute are evaluated again immediately.",
    action: `Remove ${name}`,
  });
  if (!isConfirmed) return;
  await request("DELETE", path(node, name));
  notify(`${name} was removed.`);
  await refresh();
}
