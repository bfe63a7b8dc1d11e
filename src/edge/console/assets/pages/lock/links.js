// Links to the machines that the lock's status names.

import { h } from "../../ui/dom.js";
import { number } from "../../ui/format.js";

/** @param {import("./types").NamedNode} node */
export const machineLink = ({ id, name }) => h("a", { href: `#/machines/${id}` }, name);

/** @param {import("./types").NodeSample} sample */
export function machineLinks({ nodes, total }) {
  const links = nodes.map((node, n) => [n > 0 && ", ", machineLink(node)]);
  return h("span", { class: "wrap" }, links, total > nodes.length && ` and ${number(total - nodes.length)} more`);
}
