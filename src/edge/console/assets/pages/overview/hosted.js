// The Overview page of a hosted tailnet, which shows its quotas instead of the replicas.

import { get } from "../../core/api.js";
import { withTailnet } from "../../core/tailnet.js";
import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { number } from "../../ui/format.js";
import { callout, card, definitions, pageHeader } from "../../ui/layout.js";
import { loginServer } from "../add/command.js";
import { followStatus, redraw } from "../cluster/follow.js";
import { warningList } from "../cluster/status.js";
import { strandedNotice } from "../cluster/stranded.js";
import { unknownStatus } from "../cluster/unknown.js";
import { relayedMachines } from "../connectivity/relayed.js";
import { QUOTAS, machineUsage, storageUsage } from "../tailnets/quotas.js";
import { tailnetAlerts } from "./alerts.js";
import { hostedChecklist } from "./checklist.js";
import { recentEvents } from "./recent.js";
import { firstAccount, shortcuts } from "./shortcuts.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */

/** @type {import("../../types").Page} */
export async function hostedOverview(app) {
  const [actions, headline, quotas, facts] = [h("div", { class: "actions" }), h("div"), h("div"), h("div")];
  const [recent, alerts, relayed] = [recentEvents(), tailnetAlerts(), relayedMachines()];
  const side = h(
    "div",
    {},
    card(
      { title: "Quotas", description: "Cluster operators set these limits.", manual: "guides/tailnets#set-quotas" },
      quotas,
    ),
    card({ title: "Details" }, facts),
  );
  const columns = h("div", { class: "overview-columns" }, h("div", {}, recent.element), side);
  const body = h("div", {}, alerts.element, relayed.element, columns);
  const load = () => Promise.all([get("/dns"), loginServer()]);
  /** @type {() => Promise<void>} */
  const reload = () => refresh();
  const refresh = await followStatus(app, load, (data) => {
    body.hidden = actions.hidden = !data;
    if (!data) return redraw(headline, unknownStatus());
    const [status, [{ baseDomain }, loginUrl]] = data;
    redraw(actions, shortcuts(app, status));
    redraw(
      headline,
      quotaAlert(status),
      strandedNotice(status),
      warningList(status),
      hostedChecklist(app, status, reload),
    );
    redraw(quotas, usage(status));
    redraw(facts, details(status, baseDomain, loginUrl));
    void alerts.refresh();
    void relayed.refresh();
    void recent.refresh({ faults: [], events: [] });
  });
  return h("div", {}, pageHeader({ title: "Overview", actions }), headline, await firstAccount(app), body);
}

/** @param {ClusterStatus} status */
function quotaAlert({ nodes, tailnet }) {
  if (typeof tailnet?.quotas?.nodes !== "number" || nodes < tailnet.quotas.nodes) return null;
  const remedy = tailnet.isOperator
    ? h("a", { href: `/console/#/tailnets?q=${tailnet.id}` }, "raise the quota")
    : "ask a cluster operator to raise the quota";
  return callout("warn", "The machine quota is reached", "To add a machine, delete another one or ", remedy, ".");
}

/** @param {ClusterStatus} status */
function usage({ nodes, tailnet }) {
  const limits = tailnet?.quotas;
  if (!limits) return null;
  return definitions(
    QUOTAS.map(({ name, label, unit }) => {
      const limit = limits[name];
      if (limit === null) return false;
      if (name === "nodes") return [label, machineUsage(nodes, limit)];
      if (name === "storageMib") return [label, storageUsage(tailnet.storedBytes ?? 0, limit)];
      return [label, `Up to ${number(limit)} ${unit}`];
    }),
  );
}

/**
 * @param {ClusterStatus} status
 * @param {string} domain
 * @param {string} loginUrl
 */
function details({ tailnet, nodes, nodes_online: online, server_url: url }, domain, loginUrl) {
  return definitions([
    tailnet && ["Tailnet", copyValue(tailnet.name)],
    domain && ["DNS name", copyValue(domain)],
    ["Online", `${number(online)} of ${number(nodes)}`],
    ["Server URL", copyValue(loginUrl)],
    ["Console", copyValue(withTailnet(`${url.replace(/\/$/, "")}/console/`))],
  ]);
}
