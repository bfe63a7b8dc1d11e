// Explains which rules allow a connection to or from a machine.

import { request } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { field } from "../../ui/form.js";
import { errorText } from "../../ui/format.js";
import { card } from "../../ui/layout.js";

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

/**
 * Creates the form that checks one connection.
 * @param {() => string} name Returns the machine's current name.
 */
export function accessForm(name) {
  const output = h("div", { role: "status" });
  const other = h("input", { id: "other", placeholder: "alice@, tag:server or a machine", required: true });
  const port = h("input", { id: "port", value: "443", inputmode: "numeric", required: true });
  const direction = h(
    "select",
    {},
    h("option", { value: "in" }, "Inbound from"),
    h("option", { value: "out" }, "Outbound to"),
  );
  /** @param {Event} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    const [source, target] = direction.value === "in" ? [other.value, name()] : [name(), other.value];
    const explanation = explain({ source, destination: `${target}:${port.value}` });
    show(output, await explanation.catch((error) => h("p", { class: "problem" }, errorText(error))));
  };
  const fields = [
    field({ label: "Direction" }, direction),
    field({ label: "User, tag or machine" }, other),
    field({ label: "Port" }, port),
  ];
  return card(
    { title: "Check a connection" },
    h("form", { class: "machine-check", onsubmit }, fields, h("button", {}, "Explain")),
    output,
  );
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
function renderExplanation({ access }) {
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
