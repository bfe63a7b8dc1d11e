// Adds WireGuard peers from a wg-quick file or a VPN provider's server list.

import { request } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { callout } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { DNS, JAILED, MASQUERADE, REPLACE, isExit, ownerFields, savePeers, splitList } from "./peer.js";
import { publicParts } from "./redact.js";

/** @typedef {import("../../types").PeerFile} PeerFile */

/** The size limit of a file, as in the CLI. */
const MAX_FILE = 16 << 20;
const PREVIEW_ROWS = 5;

export async function addPeersFromFile() {
  const owner = await ownerFields();
  const when = (/** @type {Record<string, string>} */ { file = "" }) => file !== "" && !/\.conf$/i.test(file);
  const fields = [
    {
      name: "file",
      label: "File",
      type: "file",
      hint: "A wg-quick file, or a server list of Mullvad or gluetun. Private keys never leave your browser.",
      manual: "guides/routing#add-peers-from-a-file",
      required: true,
    },
    { name: "name", label: "Name", hint: "Defaults to the file's name. For a server list, this is a prefix." },
    {
      name: "countries",
      label: "Countries",
      hint: "Names or codes, such as Sweden, NO.",
      heading: "Select from a server list",
      when,
    },
    { name: "cities", label: "Cities", when },
    { name: "provider", label: "Provider", hint: "Required if the list has several providers.", when },
    { name: "port", label: "Port", hint: "Defaults to the provider's usual port.", when },
  ];
  const file = /** @type {PeerFile | undefined} */ (await form("Add peers from a file", fields, "Read the file", read));
  if (file && (await preview(file))) await completePeers(file, owner);
}

/** @param {Record<string, string>} values */
async function read({ name, countries, cities, provider, port }) {
  const chosen = /** @type {HTMLInputElement} */ (document.querySelector("#field-file")).files?.[0];
  if (!chosen) throw new Error("Choose a file.");
  if (chosen.size > MAX_FILE) throw new Error("The file is larger than 16 MiB. Use the list of a single provider.");
  return request("POST", "/wireguard/parse", {
    content: publicParts(await chosen.text()),
    fileName: chosen.name,
    name,
    countries: countries ? [countries] : [],
    cities: cities ? [cities] : [],
    provider,
    port,
  });
}

/** @param {PeerFile} file */
function preview({ peers, notes }) {
  const rows = peers.map((peer) => [
    peer.name,
    peer.endpoints.join(", "),
    peer.routes.join(", "),
    [peer.city, peer.country].filter(Boolean).join(", "),
  ]);
  /** @param {(result: boolean) => void} close */
  const content = (close) => [
    pagedTable(["Name", "Endpoint", "Routes", "Location"], rows, "", PREVIEW_ROWS),
    notes.map((note) => callout("info", "", note)),
    h(
      "div",
      { class: "actions" },
      button("Cancel", () => close(false)),
      button("Continue", () => close(true), { class: "main" }),
    ),
  ];
  return dialog(`The file has ${count(peers.length, "peer")}`, content, { wide: true });
}

/**
 * Asks for the settings that a file lacks, and adds its peers.
 * @param {PeerFile} file
 * @param {import("../../ui/types").Field[]} owner
 */
function completePeers({ peers }, owner) {
  const [first] = peers;
  const action = `Add ${count(peers.length, "peer")}`;
  // Browsers cannot resolve host names.
  const endpointFields = peers.flatMap(({ name, endpoints }, n) => {
    if (endpoints.every((endpoint) => /^(\[.*\]|[\d.]+):\d+$/.test(endpoint))) return [];
    const hint = "Replace the host name with its IP address.";
    return [{ name: `endpoint-${n}`, label: `Endpoint of ${name}`, hint, value: endpoints.join(", "), required: true }];
  });
  const fields = [
    ...owner,
    ...endpointFields,
    { ...MASQUERADE, value: first?.masqueradeAddresses.join(", ") },
    peers.some((peer) => isExit(peer.routes)) && {
      ...DNS,
      value: peers.find((peer) => peer.dns.length)?.dns.join(", "),
    },
    !first?.jailed && JAILED,
    REPLACE,
  ];
  return form(action, fields, action, (values) => {
    const edited = peers.map((peer, n) => ({
      ...peer,
      endpoints: values[`endpoint-${n}`] ? splitList(values[`endpoint-${n}`]) : peer.endpoints,
      dns: isExit(peer.routes) ? splitList(values.dns) : [],
    }));
    return savePeers(edited, values);
  });
}
