// The machines that run a Funnel.

import { badge, badges, tagBadge } from "../../ui/badges.js";
import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { emptyState, section } from "../../ui/layout.js";
import { cell, table } from "../../ui/table.js";

/** @typedef {import("./types").FunnelNode} FunnelNode */

/** @type {Record<FunnelNode["state"], [string, import("../../ui/types").Kind]>} */
const STATES = { public: ["Public", "good"], offline: ["Offline", ""], blocked: ["Blocked", "warn"] };

/** @param {FunnelNode} node */
function status({ state, verified }) {
  if (state !== "public" || verified) return badge(...STATES[state]);
  return badge("Unverified", "warn", { title: "May be public, but this replica could not reach it in time" });
}

/**
 * @param {FunnelNode[]} nodes
 * @param {import("../../types").Children} pager
 */
export function publicMachines(nodes, pager) {
  const rows = nodes.map((node) => [
    cell(h("a", { href: `#/machines/${node.id}` }, node.name)),
    copyValue(node.dnsName),
    badges(node.owner.map((owner) => (owner.startsWith("tag:") ? tagBadge(owner) : owner))),
    h("span", { class: "nowrap" }, node.ports.join(", ") || "none"),
    cell(status(node), node.reason && h("span", { class: "funnel-reason" }, node.reason)),
  ]);
  const empty = emptyState({
    icon: "funnel",
    title: "Nothing is public yet",
    text: ["To publish port 3000 of a machine, run ", h("code", {}, "tailscale funnel 3000"), " on it."],
    manual: "guides/funnel#publish-a-service",
  });
  return section(
    { title: "Machines that run a Funnel", description: "Anyone on the internet can connect to a public machine." },
    table(["Machine", "Public name", "Owner", "Allowed ports", "Status"], rows, empty),
    pager,
  );
}
