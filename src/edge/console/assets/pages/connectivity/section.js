// The part of a machine's page that shows its network conditions, traffic and online history.

import { get } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { button } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { breakable, errorText, relativeTime } from "../../ui/format.js";
import { callout, card, definitions, section } from "../../ui/layout.js";
import { withCommands } from "../diagnose/report.js";
import { onlineHistory, trafficHistory } from "./history.js";

/** @typedef {import("./types").Connectivity} Connectivity */

const LISTED_RELAYS = 5;

const unknown = () => h("span", { class: "soft" }, "unknown");

/**
 * Creates the section. It loads separately, because the server asks the machine for its counters.
 * @param {string} id
 */
export function connectivitySection(id) {
  const content = h("div", {}, h("p", { class: "loading" }, "Loading…"));
  let isLoading = false;
  const load = async () => {
    if (isLoading) return;
    isLoading = true;
    try {
      show(content, render(await get(`/node/${id}/connectivity`)));
    } catch (error) {
      show(content, h("p", { class: "problem" }, errorText(error)));
    }
    isLoading = false;
  };
  const heading = {
    id: "connectivity",
    title: "Connectivity",
    description: "Direct paths are the fastest. Relays carry the traffic where none exists.",
    manual: "guides/troubleshooting#connectivity-and-traffic",
    actions: button("Refresh", load, { icon: "refresh" }),
  };
  return { element: section(heading, content), load };
}

/** @param {Connectivity} connectivity */
function render(connectivity) {
  const { advice, sampledAt, sampleProblem } = connectivity;
  const history = card(
    { title: "Last 24 hours" },
    trafficHistory(connectivity),
    onlineHistory(connectivity),
    h(
      "p",
      { class: "help" },
      "Relayed traffic is always counted. Other traffic is measured between visits to this page",
      sampledAt ? [", most recently ", relativeTime(sampledAt), "."] : ".",
      sampleProblem && ` The latest attempt failed: ${sampleProblem}.`,
    ),
  );
  return [
    advice && callout("warn", "", withCommands(advice)),
    h("div", { class: "connectivity-columns" }, conditions(connectivity), history),
  ];
}

/** @param {Connectivity} connectivity */
function conditions({ node, ipv6, isPeerRelay, relays }) {
  const nat = { easy: "easy or none", portMapped: "port mapped", hard: badge("hard", "warn"), unknown: unknown() };
  const latencies = relays
    .slice(0, LISTED_RELAYS)
    .map(({ region, name, latencyMs, isHome }) =>
      h(
        "div",
        { class: "connectivity-relay" },
        h("span", {}, breakable(name || `region ${region}`), isHome && h("span", { class: "soft" }, " (home)")),
        h("span", {}, `${latencyMs} ms`),
      ),
    );
  const entries = definitions([
    ["UDP", node.udp === null ? unknown() : node.udp ? "works" : badge("blocked", "bad")],
    ["NAT", nat[node.nat]],
    ["IPv6", ipv6 === null ? unknown() : ipv6 ? "yes" : "no"],
    isPeerRelay && ["Peer relay", "offered to other machines"],
    ["Relays", latencies.length ? latencies : unknown()],
  ]);
  return card({ title: "Network check", description: "As of the last change to the machine's network." }, entries);
}
