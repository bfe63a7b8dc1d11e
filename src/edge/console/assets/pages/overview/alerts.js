// Alerts about machines and services that are unreachable even though the cluster is healthy.

import { get } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { callout } from "../../ui/layout.js";
import { redraw } from "../cluster/follow.js";

/** Loading the lock's status scans all machines on the server. */
const RELOAD_INTERVAL = 10000;

export function tailnetAlerts() {
  const element = h("div");
  let loadedAt = -Infinity;
  async function refresh() {
    if (performance.now() - loadedAt < RELOAD_INTERVAL) return;
    loadedAt = performance.now();
    // A request fails during an outage, which the page already reports.
    const results = await Promise.allSettled([lockAlert(), orphanAlert(), !isHosted() && funnelAlert()]);
    redraw(element, ...results.map((result) => result.status === "fulfilled" && result.value));
  }
  return { element, refresh };
}

async function lockAlert() {
  const { enabled } = await get("/lock/enabled");
  if (!enabled) return false;
  const { lockedOut } = await get("/lock");
  const link = h("a", { href: "#/lock" }, "Review and sign");
  return lockedOut > 0 && callout("warn", `Tailnet lock is blocking ${count(lockedOut, "machine")}`, link);
}

async function orphanAlert() {
  const { orphans } = await get("/orphans");
  const link = h("a", { href: "#/keys" }, "Adopt or delete");
  const machines = orphans.filter(({ id }) => id.startsWith("node:")).length;
  const credentials = orphans.length - machines;
  const kinds = [credentials > 0 && count(credentials, "credential"), machines > 0 && count(machines, "machine")];
  return orphans.length > 0 && callout("warn", `An admin must review ${kinds.filter(Boolean).join(" and ")}`, link);
}

async function funnelAlert() {
  const { enabled, ingresses } = await get("/funnel");
  const unready = ingresses.filter((ingress) => ingress.state !== "ready").length;
  const link = h("a", { href: "#/funnel" }, "Show the Funnel status");
  return enabled && unready > 0 && callout("warn", `Funnel is not ready on ${count(unready, "replica")}`, link);
}
