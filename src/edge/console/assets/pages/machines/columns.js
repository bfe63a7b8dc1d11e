// The columns of the machine list.

import { copy, copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { menu } from "../../ui/menu.js";
import { cell } from "../../ui/table.js";
import { menuItems } from "./actions.js";
import { lastSeen, machineBadges, ownerLinks, shortVersion, system } from "./labels.js";

/** @typedef {import("./types").Machine} Machine */
/** @typedef {import("./types").Context} Context */

/**
 * The type of hardware that each operating system typically runs on.
 * @type {Map<string, import("../../ui/types").IconName>}
 */
const OS_ICONS = new Map([
  ["android", "phone"],
  ["freebsd", "server"],
  ["ios", "phone"],
  ["linux", "server"],
  ["macos", "machine"],
  ["openbsd", "server"],
  ["tvos", "tv"],
  ["windows", "monitor"],
]);

/**
 * @param {Context} context
 * @returns {import("../../ui/types").Column<Machine>[]}
 */
export function columns(context) {
  return [
    { header: "Machine", sort: "name", class: "machines-name", cell: nameCell },
    { header: "Owner", sort: "owner", class: "machines-owner", cell: ownerLinks },
    {
      header: "Address",
      sort: "address",
      class: "machines-address",
      cell: ({ ipAddresses: [address] }) => address && copyValue(address),
    },
    { header: "Version", sort: "version", class: "machines-version", cell: versionCell },
    { header: "Last seen", sort: "last-seen", class: "machines-seen", cell: lastSeen },
    {
      header: "",
      cell: (machine) => menu(`Actions for ${machine.givenName}`, menuItems(context, machine, copyItems(machine))),
    },
  ];
}

/** @param {Machine} machine */
function nameCell(machine) {
  const marks = machineBadges(machine);
  return [
    h("a", { href: `#/machines/${machine.id}` }, machine.givenName),
    marks.length > 0 && h("div", { class: "badges" }, marks),
  ];
}

/** @param {Machine} machine */
function versionCell(machine) {
  const version =
    shortVersion(machine.clientVersion) || h("span", { class: "soft" }, machine.wireguard ? "no client" : "unknown");
  const osIcon = machine.os !== "" && icon(OS_ICONS.get(machine.os.toLowerCase()) ?? "machine");
  return cell(version, h("span", { title: system(machine) }, osIcon, system(machine)));
}

/**
 * @param {Machine} machine
 * @returns {import("../../ui/types").MenuItem[]}
 */
function copyItems({ dnsName, ipAddresses }) {
  const values = { "MagicDNS name": dnsName, "IPv6 address": ipAddresses.find((address) => address.includes(":")) };
  return Object.entries(values).map(([name, value]) =>
    value ? { label: `Copy ${name}`, icon: "copy", action: () => copy(value) } : null,
  );
}
