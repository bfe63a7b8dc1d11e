// The names, badges and status of a machine, which the list and the machine's page share.

import { href } from "../../core/url.js";
import { badge, badges, onlineBadge, statusDot, tagBadge } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { relativeTime } from "../../ui/format.js";

/** @typedef {import("./types").Machine} Machine */

export const EXIT_ROUTES = ["0.0.0.0/0", "::/0"];

const SYSTEMS = ["Linux", "Windows", "macOS", "iOS", "tvOS", "Android", "FreeBSD", "OpenBSD"];
const MAX_LISTED = 8;

/** @param {string} os */
export const osName = (os) => SYSTEMS.find((name) => name.toLowerCase() === os.toLowerCase()) ?? os;

/**
 * Removes the build suffix from a client version.
 * @param {string} version
 */
export const shortVersion = (version) => version.replace(/-.*/s, "");

/** @param {Machine} machine */
export function system({ os, osVersion }) {
  return /^[a-z]/i.test(osVersion) ? `${osName(os)} (${osVersion})` : `${osName(os)} ${osVersion}`.trim();
}

/**
 * Joins the first few names, and counts the rest.
 * @param {string[]} names
 */
export function few(names) {
  const shown = names.slice(0, MAX_LISTED).join(", ");
  return names.length > MAX_LISTED ? `${shown} and ${names.length - MAX_LISTED} more` : shown;
}

/**
 * Links to the other machines of the same user or tags.
 * @param {Machine} machine
 */
export function ownerLinks({ tags, user }) {
  if (tags.length) return badges(tags.map((tag) => h("a", { href: href("machines", { tag }) }, tagBadge(tag))));
  return user && h("a", { href: href("machines", { user: user.name, userId: user.id }) }, user.name);
}

/** @param {Machine} machine */
export function lastSeen(machine) {
  if (machine.wireguard) return h("span", { class: "soft" }, "not tracked");
  return machine.online ? onlineBadge() : statusDot("", relativeTime(machine.lastSeen));
}

/**
 * Returns a machine's badges, with those that need attention first.
 * @param {Machine} machine
 */
export function machineBadges(machine) {
  const isExit = (/** @type {string} */ route) => EXIT_ROUTES.includes(route);
  return [
    machine.expired && badge(machine.user?.disabled ? "User disabled" : "Expired", "bad"),
    machine.awaitsApproval && (machine.rejected ? badge("Rejected", "bad") : badge("Needs approval", "warn")),
    machine.lockedOut && badge("Locked out", "bad", { icon: "lock", title: "Not signed by a trusted key" }),
    machine.multipleConnections && badge("Cloned", "bad", { title: "Several running clients share its identity" }),
    machine.securityUpdate &&
      badge("Security update", "bad", { title: `Its SSH server is vulnerable. Update to ${machine.securityUpdate}` }),
    machine.formerUrl && badge("Old URL", "warn", { title: "Still connects through a former server URL" }),
    machine.expiring && badge(h("span", {}, "Expires ", relativeTime(machine.expiry)), "warn"),
    routeBadge(machine, "Exit node", isExit),
    routeBadge(machine, "Subnets", (route) => !isExit(route)),
    machine.funnel && badge("Funnel on", "info", { icon: "funnel", title: "May be public on the internet" }),
    machine.funnelIngress && badge("Ingress", "", { title: "A replica forwards Funnel traffic through this machine" }),
    machine.ssh && badge("SSH", "", { title: "Runs the Tailscale SSH server" }),
    machine.ephemeral && badge("Ephemeral", "", { title: "Deleted automatically after it goes offline" }),
    machine.wireguard && badge("WireGuard"),
    machine.updating
      ? badge("Updating client", "info")
      : machine.updateAvailable && badge("Update available", "", { icon: "arrow-up" }),
  ].filter(Boolean);
}

/**
 * @param {Machine} machine
 * @param {string} label
 * @param {(route: string) => boolean} belongs
 */
function routeBadge(machine, label, belongs) {
  const pending = machine.pendingRoutes.filter(belongs);
  if (pending.length) return badge(`${label} pending`, "warn", { title: `Needs approval: ${few(pending)}` });
  const advertised = new Set(machine.availableRoutes.filter(belongs));
  const approved = machine.approvedRoutes.filter((route) => advertised.has(route));
  if (approved.length) return badge(label, "info", { title: few(approved) });
  return advertised.size > 0 && badge(`${label} rejected`);
}
