// Turns certificates for machines and services on and off.

import { request } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { statusDot } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { confirm } from "../../ui/dialog.js";
import { form } from "../../ui/form.js";
import { callout, card, definitions } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { sentence } from "../cluster/status.js";

/** @typedef {import("../../../api").V1["HttpsStatus"]} Status */

const REPLICAS = { name: "replicas", title: "None: delegate the domain to this server (port 53)" };

/**
 * @param {Status} status
 * @param {{ canWrite: boolean, reload(): Promise<void> }} editor
 */
export function httpsCard(status, { canWrite, reload }) {
  const { enabled, domain, method, notes, providers } = status;
  const actions = [
    enabled && writeButton("Check now", () => enable({}).then(reload)),
    writeButton(enabled ? "Change provider" : "Turn on HTTPS", () => setUp(status).then(reload)),
    enabled && writeButton("Turn off", () => disable().then(reload)),
  ];
  return card(
    {
      title: "HTTPS certificates",
      description: "Machines and services get publicly trusted certificates for their names.",
      manual: "guides/https",
      actions: canWrite && actions,
    },
    notes.map((note) => callout("warn", "", sentence(note))),
    enabled &&
      definitions([
        ["Status", notes.length ? statusDot("warn", "On, but needs attention") : statusDot("good", "On")],
        ["DNS provider", [...providers, REPLICAS].find(({ name }) => name === method)?.title ?? method],
        ["On a machine", copyValue(`tailscale cert MACHINE.${domain}`)],
      ]),
  );
}

/** @param {Partial<import("../../../api").V1["EnableHttpsRequestBody"]>} setup */
async function enable(setup) {
  const { notes } = await request("POST", "/dns/https/enable", setup);
  notify(
    notes.length
      ? `HTTPS is on, but not ready. ${notes.map(sentence).join(" ")}`
      : "HTTPS is on, and passed its check.",
    notes.length > 0,
  );
}

async function disable() {
  const text = "Existing certificates work until they expire, and are not renewed.";
  if (await confirm({ title: "Turn off HTTPS?", text, action: "Turn off" }))
    await request("POST", "/dns/https/disable", {});
}

/** @param {string} key */
const labelOf = (key) => key.replaceAll("_", " ").replace(/\b(api|url|id)\b|^./g, (word) => word.toUpperCase());

/** @param {Status} status */
function setUp({ domain: current, method: used, providers }) {
  const methods = [...providers, ...(isHosted() ? [] : [REPLICAS])].map(({ name, title }) => ({
    value: name,
    label: title,
  }));
  const uses = (/** @type {string} */ name) => (/** @type {Record<string, string>} */ values) => values.method === name;
  const fields = [
    {
      name: "domain",
      label: "Domain",
      value: current,
      required: true,
      hint: "A subdomain that you own, such as net.example.com. Changing it changes every machine's DNS name.",
    },
    { name: "method", label: "DNS provider", options: methods, value: used, manual: "guides/https#dns-providers" },
    ...providers.flatMap(({ name, fields: plain, secrets }) =>
      [...plain, ...secrets].map((key) => ({
        name: `${name}-${key}`,
        label: labelOf(key),
        type: secrets.includes(key) ? "password" : "text",
        required: true,
        when: uses(name),
      })),
    ),
    { name: "zone", label: "Zone", placeholder: "example.com", when: uses("rfc2136") },
  ];
  const description =
    "A test record is added and removed first. The names of machines that get a certificate become public.";
  return form(
    "Turn on HTTPS",
    fields,
    "Check and turn on",
    ({ domain, method = "", zone, ...rest }) => {
      const credentials = Object.fromEntries(
        Object.entries(rest).map(([name, value]) => [name.slice(method.length + 1), value]),
      );
      return enable({ domain: domain === current ? "" : domain, method, zone, credentials });
    },
    { description },
  );
}
