// Custom domains.

import { get, request } from "../../core/api.js";
import { checkUnchanged, update } from "../../core/update.js";
import { statusDot } from "../../ui/badges.js";
import { button, writeButton } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { confirm, dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { editForm, form } from "../../ui/form.js";
import { callout, section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, pagedTable } from "../../ui/table.js";
import { machineNamed } from "../machines/requests.js";

/** @typedef {import("../../../api").V1["FunnelDomain"]} Domain */

const UNVERIFIED = "Unverified: it did not respond in time, or has not run the domain's command.";

/**
 * @param {Domain[]} domains
 * @param {boolean} canWrite
 * @param {() => Promise<void>} reload
 */
export function customDomains(domains, canWrite, reload) {
  const rows = domains.map((it) => [
    cell(statusDot(isServed(it) ? "good" : "warn", it.domain), it.dnsProblem),
    it.hosts.map(({ name, problem, verified }, n) =>
      cell(statusDot(verified ? "good" : "warn", name, n > 0 && " (standby)"), !verified && (problem ?? UNVERIFIED)),
    ),
    menu(`Actions for ${it.domain}`, [
      { label: "Show the steps", icon: "terminal", action: () => showSteps(it) },
      canWrite && { label: "Edit", icon: "edit", writes: true, action: () => edit(it).then(reload) },
      canWrite && { label: "Delete", icon: "trash", danger: true, writes: true, action: () => remove(it).then(reload) },
    ]),
  ]);
  return section(
    {
      title: "Your own domains",
      manual: "guides/funnel#use-your-own-domain",
      actions: canWrite && writeButton("Add a domain", () => edit().then(reload), { icon: "plus" }),
    },
    pagedTable(["Domain", "Machines", ""], rows, "Publish a machine under a name such as app.example.org."),
  );
}

/** @param {Domain} domain */
const isServed = ({ dnsProblem, hosts }) => !dnsProblem && hosts.some(({ verified }) => verified);

/** @param {Domain} [domain] */
const hostNames = (domain) => domain?.hosts.map(({ name }) => name).join(",");

/** @param {Domain} [current] */
async function edit(current) {
  const { machines } = await get("/machines?limit=200");
  const fields = [
    !current && { name: "domain", label: "Domain", placeholder: "app.example.org", required: true },
    {
      name: "hosts",
      label: "Machines",
      type: "tags",
      required: true,
      allowNew: true,
      value: hostNames(current),
      options: machines.filter(({ funnelIngress }) => !funnelIngress).map(({ givenName }) => givenName),
      vocabulary: { noun: "machine", prefix: "", unknown: "" },
      hint: "The first serves the domain. The others take over if it fails.",
    },
  ];
  // Saving the same machines again confirms one that has another owner.
  const needsConfirmation = current?.hosts.some(({ problem }) => problem?.includes("another owner"));
  const saved = await (current && !needsConfirmation ? editForm : form)(
    current ? `Edit ${current.domain}` : "Add a domain",
    fields,
    "Save",
    async ({ domain = current?.domain ?? "", hosts = "" }) => {
      const nodeIds = await Promise.all(
        hosts.split(",").map(async (name) => {
          const machine = await machineNamed(name);
          if (!machine) throw new Error(`No machine is named "${name}". Choose one of the suggestions.`);
          return machine.id;
        }),
      );
      return update("/funnel/domains", ({ domains }, headers) => {
        const latest = domains.find((other) => other.domain === domain.toLowerCase().replace(/\.$/, ""));
        if (latest && !current) throw new Error(`${latest.domain} already exists. Edit it instead.`);
        checkUnchanged(domain, hostNames(current), hostNames(latest), hosts);
        return request("PUT", `/funnel/domains/${encodeURIComponent(domain)}`, { nodeIds }, headers);
      });
    },
  );
  if (saved) await showSteps(/** @type {Domain} */ (saved));
}

/** @param {Domain} domain */
const showSteps = ({ domain, dnsProblem, command }) =>
  dialog(`Serve ${domain}`, (close) => [
    dnsProblem && callout("warn", "", dnsProblem),
    h(
      "p",
      {},
      "Run this on each machine, with your service's port in place of 3000. It replaces the machine's serve configuration.",
    ),
    copyable(command),
    h("div", { class: "actions" }, button("Done", close, { class: "main" })),
  ]);

/** @param {Domain} domain */
async function remove({ domain }) {
  if (await confirm({ title: `Delete ${domain}?`, text: "Visitors can no longer reach it.", action: "Delete" }))
    await request("DELETE", `/funnel/domains/${domain}`);
}
