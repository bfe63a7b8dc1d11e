// The status labels of services and their hosts.

import { badge, statusDot } from "../../ui/badges.js";

/** @typedef {import("./types").Service} Service */
/** @typedef {import("./types").Host} Host */

/** @type {Record<import("./types").HostState, [import("../../ui/types").Kind, string]>} */
const STATES = {
  serving: ["good", "Serving"],
  "needs-approval": ["warn", "Needs approval"],
  "not-advertised": ["warn", "Not advertised"],
  draining: ["warn", "Draining"],
  rejected: ["bad", "Rejected"],
  "no-access": ["bad", "No access"],
  "missing-ports": ["bad", "Missing ports"],
  offline: ["bad", "Offline"],
  unresponsive: ["bad", "Unresponsive"],
};

/** @param {Host} host */
export const hostStatus = (host) => statusDot(...STATES[host.state]);

/** @param {Service} service */
export const servingHosts = ({ hosts }) => hosts.filter((host) => host.state === "serving").length;

/** @param {Service} service */
export const ports = (service) => service.ports.filter((port) => port !== "do-not-validate").join(", ") || "Any";

/** @param {Service} service */
export function serviceStatus(service) {
  const [serving, total] = [servingHosts(service), service.hosts.length];
  return total ? badge(`${serving} of ${total} serving`, serving ? "good" : "bad") : badge("No hosts", "warn");
}

/**
 * Returns a badge for each reason that hosts are not serving.
 * @param {Service} service
 */
export function hostProblems({ hosts }) {
  return Object.entries(STATES).map(([state, [kind, label]]) => {
    const names = hosts.filter((host) => host.state === state).map((host) => host.name);
    return kind !== "good" && names.length > 0 && badge(`${label}: ${names.length}`, kind, { title: names.join(", ") });
  });
}
