// The cards that describe a machine and its connection.

import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { breakable, dateTime } from "../../ui/format.js";
import { callout, card, definitions } from "../../ui/layout.js";
import { signatureCallout } from "../lock/signing.js";
import { lastSeen, ownerLinks, shortVersion, system } from "./labels.js";

/** @typedef {import("./types").Machine} Machine */
/** @typedef {import("../../types").Connection} Connection */

/** @type {Record<string, string>} */
const METHODS = {
  REGISTER_METHOD_AUTH_KEY: "Auth key",
  REGISTER_METHOD_CLI: "Manual registration",
  REGISTER_METHOD_OIDC: "Identity provider",
};

/** @param {string} text */
const missing = (text) => h("span", { class: "soft" }, text);

/** @param {{ machine: Machine, connection: Connection }} data */
export function details({ machine, connection }) {
  const { warnings, messages } = connection;
  return [
    signatureCallout(machine),
    warnings?.map((warning) => callout("warn", "", `Warning: ${warning}`)),
    messages.length > 0 &&
      callout(
        "info",
        "Shown to this machine's user",
        messages.map((message) => h("p", {}, message)),
      ),
    h("div", { class: "columns" }, general(machine), network(machine, connection)),
  ];
}

/** @param {Machine} machine */
function general(machine) {
  const { clientVersion } = machine;
  const isClient = !machine.wireguard;
  const entries = definitions([
    [machine.tags.length ? "Tags" : "Owner", ownerLinks(machine)],
    ["ID", copyValue(machine.id, "Copy the ID")],
    ["Host name", breakable(machine.name)],
    isClient && ["OS", system(machine) || missing("unknown")],
    isClient && [
      "Client version",
      clientVersion ? h("span", { title: clientVersion }, shortVersion(clientVersion)) : missing("unknown"),
    ],
    ["Last seen", lastSeen(machine)],
    ["Created", dateTime(machine.createdAt)],
    machine.funnelIngress && ["Managed by", h("a", { href: "#/funnel" }, "Funnel")],
    !machine.funnelIngress && [
      "Joined with",
      machine.preAuthKey ? h("span", { class: "mono" }, machine.preAuthKey.key) : METHODS[machine.registerMethod],
    ],
    ["Key expiry", dateTime(machine.expiry)],
  ]);
  return card({ title: "Details" }, entries);
}

/**
 * @param {Machine} machine
 * @param {Connection} connection
 */
function network(machine, { replicas, relay, endpoints, dnsProfile }) {
  const isClient = !machine.wireguard;
  /** @type {(value: string, label: string) => HTMLElement} */
  const key = (value, label) => h("div", { class: "machine-key", title: value }, copyValue(value, label));
  const entries = definitions([
    ["MagicDNS name", machine.dnsName ? copyValue(machine.dnsName) : missing("no base domain is set")],
    ...machine.ipAddresses.map((address) => [address.includes(":") ? "IPv6" : "IPv4", copyValue(address)]),
    dnsProfile && ["DNS profile", dnsProfile],
    ["Node key", key(machine.nodeKey, "Copy the node key")],
    isClient && ["Machine key", key(machine.machineKey, "Copy the machine key")],
    machine.lockKey && ["Lock key", key(machine.lockKey, "Copy the lock key")],
    machine.signedBy && ["Signed by", key(machine.signedBy, "Copy the signing key")],
    isClient && ["Replica", replicas.join(", ") || missing("not connected")],
    isClient && ["Home relay", relay ? relay.name || `region ${relay.region}` : missing("none yet")],
    [
      "Endpoints",
      endpoints.length ? endpoints.map((endpoint) => h("div", { class: "mono" }, endpoint)) : missing("none yet"),
    ],
  ]);
  return card({ title: "Network" }, entries);
}
