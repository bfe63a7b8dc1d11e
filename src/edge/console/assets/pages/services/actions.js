// The dialogs that create and change services.

import { request } from "../../core/api.js";
import { checkUnchanged, update } from "../../core/update.js";
import { href } from "../../core/url.js";
import { confirm } from "../../ui/dialog.js";
import { form } from "../../ui/form.js";
import { menu } from "../../ui/menu.js";
import { notify } from "../../ui/toast.js";
import { tagsField } from "../policy/pickers.js";
import { servingHosts } from "./labels.js";
import { consequences, notifyDeleted } from "../trash/undo.js";

/** @typedef {import("./types").Service} Service */
/** @typedef {import("../../ui/types").Field} Field */

/** @param {string} name */
export const pathOf = (name) => /** @type {const} */ (`/services/${encodeURIComponent(name)}`);

/**
 * @param {Service} service
 * @param {boolean} canWrite
 * @param {import("./types").Reload} reload
 */
export function serviceMenu(service, canWrite, reload) {
  /** @param {(service: Service) => Promise<void>} change */
  const write = (change) => ({ writes: true, action: () => change(service).then(reload) });
  return menu(`Actions for ${service.name}`, [
    canWrite && { label: "Edit", icon: "edit", ...write(editService) },
    canWrite && servingHosts(service) > 1 && { label: "Rebalance", icon: "refresh", ...write(rebalance) },
    { label: "View audit log", icon: "log", href: href("audit", { q: service.name }) },
    canWrite && "separator",
    canWrite && { label: "Delete", icon: "trash", danger: true, ...write(deleteService) },
  ]);
}

/** @param {string} suggestedName */
export async function createService(suggestedName) {
  const hint = "The first part of the service's DNS name, such as web.";
  const name = { name: "name", label: "Name", value: suggestedName, hint, required: true };
  const fields = await formFields();
  await form("Create a service", [name, ...fields], "Create", async (values) => {
    const service = await request("POST", "/services", { name: values.name, ...changes(fields, values) });
    notify(`Created ${service.name}.`);
    service.warnings?.forEach((warning) => notify(warning, true));
    location.hash = `#/services/${service.name}`;
  });
}

/** @param {Service} service */
export async function editService(service) {
  const fields = await formFields(service);
  await form(`Edit ${service.name}`, fields, "Save", async (values) => {
    const body = changes(fields, values);
    await update(pathOf(service.name), async (current, headers) => {
      for (const { name, label, value } of fields.filter((field) => field.name in body))
        checkUnchanged(`“${label}”`, value, fieldValues(current)[name], values[name]);
      await request("PATCH", pathOf(service.name), body, headers);
    });
    notify(`Saved ${service.name}.`);
  });
}

/** @param {Service} service */
async function rebalance({ name }) {
  const text = "Clients are spread over the healthy hosts again. Those that move lose their open connections.";
  if (!(await confirm({ title: `Rebalance ${name}?`, text, action: "Rebalance" }))) return;
  await request("POST", `${pathOf(name)}/rebalance`);
  notify(`Rebalanced ${name}.`);
}

/** @param {Service} service */
async function deleteService({ name }) {
  const text = ["Its clients lose access.", await consequences([name])];
  if (!(await confirm({ title: `Delete ${name}?`, text, action: "Delete" }))) return;
  await request("DELETE", pathOf(name));
  location.hash = "#/services";
  await notifyDeleted(`Deleted ${name}.`, [name]);
}

/**
 * @param {Service} [service]
 * @returns {Record<string, string | undefined>}
 */
const fieldValues = (service) => ({
  ports: service?.ports.join(", "),
  tags: service?.tags.join(","),
  displayName: service?.displayName,
  comment: service?.comment,
  ipv4: service?.addresses.find((address) => address.includes(".")),
});

/**
 * Returns the fields that both forms have.
 * @param {Service} [service]
 * @returns {Promise<Field[]>}
 */
async function formFields(service) {
  const { ports, tags, displayName, comment, ipv4 } = fieldValues(service);
  return [
    {
      name: "ports",
      label: "Ports",
      value: ports,
      placeholder: "Any",
      hint: "A host must serve all of these, such as 443, tcp:8000-8010 or udp:53.",
    },
    {
      ...(await tagsField()),
      value: tags,
      hint: "Tags select the service in grants and autoApprovers.",
      manual: "guides/services#grant-access",
    },
    { name: "displayName", label: "Display name", value: displayName, placeholder: "Optional" },
    { name: "comment", label: "Comment", value: comment, placeholder: "Optional" },
    { name: "ipv4", label: "IPv4 address", value: ipv4, required: Boolean(ipv4), placeholder: ipv4 ?? "Automatic" },
  ];
}

/**
 * Returns a request body with only the fields that were edited, so that concurrent changes to other fields are kept.
 * @param {Field[]} fields
 * @param {Record<string, string>} values
 */
function changes(fields, values) {
  /** @type {Record<string, string | string[]>} */
  const body = {};
  for (const { name, value: before = "" } of fields) {
    const value = values[name] ?? "";
    if (value !== before) body[name] = ["ports", "tags"].includes(name) ? value.split(/[\s,]+/).filter(Boolean) : value;
  }
  return body;
}
