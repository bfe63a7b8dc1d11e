// Describes the requests in the inbox.

import { badges, tagBadge } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { relativeTime } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { cell } from "../../ui/table.js";
import { osName, shortVersion } from "../machines/labels.js";

/** @typedef {import("./types").InboxItem} InboxItem */

/** @type {Record<import("./types").RequestKind, { label: string, plural: string, icon: import("../../ui/types").IconName }>} */
export const KINDS = {
  login: { label: "Login", plural: "Logins", icon: "user" },
  ssh: { label: "SSH session", plural: "SSH sessions", icon: "terminal" },
  device: { label: "Device", plural: "Devices", icon: "machine" },
  route: { label: "Subnet route", plural: "Subnet routes", icon: "route" },
  "exit-node": { label: "Exit node", plural: "Exit nodes", icon: "exit" },
  "service-host": { label: "Service host", plural: "Service hosts", icon: "service" },
};

/** @type {import("../../ui/types").Column<InboxItem>[]} */
export const COLUMNS = [
  { header: "Request", cell: requestCell },
  { header: "Machine", cell: machineCell },
  { header: "Owner", cell: ownerCell },
  {
    header: "Requested",
    class: "nowrap",
    cell: ({ createdAt, auth }) =>
      createdAt && cell(relativeTime(createdAt), auth && ["Expires ", relativeTime(auth.expiration)]),
  },
];

/** @param {InboxItem} item */
export const keyOf = (item) => item.auth?.authId ?? [item.kind, item.nodeId, item.route, item.service].join(" ");

/**
 * Returns a phrase that can follow "Approve".
 * @param {InboxItem} item
 */
export function subject({ kind, name, auth, route, service }) {
  return {
    login: `the login of ${name || "an unnamed machine"}`,
    ssh: `SSH from ${name} to ${auth?.destination} as ${auth?.localUser}`,
    device: `the machine ${name}`,
    route: `the route ${route} of ${name}`,
    "exit-node": `${name} as an exit node`,
    "service-host": `${name} as a host of ${service}`,
  }[kind];
}

/** @param {InboxItem} item */
function requestCell({ kind, auth, route, service, ports }) {
  const detail = {
    login: `From ${auth?.address}`,
    ssh: `To ${auth?.destination} as ${auth?.localUser}`,
    device: "Logged in, but has no access",
    route: h("span", { class: "mono" }, route),
    "exit-node": "Offers to route internet traffic",
    "service-host": [h("a", { href: `#/services/${service}` }, service), ports.length > 0 && ` on ${ports.join(", ")}`],
  }[kind];
  const symbol = h("span", { class: "inbox-icon" }, icon(KINDS[kind].icon));
  return h("div", { class: "inbox-request" }, symbol, cell(h("strong", {}, KINDS[kind].label), detail));
}

/** @param {InboxItem} item */
function machineCell({ kind, name, nodeId, os, auth }) {
  const target = kind === "login" ? `#/approve/${auth?.authId}` : `#/machines/${nodeId}`;
  const client = [os && osName(os), auth?.clientVersion && shortVersion(auth.clientVersion)];
  return cell(h("a", { href: target }, name || "Unnamed machine"), client.filter(Boolean).join(" · "));
}

/** @param {InboxItem} item */
function ownerCell({ kind, owner, tags, auth }) {
  if (!owner && !tags.length) return h("span", { class: "soft" }, "Not assigned yet");
  const note = kind === "login" && (auth?.tags.length ? "Requested tags" : "Logging in again");
  return cell(tags.length ? badges(tags.map((tag) => tagBadge(tag))) : owner, note);
}
