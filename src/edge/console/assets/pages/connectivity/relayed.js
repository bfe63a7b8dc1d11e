// The overview's list of the machines with the most relayed traffic.

import { get } from "../../core/api.js";
import { href } from "../../core/url.js";
import { badge } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { count, size } from "../../ui/format.js";
import { card } from "../../ui/layout.js";
import { redraw } from "../cluster/follow.js";

/** @typedef {import("./types").NodeTraffic} NodeTraffic */

const LISTED = 5;
/** The list changes slowly, and loading it reads the history of every machine. */
const RELOAD_INTERVAL = 30000;

export function relayedMachines() {
  const element = h("div");
  let loadedAt = -Infinity;
  async function refresh() {
    if (performance.now() - loadedAt < RELOAD_INTERVAL) return;
    loadedAt = performance.now();
    // A request fails during an outage, which the page already reports.
    const relayed = await get(`/connectivity?limit=${LISTED}`).catch(() => null);
    redraw(element, relayed && relayed.total > 0 && list(relayed.nodes, relayed.total));
  }
  return { element, refresh };
}

/**
 * @param {NodeTraffic[]} nodes
 * @param {number} total
 */
function list(nodes, total) {
  const most = nodes[0]?.bytes.relay ?? 1;
  const rows = nodes.map(({ id, name, udp, nat, bytes, relayedShare }) => {
    const bar = h("span", { "data-kind": "relay" });
    bar.style.setProperty("width", `${(100 * bytes.relay) / most}%`);
    const share = typeof relayedShare === "number" && ` (${Math.round(100 * relayedShare)}% of its traffic)`;
    const reason = udp === false ? badge("UDP blocked", "warn") : nat === "hard" && badge("Hard NAT", "warn");
    return h(
      "li",
      {},
      h("span", {}, h("a", { href: href(`machines/${id}`) }, name), " ", reason),
      h("span", { class: "connectivity-bar" }, bar),
      h("span", {}, h("strong", {}, size(bytes.relay)), h("span", { class: "soft" }, share)),
    );
  });
  const heading = {
    id: "relayed",
    title: "Most relayed machines",
    description: `${count(total, "machine")} used a relay in the last 24 hours. Direct paths are faster.`,
    manual: "guides/troubleshooting#slow-connections",
  };
  return card(heading, h("ol", { class: "connectivity-relayed" }, rows));
}
