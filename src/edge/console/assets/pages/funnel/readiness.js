// The tailnet's requirements, and the state of each replica's ingress.

import { badge } from "../../ui/badges.js";
import { copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { card, definitions, section } from "../../ui/layout.js";
import { requirementList } from "../../ui/requirements.js";

/** @typedef {import("./types").Check} Check */
/** @typedef {import("./types").Ingress} Ingress */
/** @typedef {import("../../ui/types").Kind} Kind */

/** @type {Record<Check["kind"], { title: string, manual: string }>} */
const CHECKS = {
  domain: { title: "Base domain", manual: "guides/dns#change-the-base-domain" },
  certificates: { title: "HTTPS certificates", manual: "guides/https" },
  dns: { title: "Public DNS", manual: "guides/funnel#public-dns" },
  addresses: { title: "Public addresses", manual: "guides/funnel#ports-and-addresses" },
  policy: { title: "Access policy", manual: "guides/funnel#allow-nodes-to-use-funnel" },
};

/** @type {Record<Check["state"], [string, Kind, import("../../ui/types").IconName]>} */
const RESULTS = {
  ok: ["Done", "good", "check"],
  missing: ["Missing", "warn", "warning"],
  unverified: ["Not verified", "", "info"],
};

/** @type {Record<Ingress["state"], [string, Kind]>} */
const STATES = {
  off: ["Off", ""],
  starting: ["Starting", "info"],
  ready: ["Ready", "good"],
  offline: ["Connecting", "warn"],
  unsigned: ["Needs signature", "warn"],
  failed: ["Failed", "bad"],
  down: ["Replica down", "bad"],
};

/** @param {Check[]} checks */
export function requirements(checks) {
  const items = checks.map(({ kind, state, message }) => ({ ...CHECKS[kind], message, result: RESULTS[state] }));
  return section(
    {
      title: "Requirements",
      description: "Each replica also needs tailscaled, a public address and open ports.",
      manual: "guides/funnel#before-you-begin",
    },
    requirementList(items),
  );
}

/** @param {Ingress[]} all */
export function ingresses(all) {
  const ready = all.filter(({ state }) => state === "ready").length;
  return section(
    {
      title: "Ingresses",
      description: `${ready} of ${all.length} ready. Each ingress forwards connections without decrypting them.`,
      manual: "guides/funnel#troubleshooting",
    },
    h("div", { class: "funnel-ingresses" }, all.map(ingressCard)),
  );
}

/** @param {Ingress} ingress */
function ingressCard({ replica, state, nodeId, nodeName, addresses, ports, problems, command }) {
  const none = () => h("span", { class: "soft" }, "none");
  const title = [icon("server"), h("h3", {}, `Replica ${replica}`), badge(...STATES[state])];
  const fixes = [problems.map((problem) => h("p", {}, problem)), command && copyable(command)];
  return card(
    { class: "funnel-ingress" },
    h("div", { class: "funnel-ingress-title" }, title),
    definitions([
      ["Address", addresses.length ? addresses.map((address) => h("div", { class: "mono" }, address)) : none()],
      ["Ports", ports.join(", ") || none()],
      ["Machine", nodeId ? h("a", { href: `#/machines/${nodeId}` }, nodeName) : none()],
    ]),
    problems.length > 0 && h("div", { class: "funnel-problems" }, fixes),
  );
}
