// A short list of machines, for other pages.

import { h } from "../../ui/dom.js";
import { table } from "../../ui/table.js";
import { lastSeen, ownerLinks } from "./labels.js";

/** @param {import("./types").Machine[]} machines */
export function machineTable(machines) {
  const rows = machines.map((machine) => [
    h("a", { href: `#/machines/${machine.id}` }, machine.givenName),
    ownerLinks(machine),
    h("span", { class: "mono" }, machine.ipAddresses[0]),
    lastSeen(machine),
  ]);
  return table(["Machine", "Owner", "Address", "Last seen"], rows, "No machines yet.");
}
