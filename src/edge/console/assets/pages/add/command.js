// Builds the `tailscale up` command from the options on the page.

import { get } from "../../core/api.js";

/** @typedef {Record<string, string>} Values */

/**
 * Returns true unless the system is configured in an app, which has no flags.
 * @param {Values} values
 */
export const hasCommand = ({ system }) => system !== "iOS" && system !== "Android";

/** @param {Values} values */
const isLinux = ({ system }) => system === "Linux";

/** Returns the visitor's operating system. An iPad's browser identifies itself as a Mac's. */
function ownSystem() {
  const [agent, isTouch] = [navigator.userAgent, navigator.maxTouchPoints > 1];
  if (/iPhone|iPad/.test(agent)) return "iOS";
  if (agent.includes("Macintosh")) return isTouch ? "iOS" : "macOS";
  return ["Android", "Windows"].find((name) => agent.includes(name)) ?? "Linux";
}

/**
 * The options. Each switch is named after its flag.
 * @type {import("../../ui/types").Field[]}
 */
export const OPTIONS = [
  {
    name: "system",
    label: "Operating system",
    type: "segmented",
    options: ["Linux", "Windows", "macOS", "iOS", "Android"],
    value: ownSystem(),
  },
  {
    name: "advertise-exit-node",
    label: "Exit node",
    type: "switch",
    hint: "Offer to route other machines' internet traffic.",
    manual: "guides/routing#exit-nodes",
    when: hasCommand,
  },
  {
    name: "ssh",
    label: "Tailscale SSH",
    type: "switch",
    hint: "Accept the SSH connections that the policy allows.",
    manual: "reference/policy#syntax",
    when: isLinux,
  },
  // The other systems accept routes by default.
  {
    name: "accept-routes",
    label: "Use subnet routes",
    type: "switch",
    hint: "Reach the networks behind subnet routers.",
    manual: "guides/routing#subnet-routers",
    when: isLinux,
  },
  {
    name: "subnets",
    label: "Advertise subnet routes",
    hint: "Share local networks, such as 192.168.1.0/24.",
    manual: "guides/routing#subnet-routers",
    when: hasCommand,
  },
];

/** Returns the URL that clients log in to. */
export const loginServer = async () => (await get("/auth/server")).url;

/**
 * Returns the command. It is pasted into a shell, so a route that is not a prefix is an error.
 * @param {string} server
 * @param {Values} values
 * @param {string | undefined} key
 */
export function upCommand(server, values, key) {
  /** @type {string[]} */
  const routes = values.subnets?.match(/[^\s,]+/g) ?? [];
  const invalid = routes.find((route) => !isPrefix(route));
  if (invalid) throw new Error(`"${invalid}" is not a subnet route. Use a prefix such as 192.168.1.0/24.`);
  for (const route of routes) {
    const network = networkOf(route);
    if (network) throw new Error(`"${route}" is an address inside a subnet. To share the subnet, use ${network}.`);
  }
  const words = [
    isLinux(values) && "sudo",
    `tailscale up --login-server ${server}`,
    key && `--authkey ${key}`,
    routes.length > 0 && `--advertise-routes=${routes.join(",")}`,
    ...OPTIONS.map(({ name }) => values[name] === "true" && `--${name}`),
  ];
  return words.filter(Boolean).join(" ");
}

/** @param {string} text */
function isPrefix(text) {
  const [, address = "", length] = /^([\da-f.:]+)\/(0|[1-9]\d*)$/i.exec(text) ?? [];
  if (address.includes(":")) return Number(length) <= 128 && URL.canParse(`http://[${address}]`);
  return (
    Number(length) <= 32 &&
    /^\d+(\.\d+){3}$/.test(address) &&
    address.split(".").every((byte) => Number(byte) < 256 && !/^0\d/.test(byte))
  );
}

/**
 * Returns the network of a prefix that has host bits set, which the client refuses.
 * @param {string} prefix
 */
function networkOf(prefix) {
  const [address = "", length] = prefix.split("/");
  const isV6 = address.includes(":");
  const parts = isV6 ? groupsOf(address) : address.split(".").map(Number);
  const width = isV6 ? 16 : 8;
  const masked = parts.map((part, n) => {
    const hostBits = Math.min(width, Math.max(0, (n + 1) * width - Number(length)));
    return (part >> hostBits) << hostBits;
  });
  if (masked.join() === parts.join()) return undefined;
  return `${isV6 ? shortened(masked.map((part) => part.toString(16)).join(":")) : masked.join(".")}/${length}`;
}

/** @param {string} address An IPv6 address. */
const shortened = (address) => new URL(`http://[${address}]`).hostname.slice(1, -1);

/** @param {string} address An IPv6 address. */
function groupsOf(address) {
  const [head = [], tail = []] = shortened(address)
    .split("::")
    .map((half) => half.split(":").filter(Boolean));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return [...head, ...zeros, ...tail].map((group) => parseInt(group, 16));
}
