// Exports machines as CSV.

import { downloadCsv } from "../../ui/csv.js";
import { count } from "../../ui/format.js";
import { notify } from "../../ui/toast.js";
import { withProgress } from "./progress.js";
import { searchMachines } from "./requests.js";

/** The largest page that the API returns. */
const PAGE_SIZE = 1000;

/** @type {Record<string, (machine: import("./types").Machine) => import("../../ui/csv.js").Value>} */
const COLUMNS = {
  ID: (machine) => machine.id,
  Name: (machine) => machine.givenName,
  "Host name": (machine) => machine.name,
  "MagicDNS name": (machine) => machine.dnsName,
  User: (machine) => (machine.tags.length ? "" : machine.user?.name),
  Tags: (machine) => machine.tags.join(" "),
  IPv4: (machine) => machine.ipAddresses.find((address) => !address.includes(":")),
  IPv6: (machine) => machine.ipAddresses.find((address) => address.includes(":")),
  OS: (machine) => machine.os,
  "OS version": (machine) => machine.osVersion,
  "Client version": (machine) => machine.clientVersion,
  "Update available": (machine) => machine.updateAvailable,
  Online: (machine) => machine.online,
  "Last seen": (machine) => (machine.online ? "" : machine.lastSeen),
  Created: (machine) => machine.createdAt,
  "Key expiry": (machine) => machine.expiry,
  Expired: (machine) => machine.expired,
  Approved: (machine) => !machine.awaitsApproval,
  Ephemeral: (machine) => machine.ephemeral,
  SSH: (machine) => machine.ssh,
  "Advertised routes": (machine) => machine.availableRoutes.join(" "),
  "Approved routes": (machine) => machine.approvedRoutes.join(" "),
  "Locked out": (machine) => machine.lockedOut,
};

/**
 * Saves every machine that matches the filters. If the export fails or is stopped, no file is saved.
 * @param {Record<string, string>} filters
 */
export function exportMachines(filters) {
  return withProgress("Exporting machines", async (report, signal) => {
    const rows = [];
    // Paging by offset would skip or repeat machines if others join or leave in the meantime.
    for (let after = "", remaining = Infinity; remaining > 0;) {
      const { machines, total } = await searchMachines({ ...filters, sort: "id", limit: PAGE_SIZE, after });
      if (signal.aborted) return;
      rows.push(...machines.map((machine) => Object.values(COLUMNS).map((value) => value(machine))));
      after = machines.at(-1)?.id ?? "";
      remaining = total - machines.length;
      report(rows.length, rows.length + remaining);
    }
    downloadCsv(`machines-${new Date().toISOString().slice(0, 10)}.csv`, Object.keys(COLUMNS), rows);
    notify(`Exported ${count(rows.length, "machine")}.`);
  });
}
