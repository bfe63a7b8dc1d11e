// The cluster's backups, address, certificate and version.

import { badge } from "../../ui/badges.js";
import { relativeTime } from "../../ui/format.js";
import { definitions } from "../../ui/layout.js";
import { backupDetails } from "../cluster/backups.js";
import { clientAccess } from "../cluster/status.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */
/** @typedef {import("../../types").Children} Children */

/**
 * @param {import("../../types").App} app
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 */
export function details(app, status, refresh) {
  return definitions([
    ...clientAccess(status),
    ["Certificate", certificate(status)],
    ["Version", versions(status)],
    ...backupDetails(app, status, refresh),
  ]);
}

/**
 * @param {ClusterStatus} status
 * @returns {Children}
 */
function certificate({ has_tls: hasTls, certificate_end: end, certificate_overdue: isOverdue, server_url: url }) {
  if (end) return ["Expires ", relativeTime(end), " ", isOverdue && badge("Not renewed", "bad")];
  if (hasTls) return "In use. Its expiry date is unknown.";
  if (url.startsWith("https:")) return "Managed by a reverse proxy";
  return location.protocol === "https:" ? "Only for the console" : "None (plain HTTP)";
}

/** @param {ClusterStatus} status */
function versions({ members }) {
  const all = [...new Set(members.map((member) => member.version).filter(Boolean))].sort();
  return all.length > 1 ? [all.join(", "), " ", badge("Finish the upgrade", "warn")] : (all[0] ?? "unknown");
}
