// The dialog that enables Funnel, and sets up the requirements that are missing.

import { get, request } from "../../core/api.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { splitList } from "../keys/shared.js";

/** @typedef {import("./types").Status} Status */

/**
 * @param {Status} status
 * @param {number} configured The number of machines that may become public.
 */
export async function setUp(status, configured) {
  const description = [
    "Each replica accepts connections from the internet for the machines that the access policy allows.",
    configured > 0 && ` Funnel is already configured on ${count(configured, "machine")}, which may become public now.`,
  ];
  /** @param {Record<string, string>} values */
  const send = (values) =>
    request("POST", "/funnel/enable", {
      domain: values.domain ?? "",
      nameServers: splitList(values.nameServers),
      allow: splitList(values.allow),
      addresses: splitList(values.addresses),
    });
  const [title, action] = status.enabled ? ["Finish setting up Funnel", "Save"] : ["Enable Funnel?", "Enable Funnel"];
  const result = /** @type {{ notes?: string[] } | undefined} */ (
    await form(title, await fields(status), action, send, { description })
  );
  const notes = result?.notes;
  if (!notes) return;
  await dialog("Remaining steps", (close) => [
    notes.map((note) => h("p", { class: "wrap" }, note)),
    h("div", { class: "actions" }, h("button", { type: "button", class: "main", onclick: () => close() }, "Done")),
  ]);
}

/**
 * @param {Status} status
 * @returns {Promise<import("../../ui/form.js").Fields>}
 */
async function fields({ checks }) {
  const lacks = (/** @type {string} */ name) => checks.some(({ kind, state }) => kind === name && state === "missing");
  const { settings } = await get("/settings");
  const current = (/** @type {string} */ name) =>
    [settings.find(({ key }) => key === name)?.value ?? []].flat().join(", ");
  const domain = current("dns.base_domain");
  const needsDns = lacks("domain") || lacks("certificates");
  return [
    needsDns && {
      name: "domain",
      label: "Public domain",
      value: lacks("domain") ? "" : domain,
      placeholder: "net.example.com",
      hint: `A subdomain of a domain that you own. The replicas become its name servers. If you change it, names in ${domain} stop resolving.`,
    },
    needsDns && {
      name: "nameServers",
      label: "Host names of the replicas",
      value: current("dns.authoritative.name_servers"),
      placeholder: "vpn.example.com",
      hint: "For the domain's NS records. The default is the host of the server URL.",
      when: (values) => Boolean(values.domain),
    },
    lacks("policy") && {
      name: "allow",
      label: "Machines that may publish",
      placeholder: "tag:web",
      hint: "Tags, groups or users, separated by commas. They get the funnel attribute in the access policy.",
    },
    {
      name: "addresses",
      label: "Public addresses",
      value: current("funnel.addresses"),
      placeholder: "1=203.0.113.10, 2=203.0.113.20",
      hint: "Only needed behind NAT or a load balancer: REPLICA=IP for one replica, or IP for all.",
    },
  ];
}
