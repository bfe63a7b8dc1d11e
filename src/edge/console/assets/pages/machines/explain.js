// Explains which rules allow a connection to or from a machine.

import { request } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";

const PROTOCOLS = new Map([
  [1, "icmp"],
  [6, "tcp"],
  [17, "udp"],
  [132, "sctp"],
]);

/** @param {import("../../types").OpenPorts} range */
const protocolName = ({ protocol }) => (protocol === null ? undefined : (PROTOCOLS.get(protocol) ?? String(protocol)));

/** @param {import("../../types").OpenPorts} range */
export function portLabel(range) {
  const ports = range.last - range.first === 65535 ? "all ports" : [...new Set([range.first, range.last])].join("-");
  return `${protocolName(range) ?? ""} ${ports}`.trim();
}

/**
 * Renders open ports as buttons that show the responsible rules.
 * @param {string} source
 * @param {string} target
 * @param {import("../../types").OpenPorts[]} open
 */
export function portButtons(source, target, open) {
  if (!open.length) return h("span", { class: "soft" }, "no ports");
  const buttons = open.map((range) => {
    const [protocol, label, last] = [protocolName(range), portLabel(range), range.last];
    const showRules = async () => {
      const explanation = await explain({ source, destination: `${target}:${last}`, protocol });
      await dialog(`Can ${source} reach ${target}?`, (close) => [
        explanation,
        h("div", { class: "actions" }, button("Close", close)),
      ]);
    };
    return button(label, showRules, { class: "small", "aria-label": `${label} from ${source} to ${target}` });
  });
  return h("div", { class: "badges" }, buttons);
}

/** @param {{ source: string, destination: string, protocol?: string }} connection */
const explain = (connection) =>
  request("POST", "/policy/explain/access", connection).then(
    (result) => "access" in result && renderExplanation(result),
  );

/**
 * Renders the result of `policy explain`.
 * @param {{ access: import("../../types").AccessExplanation }} explanation
 */
export function renderExplanation({ access }) {
  const verdicts = {
    allowed: "Yes.",
    partly: `For ${access.allowed} of ${access.asked} pairs of machines.`,
    denied: "No.",
  };
  return [
    h("p", {}, h("strong", {}, verdicts[access.verdict])),
    ...access.rules.map(({ rule }) => h("p", {}, `Line ${rule.line} allows it: `, h("code", {}, rule.text))),
    ...access.nearMisses.map(({ rule, why: reason }) =>
      h("p", { class: "soft" }, `Line ${rule.line} does not apply: ${reason}`),
    ),
    ...access.notes.map((note) => h("p", { class: "soft" }, note)),
  ];
}
