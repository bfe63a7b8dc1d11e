// The parts of a machine's page that send requests to its Tailscale client.

import { get, request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { button } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { errorText, relativeTime } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { table } from "../../ui/table.js";

/** @typedef {import("./types").Machine} Machine */

/** @type {Record<string, "bad" | "warn" | "">} */
const BADGES = { high: "bad", medium: "warn", low: "" };

/**
 * Creates the section with a machine's health warnings. It loads separately, so a slow machine doesn't delay the page.
 * @param {string} id
 */
export function healthSection(id) {
  const content = h("div", { role: "status" }, h("p", { class: "empty" }, "Checking…"));
  let isLoading = false;
  const load = async () => {
    if (isLoading) return;
    isLoading = true;
    try {
      show(content, warnings(await get(`/node/${id}/health`)));
    } catch (error) {
      show(content, h("p", { class: "problem" }, errorText(error)));
    }
    isLoading = false;
  };
  const heading = {
    title: "Health",
    description: "The warnings that the machine's client reports.",
    manual: "guides/machines#update-clients",
    actions: button("Check again", load, { icon: "refresh" }),
  };
  return { element: section(heading, content), load };
}

/** @param {import("../../types").Health} health */
function warnings(health) {
  if (health.status !== "reported") return h("p", { class: "empty" }, `Unknown: ${health.message}.`);
  return [
    table(
      ["Warning", "Severity", "Details", "Since"],
      health.warnings.map(({ code, title, severity, text, since }) => [
        title || code,
        badge(severity, BADGES[severity]),
        text,
        since ? relativeTime(since) : "",
      ]),
      "The client reports no problems.",
    ),
    health.omitted > 0 && h("p", { class: "soft" }, `${health.omitted} more warnings are not shown.`),
  ];
}

/**
 * Shows the form that asks a machine to update its client.
 * @param {Machine} machine
 */
export function updateClient(machine) {
  const description =
    "The machine installs the latest version of Tailscale and disconnects briefly. It must have auto-updates turned on.";
  const field = {
    name: "force",
    label: "Close Tailscale SSH sessions",
    type: "switch",
    hint: "Otherwise, the update does not start while a session is open.",
    manual: "guides/machines#update-clients",
  };
  const start = async ({ force = "" }) => {
    await request("POST", `/node/${machine.id}/client_update`, { force: force === "true" });
    return `${machine.givenName} is updating its client.`;
  };
  return form(`Update the client on ${machine.givenName}`, [field], "Start update", start, { description });
}
