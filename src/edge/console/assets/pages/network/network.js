// The "DNS and relays" page.

import { get, onChange } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { linkButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { breakable } from "../../ui/format.js";
import { callout, emptyState, pageHeader, section, tabs } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { settingLink } from "../cluster/status.js";
import { PolicyCopy } from "../policy/active.js";
import { settingsView } from "../settings/settings.js";
import { httpsCard } from "./https.js";
import { addresses } from "./addresses.js";
import { magicDns } from "./magicdns.js";
import { nameservers } from "./nameservers.js";
import { profiles } from "./profiles.js";
import { records } from "./records.js";

/** @typedef {import("../../types").NetworkSettings} NetworkSettings */

/** @type {import("../../types").Page} */
export default async function networkPage(app) {
  const isAdvanced = app.path[0] === "advanced";
  const description = "Manage how machines resolve names, get addresses and reach each other.";
  return h(
    "div",
    {},
    pageHeader({ title: "DNS and relays", description }),
    tabs("DNS and relays", [
      { label: "General", href: "#/network", current: !isAdvanced },
      { label: "Advanced", href: "#/network/advanced", current: isAdvanced },
    ]),
    isAdvanced ? (await settingsView(app, "network/advanced", app.path[1])).content : await general(app),
  );
}

/** @param {import("../../types").App} app */
async function general(app) {
  const container = h("div");
  const editor = { canWrite: app.canChangeNetwork, reload };
  const policy = new PolicyCopy();
  let latest = 0;
  let shown = "";
  async function reload() {
    const sequence = ++latest;
    const data = await Promise.all([
      get("/network"),
      get("/dns"),
      get("/settings"),
      get("/reservations"),
      get("/wireguard/warnings"),
      get("/dns/https"),
      policy.refresh(),
    ]);
    // Rendering again would move the keyboard focus.
    if (sequence !== latest || JSON.stringify(data) === shown) return;
    shown = JSON.stringify(data);
    const [network, dns, { settings }, { reservations }, { warnings }, https] = data;
    show(
      container,
      differences(network),
      warnings.map((warning) => callout("warn", "", warning)),
      magicDns(dns, settings, editor),
      httpsCard(https, { canWrite: app.canWrite, reload }),
      nameservers(dns, editor),
      profiles(policy.text, editor),
      records(dns, editor),
      addresses(network, reservations, editor),
      relays(network),
    );
  }
  await reload();
  app.onLeave(
    onChange(({ kinds }) => {
      if (kinds.includes("settings") || kinds.includes("policy")) reload().catch(() => {});
    }),
  );
  return container;
}

/** @param {NetworkSettings} network */
function differences(network) {
  return network.differences.map(({ replica, text }) =>
    callout(
      "warn",
      `The configuration file of replica ${replica} differs from the cluster`,
      "The cluster's value takes precedence. ",
      text,
    ),
  );
}

/** @param {NetworkSettings} network */
function relays(network) {
  const file = `Configuration file of replica ${network.answered_by}`;
  /** @param {NetworkSettings["relays"][number]} region */
  const source = ({ replica, from }) =>
    replica === null ? settingLink("derp.urls", from === "file" ? file : "Settings") : `Built into replica ${replica}`;
  const rows = network.relays.map((region) => [
    cell(region.name || region.code, `Region ${region.id}`),
    h(
      "div",
      { class: "mono" },
      region.relays.map((relay) => h("div", {}, breakable(relay))),
    ),
    isHosted() ? "Cluster" : source(region),
  ]);
  return section(
    {
      title: "Relays (DERP)",
      description: "Relays forward encrypted traffic between machines that cannot connect directly.",
      manual: "guides/running#external-relays",
      actions: !isHosted() && linkButton("Relay settings", "#/settings/derp.urls"),
    },
    pagedTable(
      ["Region", "Relays", "Source"],
      rows,
      emptyState({ title: "No relays", text: "Machines can only connect directly." }),
    ),
  );
}
