// Requests that single and bulk actions share.

import { get, request } from "../../core/api.js";
import { update } from "../../core/update.js";

/** @typedef {import("./types").Machine} Machine */

/**
 * @param {Record<string, string | number | boolean>} parameters
 * @returns {Promise<import("./types").MachineList>}
 */
export async function searchMachines(parameters) {
  const given = Object.entries(parameters).filter(([, value]) => value);
  /** @type {import("./types").MachineList} */
  const page = await get(`/machines?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}`);
  for (const machine of page.machines) {
    machine.multipleConnections = page.multipleConnections?.includes(machine.id) ?? false;
    machine.formerUrl = page.formerUrl?.includes(machine.id) ?? false;
  }
  return page;
}

/**
 * Approves or revokes some routes, and keeps the others.
 * @param {Machine} machine
 * @param {string[]} routes
 * @param {boolean} isApproved
 */
export async function setRouteApproval(machine, routes, isApproved) {
  const changed = new Set(routes);
  await update(`/node/${machine.id}`, ({ node }, headers) => {
    const others = node.approvedRoutes.filter((route) => !changed.has(route));
    const body = { routes: isApproved ? [...others, ...routes] : others };
    return request("POST", `/node/${machine.id}/approve_routes`, body, headers);
  });
}

/** @param {string} name */
export async function machineNamed(name) {
  const { machines } = await get(`/machines?search=${encodeURIComponent(name)}`);
  return machines.find(({ givenName }) => givenName === name.toLowerCase());
}

/** @param {string} name A machine's name or MagicDNS name. */
export async function machineAt(name) {
  const [label = "", ...domain] = name.toLowerCase().replace(/\.$/, "").split(".");
  const machine = await machineNamed(label);
  return !domain.length || machine?.dnsName.replace(/\.$/, "") === [label, ...domain].join(".") ? machine : undefined;
}
