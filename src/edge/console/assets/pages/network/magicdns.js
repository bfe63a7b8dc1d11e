// The tailnet's DNS name and options.

import { request } from "../../core/api.js";
import { isHosted, isVisiting } from "../../core/tailnet.js";
import { statusDot } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { form } from "../../ui/form.js";
import { card, definitions } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { consequences } from "../trash/undo.js";
import { patch } from "../settings/save.js";

/** @typedef {Record<string, unknown>} Values The value of each setting, by key. */

const SWITCHES = [
  { name: "magic_dns", label: "MagicDNS", hint: "Machines reach each other by name." },
  {
    name: "override_local_dns",
    label: "Override DNS servers",
    hint: "Machines use the global name servers instead of their own.",
  },
];

/** @param {Values} values */
const searchDomains = (values) => [values["dns.search_domains"] ?? []].flat().join(", ");

/**
 * @param {import("../../types").Dns} dns
 * @param {import("../../types").Setting[]} settings
 * @param {import("./types").Editor} editor
 */
export function magicDns({ baseDomain: domain, nameservers }, settings, { canWrite, reload }) {
  const values = Object.fromEntries(settings.map(({ key, value }) => [key, value]));
  // A global name server that was added on this page overrides local DNS regardless of the setting.
  const isForced = nameservers.some((server) => server.source === "cluster" && !server.domain);
  // Only a cluster operator can change a hosted tailnet's domain.
  const canRename = !isHosted() || isVisiting();
  const state = (/** @type {string} */ key) => (values[key] ? statusDot("good", "On") : statusDot("", "Off"));
  return card(
    {
      title: "Tailnet DNS",
      description: domain ? `Each machine has a name such as laptop.${domain}.` : "Machines have no DNS names.",
      manual: "guides/dns",
      actions: canWrite && [
        canRename && writeButton("Rename tailnet", () => rename(domain).then(reload)),
        writeButton("Edit options", () => editOptions(values, isForced).then(reload)),
      ],
    },
    definitions([
      ["Tailnet DNS name", domain ? copyValue(domain) : "None"],
      ["MagicDNS", state("dns.magic_dns")],
      [
        "Override DNS servers",
        isForced ? statusDot("good", "On, because a global name server was added") : state("dns.override_local_dns"),
      ],
      ["Search domains", searchDomains(values) || "Only the tailnet DNS name"],
    ]),
  );
}

/** @param {string} domain */
async function rename(domain) {
  const hint = domain && `Names in ${domain} will stop resolving immediately.`;
  const field = {
    name: "domain",
    label: "New DNS name",
    hint,
    manual: "guides/dns#change-the-base-domain",
    required: true,
  };
  /** @param {Record<string, string>} values */
  const save = async (values) => {
    await request("PUT", "/dns/domain", values);
    notify(`Renamed the tailnet to ${values.domain}.`);
  };
  return form("Rename the tailnet", [field], "Rename all machines", save, {
    danger: true,
    description: await consequences(["domain"]),
  });
}

/**
 * @param {Values} current
 * @param {boolean} isOverrideForced
 */
function editOptions(current, isOverrideForced) {
  const applicable = SWITCHES.filter(({ name }) => !isOverrideForced || name !== "override_local_dns");
  const switches = applicable.map((field) => ({
    ...field,
    type: "switch",
    checked: Boolean(current[`dns.${field.name}`]),
  }));
  const search = {
    name: "domains",
    label: "Search domains",
    value: searchDomains(current),
    hint: "Machines try these domains for short names. Separate them with commas.",
  };
  return form("Edit DNS options", [...switches, search], "Save", async (entered) => {
    /** @type {Values} Only the edited settings, because a saved value overrides the configuration file. */
    const values = {};
    for (const { name, checked } of switches) if (entered[name] !== String(checked)) values[`dns.${name}`] = !checked;
    if (entered.domains !== search.value) values["dns.search_domains"] = entered.domains?.match(/[^\s,]+/g) ?? [];
    if (!Object.keys(values).length) return;
    const { warnings } = await patch(values, current);
    notify("Saved the DNS options.");
    for (const warning of warnings) notify(`Warning: ${warning}`, true);
  });
}
